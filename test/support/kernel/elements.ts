/** The elements of a field in memory, as the header of src/mpc/crypto/kernel/field.ts states them. */
import { MAX_PRODUCT } from '#src/mpc/crypto/kernel/field.js';

export const WORDS = 9;
export const ELEMENT_BYTES = 4 * WORDS;

/** Addresses that no module uses by itself, for the parameters of a function. */
export const placeOf = (parameter: number): number => 900_000 + 4096 * parameter;

/** The largest magnitude of each word of an element of this size. */
export const limitsOf = (modulus: bigint, size: number): bigint[] => [
  ...new Array<bigint>(WORDS - 1).fill(BigInt(size) << 28n),
  BigInt(size) * (((3n * modulus) / 4n) >> 232n),
];

export const numberOf = (words: readonly bigint[]): bigint =>
  words.reduceRight((high, word) => (high << 29n) + word);

/** The words of a larger element do not fit 32 bits. */
const SIZES = [1, 2, 3, 4, 5, 6, 7];

const weightOf = ([a, b = a, c = 0, d = 0]: readonly number[]): number => a! * b! + c * d;
const isAllowed = (sizes: readonly number[]): boolean =>
  sizes.every((size) => SIZES.includes(size)) && weightOf(sizes) <= MAX_PRODUCT;

const listsOf = (length: number): number[][] =>
  length === 0 ? [[]] : listsOf(length - 1).flatMap((list) => SIZES.map((size) => [...list, size]));

/** All allowed sizes of so many factors of which none can grow. */
const largestSizes = (factors: number): number[][] =>
  listsOf(factors).filter(
    (sizes) => isAllowed(sizes) && !sizes.some((size, k) => isAllowed(sizes.with(k, size + 1))),
  );

/** The products that every module of a field has, with the largest sizes of their factors. */
export const PRODUCTS = {
  square: largestSizes(1),
  multiply: largestSizes(2),
  multiplyTwice: largestSizes(4),
} as const;
