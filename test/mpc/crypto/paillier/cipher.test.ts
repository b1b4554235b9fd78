import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { randomBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { sampleUnit } from '#src/mpc/crypto/math/units.js';
import { add, decrypt, encrypt, isCiphertext, isPlaintext, scale } from '#src/mpc/crypto/paillier/cipher.js';
import { type PaillierKey, PublicKey } from '#src/mpc/crypto/paillier/keys.js';
import { testPrivateKey } from '../../../support/protocol/primes.js';

const isBug = (error: unknown): boolean => error instanceof MpcError && error.code === 'BUG';
const privateKey = testPrivateKey(0);
const parsed = PublicKey.parse(privateKey.N, securityLevel(112));
assert(parsed !== undefined);
const publicKey = parsed;
const { N, NN } = privateKey;
const largest = (N - 1n) / 2n;

const plaintext = fc.oneof(
  fc.bigInt({ min: -largest, max: largest }),
  fc.constantFrom(0n, 1n, -1n, largest, -largest),
);
const fresh = (key: PaillierKey, x: bigint): bigint => encrypt(key, x, sampleUnit(N, randomBytes));
/** x, wrapped around into the range of plaintexts. */
const wrap = (x: bigint): bigint => {
  const r = ((x % N) + N) % N;
  return r > largest ? r - N : r;
};

test('a ciphertext decrypts to its plaintext', async () => {
  assert.equal(decrypt(privateKey, fresh(publicKey, 42n)), 42n);
  await fc.assert(
    fc.property(plaintext, (x) => {
      assert.equal(decrypt(privateKey, fresh(publicKey, x)), x);
      assert.equal(decrypt(privateKey, fresh(privateKey, x)), x);
    }),
    { numRuns: 20 },
  );
});

test('at level 128 too', () => {
  const key = testPrivateKey(0, 3072);
  const x = -(2n ** 3000n);
  assert.equal(decrypt(key, encrypt(key, x, 12_345n)), x);
});

test('public and private key make the same ciphertext from the same nonce', async () => {
  await fc.assert(
    fc.property(plaintext, (x) => {
      const rho = sampleUnit(N, randomBytes);
      const c = encrypt(privateKey, x, rho);
      assert.equal(encrypt(publicKey, x, rho), c);
      assert(isCiphertext(publicKey, c));
    }),
    { numRuns: 10 },
  );
});

test('the definition: nonce 1 gives 1 + xN, plaintext 0 gives ρ^N', () => {
  assert.equal(encrypt(publicKey, 5n, 1n), 1n + 5n * N);
  assert.equal(encrypt(publicKey, -5n, 1n), NN + 1n - 5n * N);
  assert.equal(encrypt(publicKey, 0n, 7n), publicKey.nthPower(7n));
  assert.equal(decrypt(privateKey, 1n + 5n * N), 5n);
  assert.equal(decrypt(privateKey, 1n), 0n);
});

test('products add plaintexts, powers multiply them, wrapping around at ±(N − 1)/2', async () => {
  const factor = fc.oneof(fc.bigInt({ min: -(1n << 600n), max: 1n << 600n }), fc.constantFrom(0n, 1n, -1n));
  await fc.assert(
    fc.property(plaintext, plaintext, factor, (x, y, k) => {
      const [c, d] = [fresh(publicKey, x), fresh(privateKey, y)];
      assert.equal(decrypt(privateKey, add(publicKey, c, d)), wrap(x + y));
      assert.equal(add(privateKey, c, d), add(publicKey, c, d));
      assert.equal(decrypt(privateKey, scale(publicKey, c, k)), wrap(x * k));
      assert.equal(scale(privateKey, c, k), scale(publicKey, c, k));
    }),
    { numRuns: 15 },
  );
});

test('plaintexts beyond ±(N − 1)/2 are not encrypted, since they would decrypt to something else', () => {
  for (const x of [largest, -largest]) assert(isPlaintext(publicKey, x));
  for (const x of [largest + 1n, -largest - 1n, N, -N]) {
    assert(!isPlaintext(publicKey, x));
    assert.throws(() => encrypt(publicKey, x, 2n), isBug);
  }
});

test('numbers that are no ciphertexts are refused', () => {
  const c = fresh(publicKey, 1n);
  for (const key of [privateKey, publicKey]) {
    for (const good of [c, 1n, NN - 1n]) assert(isCiphertext(key, good));
    for (const bad of [
      0n,
      -1n,
      -c,
      NN,
      NN + c,
      N,
      2n * N,
      privateKey.p1,
      privateKey.p2 ** 2n,
      privateKey.p1 * c,
    ]) {
      assert(!isCiphertext(key, bad));
    }
  }
  for (const bad of [0n, NN + c, privateKey.p1]) assert.throws(() => decrypt(privateKey, bad), isBug);
});
