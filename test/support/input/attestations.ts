/** Attestations and tokens for tests. All are the same in each run. */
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

/** What DSSE signs of a payload, which is bytes, a text, or a value for JSON. */
export function pae(payload: unknown, type = IN_TOTO): Uint8Array {
  const bytes = bytesOf(payload);
  return new Uint8Array(
    Buffer.concat([Buffer.from(`DSSEv1 ${type.length} ${type} ${bytes.length} `), bytes]),
  );
}

/** What is signed of a token. */
export const signingInput = (header: object, claims: unknown = { iss: 'shop' }): Uint8Array =>
  new TextEncoder().encode(
    [{ alg: 'ES256', ...header }, claims].map((part) => bytesOf(part).toString('base64url')).join('.'),
  );
