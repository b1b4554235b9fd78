import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { bigintToBytes, bytesToBigint, concatBytes } from '#src/core/bytes.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { LinearForm, wordsOf } from '#src/crypto/math/linear-form.js';
import { mod } from '#src/crypto/math/modular.js';

const scalarsIn = (bytes: Uint8Array): bigint[] =>
  Array.from({ length: bytes.length / 32 }, (_, i) => bytesToBigint(bytes.subarray(32 * i, 32 * i + 32)));

/** The 16 words of a number below 2^384. */
const wideWordsOf = (number: bigint): number[] =>
  Array.from({ length: 16 }, (_, k) => Number(BigInt.asUintN(24, number >> BigInt(24 * (15 - k)))));

/** Residues whose words are as large as balanced ones can be: 2^23 − 1, and about −2^23. */
const EXTREME = [BigInt(`0xfffe${'7fffff'.repeat(10)}`), BigInt(`0xfffe${'800000'.repeat(10)}`)];

test('the words of residues are those of their numbers', () => {
  fc.assert(
    fc.property(fc.array(fc.bigInt({ min: 0n, max: (1n << 256n) - 1n })), (numbers) => {
      const bytes = concatBytes(...numbers.map((number) => bigintToBytes(number, 32)));
      assert.deepEqual([...wordsOf(bytes, 16)], numbers.flatMap(wideWordsOf));
    }),
  );
});

const sum = (values: readonly bigint[]): bigint => values.reduce((total, value) => total + value, 0n);

for (const { name, q } of (['P-256', 'secp256k1'] as const).map(curveByName)) {
  const residue = fc.oneof(
    fc.bigInt({ min: 0n, max: q - 1n }),
    fc.constantFrom(0n, 1n, q - 1n, q / 2n, (1n << 255n) - 1n, 1n << 255n, ...EXTREME),
  );
  /** Numbers of 16 words. Multiples of q and their neighbours are hard to reduce. */
  const wide = fc.oneof(
    fc.bigInt({ min: 0n, max: (1n << 384n) - 1n }),
    fc
      .tuple(fc.bigInt({ min: 1n, max: (1n << 384n) / q - 1n }), fc.constantFrom(-1n, 0n, 1n))
      .map(([k, more]) => k * q + more),
    fc.constantFrom(0n, q - 1n, q, q + 1n, (1n << 384n) - 1n),
  );

  test(`${name}: values of long numbers are those of BigInt`, () => {
    const lists = fc.integer({ min: 1, max: 4 }).chain((length) => {
      const of = <T>(item: fc.Arbitrary<T>) => fc.array(item, { minLength: length, maxLength: length });
      return fc.tuple(of(residue), fc.array(of(wide), { minLength: 1, maxLength: 5 }));
    });
    fc.assert(
      fc.property(lists, ([m, X]) => {
        const words = Int32Array.from(X.flat().flatMap(wideWordsOf));
        const expected = X.map((list) => sum(list.map((number, l) => m[l]! * number)) % q);
        assert.deepEqual(scalarsIn(new LinearForm(q, m, 16).values(words, X.length)), expected);
      }),
      { numRuns: 1000 },
    );
  });

  test(`${name}: values of single words are those of BigInt, up to the largest sum`, () => {
    const words = (max: number) =>
      fc.array(fc.oneof(fc.integer({ min: -max, max }), fc.constantFrom(-max, max)), {
        minLength: 456,
        maxLength: 456,
      });
    fc.assert(
      fc.property(fc.array(residue, { minLength: 456, maxLength: 456 }), words(2 ** 24), (m, x) => {
        const expected = mod(sum(m.map((m_l, l) => m_l * BigInt(x[l]!))), q);
        assert.deepEqual(scalarsIn(new LinearForm(q, m).values(Int32Array.from(x))), [expected]);
      }),
    );
    for (const x of [60 * 2 ** 24 - 1, 1 - 60 * 2 ** 24])
      for (const m of [q - 1n, (1n << 255n) - 1n, ...EXTREME])
        assert.deepEqual(scalarsIn(new LinearForm(q, [m]).values(Int32Array.of(x))), [mod(m * BigInt(x), q)]);
  });

  test(`${name}: no bit is lost when all products are as large as they can be`, () => {
    for (const m of [q - 1n, ...EXTREME])
      for (const x of [2 ** 24, 2 ** 24 - 1, 1 - 2 ** 24])
        for (const length of [59, 60, 61, 456]) {
          const form = new LinearForm(q, new Array(length).fill(m));
          assert.deepEqual(scalarsIn(form.values(new Int32Array(length).fill(x))), [
            mod(m * BigInt(x * length), q),
          ]);
        }
  });

  test(`${name}: lists may lie across one another`, () => {
    const m = [3n, q - 5n];
    const x = Int32Array.of(1, 2, 3, 10, 20, 30);
    const expected = [1, 2, 3].map((k) => mod(BigInt(3 * k - 5 * 10 * k), q));
    assert.deepEqual(scalarsIn(new LinearForm(q, m).values(x, 3, 1, 3)), expected);
  });
}
