/**
 * A job that replaces the search for primes, and returns a stored prime instead. Worker threads import
 * this module.
 */
import { randomInt } from 'node:crypto';
import { bigintToBytes } from '#src/core/bytes.js';
import { invariant } from '#src/core/errors.js';
import { securityLevel } from '#src/mpc/crypto/math/params.js';
import { defineJob } from '#src/mpc/protocol/compute/job.js';
import { paillierPrime } from '#src/mpc/protocol/multiplication/prime-jobs.js';
import { testSafePrimes } from '../protocol/primes.js';

/**
 * The parties that can use stored primes. Each has its own set, so that no two parties ever share a prime.
 */
const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const PRIMES_EACH = 3;

const take =
  (first: number | undefined): typeof paillierPrime.run =>
  ({ level }) => {
    const { primeBits } = securityLevel(level);
    const own = first === undefined ? [] : testSafePrimes[primeBits].slice(first, first + PRIMES_EACH);
    invariant(own.length === PRIMES_EACH, 'there are no stored primes for this party');
    return { secret: { prime: bigintToBytes(own[randomInt(PRIMES_EACH)]!, primeBits / 8) } };
  };

const jobs = new Map(
  PARTIES.map((party, at) => [
    party,
    defineJob(import.meta.url, `primes of ${party}`, take(at * PRIMES_EACH)),
  ]),
);
const noPrimes = defineJob(import.meta.url, 'no primes', take(undefined));

/**
 * Makes the party that `--self` names in `args` use stored primes. Returns a function that restores the real
 * search.
 */
export function useStoredPrimes(args: readonly string[]): () => void {
  const [, self = ''] = /(?:^| )--self[ =](\S+)/.exec(args.join(' ')) ?? [];
  const search = { ...paillierPrime };
  const { module, name } = jobs.get(self) ?? noPrimes;
  Object.assign(paillierPrime, { module, name });
  return () => void Object.assign(paillierPrime, search);
}
