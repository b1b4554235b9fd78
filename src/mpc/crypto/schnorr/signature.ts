/** Schnorr signatures in the form that the rest of ecdsa-mpc, and applications that use the SDK, receive. */
import { bytesToBigint } from '../../../core/bytes.js';
import { Signature } from '../curve/ecdsa.js';
import { noSuchForm } from './no-such-form.js';

/**
 * A signature of Ed25519 or BIP-340. `r` and `s` are its two halves, read as big-endian numbers. `recovery`
 * is always 0.
 */
export class SchnorrSignature extends Signature {
  constructor(bytes: Uint8Array) {
    super(bytesToBigint(bytes.subarray(0, 32)), bytesToBigint(bytes.subarray(32)), 0);
  }

  override get bytes(): Uint8Array {
    return this.compact;
  }

  override get der(): never {
    throw noSuchForm('der', 'use `bytes` or `compact`');
  }

  override get ethereum(): never {
    throw noSuchForm('ethereum', 'use `bytes` or `compact`');
  }
}
