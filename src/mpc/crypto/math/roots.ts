/**
 * Roots modulo N = p₁p₂, for the owner of the primes, both ≡ 3 mod 4.
 *
 * Squaring permutes the squares modulo such a prime. So exactly one of the 2^k-th roots of a square is a
 * square itself. RSA decryption without padding computes it: the public exponent is 2^k, and the private
 * exponent is its inverse modulo the order of the group of squares. OpenSSL does this in constant time, and
 * accepts an even public exponent. With primes of 1024 bits it takes a fifth of the time of two calls of
 * `modPow`, with 1536 bits three fifths.
 */
import { constants, createPrivateKey, privateDecrypt, type webcrypto } from 'node:crypto';
import { bigintToBytes, bitLength, bytesToBigint } from '../../../core/bytes.js';
import { rsaJwk } from './rsa-jwk.js';
import { modInverse } from './units.js';

/** RSA decryption of a block as long as the modulus. */
type Decrypt = (block: Uint8Array) => Uint8Array;

function rsaDecryption(jwk: webcrypto.JsonWebKey): Decrypt {
  const key = createPrivateKey({ key: jwk, format: 'jwk' });
  return (block) => privateDecrypt({ key, padding: constants.RSA_NO_PADDING }, block);
}

/** x^(2^squarings) mod N. */
const raised = (x: bigint, squarings: number, N: bigint): bigint =>
  squarings === 0 ? x : raised((x * x) % N, squarings - 1, N);

/** The inverse of 16 modulo the order of the group of squares. */
const sixteenth = (p1: bigint, p2: bigint): bigint => modInverse(16n, ((p1 - 1n) / 2n) * ((p2 - 1n) / 2n))!;

/** The secret exponent that gives the same root as {@link EighthRoots.ofSquare}. */
export const rootExponent = (p1: bigint, p2: bigint): bigint => 4n * sixteenth(p1, p2);

/**
 * Computes eighth roots. It holds the primes and cannot wipe OpenSSL's copy, so do not keep it longer than
 * they are held.
 */
export class EighthRoots {
  readonly #N: bigint;
  readonly #decrypt: Decrypt | undefined;

  constructor(p1: bigint, p2: bigint, makeDecryption = rsaDecryption) {
    this.#N = p1 * p2;
    try {
      // Decryption with this key computes sixteenth roots of squares.
      this.#decrypt = makeDecryption(rsaJwk(p1, p2, 16n, sixteenth(p1, p2)));
    } catch {
      // This version of OpenSSL refuses such a key.
    }
  }

  /**
   * The x with x^8 = y² mod N that is a square modulo both primes, for 0 ≤ y < N. `undefined` when OpenSSL
   * does not compute it; then it is y to the power of {@link rootExponent}.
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
