/**
 * Recovery keys, and the encryption to them: `Encrypt(ek, info, plaintext; coins)` of
 * docs/security/protocol.md §10. It is deterministic, and standard on the decrypting side, so that the
 * private key can stay in an HSM or a cloud KMS.
 *
 * - `rsa-oaep`: RSA-OAEP-SHA256 (RFC 8017 §7.1, MGF1-SHA256, empty label) of plaintext ‖ H("pve bind"; info),
 *   with the coins as seed.
 * - `hpke-p256`: HPKE base mode (RFC 9180), with the ephemeral key DeriveKeyPair(coins) and `info` as its
 *   info.
 */
import {
  constants,
  createHash,
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  ECDH,
  generateKeyPair,
  hash as hashOnce,
  type KeyObject,
  privateDecrypt,
  publicEncrypt,
} from 'node:crypto';
import { promisify } from 'node:util';
import { bytesToBigint, concatBytes, equalBytes, Secret, toHex } from '../../core/bytes.js';
import { invariant, MpcError } from '../../core/errors.js';
import { lastResults } from '../../core/memoized.js';
import { savedPem } from '../../core/saved-pem.js';
import { savedBytes, savedText } from '../../core/saved-text.js';
import { hash } from '../../core/transcript.js';
import { validatedKey } from '../../core/validated-key.js';
import type { Curve } from '../crypto/curve/curve.js';
import type { Secrecy } from '../crypto/curve/group.js';
import { NENC } from './hpke.js';
import {
  COINS_BYTES,
  decryptHpke,
  type EncryptionInput,
  HPKE_BYTES,
  hpkeRecipient,
  P256_SPKI_PREFIX,
  PLAINTEXT_BYTES,
  pointOf,
} from './hpke-recipient.js';

/** The schemes that encrypt backups to one recovery key. */
export const SCHEMES = ['rsa-oaep', 'hpke-p256'] as const;
export type Scheme = (typeof SCHEMES)[number];

/**
 * The schemes that encrypt backups to several keys: to P-256 keys only, or also to RSA keys, whose
 * ciphertexts are long.
 */
export const TRUSTEE_SCHEMES = ['trustees', 'trustees-rsa'] as const;
export type TrusteeScheme = (typeof TRUSTEE_SCHEMES)[number];

export const RSA_BITS = 3072;
const RSA_BYTES = RSA_BITS / 8;
const RSA_EXPONENT = 65537;

export const CIPHERTEXT_BYTES: Readonly<Record<Scheme, number>> = {
  'rsa-oaep': RSA_BYTES,
  'hpke-p256': HPKE_BYTES,
};

/**
 * A recipient that backups can be encrypted to: the owner of a recovery key, or the trustees of trustees.ts.
 */
export interface Recipient {
  readonly scheme: Scheme | TrusteeScheme;
  /** Identifies the recipient in hashes: the key as SubjectPublicKeyInfo, DER, or the trustees as CBOR. */
  readonly encoded: Uint8Array;
  readonly ciphertextBytes: number;
  readonly coinsBytes: number;
  /**
   * Encrypts scalars of `curve`, 32 bytes each, and binds them to `info`. A ciphertext depends only on its
   * own input. But many inputs share tables and divisions, so one call is much faster than a call for each.
   * The inputs are secret, unless they come from the published seeds of a backup.
   */
  encryptAll(
    info: Uint8Array,
    inputs: readonly EncryptionInput[],
    curve: Curve,
    secrecy?: Secrecy,
  ): Uint8Array[];
}

/** A public recovery key. */
export interface RecoveryKeyRecipient extends Recipient {
  readonly scheme: Scheme;
  encryptAll(
    info: Uint8Array,
    inputs: readonly EncryptionInput[],
    curve?: Curve,
    secrecy?: Secrecy,
  ): Uint8Array[];
}

export interface RecipientPrivateKey {
  readonly recipient: RecoveryKeyRecipient;
  /** The 32 bytes in `ciphertext`, or `undefined` when it was not encrypted to this key under `info`. */
  decrypt(info: Uint8Array, ciphertext: Uint8Array): Secret | undefined;
}

/**
 * The only operation that needs the private key itself, so that the key may stay in an HSM. For RSA it
 * decrypts a ciphertext by OAEP with SHA-256 and an empty label. For P-256 it computes the Diffie–Hellman
 * value, 32 bytes, with a SubjectPublicKeyInfo, DER. Throws for an invalid input, and throws an `MpcError` if
 * the operation cannot be performed at all.
 */
export type PrivateOperation = (input: Uint8Array) => Uint8Array;

export const recoveryKeyOf = (
  recipient: RecoveryKeyRecipient,
  operate: PrivateOperation,
): RecipientPrivateKey => ({
  recipient,
  decrypt: (info, ciphertext) =>
    recipient.scheme === 'rsa-oaep'
      ? decryptRsa(operate, info, ciphertext)
      : decryptHpke(
          (enc) => operate(concatBytes(P256_SPKI_PREFIX, enc)),
          recipient.encoded,
          info,
          ciphertext,
        ),
});

/** SHA-256 of what identifies the recipient, hex; for a recovery key that is its SubjectPublicKeyInfo. */
export const fingerprint = (recipient: Recipient): string =>
  createHash('sha256').update(recipient.encoded).digest('hex');

// RSA-OAEP

const HASH_BYTES = 32;
const EMPTY_LABEL_HASH = createHash('sha256').digest();

/**
 * XORs MGF1(seed) of RFC 8017 §B.2.1 into `target`. The hashes come as text, because allocating a buffer for
 * each would take as long as the RSA operation. Text cannot be wiped, but a mask reveals neither seed nor
 * message.
 */
function applyMask(target: Uint8Array, seed: Uint8Array): void {
  using input = Secret.own(concatBytes(seed, new Uint8Array(4)));
  for (let start = 0; start < target.length; start += HASH_BYTES) {
    input.bytes[seed.length + 3] = start / HASH_BYTES;
    const mask = hashOnce('sha256', input.bytes, 'binary');
    const length = Math.min(HASH_BYTES, target.length - start);
    for (let i = 0; i < length; i++) target[start + i]! ^= mask.charCodeAt(i);
  }
}

/** EME-OAEP encoding of RFC 8017 §7.1.1 step 2, with the seed given: EM, as long as the modulus. */
export function oaepEncode(message: Uint8Array, seed: Uint8Array): Uint8Array {
  invariant(seed.length === HASH_BYTES, 'the seed is as long as a hash');
  invariant(message.length <= RSA_BYTES - 2 * HASH_BYTES - 2, 'message too long for OAEP');
  const EM = new Uint8Array(RSA_BYTES);
  const maskedSeed = EM.subarray(1, 1 + HASH_BYTES);
  const maskedDB = EM.subarray(1 + HASH_BYTES);
  maskedDB.set(EMPTY_LABEL_HASH);
  maskedDB[maskedDB.length - message.length - 1] = 1;
  maskedDB.set(message, maskedDB.length - message.length);
  maskedSeed.set(seed);
  applyMask(maskedDB, seed);
  applyMask(maskedSeed, maskedDB);
  return EM;
}

/** Binds an RSA plaintext to its backup. HPKE binds to `info` by itself. */
const binding = (info: Uint8Array): Uint8Array => hash('pve bind', [info]);

const rsaRecipient = (spki: Uint8Array, key: KeyObject): RecoveryKeyRecipient => ({
  scheme: 'rsa-oaep',
  encoded: spki,
  ciphertextBytes: CIPHERTEXT_BYTES['rsa-oaep'],
  coinsBytes: COINS_BYTES,
  encryptAll(info, inputs) {
    const bind = binding(info);
    return inputs.map(({ plaintext, coins }) => {
      using message = Secret.own(concatBytes(plaintext, bind));
      using EM = Secret.own(oaepEncode(message.bytes, coins));
      // RSAEP of §5.1.1. EM begins with a zero byte, so it is below the modulus.
      return publicEncrypt({ key, padding: constants.RSA_NO_PADDING }, EM.bytes);
    });
  },
});

function decryptRsa(operate: PrivateOperation, info: Uint8Array, ciphertext: Uint8Array): Secret | undefined {
  let decrypted: Uint8Array;
  try {
    decrypted = operate(ciphertext);
  } catch (error) {
    if (error instanceof MpcError) throw error;
    return undefined;
  }
  using message = Secret.own(decrypted);
  if (!equalBytes(message.bytes.subarray(PLAINTEXT_BYTES), binding(info))) return undefined;
  return Secret.own(Uint8Array.from(message.bytes.subarray(0, PLAINTEXT_BYTES)));
}

// HPKE

const COMPRESSED_BYTES = 33;

/**
 * The short form of a trustee's key: a compressed point if the key is on P-256, otherwise its
 * SubjectPublicKeyInfo.
 */
export const shortForm = ({ scheme, encoded }: RecoveryKeyRecipient): Uint8Array =>
  scheme === 'hpke-p256' ? converted(pointOf(encoded), 'compressed') : encoded;

/** Decodes a key from its {@link shortForm}. Returns undefined if the bytes are not a valid recovery key. */
export function recipientFromShortForm(bytes: Uint8Array): RecoveryKeyRecipient | undefined {
  if (bytes.length !== COMPRESSED_BYTES) return recipientFromSpki(bytes);
  try {
    return recipientFromSpki(concatBytes(P256_SPKI_PREFIX, converted(bytes, 'uncompressed')));
  } catch {
    return undefined;
  }
}

const converted = (point: Uint8Array, form: 'compressed' | 'uncompressed'): Uint8Array =>
  new Uint8Array(ECDH.convertKey(point, 'prime256v1', undefined, undefined, form) as Buffer);

// Parsing and creating keys

const publicKeyFromDer = (spki: Uint8Array): KeyObject =>
  createPublicKey({ key: Buffer.from(spki), format: 'der', type: 'spki' });

function isRsa(key: KeyObject): boolean {
  const details = key.asymmetricKeyDetails;
  if (key.asymmetricKeyType !== 'rsa' || details?.modulusLength !== RSA_BITS) return false;
  if (details.publicExponent !== BigInt(RSA_EXPONENT)) return false;
  // OpenSSL accepts an even modulus here, and fails later, when the key is used.
  const modulus = Buffer.from(key.export({ format: 'jwk' }).n ?? '', 'base64url');
  return bytesToBigint(modulus) % 2n === 1n;
}

/**
 * Whether it is a P-256 key with an uncompressed point. OpenSSL has checked that the point is on the curve.
 */
const isP256 = (spki: Uint8Array): boolean =>
  equalBytes(spki.subarray(0, -NENC), P256_SPKI_PREFIX) && spki[P256_SPKI_PREFIX.length] === 4;

function recipientFromKey(key: KeyObject): RecoveryKeyRecipient | undefined {
  const spki = new Uint8Array(key.export({ format: 'der', type: 'spki' }));
  if (isRsa(key)) return rsaRecipient(spki, key);
  return isP256(spki) ? hpkeRecipient(spki) : undefined;
}

/**
 * The recipient of exactly this SubjectPublicKeyInfo: RSA of 3072 bits with e = 65537, or an uncompressed
 * point of P-256, in its one DER encoding. `undefined` for anything else. All backups of a party have the same
 * one, and OpenSSL takes longer to parse it than the rest of a backup takes.
 */
export const recipientFromSpki = lastResults(64, toHex, parseSpki);

function parseSpki(spki: Uint8Array): RecoveryKeyRecipient | undefined {
  try {
    const recipient = recipientFromKey(publicKeyFromDer(spki));
    return recipient !== undefined && equalBytes(recipient.encoded, spki) ? recipient : undefined;
  } catch {
    return undefined;
  }
}

/**
 * The `hpke-p256` recipient of an uncompressed point. Returns undefined if the bytes are not a point of
 * P-256.
 */
export const recipientFromPoint = (point: Uint8Array): RecoveryKeyRecipient | undefined =>
  recipientFromSpki(concatBytes(P256_SPKI_PREFIX, point));

const KEY_HINT = 'use RSA of 3072 bits with exponent 65537, or P-256: `ecdsa-mpc backup keygen` makes both';

function recipientOfKey(key: KeyObject): RecoveryKeyRecipient {
  const recipient = recipientFromKey(key);
  if (recipient !== undefined) return recipient;
  const { modulusLength, namedCurve } = key.asymmetricKeyDetails ?? {};
  const kind = [key.asymmetricKeyType, modulusLength, namedCurve].filter((part) => part !== undefined);
  throw new MpcError('FILE', `a key of this type cannot receive backups: ${kind.join(' ')}`, {
    hint: KEY_HINT,
  });
}

/**
 * The recipient of a public key in PEM (`BEGIN PUBLIC KEY`). Throws `FILE` when it cannot receive backups.
 */
export function recipientFromPem(text: string): RecoveryKeyRecipient {
  const pem = savedPem(text);
  // createPublicKey accepts a private key, too. Refuse it: a private key must not be handed out as a public
  // one.
  if (!pem.includes('-----BEGIN PUBLIC KEY-----')) {
    throw new MpcError('FILE', 'not a public key in PEM', {
      hint: 'give the file that begins with -----BEGIN PUBLIC KEY-----',
    });
  }
  let key: KeyObject;
  try {
    key = validatedKey(createPublicKey(pem));
  } catch (cause) {
    throw new MpcError('FILE', 'the public key cannot be read', { hint: KEY_HINT, cause });
  }
  return recipientOfKey(key);
}

/**
 * The recovery key in PEM (PKCS #8, PKCS #1 or SEC 1).
 * Throws `FILE` when it is encrypted, cannot be read, or cannot receive backups.
 */
export function privateKeyFromPem(pem: Uint8Array): RecipientPrivateKey {
  let key: KeyObject;
  try {
    key = validatedKey(openPem(pem));
  } catch {
    // The error has no cause attached, because OpenSSL's error could quote the private key.
    throw new MpcError('FILE', 'not a private key in PEM, or one that is encrypted with a passphrase', {
      hint:
        'give the file that begins with -----BEGIN PRIVATE KEY-----; ' +
        'decrypt an encrypted key with `openssl pkey -in KEY -out COPY`, and delete the copy after use',
    });
  }
  const recipient = recipientOfKey(createPublicKey(key));
  const padding = constants.RSA_PKCS1_OAEP_PADDING;
  return recoveryKeyOf(recipient, (input) =>
    recipient.scheme === 'rsa-oaep'
      ? privateDecrypt({ key, padding, oaepHash: 'sha256' }, input)
      : diffieHellman({ privateKey: key, publicKey: publicKeyFromDer(input) }),
  );
}

/**
 * Parses a private key. A string cannot be wiped, so the key is converted to one only if the first attempt
 * fails, as it does when the lines of the PEM were changed.
 */
function openPem(saved: Uint8Array): KeyObject {
  using pem = Secret.own(savedBytes(saved));
  try {
    return createPrivateKey({ key: Buffer.from(pem.bytes.buffer), format: 'pem' });
  } catch {
    return createPrivateKey({ key: savedPem(savedText(saved)), format: 'pem' });
  }
}

export const RECIPIENT_KEY_TYPES = ['rsa-3072', 'p256'] as const;
export type RecipientKeyType = (typeof RECIPIENT_KEY_TYPES)[number];

export interface RecipientKeyPair {
  /** `BEGIN PUBLIC KEY`. */
  readonly publicPem: string;
  /** `BEGIN PRIVATE KEY`, PKCS #8, the bytes of the file; the caller disposes it. */
  readonly privatePem: Secret;
}

const generate = promisify(generateKeyPair);

/** Creates a recovery key with OpenSSL, outside the main thread. An RSA key takes about a second. */
export async function generateRecipientKey(type: RecipientKeyType): Promise<RecipientKeyPair> {
  const { publicKey, privateKey } =
    type === 'rsa-3072'
      ? await generate('rsa', { modulusLength: RSA_BITS, publicExponent: RSA_EXPONENT })
      : await generate('ec', { namedCurve: 'P-256' });
  const privatePem = privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();
  return {
    publicPem: publicKey.export({ format: 'pem', type: 'spki' }).toString(),
    privatePem: Secret.own(new TextEncoder().encode(privatePem)),
  };
}
