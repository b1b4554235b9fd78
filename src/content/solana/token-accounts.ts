/**
 * Finds the owners of associated token accounts. A transfer names the token account that receives the tokens,
 * but not its owner. The address of that account is a hash of the owner and the mint. So the decoder derives
 * the address for every owner that it knows, and does not have to trust the requester.
 */
import { setImmediate } from 'node:timers/promises';
import { concatBytes } from '../../core/bytes.js';
import { memoized } from '../../core/memoized.js';
import { isEdwardsPoint } from '../../crypto/curve/edwards-point.js';
import { type DecoderContext, sha256 } from '../message-type.js';
import { addressOf, bytesOf, isSolanaAddress } from './address.js';

export const TOKEN_PROGRAM = 'TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA';
export const ACCOUNT_PROGRAM = 'ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL';

const ENDING = concatBytes(bytesOf(ACCOUNT_PROGRAM), new TextEncoder().encode('ProgramDerivedAddress'));

/**
 * Derives the associated token account of an owner for a mint. It is the first hash that is not a curve
 * point, as the bump byte counts down from 255. Each attempt succeeds with probability 1/2.
 */
export function associatedAccount(owner: string, mint: string): string {
  const seeds = [owner, TOKEN_PROGRAM, mint].map(bytesOf);
  for (let bump = 255; ; bump -= 1) {
    const hash = sha256(concatBytes(...seeds, Uint8Array.of(bump), ENDING));
    if (!isEdwardsPoint(hash)) return addressOf(hash);
  }
}

type PolicyAddresses = NonNullable<DecoderContext['names' | 'payees']>;

/**
 * Maps the token account of each address in the approval policy to that address. The map is computed once for
 * each policy and mint. The list can be long, so the loop regularly yields to the event loop.
 */
const listedOwners = memoized(async (addresses: PolicyAddresses, mint: string) => {
  const owners = new Map<string, string>();
  for (const owner of addresses.keys()) {
    if (!isSolanaAddress(owner)) continue;
    owners.set(associatedAccount(owner, mint), owner);
    if (owners.size % 32 === 0) await setImmediate();
  }
  return owners;
});

/**
 * Returns the owner of the token account `account`, if that owner is in `known` or in the approval policy.
 */
export async function ownerOf(
  account: string,
  mint: string,
  known: readonly string[],
  { names, payees }: DecoderContext,
): Promise<string | undefined> {
  return (
    known.find((owner) => associatedAccount(owner, mint) === account) ??
    (payees && (await listedOwners(payees, mint)).get(account)) ??
    (names && (await listedOwners(names, mint)).get(account))
  );
}
