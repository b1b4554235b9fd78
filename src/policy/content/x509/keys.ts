/**
 * Decodes the public key of a certificate's subject, and detects weak keys. In this file, "holder" means that
 * subject, and not a party.
 */
import { createPublicKey, type KeyObject } from 'node:crypto';
import type { SubjectPublicKeyInfo } from '@peculiar/asn1-x509';
import { equalBytes, toHex } from '../../../core/bytes.js';
import { validatedKey } from '../../../core/validated-key.js';
import { type DecoderContext, publicKeyOf, refusal, sha256 } from '../message-type.js';
import type { Asn1 } from './asn1.js';

/**
 * The algorithm identifiers of RSA, EC and DSA. Every version of Node.js can parse these keys, so a parse
 * error means that the key is malformed.
 */
const USUAL_ALGORITHMS = ['1.2.840.113549.1.1.1', '1.2.840.10045.2.1', '1.2.840.10040.4.1'];

const MIN_RSA_BITS = 2048;
const MIN_CURVE_BITS = 256;

export interface HolderKey {
  /**
   * The description for approvers: the key's type and size, its fingerprint, and remarks such as a weakness.
   * The command `ecdsa-mpc certs request` prints the same fingerprint.
   */
  readonly text: string;
  readonly isWeak: boolean;
  /**
   * Whether the subject's key is the key that signs this message, as in a CSR or a self-signed certificate.
   */
  readonly isSigning: boolean;
}

/**
 * The maximum size of a key, which is more than any real key needs. Without a limit, a huge RSA exponent
 * would be very slow: the time that Node.js needs grows quadratically with the exponent's length.
 */
const MAX_KEY_BYTES = 16 * 1024;

/** Parses a SubjectPublicKeyInfo. */
function readKey(der: Uint8Array): KeyObject {
  try {
    return validatedKey(createPublicKey({ key: Buffer.from(der), type: 'spki', format: 'der' }));
  } catch (error) {
    throw refusal("the holder's key cannot be read", 'create a P-256 or RSA key', error);
  }
}

/**
 * Describes the subject's key. Throws `CONTENT` for a malformed RSA, EC or DSA key. A key of an unknown
 * algorithm is accepted, and is described by its hash.
 */
export function holderKeyOf(
  { AsnConvert }: Asn1,
  info: SubjectPublicKeyInfo,
  context: DecoderContext,
): HolderKey {
  const der = new Uint8Array(AsnConvert.serialize(info));
  if (der.length > MAX_KEY_BYTES)
    throw refusal(`the holder's key has more than ${MAX_KEY_BYTES} bytes`, 'create a P-256 or RSA key');
  const { algorithm } = info.algorithm;
  let key: KeyObject;
  try {
    key = readKey(der);
  } catch (error) {
    if (USUAL_ALGORITHMS.includes(algorithm)) throw error;
    const text = `algorithm ${algorithm}, SHA-256 ${toHex(sha256(der))} (its strength is not known here)`;
    return { text, isWeak: false, isSigning: false };
  }
  const { namedCurve, modulusLength } = key.asymmetricKeyDetails ?? {};
  const size = namedCurve ?? (modulusLength === undefined ? '' : `${modulusLength} bits`);
  const weakness = weaknessOf(key);
  const isSigning = isSigningKey(key, context);
  const text = [
    `${[key.asymmetricKeyType ?? `algorithm ${algorithm}`, size].filter(Boolean).join(' ')}, SHA-256 ${toHex(sha256(der))}`,
    ...(weakness === undefined ? [] : [`(weak: ${weakness})`]),
    ...(isSigning ? ['(the key that signs)'] : []),
  ].join(' ');
  return { text, isWeak: weakness !== undefined, isSigning };
}

function weaknessOf({ asymmetricKeyType: type, asymmetricKeyDetails = {} }: KeyObject): string | undefined {
  const { namedCurve = '', modulusLength = 0, publicExponent = 0n } = asymmetricKeyDetails;
  if (type === 'dsa') return 'DSA is withdrawn';
  if (type === 'ec') {
    const bits = namedCurve === 'SM2' ? MIN_CURVE_BITS : Number(/\d{3}/.exec(namedCurve)?.[0] ?? 0);
    return bits < MIN_CURVE_BITS ? `no known curve of at least ${MIN_CURVE_BITS} bits` : undefined;
  }
  if (type !== 'rsa' && type !== 'rsa-pss') return undefined;
  if (modulusLength < MIN_RSA_BITS) return `RSA needs at least ${MIN_RSA_BITS} bits`;
  return publicExponent < 3n || publicExponent % 2n === 0n ? 'the exponent is 1 or even' : undefined;
}

function isSigningKey(key: KeyObject, context: DecoderContext): boolean {
  const names: Readonly<Record<string, string>> = { prime256v1: 'P-256', secp256k1: 'secp256k1' };
  if (names[key.asymmetricKeyDetails?.namedCurve ?? ''] !== context.key.curve) return false;
  const { x = '', y = '' } = key.export({ format: 'jwk' });
  const sign = 2 + (Buffer.from(y, 'base64url').at(-1)! & 1);
  return equalBytes(Uint8Array.of(sign, ...Buffer.from(x, 'base64url')), publicKeyOf(context));
}
