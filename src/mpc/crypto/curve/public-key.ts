/** Public keys as bytes, for code that loads no curve. */

/** The first of the 33 bytes of a point of Ed25519. Those of SEC 1 begin with 2 or 3. */
export const ED25519_PREFIX = 0xed;

export const isOnEd25519 = (point: Uint8Array): boolean => point[0] === ED25519_PREFIX;

/** The 33 bytes of a public key that users have: 65 bytes of SEC 1 (§2.3.3), or 32 of RFC 8032. */
export const compressed = (key: Uint8Array): Uint8Array =>
  key.length === 32
    ? Uint8Array.of(ED25519_PREFIX, ...key)
    : Uint8Array.of(2 + ((key[64] ?? 0) & 1), ...key.subarray(1, 33));
