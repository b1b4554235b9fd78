/** Code that the adapters for ethers and viem share. */

import { MpcError } from '../../core/errors.js';
import type { Key, OrderOptions, Signature } from './connect.js';
import { lacksMessageType } from './key-kinds.js';

/**
 * The options of an Ethereum signer. A signer with an `idempotencyKey` is for a single payment. If you use
 * that signer for any other message, the call fails with `DISAGREEMENT`.
 */
export interface EthereumOptions extends OrderOptions {
  /**
   * Whether to send only the hash of each message (blind signing). By default, the whole message is sent.
   *
   * For blind signing, the key must allow the message type `digest`. Use it with care: such a key can deploy
   * and call any contract, and approvers cannot see what they approve.
   */
  readonly blind?: boolean | undefined;
}

/**
 * A message to sign, together with its hash as the Ethereum library computes it. Approvers see the message,
 * and the hash is used only for blind signing.
 */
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

/** Returns the Ethereum address of `key`. Throws `USAGE` if the key is not on secp256k1. */
export function ethereumAddressOf({ ethereumAddress, curve }: Key): `0x${string}` {
  if (ethereumAddress !== undefined) return ethereumAddress;
  throw new MpcError('USAGE', `a key on ${curve} has no account on Ethereum`, {
    hint: 'use a key on secp256k1',
  });
}

const AUTHORIZATION = 'ethereum-authorization';

/**
 * Signs a delegation (EIP-7702), with which the account runs a contract's code as its own. `message` is the
 * byte 0x05 followed by the RLP encoding of chain id, address and nonce. Throws `CONTENT` if `options.blind`
 * is set, or if the key does not allow the message type `ethereum-authorization`.
 */
export async function signDelegation(
  key: Key,
  options: EthereumOptions,
  message: Uint8Array,
): Promise<Signature> {
  const { blind, note, idempotencyKey } = options;
  if (blind === true) throw delegationRefusedError('approvers of a blind signer cannot see which');
  try {
    return await key.sign({ kind: AUTHORIZATION, message }, { note, idempotencyKey });
  } catch (error) {
    const lacksKind =
      error instanceof MpcError && error.code === 'USAGE' && (await lacksMessageType(key, AUTHORIZATION));
    throw lacksKind ? delegationRefusedError(error.message) : error;
  }
}

const delegationRefusedError = (why: string): MpcError =>
  new MpcError('CONTENT', `a delegation (EIP-7702) lets a contract spend without any approval, and ${why}`, {
    hint: `use a key that signs ${AUTHORIZATION}, and list the contract with "delegate": true`,
  });
