/** Uniform random integers, by rejection sampling. */
import { bitLength, bytesToBigint, type Random } from '../../../core/bytes.js';
import { invariant } from '../../../core/errors.js';

/**
 * Each draw is rejected with probability below 1/2. So many rejections in a row mean that the generator is
 * broken.
 */
const MAX_REJECTIONS = 256;

/** Draws until `accept` returns true. Throws `BUG` when the random generator is broken. */
export function drawUntil(draw: () => bigint, accept: (value: bigint) => boolean): bigint {
  for (let i = 0; i < MAX_REJECTIONS; i += 1) {
    const value = draw();
    if (accept(value)) return value;
  }
  invariant(false, 'the random generator is broken');
}

/** Uniform in 0 … 2^bits − 1. */
export function sampleBits(bits: number, random: Random): bigint {
  const bytes = random(Math.ceil(bits / 8));
  const value = BigInt.asUintN(bits, bytesToBigint(bytes));
  bytes.fill(0);
  return value;
}

/** Uniform in 0 … n − 1, for n > 0. */
export function sampleBelow(n: bigint, random: Random): bigint {
  invariant(n > 0n, 'sampleBelow: empty range');
  const bits = bitLength(n - 1n);
  return drawUntil(
    () => sampleBits(bits, random),
    (value) => value < n,
  );
}

/** Uniform in ±bound = {−bound, …, bound}, for bound ≥ 0. */
export const sampleSigned = (bound: bigint, random: Random): bigint =>
  sampleBelow(2n * bound + 1n, random) - bound;
