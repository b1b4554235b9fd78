/** Provides multiplications for clusters with more parties than the tests have stored primes for. */
import { Secret } from '#src/core/bytes.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import type { WorkerPool } from '#src/mpc/protocol/compute/pool.js';
import type { Multiplication } from '#src/mpc/protocol/multiplication/multiplication.js';
import { otMultiplication } from '#src/mpc/protocol/multiplication/ot.js';
import { type PrimeSource, paillierMultiplication } from '#src/mpc/protocol/multiplication/paillier.js';
import { paillierPrime } from '#src/mpc/protocol/multiplication/prime-jobs.js';
import { testSafePrimes } from '#test/support/protocol/primes.js';
import { type MultiplicationName, storedPrimes } from '#test/support/protocol/protocols.js';
import { CURVE } from './memory-key.js';

const LEVEL = 112;

/**
 * Returns two primes for each party. It uses the stored primes first, and generates new ones when those run
 * out.
 */
export async function primesOf(count: number, pool: WorkerPool): Promise<readonly PrimeSource[]> {
  const stored = Math.min(count, testSafePrimes[1024].length / 2);
  const made = await Promise.all(
    Array.from({ length: 2 * (count - stored) }, async () => {
      const { secret } = await pool.compute(paillierPrime, { level: LEVEL });
      return secret.prime;
    }),
  );
  // Return copies, because a pairwise setup wipes its primes, and a later refresh needs primes again.
  const copy = (k: number) => Secret.own(Uint8Array.from(made[k]!));
  return Array.from({ length: count }, (_, i): PrimeSource => {
    const first = 2 * (i - stored);
    return i < stored ? storedPrimes(i) : async () => [copy(first), copy(first + 1)];
  });
}

/** The multiplication of the party at `index`. */
export const multiplicationOf =
  (name: MultiplicationName, primes: readonly PrimeSource[]) =>
  (index: number): Multiplication =>
    name === 'ot'
      ? otMultiplication(CURVE)
      : paillierMultiplication(CURVE, securityLevel(LEVEL), primes[index]!);
