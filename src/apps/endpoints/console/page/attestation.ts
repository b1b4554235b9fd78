/**
 * Reads the public key of a new passkey from its attestation object (WebAuthn Level 3, §6.5).
 *
 * Browsers offer `getPublicKey()` for this. But password managers replace the browser's response with their
 * own, in which that method can be missing, return nothing, or throw. They all provide the attestation
 * object. The result is not trusted: the daemon checks the key, and the first signature made with it.
 */
import type { Passkey } from '../../../../policy/policy.js';

/** Password managers return a `Uint8Array` where browsers return an `ArrayBuffer`, so both are accepted. */
export const textOf = (bytes: ArrayBuffer | Uint8Array): string =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll('+', '-')
    .replaceAll('/', '_')
    .replaceAll('=', '');

/** The COSE identifiers of ES256, RS256 and EdDSA, in the order of preference. */
export const ALGORITHMS = [-7, -257, -8] as const;

/**
 * The start of a SubjectPublicKeyInfo, up to the coordinates, in base64url. Each encodes a multiple of three
 * bytes, so the coordinates can be encoded separately.
 */
const P256_PREFIX = 'MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE';
const ED25519_PREFIX = 'MCowBQYDK2VwAyEA';

/** The authenticator data has the hash of the domain, flags, a counter and an AAGUID before this offset. */
const ID_LENGTH_AT = 53;

/** Returns the algorithm and the SubjectPublicKeyInfo. Throws if the object has no key of `ALGORITHMS`. */
export async function publicKeyIn(attestation: ArrayBuffer | Uint8Array): Promise<Omit<Passkey, 'id'>> {
  const data = bytesAt(firstMap(new Uint8Array(attestation)), 'authData');
  const idLength = data[ID_LENGTH_AT]! * 256 + data[ID_LENGTH_AT + 1]!;
  // The labels of a COSE key are in RFC 9053, §7, and for RSA in RFC 8230, §4.
  const cose = firstMap(data.subarray(ID_LENGTH_AT + 2 + idLength));
  const algorithm = cose.get(3);
  if (algorithm === -7)
    return {
      algorithm,
      key: P256_PREFIX + textOf(Uint8Array.of(...bytesAt(cose, -2), ...bytesAt(cose, -3))),
    };
  if (algorithm === -8) return { algorithm, key: ED25519_PREFIX + textOf(bytesAt(cose, -2)) };
  if (algorithm !== -257) throw new Error('unknown algorithm');
  const n = integerAt(cose, -1);
  const e = integerAt(cose, -2);
  const rsa = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  const key = await crypto.subtle.importKey('jwk', { kty: 'RSA', n, e }, rsa, true, ['verify']);
  return { algorithm, key: textOf(await crypto.subtle.exportKey('spki', key)) };
}

type CborMap = ReadonlyMap<unknown, unknown>;

function bytesAt(map: CborMap, label: number | string): Uint8Array {
  const value = map.get(label);
  if (value instanceof Uint8Array) return value;
  throw new Error(`no bytes at ${label}`);
}

/** Returns an integer as a JWK has it, which is without leading zeros. */
function integerAt(map: CborMap, label: number): string {
  const bytes = bytesAt(map, label);
  return textOf(bytes.subarray(bytes.findIndex((byte) => byte !== 0)));
}

/**
 * Decodes the CBOR map at the start of `bytes` (RFC 8949, §3). Authenticators use neither tags nor items of
 * indefinite length.
 */
function firstMap(bytes: Uint8Array): CborMap {
  let at = 0;
  const take = (length: number): Uint8Array => {
    at += length;
    if (at > bytes.length) throw new Error('truncated CBOR');
    return bytes.subarray(at - length, at);
  };
  const item = (): unknown => {
    const head = take(1)[0]!;
    const type = head >> 5;
    const short = head & 31;
    if (short > 27 || type === 6) throw new Error('unsupported CBOR');
    const number = short < 24 ? short : take(2 ** (short - 24)).reduce((sum, byte) => sum * 256 + byte, 0);
    if (type === 1) return -1 - number;
    if (type === 2) return take(number);
    if (type === 3) return new TextDecoder('utf-8', { ignoreBOM: true }).decode(take(number));
    if (type === 4) return Array.from({ length: number }, item);
    if (type === 5) return new Map(Array.from({ length: number }, () => [item(), item()]));
    return number;
  };
  const map = item();
  if (map instanceof Map) return map;
  throw new Error('not a CBOR map');
}
