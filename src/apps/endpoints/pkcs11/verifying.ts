/**
 * The verification operation of a PKCS#11 session, from `C_VerifyInit` to the result. It needs only the
 * public key, so no other party is involved.
 */
import { createHash, type Hash } from 'node:crypto';
import { concatBytes } from '../../../core/bytes.js';
import { isSignature } from '../../../mpc/crypto/curve/ecdsa.js';
import { inForce } from '../../../signer/party/sharings.js';
import type { StoredKey } from '../../../signer/storage/keystore/keystore.js';
import { CKM, CKR, Pkcs11Error } from './constants.js';
import { SIGNATURE_BYTES } from './signing.js';

export class VerifyOperation {
  readonly #isValid: (digest: Uint8Array, signature: Uint8Array) => boolean;
  readonly #hash: Hash | undefined;
  #digest: Uint8Array = new Uint8Array();

  constructor(key: StoredKey, mechanism: number) {
    if (mechanism !== CKM.ECDSA && mechanism !== CKM.ECDSA_SHA256)
      throw new Pkcs11Error(CKR.MECHANISM_INVALID);
    const { curve, publicKey } = inForce(key).sharing;
    this.#isValid = (digest, signature) => isSignature(curve, publicKey, digest, signature, 'compact');
    this.#hash = mechanism === CKM.ECDSA ? undefined : createHash('sha256');
  }

  add(part: Uint8Array): void {
    if (this.#hash !== undefined) this.#hash.update(part);
    // ECDSA takes the first 32 bytes of a longer digest.
    else this.#digest = concatBytes(this.#digest, part.subarray(0, 32 - this.#digest.length));
  }

  /** Throws {@link Pkcs11Error} unless `signature` is valid. Its format is r followed by s. */
  check(signature: Uint8Array): void {
    const digest = this.#hash?.digest() ?? this.#digest;
    if (digest.length < 32) throw new Pkcs11Error(CKR.DATA_LEN_RANGE);
    if (signature.length !== SIGNATURE_BYTES) throw new Pkcs11Error(CKR.SIGNATURE_LEN_RANGE);
    if (!this.#isValid(digest, signature)) throw new Pkcs11Error(CKR.SIGNATURE_INVALID);
  }
}
