// The generated arithmetic of each field gives what BigInt gives, for the most extreme words of each size.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mod } from '#src/mpc/crypto/math/modular.js';
import { limitsOf, numberOf, PRODUCTS, placeOf, WORDS } from '../../../support/kernel/elements.js';
import { FIELD_MODULES } from '../../../support/kernel/modules.js';
import type { Observed } from '../../../support/kernel/observed.js';
import { Chance, either } from '../../../support/torture.js';

const ROUNDS = either(20, 2000);

const wordsAt = ({ memory }: Observed, at: number): Int32Array => new Int32Array(memory.buffer, at, WORDS);

/** Calls a function with the address of its result, and then those of elements with these words. */
function resultOf(module: Observed, name: string, factors: readonly (readonly bigint[])[]): bigint[] {
  for (const [k, words] of factors.entries()) wordsAt(module, placeOf(k + 1)).set(words.map(Number));
  module.functions[name]!(placeOf(0), ...factors.map((_, k) => placeOf(k + 1)));
  return Array.from(wordsAt(module, placeOf(0)), BigInt);
}

/** Ways to choose word k of factor j, given its limit. Equal signs make the largest sums. */
function patterns(chance: Chance): ((limit: bigint, k: number, j: number) => bigint)[] {
  const anySign = (limit: bigint): bigint => chance.pick([limit, -limit]);
  const anyEdge = (limit: bigint): bigint =>
    anySign(chance.pick([0n, 1n, limit - 1n, limit, BigInt(chance.between(0, Number(limit)))]));
  return [
    () => 0n,
    (limit) => limit,
    (limit) => -limit,
    (limit, _, j) => (j % 2 === 0 ? limit : -limit),
    (limit, k) => (k % 2 === 0 ? limit : -limit),
    (limit, k) => (k < WORDS - 1 ? limit : -limit),
    ...Array.from({ length: ROUNDS }, () => [anySign, anyEdge]).flat(),
  ];
}

for (const { name, modulus, observe } of FIELD_MODULES)
  test(`${name}: products of extreme words are right, and have size 1`, (t) => {
    const module = observe();
    const chance = new Chance(t);
    const one = [1n, ...new Array<bigint>(WORDS - 1).fill(0n)];
    const inverseOfR = numberOf(resultOf(module, 'multiply', [one, one]));
    assert.ok([1n, 1n << 261n].some((R) => mod(R * inverseOfR, modulus) === 1n));
    const limits = limitsOf(modulus, 1);

    for (const [product, allSizes] of Object.entries(PRODUCTS))
      for (const sizes of allSizes)
        for (const pattern of patterns(chance)) {
          const factors = sizes.map((size, j) =>
            limitsOf(modulus, size).map((limit, k) => pattern(limit, k, j)),
          );
          const [a, b = a, c = 0n, d = 0n] = factors.map(numberOf);
          const result = resultOf(module, product, factors);
          const isRight = mod((a! * b! + c * d) * inverseOfR - numberOf(result), modulus) === 0n;
          const isReduced = result.every((word, k) => -limits[k]! <= word && word <= limits[k]!);
          if (!isRight || !isReduced) assert.fail(`${product} of ${factors.join(' and ')} gives ${result}`);
        }
  });
