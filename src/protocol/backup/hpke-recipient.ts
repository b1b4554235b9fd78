/** The scheme `hpke-p256` of recipient.ts. It is separate, because it also runs in browsers. */
import { fromHex, type Secret } from '../../core/bytes.js';
import { ephemeralKey, keyScheduleContext, NENC, NT, open, seal } from './hpke.js';

/** Length of a plaintext, and of the coins. */
export const PLAINTEXT_BYTES = 32;
export const COINS_BYTES = 32;
/** Length of a ciphertext. */
export const HPKE_BYTES = NENC + PLAINTEXT_BYTES + NT;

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
  encryptor: (info: Uint8Array) => {
    const context = keyScheduleContext(info);
    return (plaintext: Uint8Array, coins: Uint8Array): Uint8Array =>
      seal(pointOf(spki), context, NO_AAD, plaintext, ephemeralKey(coins));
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
