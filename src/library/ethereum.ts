/** What the adapters for ethers and viem share. */

import { MpcError } from '../core/errors.js';
import type { Key, OrderOptions, Signature } from './connect.js';
import { lacks } from './key-kinds.js';

/** A signer with an `idempotencyKey` is for one payment: it refuses any other message with `DISAGREEMENT`. */
export interface EthereumOptions extends OrderOptions {
  /**
   * Sends only hashes, to a key that signs `digest`. Such a key can create and call any contract, and approvers cannot read
   * what they approve. Default: the whole message is sent.
   */
  readonly blind?: boolean | undefined;
}

/** Something to sign: the message that approvers read, and its hash as the library computes it. */
export interface Signable {
  readonly kind: 'ethereum' | 'ethereum-message' | 'ethereum-typed-data';
  readonly message: string | Uint8Array;
  readonly hash: Uint8Array;
}

export const signWith = (
  key: Key,
  { blind, note, idempotencyKey }: EthereumOptions,
  { kind, message, hash }: Signable,
): Promise<Signature> =>
  key.sign(blind === true ? { kind: 'digest', message: hash } : { kind, message }, { note, idempotencyKey });

/** The account that signs with `key`. Throws `USAGE` for a key on another curve. */
export function ethereumAddressOf({ ethereumAddress, curve }: Key): `0x${string}` {
  if (ethereumAddress !== undefined) return ethereumAddress;
  throw new MpcError('USAGE', `a key on ${curve} has no account on Ethereum`, {
    hint: 'use a key on secp256k1',
  });
}

const AUTHORIZATION = 'ethereum-authorization';

/**
 * Signs a delegation (EIP-7702). `message` is 0x05 and the RLP of chain id, address and nonce. Throws `CONTENT` for a signer that is
 * blind, and for a key without this kind.
 */
export async function signDelegation(
  key: Key,
  options: EthereumOptions,
  message: Uint8Array,
): Promise<Signature> {
  const { blind, note, idempotencyKey } = options;
  if (blind === true) throw noDelegation('approvers of a blind signer cannot see which');
  try {
    return await key.sign({ kind: AUTHORIZATION, message }, { note, idempotencyKey });
  } catch (error) {
    const lacksKind =
      error instanceof MpcError && error.code === 'USAGE' && (await lacks(key, AUTHORIZATION));
    throw lacksKind ? noDelegation(error.message) : error;
  }
}

const noDelegation = (why: string): MpcError =>
  new MpcError('CONTENT', `a delegation (EIP-7702) lets a contract spend without any approval, and ${why}`, {
    hint: `use a key that signs ${AUTHORIZATION}, and list the contract with "delegate": true`,
  });
