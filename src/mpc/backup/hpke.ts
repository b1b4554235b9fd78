/**
 * HPKE (RFC 9180) in base mode with one suite: DHKEM(P-256, HKDF-SHA256), HKDF-SHA256, AES-256-GCM, one
 * message per key. Written here, because the ephemeral key is given here, and libraries allow
 * that only in tests.
 *
 * Names are those of the RFC. No expansion here is longer than 32 bytes, so one block of HKDF-Expand is
 * enough.
 */
import { hpkePrimitives } from '#platform';
import { concatBytes, fromHex, Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { EphemeralKeys } from '../crypto/curve/ecdh.js';
import type { Secrecy } from '../crypto/curve/group.js';

/** Nenc: length of an encapsulated key, an uncompressed point. */
export const NENC = 65;
/** Nt: length of the AEAD's tag. */
export const NT = 16;

/** The group order of P-256, 32 bytes big-endian. */
const ORDER = fromHex('ffffffff00000000ffffffffffffffffbce6faada7179e84f3b9cac2fc632551')!;
const EMPTY = new Uint8Array(0);
/** The counter of HKDF-Expand. */
const FIRST_BLOCK = Uint8Array.of(1);

/** Encodes each label only once, because a backup needs thousands. */
const labels = new Map<string, Uint8Array>();

function ascii(label: string): Uint8Array {
  if (!labels.has(label)) labels.set(label, new TextEncoder().encode(label));
  return labels.get(label)!;
}

const VERSION_LABEL = ascii('HPKE-v1');
/** suite_id of §4.1 (KEM 0x0010) and of §5.1 (KEM 0x0010, KDF 0x0001, AEAD 0x0002). */
const KEM_SUITE = concatBytes(ascii('KEM'), Uint8Array.of(0x00, 0x10));
const HPKE_SUITE = concatBytes(ascii('HPKE'), Uint8Array.of(0x00, 0x10, 0x00, 0x01, 0x00, 0x02));

const labeledExtract = (suite: Uint8Array, salt: Uint8Array, label: string, ikm: Uint8Array): Uint8Array =>
  hpkePrimitives.hmacSha256(salt, [VERSION_LABEL, suite, ascii(label), ikm]);

function labeledExpand(
  suite: Uint8Array,
  prk: Uint8Array,
  label: string,
  info: readonly Uint8Array[],
  length: number,
): Uint8Array {
  const parts = [Uint8Array.of(0, length), VERSION_LABEL, suite, ascii(label), ...info, FIRST_BLOCK];
  using block = Secret.own(hpkePrimitives.hmacSha256(prk, parts));
  return block.bytes.slice(0, length);
}

/** Whether 32 bytes are a scalar 0 < sk < n. They are not turned into a BigInt, which could not be wiped. */
export function isPrivateKey(sk: Uint8Array): boolean {
  const borrow = sk.reduceRight((owed, byte, k) => (byte - ORDER[k]! - owed) >>> 31, 0);
  return sk.some((byte) => byte !== 0) && borrow === 1;
}

/** The private half of DeriveKeyPair, §7.1.3: a scalar 0 < sk < n, 32 bytes. */
export function derivePrivateKey(ikm: Uint8Array): Secret {
  using prk = Secret.own(labeledExtract(KEM_SUITE, EMPTY, 'dkp_prk', ikm));
  for (let counter = 0; counter <= 255; counter++) {
    const sk = labeledExpand(KEM_SUITE, prk.bytes, 'candidate', [Uint8Array.of(counter)], 32);
    if (isPrivateKey(sk)) return Secret.own(sk);
  }
  throw new MpcError('BUG', 'DeriveKeyPairError: 256 candidates out of range'); // probability 2^-8192
}

/** ExtractAndExpand of §4.1: the KEM's shared secret from the Diffie–Hellman value. */
export function extractAndExpand(dh: Secret, enc: Uint8Array, pkR: Uint8Array): Secret {
  using prk = Secret.own(labeledExtract(KEM_SUITE, EMPTY, 'eae_prk', dh.bytes));
  return Secret.own(labeledExpand(KEM_SUITE, prk.bytes, 'shared_secret', [enc, pkR], 32));
}

/** key_schedule_context of §5.1, base mode. Depends on `info` alone. */
export function keyScheduleContext(info: Uint8Array): Uint8Array {
  const pskIdHash = labeledExtract(HPKE_SUITE, EMPTY, 'psk_id_hash', EMPTY);
  const infoHash = labeledExtract(HPKE_SUITE, EMPTY, 'info_hash', info);
  return concatBytes(Uint8Array.of(0), pskIdHash, infoHash);
}

/** KeySchedule of §5.1, base mode: the AEAD's key, which the caller disposes, and its first nonce. */
export function keySchedule(sharedSecret: Secret, context: Uint8Array) {
  using secret = Secret.own(labeledExtract(HPKE_SUITE, sharedSecret.bytes, 'secret', EMPTY));
  return {
    key: Secret.own(labeledExpand(HPKE_SUITE, secret.bytes, 'key', [context], 32)),
    nonce: labeledExpand(HPKE_SUITE, secret.bytes, 'base_nonce', [context], 12),
  };
}

/** DeriveKeyPair of each of `ikms`, which have 32 bytes. */
export const ephemeralKeys = (ikms: readonly Uint8Array[], secrecy?: Secrecy): EphemeralKeys =>
  new EphemeralKeys(ikms.map(derivePrivateKey), secrecy);

/**
 * SealBase of §6.1 for each plaintext, with the ephemeral key of the same index: ciphertext ‖ tag. `enc` is
 * the public key. Deterministic. `pkR` is a valid uncompressed point, `context` the
 * {@link keyScheduleContext}. An ephemeral key may be used for several recipients, but only once for each.
 */
export function sealAll(
  pkR: Uint8Array,
  context: Uint8Array,
  aad: Uint8Array,
  plaintexts: readonly Uint8Array[],
  ephemerals: EphemeralKeys,
): Uint8Array[] {
  return ephemerals.agreeWith(pkR, (dh, k) => {
    using sharedSecret = extractAndExpand(dh, ephemerals.publicKeys[k]!, pkR);
    const { key, nonce } = keySchedule(sharedSecret, context);
    using _key = key;
    return hpkePrimitives.aesGcm(key.bytes, nonce, aad).encrypt(plaintexts[k]!);
  });
}

/**
 * OpenBase of §6.1: the plaintext, or `undefined` when `sealed` was not made for this key, context and `aad`.
 * `agree` computes the recipient's Diffie–Hellman value with `enc`, and throws when that is not a point. An
 * `MpcError` from `agree` is rethrown, because it means that `agree` could not compute anything.
 */
export function open(
  agree: (enc: Uint8Array) => Uint8Array,
  pkR: Uint8Array,
  context: Uint8Array,
  aad: Uint8Array,
  sealed: Uint8Array,
): Secret | undefined {
  const enc = sealed.subarray(0, NENC);
  try {
    using dh = Secret.own(agree(enc));
    using sharedSecret = extractAndExpand(dh, enc, pkR);
    const { key, nonce } = keySchedule(sharedSecret, context);
    using _key = key;
    return Secret.own(hpkePrimitives.aesGcm(key.bytes, nonce, aad).decrypt(sealed.subarray(NENC)));
  } catch (error) {
    if (error instanceof MpcError) throw error;
    return undefined;
  }
}
