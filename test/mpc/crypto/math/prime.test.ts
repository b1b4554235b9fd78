import assert from 'node:assert/strict';
import { checkPrimeSync } from 'node:crypto';
import { test } from 'node:test';
import { bigintToBytes, bitLength, type Random, randomBytes } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import {
  failsTrialDivision,
  hasSmallFactor,
  isProbablePrime,
  isProvedPrime,
  type ToughPrime,
  toughPrime,
} from '#src/mpc/crypto/math/prime.js';
import { gcd } from '#src/mpc/crypto/math/units.js';
import { assertBothGive, inBothArithmetics } from '../../../support/protocol/arithmetics.js';
import { testSafePrimes } from '../../../support/protocol/primes.js';
import { TORTURE } from '../../../support/torture.js';

const never = (): boolean => false;
const [P, Q] = testSafePrimes[1024] as [bigint, bigint];

/** A generator of repeatable bytes. */
function seeded(seed: string): Random {
  let count = 0n;
  return (length) => {
    count += 1n;
    return hash(`test/${seed}`, [count], length);
  };
}

function assertTough({ p, factors }: ToughPrime, bits: number): void {
  assert.ok(checkPrimeSync(p));
  assert.equal(p >> BigInt(bits - 2), 3n);
  assert.equal(p, factors.reduce((product, f) => product * f, 2n) + 1n);
  assert.equal(new Set(factors).size, bits / 256);
  for (const f of factors) assert.ok(checkPrimeSync(f) && bitLength(f) === 256);
}

if (TORTURE)
  test('the stored primes of the tests are distinct safe primes of their length, top two bits set', () => {
    for (const bits of [1024, 1536] as const) {
      const primes = testSafePrimes[bits];
      assert.equal(new Set(primes).size, primes.length);
      for (const p of primes)
        assert(p >> BigInt(bits - 2) === 3n && checkPrimeSync(p) && checkPrimeSync(p >> 1n));
    }
  });

test('prime factors below 2^16 are found, larger ones are not', () => {
  for (const factor of [2n, 3n, 5n, 251n, 65_521n]) assert(hasSmallFactor(P * factor));
  assert(!hasSmallFactor(P * Q));
  assert(!hasSmallFactor(P * 65_537n));
});

test('trial division finds every prime factor below 2^13, and no larger one', () => {
  for (let factor = 2n; factor < 8192n; factor += 1n) assert(failsTrialDivision(P * factor));
  assert(!failsTrialDivision(P) && !failsTrialDivision(P * 8209n));
});

test('Miller–Rabin accepts primes, and refuses composites that pass weaker tests', () => {
  // A Carmichael number, and the least strong pseudoprimes to the first four and the first nine primes (OEIS
  // A014233). All are ≡ 3 mod 4.
  const composites = [8911n, 3_215_031_751n, 3_825_123_056_546_413_051n];
  assertBothGive([7n, P], () => [...composites, 7n, P].filter((n) => isProbablePrime(n, 32, randomBytes)));
});

test('Pocklington’s test refuses composites that pass Fermat’s', () => {
  // 2047 = 23·89 and 4371 = 3·31·47 are pseudoprimes to the base 2.
  const claims = [[3n, 11n, 31n], [5n, 19n, 23n], [3n, 5n, 13n], [3n, 5n, 7n], [P >> 1n]];
  assertBothGive([false, false, false, true, true], () =>
    claims.map((factors) => isProvedPrime(factors.reduce((product, f) => product * f, 2n) + 1n, factors)),
  );
});

test('tough primes of full strength, the same in both arithmetics', () => {
  for (const bits of [1024, 1536]) {
    const [typescript, openssl] = inBothArithmetics(() => toughPrime(bits, seeded('tough'), never));
    assert.deepEqual(typescript, openssl);
    assertTough(typescript!, bits);
  }
});

test('two searches share no factor, so p − 1 and q − 1 have only 2 in common', () => {
  const [first, second] = [toughPrime(1024, randomBytes, never), toughPrime(1024, randomBytes, never)];
  for (const each of [first, second]) assertTough(each, 1024);
  assert.equal(gcd(first.p - 1n, second.p - 1n), 2n);
});

test('each factor of the result has passed 32 rounds with random bases', () => {
  const random = seeded('rounds');
  let draws = 0;
  const counting: Random = (length) => {
    draws += 1;
    return random(length);
  };
  // `aborted` is called for each candidate, so only the bases are drawn after its last call.
  toughPrime(1024, counting, () => {
    draws = 0;
    return false;
  });
  assert.ok(draws >= 4 * 32, `${draws} draws`);
});

test('the search calls `aborted` before each candidate, and throws INTERRUPTED', () => {
  let candidates = 0;
  const constant: Random = (length) => {
    candidates += 1;
    return bigintToBytes(0n, length);
  };
  assert.throws(() => toughPrime(1024, constant, () => candidates === 3), { code: 'INTERRUPTED' });
  assert.equal(candidates, 3);
});

test('other lengths throw BUG', () => {
  for (const bits of [768, 1025]) assert.throws(() => toughPrime(bits, randomBytes, never), { code: 'BUG' });
});
