import assert from 'node:assert/strict';
import {
  createPublicKey,
  checkPrimeSync as isPrime,
  type KeyObject,
  privateDecrypt,
  publicEncrypt,
} from 'node:crypto';
import { test } from 'node:test';
import { bigintToBytes, bytesToBigint, randomBytes } from '#src/core/bytes.js';
import { hasSmallFactor } from '#src/mpc/crypto/math/prime.js';
import { generateRsaKey } from '#src/mpc/crypto/math/rsa-key.js';
import { testSafePrimes } from '../../../support/protocol/primes.js';

const never = (): boolean => false;
const [P, Q] = testSafePrimes[1024] as [bigint, bigint];

function numberOf(key: KeyObject, name: 'd' | 'p' | 'q' | 'dp' | 'dq' | 'qi'): bigint {
  return bytesToBigint(Buffer.from(key.export({ format: 'jwk' })[name]!, 'base64url'));
}

/** The primes of a key of 2048 bits whose generator draws exactly `draws`. */
function primesFrom(...draws: bigint[]): bigint[] {
  const key = generateRsaKey(2048, (length) => bigintToBytes(draws.shift()!, length), never);
  assert.deepEqual(draws, []);
  return [numberOf(key, 'p'), numberOf(key, 'q')];
}

/** The draws of a candidate and of `rounds` rounds of the test with one base. */
const tested = (candidate: bigint, rounds = 8, base = 2n): bigint[] => [
  candidate,
  ...Array.from({ length: rounds }, () => base - 2n),
];

/** The first of `start`, `start + step`, … that `fits`. */
function firstOf(start: bigint, step: bigint, fits: (n: bigint) => boolean): bigint {
  let n = start;
  while (!fits(n)) n += step;
  return n;
}

test('a key has primes that OpenSSL accepts, and the exponents of RFC 8017', () => {
  const key = generateRsaKey(3072, randomBytes, never);
  assert.deepEqual(key.asymmetricKeyDetails, { modulusLength: 3072, publicExponent: 65_537n });
  const [p, q] = [numberOf(key, 'p'), numberOf(key, 'q')];
  for (const [prime, name] of [
    [p, 'dp'],
    [q, 'dq'],
  ] as const) {
    assert.ok(isPrime(prime) && prime >> 1534n === 3n);
    assert.equal((65_537n * numberOf(key, 'd')) % (prime - 1n), 1n);
    assert.equal((65_537n * numberOf(key, name)) % (prime - 1n), 1n);
  }
  assert.equal((q * numberOf(key, 'qi')) % p, 1n);
  const message = Buffer.from('a share');
  assert.deepEqual(privateDecrypt(key, publicEncrypt(createPublicKey(key), message)), message);
});

test('a composite is refused although it passes seven rounds', () => {
  // ω is a cube root of 1 modulo n = ω² + ω + 1. Here 3 divides (n − 1)/2, so n passes with the base ω.
  const modulusOf = (omega: bigint): bigint => omega ** 2n + omega + 1n;
  const omega = firstOf((15n << 508n) + 2n, 12n, (w) => !hasSmallFactor(modulusOf(w)));
  assert.ok(!isPrime(modulusOf(omega)));
  assert.deepEqual(primesFrom(...tested(modulusOf(omega), 7, omega), 0n, ...tested(P), ...tested(Q)), [P, Q]);
});

test('candidates with a small factor, and primes ≡ 1 mod e, are refused without a round', () => {
  const step = 4n * 65_537n;
  const unfit = firstOf(P - (P % step) + step / 2n + 1n, step, isPrime);
  const multiple = firstOf(P, 4n, (n) => n % 8191n === 0n);
  assert.deepEqual(primesFrom(unfit, multiple, ...tested(P), ...tested(Q)), [P, Q]);
});

test('close primes and short keys throw BUG', () => {
  const near = firstOf(P + (1n << 923n), 4n, isPrime);
  assert.throws(() => primesFrom(...tested(P), ...tested(near)), { code: 'BUG', message: /is broken/ });
  assert.throws(() => generateRsaKey(2046, randomBytes, never), { code: 'BUG', message: /too short/ });
});

test('the search calls `aborted` before each candidate, and throws INTERRUPTED', () => {
  let candidates = 0;
  const multipleOf3 = (length: number): Uint8Array => {
    candidates += 1;
    return new Uint8Array(length).fill(255);
  };
  assert.throws(() => generateRsaKey(3072, multipleOf3, () => candidates === 5), { code: 'INTERRUPTED' });
  assert.equal(candidates, 5);
});
