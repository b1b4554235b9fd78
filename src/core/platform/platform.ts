/**
 * The primitives that the protocols take from the JavaScript runtime.
 *
 * This folder implements them twice, with equal results: `node.ts` uses the modules of Node.js, and
 * `portable.ts` runs in browsers. The import `#platform` of package.json chooses between them.
 */

export interface Platform {
  /** Fills `bytes` from the system's secure generator, and returns them. */
  readonly fillRandom: (bytes: Uint8Array) => Uint8Array;
  readonly toHex: (bytes: Uint8Array) => string;
  /** Decodes hex that is known to be valid. No second copy of the bytes is made. */
  readonly parseHex: (hex: string) => Uint8Array;
  readonly toUtf8: (text: string) => Uint8Array;
  /**
   * Returns a function that decodes a part of `bytes` as UTF-8. It keeps a byte order mark, and turns invalid
   * bytes into U+FFFD.
   */
  readonly textsIn: (bytes: Uint8Array) => (start: number, end: number) => string;
  readonly sha256: (data: Uint8Array) => Uint8Array;
  readonly hmacSha512: (key: Uint8Array, data: Uint8Array) => Uint8Array;
  readonly shake256: (data: Uint8Array, outputLength: number) => Uint8Array;
  /** The first `length` bytes of the key stream of AES-256-CTR, with the counter starting at 0. */
  readonly aesStream: (key: Uint8Array, length: number) => Uint8Array;
  /** Returns a function that encrypts whole blocks with AES-128, each by itself. */
  readonly aesBlocks: (key: Uint8Array) => (blocks: Uint8Array) => Uint8Array;
  /** The key schedule of AES, only where the runtime has no synchronous AES of its own. */
  readonly aesRoundKeys?: (key: Uint8Array) => Uint32Array;
  /**
   * The 65 bytes of scalar·G, for 32 bytes with 0 < scalar < q, if the runtime computes that in constant
   * time.
   */
  readonly publicKeyOf?: (curve: 'prime256v1' | 'secp256k1', scalar: Uint8Array) => Uint8Array;
  /** Turns off the warning about too many listeners on `signal`. */
  readonly allowManyListeners: (signal: AbortSignal) => void;
}

/** The two encodings of SEC 1. */
export type PointForm = 'compressed' | 'uncompressed';

/** A key pair on P-256. Points have the 65 bytes of SEC 1's uncompressed encoding. */
export interface EcdhKey {
  getPublicKey(): Uint8Array;
  /** The x-coordinate of the shared point, 32 bytes. Throws if `point` is not on the curve. */
  computeSecret(point: Uint8Array): Uint8Array;
}

/** AES-256-GCM under one key and nonce. `sealed` is the ciphertext, followed by a tag of 16 bytes. */
export interface Aead {
  encrypt(plaintext: Uint8Array): Uint8Array;
  /** Throws if the tag is wrong. */
  decrypt(sealed: Uint8Array): Uint8Array;
}

/** What only backups need. It is not part of {@link Platform}, so that a bundler can leave it out. */
export interface HpkePrimitives {
  readonly hmacSha256: (key: Uint8Array, parts: readonly Uint8Array[]) => Uint8Array;
  readonly aesGcm: (key: Uint8Array, nonce: Uint8Array, aad: Uint8Array) => Aead;
  /** The key pair of a scalar of 32 bytes, if the runtime can compute it synchronously. */
  readonly ecdhKey?: (scalar: Uint8Array) => EcdhKey;
  /** The public keys of many such scalars, if the runtime can compute them synchronously. */
  readonly publicKeysOf?: (scalars: readonly Uint8Array[], form: PointForm) => Uint8Array[];
}
