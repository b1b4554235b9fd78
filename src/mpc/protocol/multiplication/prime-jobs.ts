/**
 * The search for a prime of a Paillier key, as a job for worker threads. It is separate from the other
 * Paillier jobs because it is the first work of a party that has just started. This way, a thread that
 * searches for primes need not load the proofs.
 */
import { bigintToBytes } from '../../../core/bytes.js';
import { type SecurityBits, securityLevel } from '../../crypto/math/params.js';
import { toughPrime } from '../../crypto/math/prime.js';
import { defineJob } from '../compute/job.js';

/** One tough prime of the level's length, as bytes. */
export const paillierPrime = defineJob(
  '#src/mpc/protocol/multiplication/prime-jobs.js',
  'paillier prime',
  ({ level }: { readonly level: SecurityBits }, { random, aborted }) => {
    const { primeBits } = securityLevel(level);
    return { secret: { prime: bigintToBytes(toughPrime(primeBits, random, aborted).p, primeBits / 8) } };
  },
);
