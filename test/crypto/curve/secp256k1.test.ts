import assert from 'node:assert/strict';
import { test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import * as fc from 'fast-check';
import { concatBytes } from '#src/core/bytes.js';
import { HALF_BITS, halvesOf, SECP256K1 } from '#src/crypto/curve/secp256k1.js';

const { BASE, ZERO } = secp256k1.Point;
const { n: q } = secp256k1.Point.CURVE();
/** Of the halves: k_1 + k_2·λ = k. */
const LAMBDA = 0x5363ad4cc05c30e0a5261c028812645a122e22ea20816678df02967c1b23bd72n;

const scalars = fc.oneof(
  fc.bigInt({ min: 0n, max: q - 1n }),
  fc.constantFrom(0n, 1n, 2n, 15n, 16n, 17n, q / 2n, q - 2n, q - 1n, (1n << 255n) - 1n, 1n << 255n),
);
/** Points with any Z, the identity among them. */
const points = fc
  .tuple(fc.bigInt({ min: 0n, max: q - 1n }), fc.bigInt({ min: 0n, max: q - 1n }))
  .map(([a, b]) => BASE.multiplyUnsafe(a).add(BASE.multiplyUnsafe(b)));

test('secret and public multiples of any point equal noble’s, with valid coordinates', () => {
  fc.assert(
    fc.property(points, scalars, (P, k) => {
      for (const way of ['multiplyAll', 'multiplyAllPublic'] as const) {
        const multiple = SECP256K1[way]([P], [k])[0]!;
        assert.ok(multiple.equals(P.multiplyUnsafe(k)));
        if (!multiple.is0()) multiple.assertValidity();
      }
    }),
    {
      numRuns: 150,
      examples: [
        [ZERO, 5n],
        [BASE, 0n],
        [BASE, q - 1n],
        [BASE.negate(), 1n],
      ],
    },
  );
});

test('public and secret multiples of G equal noble’s', () => {
  fc.assert(
    fc.property(scalars, (k) => {
      const expected = BASE.multiplyUnsafe(k);
      assert.ok(SECP256K1.multiplyBasePublic([k])[0]!.equals(expected));
      assert.ok(SECP256K1.multiplyBaseAll([k])[0]!.equals(expected));
    }),
    { numRuns: 150, examples: [[0n], [63n], [64n], [15n << 252n], [LAMBDA], [q - LAMBDA]] },
  );
});

test('the halves of a scalar represent it, are positive and fit into the windows, for all blinds', () => {
  const blind = fc.oneof(
    fc.uint8Array({ minLength: 8, maxLength: 8 }),
    fc.constantFrom(new Uint8Array(8), new Uint8Array(8).fill(0xff)),
  );
  const extreme = fc.oneof(scalars, fc.constantFrom(LAMBDA, q - LAMBDA, LAMBDA - 1n, LAMBDA + 1n));
  fc.assert(
    fc.property(extreme, blind, blind, (k, first, second) => {
      const halves = halvesOf(k, (length) => {
        assert.equal(length, 16);
        return concatBytes(first, second);
      });
      assert.equal((halves[0] + halves[1] * LAMBDA) % q, k);
      for (const half of halves) assert.ok(half >= 0n && half < 1n << BigInt(HALF_BITS), `${half}`);
    }),
    { numRuns: 2000 },
  );
});

test('a multiple does not depend on the blinds', () => {
  const P = BASE.multiply(12345n);
  const scalars = new Array<bigint>(50).fill(q - 6789n);
  const multiples = SECP256K1.multiplyAll(new Array<typeof P>(50).fill(P), scalars);
  for (const multiple of multiples) assert.ok(multiple.equals(P.multiplyUnsafe(q - 6789n)));
  for (const ofBase of SECP256K1.multiplyBaseAll(scalars))
    assert.ok(ofBase.equals(BASE.multiplyUnsafe(q - 6789n)));
});

test('multiples by special scalars equal noble’s: extreme digits, powers of two, and neighbours of 0 and λ', () => {
  const repeated = [1n, 15n, 16n, 17n, 31n].map((digit) => (digit * (32n ** 51n - 1n)) / 31n);
  const powers = [4n, 5n, 127n, 128n, 129n, 130n, 250n, 255n].map((bits) => 2n ** bits);
  const special = [0n, LAMBDA, LAMBDA * LAMBDA, q / 2n, ...repeated, ...powers]
    .flatMap((k) => [k - 1n, k, k + 1n, -k])
    .map((k) => secp256k1.Point.Fn.create(k));
  const P = BASE.multiply(LAMBDA);
  for (const k of special) {
    const ofG = [...SECP256K1.multiplyBaseAll([k]), ...SECP256K1.multiplyBasePublic([k])];
    for (const multiple of ofG) assert.ok(multiple.equals(BASE.multiplyUnsafe(k)), `${k}`);
    for (const way of ['multiplyAll', 'multiplyAllPublic'] as const) {
      const [ofP, ofZero] = SECP256K1[way]([P, ZERO], [k, k]);
      assert.ok(ofP!.equals(P.multiplyUnsafe(k)) && ofZero!.is0(), `${k}`);
    }
  }
});

test('the coordinates of a secret multiple, which BigInt divides, differ each time', () => {
  const twice = [SECP256K1.multiplyBaseAll([5n, 5n]), SECP256K1.multiplyAll([BASE, BASE], [5n, 5n])];
  for (const [first, second] of twice) assert.notEqual(first!.Z, second!.Z);
});
