/** Attestations and JWTs for tests. They are deterministic. */
export const IN_TOTO = 'application/vnd.in-toto+json';
export const PROVENANCE = 'https://slsa.dev/provenance/v1';
export const SHA256 = 'ab'.repeat(32);

export const statement = (changes: object = {}): object => ({
  _type: 'https://in-toto.io/Statement/v1',
  subject: [{ name: 'shop.tar', digest: { sha256: SHA256 } }],
  predicateType: PROVENANCE,
  predicate: { runDetails: { builder: { id: 'https://ci.example.com' } } },
  ...changes,
});

const bytesOf = (value: unknown): Buffer =>
  Buffer.from(typeof value === 'string' || value instanceof Uint8Array ? value : JSON.stringify(value));

/**
 * Returns the bytes that DSSE signs for a payload. The payload can be bytes, a string, or a value to encode
 * as JSON.
 */
export function pae(payload: unknown, type = IN_TOTO): Uint8Array {
  const bytes = bytesOf(payload);
  return new Uint8Array(
    Buffer.concat([Buffer.from(`DSSEv1 ${type.length} ${type} ${bytes.length} `), bytes]),
  );
}

/** Returns the signing input of a JWT. */
export const signingInput = (header: object, claims: unknown = { iss: 'shop' }): Uint8Array =>
  new TextEncoder().encode(
    [{ alg: 'ES256', ...header }, claims].map((part) => bytesOf(part).toString('base64url')).join('.'),
  );
