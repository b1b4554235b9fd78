/** The scheme `hpke-p256` of recipient.ts. It is separate, because it also runs in browsers. */
import { concatBytes, fromHex, type Secret } from '../../core/bytes.js';
import type { Curve } from '../crypto/curve/curve.js';
import type { Secrecy } from '../crypto/curve/group.js';
import { ephemeralKeys, keyScheduleContext, NENC, NT, open, sealAll } from './hpke.js';

/** Length of a plaintext, and of the coins. */
export const PLAINTEXT_BYTES = 32;
export const COINS_BYTES = 32;
/** Length of a ciphertext. */
export const HPKE_BYTES = NENC + PLAINTEXT_BYTES + NT;

/** What one encryption takes, besides `info`. Both are secret, and belong to the caller. */
export interface EncryptionInput {
  readonly plaintext: Uint8Array;
  readonly coins: Uint8Array;
}

/** SubjectPublicKeyInfo of a P-256 point of 65 bytes, without the point (RFC 5480). */
export const P256_SPKI_PREFIX = fromHex('3059301306072a8648ce3d020106082a8648ce3d030107034200')!;
export const NO_AAD = new Uint8Array(0);

/** The public key of an `hpke-p256` recipient as an uncompressed point. */
export const pointOf = (spki: Uint8Array): Uint8Array => spki.subarray(-NENC);

/** The recipient of a SubjectPublicKeyInfo whose point is known to be on the curve. */
export const hpkeRecipient = (spki: Uint8Array) => ({
  scheme: 'hpke-p256' as const,
  encoded: spki,
  ciphertextBytes: HPKE_BYTES,
  coinsBytes: COINS_BYTES,
  encryptAll(
    info: Uint8Array,
    inputs: readonly EncryptionInput[],
    _curve?: Curve,
    secrecy?: Secrecy,
  ): Uint8Array[] {
    using ephemerals = ephemeralKeys(
      inputs.map(({ coins }) => coins),
      secrecy,
    );
    const plaintexts = inputs.map(({ plaintext }) => plaintext);
    const sealed = sealAll(pointOf(spki), keyScheduleContext(info), NO_AAD, plaintexts, ephemerals);
    return sealed.map((part, k) => concatBytes(ephemerals.publicKeys[k]!, part));
  },
});

/** The plaintext, or `undefined` when it was not encrypted to `spki` under `info`. See {@link open}. */
export function decryptHpke(
  agree: (enc: Uint8Array) => Uint8Array,
  spki: Uint8Array,
  info: Uint8Array,
  ciphertext: Uint8Array,
): Secret | undefined {
  if (ciphertext.length !== HPKE_BYTES) return undefined;
  return open(agree, pointOf(spki), keyScheduleContext(info), NO_AAD, ciphertext);
}
