/** Schnorr signatures as the rest of the program, and programs that use the package, see them. */
import { bytesToBigint } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { Signature } from '../curve/ecdsa.js';

/** The error for a form that only ECDSA has. */
export const noSuchForm = (form: string, hint: string): MpcError =>
  new MpcError('USAGE', `a Schnorr signature has no form ${form}: it is 64 bytes`, { hint });

/** A signature of Ed25519 or BIP-340. `r` and `s` are its two halves, read as big-endian numbers. `recovery` is always 0. */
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
