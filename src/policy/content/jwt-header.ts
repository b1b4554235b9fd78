/**
 * Decodes the header of a JWT. Unknown header fields are rejected, because a verifier might act on them.
 * Fields that would change the meaning of the JWT's claims are rejected too.
 */

import { createHash, ECDH, X509Certificate } from 'node:crypto';
import { toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { validatedKey } from '../../core/validated-key.js';
import { isObject, type Json, type JsonObject } from './json.js';
import { ALGORITHMS, type Jwk, jwkOf } from './jwk.js';
import {
  type DecoderContext,
  type DisplayField,
  excerpt,
  publicKeyOf,
  refusal,
  sha256,
} from './message-type.js';
import type { RiskFlag } from './risk-flags.js';

/**
 * The header fields that make a JWT a high-risk message, with the risk flag `key-headers`:
 *
 * - `jku` and `x5u` tell a verifier where to fetch a key, and the parties cannot see which key that is.
 * - `url` turns any JWT into a request to a certificate authority (ACME, RFC 8555). Such a request can revoke
 *   any certificate of the signing key.
 */
const HIGH_RISK_PARAMETERS = ['jku', 'x5u', 'url'];
/**
 * The allowed header fields that have a string value. `nonce` is used by ACME and Coinbase, and `id` by
 * Apple.
 */
const STRING_PARAMETERS = [
  'alg',
  'typ',
  'cty',
  'kid',
  'x5t',
  'x5t#S256',
  'nonce',
  'id',
  ...HIGH_RISK_PARAMETERS,
];
const THUMBPRINTS = { x5t: 'sha1', 'x5t#S256': 'sha256' };
/**
 * The members that a JSON Web Key (JWK) may have besides the public key itself. None of them can hold a
 * secret or another key.
 */
const JWK_LABELS = ['kid', 'alg', 'use', 'key_ops', 'ext'];
const MAX_CERTIFICATES = 10;
const MAX_CERTIFICATE_BYTES = 16 * 1024;

export interface DecodedJwtHeader {
  readonly fields: readonly DisplayField[];
  readonly riskFlags: readonly RiskFlag[] | undefined;
}

export function decodeJwtHeader(header: JsonObject, context: DecoderContext): DecodedJwtHeader {
  const { curve } = context.key;
  if (!ALGORITHMS[curve].some((alg) => alg === header.alg))
    throw refusal(
      `the JWT header does not have "alg": "${ALGORITHMS[curve][0]}"`,
      `a key on ${curve} signs with that algorithm`,
    );
  const own = (): Jwk => jwkOf(curve, uncompressedPublicKey(context));
  const fields = Object.entries(header).flatMap(([name, value]) => {
    if (name === 'jwk') return keyField(value, own());
    return name === 'x5c' ? chainFields(value, header, own()) : textField(name, value);
  });
  return {
    fields,
    riskFlags: HIGH_RISK_PARAMETERS.some((name) => name in header) ? ['key-headers'] : undefined,
  };
}

/**
 * Returns the signing key in the encoding that {@link jwkOf} expects: uncompressed, or 32 bytes for Ed25519.
 */
function uncompressedPublicKey(context: DecoderContext): Uint8Array {
  const { curve } = context.key;
  const point = publicKeyOf(context);
  if (curve === 'Ed25519') return point.subarray(1);
  return ECDH.convertKey(
    point,
    curve === 'P-256' ? 'prime256v1' : curve,
    undefined,
    undefined,
    'uncompressed',
  ) as Buffer;
}

function textField(name: string, value: Json): DisplayField {
  if (!STRING_PARAMETERS.includes(name))
    throw refusal(
      `the JWT header has the field ${excerpt(name)}`,
      `use only ${STRING_PARAMETERS.join(', ')}, jwk and x5c`,
    );
  if (typeof value !== 'string')
    throw refusal(`${name} in the JWT header is not a text`, 'write the value as a string');
  // Reject a content type (`cty`) that names JWT or JOSE. A verifier would then treat the payload as a nested
  // JWT instead of as claims (RFC 7519 §5.2).
  if (name === 'cty' && /(?:^|[\s/+])(?:jwt|jose)\b/i.test(value))
    throw refusal(
      `the JWT header has the field "cty" with ${excerpt(value)}, which announces a token inside the token`,
      'leave out cty: the payload is a set of claims',
    );
  return { name: `header ${name}`, value: visible(value) };
}

const isSameKey = (key: Readonly<Record<string, unknown>>, own: Jwk): boolean =>
  (['kty', 'crv', 'x', 'y'] as const).every((name) => key[name] === own[name]);

function keyField(jwk: Json, own: Jwk): DisplayField {
  const hint = 'give the key as `ecdsa-mpc keys export-public --format jwk` prints it';
  if (!isObject(jwk)) throw refusal('jwk in the JWT header is not an object', hint);
  const { kty, crv, x, y, ...labels } = jwk;
  if ('d' in labels) throw refusal('jwk in the JWT header has a private key', hint);
  const other = Object.keys(labels).find((name) => !JWK_LABELS.includes(name));
  if (other !== undefined) throw refusal(`jwk in the JWT header has the member ${excerpt(other)}`, hint);
  if (!isSameKey({ kty, crv, x, y }, own))
    throw refusal('jwk in the JWT header is not the key that signs', hint);
  return { name: 'header jwk', value: `the key that signs: ${visible(JSON.stringify(jwk))}` };
}

function chainFields(chain: Json, header: JsonObject, own: Jwk): DisplayField[] {
  if (!Array.isArray(chain) || chain.length === 0 || chain.length > MAX_CERTIFICATES)
    throw refusal(
      `x5c in the JWT header is not a list of 1 to ${MAX_CERTIFICATES} certificates`,
      'list the certificate of the key, then those of its issuers',
    );
  const certificates = chain.map(readCertificate);
  const first = certificates[0]!;
  if (!isSameKey(keyIn(first), own))
    throw refusal(
      'the first certificate of x5c in the JWT header is not for the key that signs',
      'put the certificate of this key first',
    );
  for (const [name, hash] of Object.entries(THUMBPRINTS)) {
    const given = header[name];
    const thumbprint = createHash(hash).update(first.raw).digest();
    if (typeof given === 'string' && !thumbprint.equals(Buffer.from(given, 'base64')))
      throw refusal(
        `${name} in the JWT header is not the thumbprint of the first certificate of x5c`,
        `give the ${hash} of the certificate's DER in base64url`,
      );
  }
  return certificates.map((certificate, index) => ({
    name: `header x5c ${index + 1}`,
    value: [
      `${index === 0 ? 'the key that signs, as' : 'certificate of'} ${nameText(certificate.subject)}`,
      `issued by ${nameText(certificate.issuer)}`,
      `valid from ${dateText(certificate.validFrom)} until ${dateText(certificate.validTo)}`,
      ...(certificate.subjectAltName ? [`also named ${visible(certificate.subjectAltName)}`] : []),
      `SHA-256 ${toHex(sha256(certificate.raw))}`,
    ].join('\n'),
  }));
}

/** Formats a distinguished name. Node.js returns undefined for an empty name. */
const nameText = (name: string | undefined): string => visible(name?.replaceAll('\n', ', ') ?? 'no name');
const dateText = (date: string): string => visible(date.replace('  ', ' '));

function readCertificate(text: Json, index: number): X509Certificate {
  const refuse = (cause?: unknown) =>
    refusal(
      `entry ${index + 1} of x5c in the JWT header is not a certificate of at most 16 KiB`,
      'give the DER in base64 with padding: no base64url, no PEM, no line breaks',
      cause,
    );
  if (typeof text !== 'string' || 3 * text.length > 4 * MAX_CERTIFICATE_BYTES) throw refuse();
  let certificate: X509Certificate;
  try {
    certificate = new X509Certificate(Buffer.from(text, 'base64'));
  } catch (error) {
    throw refuse(error);
  }
  if (certificate.raw.toString('base64') !== text) throw refuse();
  return certificate;
}

/** Returns the certificate's public key as a JWK, or an empty object if the key cannot be exported as one. */
function keyIn(certificate: X509Certificate): Readonly<Record<string, unknown>> {
  try {
    return { ...validatedKey(certificate.publicKey).export({ format: 'jwk' }) };
  } catch {
    return {};
  }
}
