/** One message of the corpus, and the keys that are asked to sign it. */

import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { signingKeyOf } from '#src/policy/content/signing-key.js';

export interface Message {
  readonly kind: string;
  readonly message: Uint8Array;
  readonly path?: readonly number[];
}

export const CHAIN_CODE = new Uint8Array(32).fill(9);

/** Returns the signing key for the private key 7, on the curve that this message type requires. */
export const keyFor = (kind: string) =>
  signingKeyOf(
    curveByName(
      kind === 'solana' ? 'Ed25519' : /^(ethereum|bitcoin)/.test(kind) ? 'secp256k1' : 'P-256',
    ).multiplyBase(7n),
    CHAIN_CODE,
  );
