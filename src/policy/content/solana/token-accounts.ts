/**
 * Finds the owner of a token account. On Solana, a wallet holds each token in an "associated token account".
 * The address of that account is a hash of the owner's address and of the token's address (the mint).
 *
 * A transfer names the receiving token account, but not its owner. So this file tries possible owners, such
 * as the addresses in the approval policy: it computes the token account of each, and looks for a match. The
 * requester therefore cannot lie about the owner.
 */
import { setImmediate } from 'node:timers/promises';
import { concatBytes } from '../../../core/bytes.js';
import { memoized } from '../../../core/memoized.js';
import { isEdwardsPoint } from '../../../mpc/crypto/curve/edwards-point.js';
import { type DecoderContext, sha256 } from '../message-type.js';
import { addressOf, bytesOf, isSolanaAddress } from './address.js';

export const TOKEN_PROGRAM = 'TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA';
export const ACCOUNT_PROGRAM = 'ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL';

const ENDING = concatBytes(bytesOf(ACCOUNT_PROGRAM), new TextEncoder().encode('ProgramDerivedAddress'));

/**
 * Derives the address of an owner's associated token account for a mint. The hashed data includes a counter,
 * the bump byte, which counts down from 255. The address is the first hash that is not a point on the Ed25519
 * curve. Each attempt succeeds with probability 1/2.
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
 * Returns a map from token account to owner, for the given addresses from the approval policy. The map is
 * computed once for each policy and mint. A policy can have many addresses, so the loop regularly yields to
 * the event loop.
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
