import assert from 'node:assert/strict';
import crypto from 'node:crypto';
import { syncBuiltinESMExports } from 'node:module';
import { test } from 'node:test';
import { inspect } from 'node:util';
import * as fc from 'fast-check';
import { bigintToBytes } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import { arithmetic } from '#src/mpc/crypto/math/arithmetic.js';
import { modPow } from '#src/mpc/crypto/math/modpow.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { modInverse } from '#src/mpc/crypto/math/units.js';
import { PrivateKey, PublicKey, verifiedPublicKey } from '#src/mpc/crypto/paillier/keys.js';
import { testPrivateKey, testSafePrimes } from '../../../support/protocol/primes.js';

const isBug = (error: unknown): boolean => error instanceof MpcError && error.code === 'BUG';
const level = securityLevel(112);
const privateKey = testPrivateKey(0);
const { N, NN, p1, p2 } = privateKey;
const parsed = PublicKey.parse(N, level);
assert(parsed !== undefined);
const publicKey = parsed;

const exponent = fc.bigInt({ min: -(1n << 2600n), max: 1n << 2600n });

test('public and private key compute the same powers of units modulo N and N²', async () => {
  assert.deepEqual([publicKey.N, publicKey.NN], [N, NN]);
  await fc.assert(
    fc.property(
      fc.bigInt({ min: 2n, max: N - 2n }),
      fc.bigInt({ min: 2n, max: NN - 2n }),
      exponent,
      (x, y, e) => {
        assert.equal(privateKey.pow(x, e), publicKey.pow(x, e));
        assert.equal(privateKey.powSquare(y, e), publicKey.powSquare(y, e));
        assert.equal(privateKey.nthPower(x), publicKey.nthPower(x));
        assert.equal(privateKey.nthPower(x), modPow(x, N, NN));
      },
    ),
    { numRuns: 15 },
  );
});

test('public and private key agree for units of small order and exponents around the group order', () => {
  const { phi } = privateKey;
  for (const base of [1n, N - 1n, N + 1n, NN - 1n, 2n, -2n, NN + 3n]) {
    for (const e of [0n, 1n, -1n, 2n, p1 - 1n, phi, phi + 1n, phi * N, -phi]) {
      assert.equal(privateKey.pow(base, e), publicKey.pow(base, e));
      assert.equal(privateKey.powSquare(base, e), publicKey.powSquare(base, e));
    }
  }
  assert.equal(privateKey.pow(2n, phi), 1n);
  assert.equal(privateKey.powSquare(2n, phi * N), 1n);
});

test('public and private key agree for non-units, whose exponents must not become 0', () => {
  for (const base of [0n, p1, p2 * 5n, N, p1 ** 2n, p2 ** 2n * 7n]) {
    for (const e of [0n, 1n, 2n, p1 - 1n, p2 - 1n, privateKey.phi]) {
      assert.equal(privateKey.pow(base, e), publicKey.pow(base, e));
      assert.equal(privateKey.powSquare(base, e), publicKey.powSquare(base, e));
    }
    assert.equal(privateKey.nthPower(base), publicKey.nthPower(base));
    assert.throws(() => privateKey.pow(base, -1n), isBug);
    assert.throws(() => privateKey.powSquare(base, -1n), isBug);
  }
});

test('φ(N) is the order: an N-th power is undone by the inverse of N modulo φ(N)', () => {
  assert.equal(privateKey.phi, (p1 - 1n) * (p2 - 1n));
  const inverse = modInverse(N, privateKey.phi);
  assert(inverse !== undefined);
  assert.equal(privateKey.pow(privateKey.pow(12_345n, N), inverse), 12_345n);
});

test('a modulus is refused when it is even, of another length, with a small factor, or not positive', () => {
  const short = (1n << 2047n) - 1n;
  for (const refused of [0n, -N, N + 1n, 2n * N, N * p1, short, N >> 1n, testPrivateKey(0, 3072).N]) {
    assert.equal(PublicKey.parse(refused, level), undefined);
  }
  assert.equal(PublicKey.parse(N, securityLevel(128)), undefined);
  // 3 · (odd): the right length, and a small factor.
  const threefold = 3n * (N / 3n + (1n - ((N / 3n) % 2n)));
  assert.equal(threefold.toString(2).length, 2048);
  assert.equal(PublicKey.parse(threefold, level), undefined);
  assert(PublicKey.parse(testPrivateKey(0, 3072).N, securityLevel(128)) !== undefined);
});

test('only a verified key is marked as verified', () => {
  const key = PublicKey.parse(N, level);
  assert(key !== undefined && !('verified' in key));
  assert.equal(verifiedPublicKey(key).verified, true);
});

test('a public key always gives the same N-th powers, after some of them by a group that it keeps', (t) => {
  const { mock } = t.mock.method(crypto, 'createDiffieHellman');
  syncBuiltinESMExports();
  try {
    const key = PublicKey.parse(N, level)!;
    for (let k = 1n; k <= 13n; k += 1n) {
      assert.equal(key.nthPower(N / k - k), privateKey.nthPower(N / k - k));
    }
    const moduli = mock.calls.map(({ arguments: [modulus] }) => (modulus as unknown as Uint8Array).length);
    assert.equal(moduli.filter((length) => length === bigintToBytes(NN).length).length, 1);
  } finally {
    mock.restore();
    syncBuiltinESMExports();
  }
});

test('primes that do not form a Paillier key are refused', () => {
  const longer = testSafePrimes[1536][0]!;
  assert.throws(() => PrivateKey.fromPrimes(p1, p1), isBug);
  assert.throws(() => PrivateKey.fromPrimes(p1, longer), isBug);
  assert.throws(() => PrivateKey.fromPrimes(longer, p1), isBug);
  assert.throws(() => PrivateKey.fromPrimes(p1, p2 + 2n), isBug); // ≡ 1 mod 4
  assert.throws(() => PrivateKey.fromPrimes(19n, 23n), isBug); // 437 has 9 bits, not 10
  assert.throws(() => PrivateKey.fromPrimes(19n, 35n), isBug); // 665 has 10 bits, yet 35 is longer than 19
});

test('printing a private key shows no prime', () => {
  const texts = [
    inspect(privateKey, { depth: 9 }),
    JSON.stringify(privateKey, (_, value) => String(value)),
    String(privateKey),
  ];
  for (const text of texts) {
    for (const secret of [p1, p2, privateKey.phi]) {
      assert(!text.includes(String(secret)) && !text.includes(secret.toString(16)));
    }
  }
});

test('an exponent just above a secret order is treated like one just below, so that time cannot tell', (t) => {
  const power = t.mock.method(arithmetic(), 'blindedPower');
  const exponents: bigint[] = [];
  t.mock.method(arithmetic(), 'blindedFixedBase', () => (e: bigint) => BigInt(exponents.push(e)));
  /** The exponent with which `act` computes modulo p₁ or its square. */
  const exponentOf = (act: () => bigint): bigint => {
    power.mock.resetCalls();
    act();
    return power.mock.calls.find((call) => call.arguments[2] === p1)!.arguments[1];
  };
  for (const step of [-5n, 5n]) {
    const [e, squareExponent] = [p1 - 1n + step, p1 * (p1 - 1n) + step];
    assert.deepEqual(
      [exponentOf(() => privateKey.pow(2n, e)), exponentOf(() => privateKey.powSquare(2n, squareExponent))],
      [e, squareExponent],
    );
    exponents.length = 0;
    privateKey.powersOf(4n)(e);
    assert.equal(exponents[0], e);
  }
  const long = (): bigint => exponentOf(() => privateKey.pow(2n, ((p1 - 1n) << 200n) + 5n));
  assert.notEqual(long(), long());
  // A reduction to 0 would make the power of a non-unit 1.
  for (let k = 0; k < 40; k += 1) assert(long() >= (p1 - 1n) << 62n);
});
