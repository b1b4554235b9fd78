/**
 * Verifies the signature of an SSH server or CA. Supports RSA (RFC 4253 §6.6, RFC 8332), ECDSA (RFC 5656
 * §3.1), Ed25519 (RFC 8709), and OpenSSH's certificates and security keys (PROTOCOL.certkeys, PROTOCOL.u2f).
 */
import { createPublicKey, verify, type webcrypto } from 'node:crypto';
import { bigintToBytes, bytesToBigint, concatBytes } from '../../../core/bytes.js';
import { sha256 } from '../message-type.js';
import { CERTIFICATE_SUFFIX } from './keys.js';
import { SshCursor } from './wire.js';

const CURVES: ReadonlyMap<string, { readonly crv: string; readonly size: number; readonly hash: string }> =
  new Map([
    ['ecdsa-sha2-nistp256', { crv: 'P-256', size: 32, hash: 'sha256' }],
    ['ecdsa-sha2-nistp384', { crv: 'P-384', size: 48, hash: 'sha384' }],
    ['ecdsa-sha2-nistp521', { crv: 'P-521', size: 66, hash: 'sha512' }],
  ]);

const RSA_HASHES: ReadonlyMap<string, string> = new Map([
  ['ssh-rsa', 'sha1'],
  ['rsa-sha2-256', 'sha256'],
  ['rsa-sha2-512', 'sha512'],
]);
/**
 * The accepted RSA sizes, in bytes. `least` and `most` limit the modulus, as in OpenSSH. `exponent` is the
 * maximum for the exponent. With longer numbers, the verification could take so long that it blocks the
 * daemon.
 */
const RSA_BYTES = { least: 128, most: 2048, exponent: 8 };

/** A key and a signature in the formats that Node.js verifies. */
interface VerifyInput {
  readonly key: webcrypto.JsonWebKey;
  readonly hash: string | null;
  readonly signature: Uint8Array;
}

/**
 * Whether `signature` is a valid signature on `data` by `signer`. Returns false for malformed input. If
 * `signer` is a certificate, only its key is used, and the caller must check the issuer.
 */
export function isSignatureOf(signer: Uint8Array, data: Uint8Array, signature: Uint8Array): boolean {
  try {
    const key = new SshCursor(signer);
    const signed = new SshCursor(signature);
    const named = key.text();
    const isCertificate = named.endsWith(CERTIFICATE_SUFFIX);
    if (isCertificate) key.string(); // Skip the nonce.
    const type = named.replace(CERTIFICATE_SUFFIX, '').replace(/@openssh\.com$/, '');
    const algorithm = signed.text().replace(/@openssh\.com$/, '');
    if (type === 'ssh-rsa' ? !RSA_HASHES.has(algorithm) : algorithm !== type) return false;
    const verifyInput = verifyInputOf(algorithm.replace(/^sk-/, ''), key, signed.string());
    if (verifyInput === undefined) return false;
    const message = type.startsWith('sk-') ? bySecurityKey(key, signed, data) : data;
    signed.end();
    if (!isCertificate) key.end();
    const publicKey = createPublicKey({ key: verifyInput.key, format: 'jwk' });
    return verify(
      verifyInput.hash,
      message,
      { key: publicKey, dsaEncoding: 'ieee-p1363' },
      verifyInput.signature,
    );
  } catch {
    return false;
  }
}

function verifyInputOf(algorithm: string, key: SshCursor, signature: Uint8Array): VerifyInput | undefined {
  if (algorithm === 'ssh-ed25519')
    return { key: { kty: 'OKP', crv: 'Ed25519', x: base64url(key.string()) }, hash: null, signature };
  const hash = RSA_HASHES.get(algorithm);
  return hash === undefined
    ? ecdsaVerifyInput(algorithm, key, signature)
    : rsaVerifyInput(hash, key, signature);
}

function rsaVerifyInput(hash: string, key: SshCursor, signature: Uint8Array): VerifyInput | undefined {
  const e = withoutZeros(key.string());
  const n = withoutZeros(key.string());
  if (n.length < RSA_BYTES.least || n.length > RSA_BYTES.most || e.length > RSA_BYTES.exponent)
    return undefined;
  // Restore the leading zeros of the signature, which some servers omit.
  const whole = concatBytes(new Uint8Array(n.length - signature.length), signature);
  return { key: { kty: 'RSA', n: base64url(n), e: base64url(e) }, hash, signature: whole };
}

function ecdsaVerifyInput(algorithm: string, key: SshCursor, signature: Uint8Array): VerifyInput | undefined {
  const curve = CURVES.get(algorithm);
  if (curve === undefined || `ecdsa-sha2-${key.text()}` !== algorithm) return undefined;
  const { crv, size, hash } = curve;
  const point = key.string();
  if (point[0] !== 4 || point.length !== 1 + 2 * size || signature.length > 2 * (5 + size)) return undefined;
  const x = base64url(point.subarray(1, 1 + size));
  const y = base64url(point.subarray(1 + size));
  const numbers = new SshCursor(signature);
  const [r, s] = [numbers.string(), numbers.string()].map((each) => bigintToBytes(bytesToBigint(each), size));
  numbers.end();
  return { key: { kty: 'EC', crv, x, y }, hash, signature: concatBytes(r!, s!) };
}

/**
 * Returns the data that a FIDO security key signs instead of `data`. It consists of the hash of the key's
 * `application` string, one byte of flags, a four-byte counter, and the hash of `data`.
 */
function bySecurityKey(key: SshCursor, signed: SshCursor, data: Uint8Array): Uint8Array {
  const state = Uint8Array.from({ length: 5 }, () => signed.byte());
  return concatBytes(sha256(key.string()), state, sha256(data));
}

const withoutZeros = (bytes: Uint8Array): Uint8Array => bytes.subarray(bytes.findIndex((byte) => byte !== 0));

const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');
