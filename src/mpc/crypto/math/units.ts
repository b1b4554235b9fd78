/**
 * The units modulo a composite number, with BigInt, which is not constant time. Only Paillier and RSA need
 * them, so a browser loads neither this file nor its package.
 */
import type { Random } from '../../../core/bytes.js';
import bigintUtils from './bigint-crypto-utils.cjs';
import { drawUntil, sampleBelow } from './sample.js';

/** Greatest common divisor, ≥ 0. */
export const { gcd } = bigintUtils;

/** a^−1 mod n in 1 … n − 1 for n > 1, or `undefined` when gcd(a, n) ≠ 1. */
export function modInverse(a: bigint, n: bigint): bigint | undefined {
  try {
    return bigintUtils.modInv(a, n);
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/**
 * Whether every x of `elements` is in Z*_N: 0 < x < N and gcd(x, N) = 1. One gcd is enough for all of them,
 * because a product is a unit if and only if all its factors are.
 */
export function areUnits(elements: readonly bigint[], N: bigint): boolean {
  let product = 1n;
  for (const x of elements) {
    if (x <= 0n || x >= N) return false;
    product = (product * x) % N;
  }
  return gcd(product, N) === 1n;
}

/** Uniform in Z*_N = {x : 0 < x < N, gcd(x, N) = 1}, for N > 1. */
export const sampleUnit = (N: bigint, random: Random): bigint =>
  drawUntil(
    () => sampleBelow(N, random),
    (x) => gcd(x, N) === 1n,
  );
