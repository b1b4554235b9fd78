import assert from 'node:assert/strict';
import { test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import * as fc from 'fast-check';
import type { NoblePoint } from '#src/crypto/curve/parameters.js';
import {
  addProduct,
  addTimes,
  bigintOf,
  type Element,
  element,
  multiply,
  pick,
  reduce,
  scale,
  setBigint,
  setRandom,
  times,
} from '#src/crypto/curve/secp256k1-field.js';
import { add, addAffine, blank, double, type Projective } from '#src/crypto/curve/secp256k1-points.js';
import { either } from '../../support/torture.js';

const { BASE, ZERO, Fp } = secp256k1.Point;
const p = Fp.ORDER;
const SIZE_1 = 2 ** 23 + 2 ** 12;
const numRuns = either(2_000, 200_000);

/** The number that the words stand for, without the code under test. */
const numberOf = (a: Element): bigint =>
  Fp.create(a.reduce((sum, word, k) => sum + BigInt(word) * 2n ** BigInt(24 * k), 0n));

/**
 * Elements whose words are anywhere, at the bounds with any signs, or all near one bound. Odd words need
 * every bit of a product.
 */
function ofSize(size: number): fc.Arbitrary<Element> {
  const bound = size * SIZE_1;
  const words = [
    fc.integer({ min: -bound, max: bound }),
    fc.constantFrom(bound, -bound, bound - 1, 1 - bound, 2 ** 23, -(2 ** 23), 0, 1, -1),
    fc.integer({ min: bound - 3, max: bound }),
    fc.integer({ min: -bound, max: 3 - bound }),
  ];
  return fc
    .oneof(...words.map((word) => fc.array(word, { minLength: 11, maxLength: 11 })))
    .map((each) => Float64Array.from(each));
}

function assertReduced(a: Element, expected: bigint): void {
  assert.equal(numberOf(a), Fp.create(expected));
  assert.ok(
    a.every((word) => Math.abs(word) <= SIZE_1),
    `${a}`,
  );
}

test('numbers go into words and come back modulo p', () => {
  const edges = fc.constantFrom(
    0n,
    1n,
    p - 1n,
    p,
    p + 1n,
    2n ** 256n - 1n,
    2n ** 23n,
    2n ** 24n - 1n,
    2n ** 255n,
  );
  fc.assert(
    fc.property(fc.oneof(edges, fc.bigInt({ min: 0n, max: 2n ** 256n - 1n })), ofSize(10), (value, any) => {
      assertReduced(setBigint(element(), value), value);
      assert.equal(bigintOf(any), numberOf(any));
    }),
    { numRuns },
  );
});

test('a random element takes every bit of its bytes, and has size 1', () => {
  const to = element();
  const words = [0x7f, 0x80, 0xff].map((byte) => {
    setRandom(to, (length) => new Uint8Array(length).fill(byte));
    return [...new Set(to)];
  });
  assert.deepEqual(words, [[0x7f7f7f], [0x808080 - 2 ** 24], [-1]]);
});

test('products equal those of BigInt, up to the bounds', () => {
  for (const [first, second] of [
    [1, 1],
    [10, 1],
    [2, 5],
    [3, 3],
  ] as const)
    fc.assert(
      fc.property(ofSize(first), ofSize(second), (a, b) => {
        const to = a.slice();
        multiply(to, to, b);
        assertReduced(to, numberOf(a) * numberOf(b));
      }),
      { numRuns },
    );
});

test('sums of products equal those of BigInt, up to the bounds', () => {
  fc.assert(
    fc.property(ofSize(3), ofSize(2), ofSize(4), ofSize(1), (a, b, c, d) => {
      const to = element();
      addProduct(a, b);
      addProduct(c, d);
      reduce(to);
      assertReduced(to, numberOf(a) * numberOf(b) + numberOf(c) * numberOf(d));
    }),
    { numRuns },
  );
});

test('small multiples equal those of BigInt, up to the bounds', () => {
  fc.assert(
    fc.property(
      ofSize(4),
      ofSize(1),
      fc.oneof(fc.integer({ min: -25, max: 25 }), fc.constantFrom(-25, 25)),
      (a, b, n) => {
        const to = a.slice();
        scale(to, n, to);
        assertReduced(to, BigInt(n) * numberOf(a));
        times(to, n, a);
        addTimes(to, to, -3, b);
        assert.equal(numberOf(to), Fp.create(BigInt(n) * numberOf(a) - 3n * numberOf(b)));
      },
    ),
    { numRuns },
  );
});

test('picking reads every element of a table in the same order, whichever is chosen', () => {
  const table = fc.sample(ofSize(1), 17);
  const orders = table.map((chosen, index) => {
    const read: PropertyKey[] = [];
    const watched = new Proxy(table, {
      get(target, key) {
        read.push(key);
        return Reflect.get(target, key);
      },
    });
    const to = element().fill(7);
    pick(to, watched, index);
    assert.equal(numberOf(to), numberOf(chosen));
    return read.filter((key) => key !== 'length').join();
  });
  assert.deepEqual(new Set(orders), new Set([[...table.keys()].join()]));
});

const projective = ({ X, Y, Z }: NoblePoint, factor: bigint): Projective => ({
  X: setBigint(element(), Fp.mul(X, factor)),
  Y: setBigint(element(), Fp.mul(Y, factor)),
  Z: setBigint(element(), Fp.mul(Z, factor)),
});

/** (0, 0, 0), which incomplete formulas give, would equal every point. */
function assertPoint({ X, Y, Z }: Projective, expected: NoblePoint): void {
  assert.notEqual(numberOf(Y), 0n);
  assert.equal(numberOf(Z) === 0n, expected.is0());
  assert.ok(new secp256k1.Point(numberOf(X), numberOf(Y), numberOf(Z)).equals(expected));
}

test('sums and doubles equal noble’s: of the identity, and of equal, opposite and related points', () => {
  const beta = 0x7ae96a2b657c07106e64479eac3434e99cf0497512f58995c1396c28719501een;
  const factors = fc.oneof(fc.constantFrom(1n, p - 1n), fc.bigInt({ min: 1n, max: p - 1n }));
  fc.assert(
    fc.property(fc.bigInt({ min: 1n, max: 2n ** 255n }), factors, factors, (k, first, second) => {
      const P = BASE.multiplyUnsafe(k);
      const sameY = new secp256k1.Point(Fp.mul(P.X, beta), P.Y, P.Z);
      const related = [ZERO, P, P.negate(), P.double(), P.double().negate(), sameY, sameY.negate(), BASE];
      for (const A of related) {
        const doubled = projective(A, first);
        double(doubled, doubled);
        assertPoint(doubled, A.double());
        for (const B of related) {
          const [a, b, apart] = [projective(A, first), projective(B, second), blank()];
          add(apart, a, b);
          assertPoint(apart, A.add(B));
          if (!B.is0()) {
            const mixed = projective(A, first);
            addAffine(mixed, mixed, setBigint(element(), B.x), setBigint(element(), B.y));
            assertPoint(mixed, A.add(B));
          }
          add(a, a, b);
          assertPoint(a, A.add(B));
        }
      }
    }),
    { numRuns: numRuns / 100 },
  );
});
