/**
 * Associated token accounts. A transfer names the account that gets the tokens, and not its owner. The address of that account is a
 * hash of owner and mint, so the reader derives it for every owner that it knows, and believes nobody.
 */
import { setImmediate } from 'node:timers/promises';
import { concatBytes } from '../../core/bytes.js';
import { memoized } from '../../core/memoized.js';
import { isEdwardsPoint } from '../../crypto/curve/edwards-point.js';
import { type Context, sha256 } from '../kind.js';
import { addressOf, bytesOf, isSolanaAddress } from './address.js';

export const TOKEN_PROGRAM = 'TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA';
export const ACCOUNT_PROGRAM = 'ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL';

const ENDING = concatBytes(bytesOf(ACCOUNT_PROGRAM), new TextEncoder().encode('ProgramDerivedAddress'));

/** The first hash that is no point, as a byte counts down from 255. Each try succeeds with a chance of one half. */
export function associatedAccount(owner: string, mint: string): string {
  const seeds = [owner, TOKEN_PROGRAM, mint].map(bytesOf);
  for (let bump = 255; ; bump -= 1) {
    const hash = sha256(concatBytes(...seeds, Uint8Array.of(bump), ENDING));
    if (!isEdwardsPoint(hash)) return addressOf(hash);
  }
}

type Addresses = NonNullable<Context['names' | 'payees']>;

/** The addresses of a policy by their accounts. Computed once for each policy and token, with pauses: a list can be long. */
const listedOwners = memoized(async (addresses: Addresses, mint: string) => {
  const owners = new Map<string, string>();
  for (const owner of addresses.keys()) {
    if (!isSolanaAddress(owner)) continue;
    owners.set(associatedAccount(owner, mint), owner);
    if (owners.size % 32 === 0) await setImmediate();
  }
  return owners;
});

/** The owner of `account`, if it is among `known` or in the approval policy. */
export async function ownerOf(
  account: string,
  mint: string,
  known: readonly string[],
  { names, payees }: Context,
): Promise<string | undefined> {
  return (
    known.find((owner) => associatedAccount(owner, mint) === account) ??
    (payees && (await listedOwners(payees, mint)).get(account)) ??
    (names && (await listedOwners(names, mint)).get(account))
  );
}
