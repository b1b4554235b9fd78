// Both implementations of the arithmetic on integers give the powers that a plain square-and-multiply gives.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { modPow } from 'bigint-crypto-utils';
import * as fc from 'fast-check';
import { arithmetic } from '#src/mpc/crypto/math/arithmetic.js';
import { gcd } from '#src/mpc/crypto/math/units.js';
import { PrivateKey } from '#src/mpc/crypto/paillier/keys.js';
import { RingPedersenOwner } from '#src/mpc/crypto/paillier/ring-pedersen.js';
import { assertBothGive, inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import { testPrivateKey, testRingPedersen, testSafePrimes } from '../../../support/protocol/primes.js';
import { either } from '../../../support/torture.js';

const below = (bits: number): fc.Arbitrary<bigint> => fc.bigInt({ min: 0n, max: (1n << BigInt(bits)) - 1n });
const signed = (bits: number): fc.Arbitrary<bigint> =>
  fc.bigInt({ min: -(1n << BigInt(bits)), max: 1n << BigInt(bits) });

/** Lengths around those at which the number of words or of digits changes. */
const LENGTHS = [2, 3, 63, 64, 65, 128, 160, 161, 511, 512, 513, 1024, 1408, 1409, 1536, 2047, 2048, 3072];

/** Odd moduli, also those just above and just below a power of 2. */
const moduli = fc
  .constantFrom(...LENGTHS)
  .chain((bits) =>
    fc
      .oneof(below(bits), fc.constantFrom(0n, (1n << BigInt(bits)) - 1n))
      .map((n) => n | (1n << BigInt(bits - 1)) | 1n),
  );

const EDGE_EXPONENTS = [0n, 1n, 2n, 31n, 32n, 33n, 2n ** 63n, 2n ** 64n - 1n, 2n ** 64n, 2n ** 320n - 1n];
const exponents = fc.oneof(fc.constantFrom(...EDGE_EXPONENTS), below(330));

const edgeBases = (n: bigint): bigint[] => [
  0n,
  1n,
  -1n,
  2n,
  n - 1n,
  n,
  n + 1n,
  n * n - 1n,
  n * n,
  -n * n - 2n,
];

const cases = moduli.chain((n) =>
  fc.tuple(fc.oneof(fc.constantFrom(...edgeBases(n)), signed(6200)), exponents, fc.constant(n)),
);

const RUNS = { numRuns: either(100, 3000) };

test('powers modulo n and n², for any base', async () => {
  const property = fc.property(cases, ([x, e, n]) => {
    const expected = modPow(x, e, n * n);
    assertBothGive([expected, expected % n, expected % n, modPow(2n, e, n)], () => {
      const { power, publicPower, powerOfTwo } = arithmetic();
      return [power(x, e, n, 2), power(x, e, n), publicPower(x, e, n), powerOfTwo(e, n)];
    });
  });
  await fc.assert(property, RUNS);
});

test('blinded powers are congruent to the powers, and differ each time', async () => {
  const property = fc.property(cases, ([x, e, n]) => {
    const expected = modPow(x, e, n * n);
    assertBothGive([expected, expected % n], () => {
      const { blindedPower } = arithmetic();
      return [blindedPower(x, e, n, 2) % (n * n), blindedPower(x, e, n, 1) % n];
    });
  });
  await fc.assert(property, { numRuns: RUNS.numRuns / 4 });
  const { p1 } = testPrivateKey(0);
  inBothArithmetics(() => {
    const power = (): bigint => arithmetic().blindedPower(p1 + 1n, 1n, p1, 1);
    assert.notEqual(power(), power());
  });
});

test('negative powers of units, and powers of a fixed base in any order', async () => {
  const property = fc.property(cases, fc.array(signed(200), { maxLength: 2 }), ([x, e, n], others) => {
    fc.pre(gcd(x, n) === 1n);
    const es = [-e, ...others, e, -e];
    const expected = es.map((each) => modPow(x, each, n));
    assertBothGive([modPow(x, -e, n * n), expected[0], expected, modPow(x, e, n)], () => {
      const { power, fixedBase, blindedFixedBase } = arithmetic();
      const [open, blinded] = [fixedBase(x, n), blindedFixedBase(x, n)];
      return [power(x, -e, n, 2), power(x, -e, n), es.map((each) => open(each)), blinded(e) % n];
    });
  });
  await fc.assert(property, { numRuns: RUNS.numRuns / 4 });
});

test('a negative power of a number that is no unit throws BUG', () => {
  const { N, p1 } = testPrivateKey(0);
  inBothArithmetics(() => {
    const { power, fixedBase } = arithmetic();
    for (const compute of [() => power(p1, -1n, N), () => power(0n, -5n, N, 2), () => fixedBase(p1, N)(-1n)])
      assert.throws(compute, { code: 'BUG' });
  });
});

for (const bits of [1024, 1536] as const) {
  const [p1, p2] = testSafePrimes[bits] as [bigint, bigint];
  const N = p1 * p2;

  test(`a key with primes of ${bits} bits computes the same in both, also with long exponents`, async () => {
    const bases = fc.oneof(fc.constantFrom(1n, N - 1n, N + 1n, N * N - 1n), below(4 * bits - 2));
    const longs = fc.oneof(fc.constantFrom(p1 - 1n, N, (p1 - 1n) * (p2 - 1n), -N), signed(2 * bits + 600));
    const property = fc.property(bases, longs, (x, e) => {
      fc.pre(gcd(x, N) === 1n);
      const [typescript, openssl] = inBothArithmetics(() => {
        const key = PrivateKey.fromPrimes(p1, p2);
        const values = [key.pow(x, e), key.powersOf(x)(e), key.nthPower(x), arithmetic().nthPowers(N)(x)];
        assert.deepEqual([values[1], values[3]], [values[0], values[2]]);
        return [...values, key.powSquare(x, e), key.plaintext(x), key.nthPower(p1), key.pow(p2, 5n)];
      });
      assert.deepEqual(typescript, openssl);
    });
    await fc.assert(property, { numRuns: either(3, 60) });
  });
}

test('stored parameters with a long κ, as earlier releases made them, give the same commitments', () => {
  const { key, t } = testRingPedersen(0);
  const kappa = key.phi - 12345n;
  const s = key.pow(t, kappa);
  const hex = (value: bigint, bytes: number): string => value.toString(16).padStart(2 * bytes, '0');
  const stored = [hex(key.p1, 128), hex(key.p2, 128), hex(s, 256), hex(t, 256), hex(kappa, 256)].join('');
  const [a, b] = [-(2n ** 848n) + 1n, 3n ** 1500n];
  assertBothGive((modPow(s, a, key.N) * modPow(t, b, key.N)) % key.N, () =>
    RingPedersenOwner.fromBytes(Buffer.from(stored, 'hex')).commit(a, b),
  );
});
