import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { bigintToBytes, concatBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { jacobi } from '#src/mpc/crypto/math/modular.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { PublicKey } from '#src/mpc/crypto/paillier/keys.js';
import {
  RingPedersenOwner,
  RingPedersenPublic,
  verifiedRingPedersen,
} from '#src/mpc/crypto/paillier/ring-pedersen.js';
import { testPrivateKey, testRingPedersen } from '../../../support/protocol/primes.js';

const isBug = (error: unknown): boolean => error instanceof MpcError && error.code === 'BUG';
const owner = testRingPedersen(0);
const { N, s, t } = owner;
const key = PublicKey.parse(N, securityLevel(112));
assert(key !== undefined);
const publicKey = key;
const parsed = RingPedersenPublic.parse(publicKey, s, t);
assert(parsed !== undefined);
const publicParameters = parsed;

const exponent = fc.oneof(
  fc.bigInt({ min: -(1n << 486n), max: 1n << 486n }),
  fc.bigInt({ min: -(1n << 2534n), max: 1n << 2534n }),
  fc.constantFrom(0n, 1n, -1n),
);

test('a party and its peers compute the same commitments, also to negative numbers', async () => {
  await fc.assert(
    fc.property(exponent, exponent, (a, b) => {
      const commitment = owner.commit(a, b);
      assert.equal(publicParameters.commit(a, b), commitment);
      assert.equal((owner.key.pow(s, a) * publicKey.pow(t, b)) % N, commitment);
    }),
    { numRuns: 15 },
  );
});

test('commitments are homomorphic', async () => {
  await fc.assert(
    fc.property(exponent, exponent, exponent, exponent, (a, b, c, d) => {
      assert.equal((owner.commit(a, b) * owner.commit(c, d)) % N, owner.commit(a + c, b + d));
    }),
    { numRuns: 15 },
  );
  assert.equal(publicParameters.commit(0n, 0n), 1n);
  assert.equal(publicParameters.commit(1n, 0n), s);
  assert.equal(publicParameters.commit(0n, 1n), t);
});

test('t is a square and s = t^κ, and parameters differ each time', () => {
  assert.equal(publicKey.pow(t, owner.kappa), s);
  for (const prime of [owner.key.p1, owner.key.p2]) assert.equal(jacobi(t, prime), 1);
  const other = testRingPedersen(0);
  assert.notEqual(other.t, t);
  assert.notEqual(other.kappa, owner.kappa);
});

test('the owner computes commitments without κ, so that their time cannot reveal it', () => {
  const bytes = owner.toBytes();
  const withoutKappa = RingPedersenOwner.fromBytes(bytes.fill(0, -256));
  assert.equal(withoutKappa.kappa, 0n);
  for (const b of [-1n, 0n, 1n].map((step) => step - owner.kappa))
    assert.equal(withoutKappa.commit(1n, b), publicParameters.commit(1n, b));
});

test('κ is drawn from all numbers of 256 bits', () => {
  const draws = [5n, 2n ** 256n - 1n];
  const drawn = RingPedersenOwner.generate(testPrivateKey(0), (length) =>
    bigintToBytes(draws.shift()!, length),
  );
  assert.deepEqual([drawn.t, drawn.kappa], [25n, 2n ** 256n - 1n]);
});

test('parameters are refused if they are non-units, 1, N − 1, out of range or have Jacobi symbol −1', () => {
  let nonSquare = 2n;
  while (jacobi(nonSquare, N) !== -1) nonSquare += 1n;
  const { p1, p2 } = owner.key;
  for (const bad of [0n, 1n, N - 1n, N, N + s, -s, p1, p2 * 4n, nonSquare]) {
    assert.equal(RingPedersenPublic.parse(publicKey, bad, t), undefined);
    assert.equal(RingPedersenPublic.parse(publicKey, s, bad), undefined);
  }
});

test('only verified parameters are marked as verified', () => {
  const parameters = RingPedersenPublic.parse(publicKey, s, t);
  assert(parameters !== undefined && !('verified' in parameters));
  assert.equal(verifiedRingPedersen(parameters).verified, true);
});

test('parameters with their key and trapdoor as bytes and back: p₁, p₂, s, t and κ', () => {
  for (const [i, bits] of [
    [0, 2048],
    [1, 3072],
  ] as const) {
    const own = testRingPedersen(i, bits);
    const bytes = own.toBytes();
    assert.equal(bytes.length, (4 * bits) / 8);
    const copy = RingPedersenOwner.fromBytes(bytes);
    bytes.fill(0); // the copy does not lean on the caller's bytes
    const numbers = ({ key, N, s, t, kappa }: RingPedersenOwner) => [key.p1, key.p2, N, s, t, kappa];
    assert.deepEqual(numbers(copy), numbers(own));
    assert.equal(copy.commit(5n, 7n), own.commit(5n, 7n));
  }
});

test('no copy of the numbers is left besides the bytes', (t) => {
  const from = t.mock.method(Buffer, 'from');
  owner.toBytes();
  from.mock.restore();
  const made = from.mock.calls.map(({ result }) => result!);
  assert.equal(made.length, 5);
  for (const part of made) assert.ok(part.length > 0 && part.every((byte) => byte === 0));
});

test('bytes of parameters that do not fit their key, or of no key, are refused', () => {
  const bytes = owner.toBytes();
  const beyond = concatBytes(bytes.subarray(0, 3 * 256), bigintToBytes(owner.key.phi, 256));
  const withoutS = concatBytes(bytes.subarray(0, 256), new Uint8Array(256), bytes.subarray(2 * 256));
  for (const bad of [beyond, withoutS, ...[0, 1, 8, 1024].map((length) => new Uint8Array(length))])
    assert.throws(() => RingPedersenOwner.fromBytes(bad), isBug);
  assert.throws(() => RingPedersenOwner.fromBytes(bytes.fill(255)), isBug);
});

test('printing the parameters shows no trapdoor', () => {
  const text = inspect(owner, { depth: 9 }) + JSON.stringify(owner, (_, value) => String(value));
  for (const secret of [owner.kappa, owner.key.p1]) {
    assert(!text.includes(String(secret)) && !text.includes(secret.toString(16)));
  }
});
