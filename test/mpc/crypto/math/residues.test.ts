// The residues in Montgomery's form compute what BigInt computes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { mod } from '#src/mpc/crypto/math/modular.js';
import { multiplyHigh, useModulus } from '#src/mpc/crypto/math/montgomery.js';
import { blindedPower, nthPowers, powerOfTwo, publicPower } from '#src/mpc/crypto/math/powers.js';
import { hasRing, Ring } from '#src/mpc/crypto/math/residues.js';
import { sampleBits } from '#src/mpc/crypto/math/sample.js';

/** The longest modulus. */
const MAX_BITS = 6208;
/** Lengths just below and above those at which the count of words changes, and those of keys. */
const LENGTHS = [2, 24, 160, 161, 256, 257, 1024, 1025, 1408, 1409, 1536, 2048, 3072, MAX_BITS];

/** The lowest and highest odd numbers of each length, and a random one. They give the extreme multiples m. */
const MODULI = LENGTHS.flatMap((bits) => {
  const top = 1n << BigInt(bits - 1);
  return [top + 1n, 2n * top - 1n, top | sampleBits(bits, randomBytes) | 1n];
}).concat((1n << 1024n) - (1n << 24n) + 1n);

const RINGS = MODULI.flatMap((n) => [new Ring(n, 1), new Ring(n, 2)]);

const edgesOf = (modulus: bigint): bigint[] => [
  0n,
  1n,
  -1n,
  modulus / 2n,
  modulus - 1n,
  modulus,
  -(modulus ** 2n) - 2n,
];

test('every integer comes back as its remainder', () => {
  // Conversion cuts an integer into pieces of a multiple of 96 bits.
  const powers = [94, 95, 96, 190, 191, 192, 1054, 1055, 1056, 2111].map((bits) => 1n << BigInt(bits));
  for (const ring of RINGS)
    for (const x of [...edgesOf(ring.modulus), ...powers.flatMap((p) => [p, p - 1n, -p, 1n - p])])
      assert.equal(ring.value(ring.of(x)), mod(x, ring.modulus));
});

test('products equal those of BigInt, also in place', () => {
  for (const ring of RINGS)
    for (const x of edgesOf(ring.modulus)) {
      const y = sampleBits(7000, randomBytes);
      const a = ring.of(x);
      const b = ring.of(y);
      assert.equal(ring.value(ring.times(b, a, b)), mod(x * y, ring.modulus));
      assert.equal(ring.value(ring.times(a, a, b)), mod(x * x * y, ring.modulus));
      assert.equal(ring.value(ring.raise(a, 1)), mod((x * x * y) ** 2n, ring.modulus));
    }
});

test('residues do not grow in a long row of squares and doublings', () => {
  for (const n of MODULI) {
    const ring = new Ring(n, 1);
    const x = ring.of(3n);
    let expected = 3n;
    for (let step = 0; step < 100; step += 1) {
      ring.squareAndDouble(x, 1);
      expected = (2n * expected * expected) % n;
    }
    assert.equal(ring.value(x), expected);
  }
});

test('a blinded value is positive, congruent, and new each time', () => {
  for (const ring of RINGS) {
    const x = ring.of(-1n);
    const value = ring.blindedValue(x);
    assert.equal(value % ring.modulus, ring.modulus - 1n);
    assert.notEqual(ring.blindedValue(x), value);
  }
});

test('the base of a blinded power gets a random multiple of the modulus', (t) => {
  const conversions = t.mock.method(Ring.prototype, 'of');
  blindedPower(5n, 3n, 1009n, 1);
  blindedPower(5n, 3n, 1009n, 1);
  const [first, second] = conversions.mock.calls.map((call) => call.arguments[0]);
  assert.notEqual(first, second);
});

test('a power leaves nothing in the memory of the products', () => {
  blindedPower(5n, 3n ** 50n, 2n ** 127n - 1n, 1);
  const zero = new Float64Array(8);
  const left = new Float64Array(8);
  useModulus(Float64Array.of(-1, 1, 1, 1, 1, 1, 1, 1));
  multiplyHigh(left, zero, zero, 1);
  assert.ok(left.every((word) => word === 0));
});

test('an even or too long modulus has no ring, but powers', () => {
  for (const n of [1000n, (1n << BigInt(MAX_BITS)) + 1n]) {
    assert.equal(hasRing(n), false);
    assert.throws(() => new Ring(n, 1), { code: 'BUG' });
    assert.equal(blindedPower(-3n, 3n, n, 2), n * n - 27n);
    assert.equal(publicPower(3n, 5n, n), 243n);
    assert.equal(powerOfTwo(5n, n), 32n);
  }
  assert.equal(nthPowers(10n)(3n), 49n);
});
