/**
 * Roots modulo N = p₁p₂, for the owner of the primes, both ≡ 3 mod 4.
 *
 * Squaring permutes the squares modulo such a prime. So exactly one of the 2^k-th roots of a square is a
 * square itself. RSA decryption without padding computes it: the public exponent is 2^k, and the private
 * exponent is its inverse modulo the order of the group of squares. OpenSSL does this in constant time, and
 * accepts an even public exponent. With primes of 1024 bits it takes a fifth of the time of two calls of
 * `modPow`, with 1536 bits three fifths.
 */
import { constants, createPrivateKey, type JsonWebKey, privateDecrypt } from 'node:crypto';
import { bigintToBytes, bitLength, bytesToBigint } from '../../core/bytes.js';
import { modInverse } from './modular.js';
import { rsaJwk } from './rsa-key.js';

/** RSA decryption of a block as long as the modulus. */
type Decrypt = (block: Uint8Array) => Uint8Array;

function rsaDecryption(jwk: JsonWebKey): Decrypt {
  const key = createPrivateKey({ key: jwk, format: 'jwk' });
  return (block) => privateDecrypt({ key, padding: constants.RSA_NO_PADDING }, block);
}

/** x^(2^squarings) mod N. */
const raised = (x: bigint, squarings: number, N: bigint): bigint =>
  squarings === 0 ? x : raised((x * x) % N, squarings - 1, N);

/**
 * Computes eighth roots. It holds the primes and cannot wipe OpenSSL's copy, so do not keep it longer than
 * they are held.
 */
export class EighthRoots {
  readonly #N: bigint;
  /** The inverse of 16 modulo the order of the group of squares. */
  readonly #d: bigint;
  readonly #decrypt: Decrypt | undefined;

  constructor(p1: bigint, p2: bigint, makeDecryption = rsaDecryption) {
    this.#N = p1 * p2;
    this.#d = modInverse(16n, ((p1 - 1n) / 2n) * ((p2 - 1n) / 2n))!;
    try {
      // Decryption with this key computes sixteenth roots of squares.
      this.#decrypt = makeDecryption(rsaJwk(p1, p2, 16n, this.#d));
    } catch {
      // This version of OpenSSL refuses such a key.
    }
  }

  /** The exponent that gives the same root as {@link ofSquare}. It is secret. */
  get exponent(): bigint {
    return 4n * this.#d;
  }

  /**
   * The x with x^8 = y² mod N that is a square modulo both primes, for 0 ≤ y < N. `undefined` when OpenSSL
   * does not compute it; then it is y to the power of {@link exponent}.
   */
  ofSquare(y: bigint): bigint | undefined {
    try {
      const square = raised(y, 1, this.#N);
      const root = this.#decrypt?.(bigintToBytes(square, Math.ceil(bitLength(this.#N) / 8)));
      if (root === undefined) return undefined;
      // OpenSSL blinds with the sixteenth power of a random number and divides the root by that number. So
      // the root may not be a square, but its own square is.
      const x = raised(bytesToBigint(root), 1, this.#N);
      root.fill(0);
      return raised(x, 3, this.#N) === square ? x : undefined;
    } catch {
      return undefined;
    }
  }
}
