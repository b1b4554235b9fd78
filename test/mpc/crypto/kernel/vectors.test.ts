// Vectors of scalars give what plain BigInt gives, in the kernel and in the arithmetic `typescript`.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { bigintToBytes, bytesToBigint } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { KERNEL_GROUPS } from '#src/mpc/crypto/curve/kernel-groups.js';
import { NOBLE_GROUPS } from '#src/mpc/crypto/curve/noble-groups.js';
import type { Vectors } from '#src/mpc/crypto/kernel/vectors.js';
import { mod } from '#src/mpc/crypto/math/modular.js';
import { ECDSA_CURVES } from '../../../support/kernel/modules.js';
import { either } from '../../../support/torture.js';

type Width = 32 | 48;

const range = (length: number): number[] => Array.from({ length }, (_, k) => k);
const tableOf = (numbers: readonly bigint[], width: Width): Uint8Array =>
  Buffer.concat(numbers.map((n) => bigintToBytes(n, width)));
const numbersIn = (table: Uint8Array): bigint[] =>
  range(table.length / 32).map((k) => bytesToBigint(table.subarray(32 * k, 32 * (k + 1))));
const vectorOf = <V>(v: Vectors<V>, numbers: readonly bigint[], width: Width = 32): V =>
  v.read(tableOf(numbers, width), 1, width)[0]!;

function edgesOf(q: bigint, width: Width): bigint[] {
  const end = 1n << BigInt(8 * width);
  const lastMultiple = end - (end % q);
  return [
    0n,
    1n,
    q / 2n,
    q / 2n + 1n,
    q - 1n,
    q,
    q + 1n,
    end / 2n,
    lastMultiple - 1n,
    lastMultiple,
    end - 1n,
  ];
}

/** The number in which each word of 29 bits is `word` or 0, as the bits of `choice` say. */
const withWords = (word: bigint, choice: number, width: Width): bigint =>
  BigInt.asUintN(
    8 * width,
    range(14).reduce((n, k) => n | ((BigInt((choice >> k) & 1) * word) << BigInt(29 * k)), 0n),
  );

for (const name of ECDSA_CURVES)
  for (const [where, groups] of Object.entries({ kernel: KERNEL_GROUPS, BigInt: NOBLE_GROUPS })) {
    const { q } = curveByName(name);
    const { withVectors } = groups[name];
    const title = `${name}, ${where}`;

    function assertGives(expected: readonly bigint[], work: <V>(v: Vectors<V>) => V[]): void {
      const table = withVectors((v) => v.write(work(v)));
      assert.deepEqual(
        numbersIn(table),
        expected.map((n) => mod(n, q)),
      );
    }

    test(`${title}: numbers of both widths are reduced, whichever of their words are full`, () => {
      for (const width of [32, 48] as const)
        for (const word of [2n ** 29n - 1n, 2n ** 28n, 2n ** 28n - 1n])
          for (const batch of range(either(1, 128))) {
            // 129 is odd, so the batches of the long form have every choice of 14 bits.
            const full = range(128).map((k) => withWords(word, 129 * (128 * batch + k), width));
            const numbers = [...edgesOf(q, width), ...full];
            assertGives(numbers, (v) => [vectorOf(v, numbers, width)]);
          }
    });

    test(`${title}: sums and products are right for all pairs of edge values`, () => {
      for (const width of [32, 48] as const) {
        const edges = edgesOf(q, width);
        const a = edges.flatMap((n) => edges.map(() => n));
        const b = edges.flatMap(() => edges);
        const both = <V>(v: Vectors<V>): [V, V] => [vectorOf(v, a, width), vectorOf(v, b, width)];
        assertGives(
          a.map((a_j, j) => a_j + b[j]!),
          (v) => [v.add(...both(v))],
        );
        assertGives(
          a.map((a_j, j) => a_j - b[j]!),
          (v) => [v.subtract(...both(v))],
        );
        assertGives([a.reduce((sum, a_j, j) => sum + a_j * b[j]!, 0n)], (v) => [v.dot(...both(v))]);
        for (const [i, s] of edges.entries()) {
          const t = edges.at(-i)!;
          assertGives(
            a.map((a_j, j) => s * a_j + t * b[j]!),
            (v) => [v.combination(vectorOf(v, [s], width), both(v)[0], vectorOf(v, [t], width), both(v)[1])],
          );
        }
      }
    });

    test(`${title}: a mask keeps the scalars whose bits are set, the lowest bit first`, () => {
      const a = range(32).map((j) => q - 1n - BigInt(j));
      const bits = Uint8Array.of(0x00, 0xff, 0x01, 0x82);
      const kept = [8, 9, 10, 11, 12, 13, 14, 15, 16, 25, 31];
      assertGives(
        a.map((a_j, j) => (kept.includes(j) ? a_j : 0n)),
        (v) => [v.masked(bits, vectorOf(v, a))],
      );
      assertGives(
        a.map((_, j) => (kept.includes(j) ? 7n : 0n)),
        (v) => [v.masked(bits, vectorOf(v, [7n]))],
      );
    });

    test(`${title}: tables go row by row, and a single scalar stands for a whole column`, () => {
      const table = [1n, 2n, 3n, 4n, 5n, 6n];
      for (const width of [32, 48] as const)
        assertGives([3n, 2n, 1n, 6n, 5n, 4n], (v) => v.read(tableOf(table, width), 3, width).reverse());
      const longAndSingle = <V>(v: Vectors<V>): [V, V] => [vectorOf(v, [1n, 2n]), vectorOf(v, [10n])];
      assertGives([1n, 10n, 2n, 10n], longAndSingle);
      assertGives([11n, 9n, 110n, 30n, 12n, 8n, 120n, 30n], (v) => {
        const [long, single] = longAndSingle(v);
        return [
          v.add(long, single),
          v.subtract(single, long),
          v.combination(single, single, single, long),
          v.dot(single, long),
        ];
      });
    });

    test(`${title}: vectors of different lengths are refused`, () => {
      withVectors((v) => {
        const one = vectorOf(v, [1n]);
        const two = vectorOf(v, [1n, 2n]);
        const three = vectorOf(v, [1n, 2n, 3n]);
        const refused = { code: 'BUG', message: /different lengths/ };
        assert.throws(() => v.add(two, three), refused);
        assert.throws(() => v.subtract(three, two), refused);
        assert.throws(() => v.dot(two, three), refused);
        assert.throws(() => v.combination(one, two, one, three), refused);
        assert.throws(() => v.write([two, three]), refused);
      });
    });
  }

test('the kernel refuses a table that is empty, cut or too large, and a mask of another length', () => {
  const { withVectors } = KERNEL_GROUPS['P-256'];
  const refused = (message: RegExp) => ({ code: 'BUG', message });
  const read = (bytes: number) => (): unknown => withVectors((v) => v.read(new Uint8Array(bytes), 2, 32));
  for (const bytes of [0, 32, 63, 65]) assert.throws(read(bytes), refused(/a whole number of scalars/));
  assert.throws(read(2 ** 20), refused(/no memory to give/));
  for (const length of [7, 9])
    assert.throws(
      () => withVectors((v) => v.masked(Uint8Array.of(1), vectorOf(v, range(length).map(BigInt)))),
      refused(/different lengths/),
    );
});
