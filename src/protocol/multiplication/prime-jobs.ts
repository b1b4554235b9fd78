/**
 * The search for a safe prime, as a job for worker threads. It is separate from the other Paillier jobs
 * because it is the first work of a party that has just started. This way, a thread that searches for primes
 * need not load the proofs.
 */
import { bigintToBytes } from '../../core/bytes.js';
import { type SecurityBits, securityLevel } from '../../crypto/math/params.js';
import { safePrime as findSafePrime } from '../../crypto/math/prime.js';
import { defineJob } from '../compute/job.js';

/** One safe prime of the level's length, as bytes. */
export const safePrime = defineJob(
  import.meta.url,
  'paillier safe prime',
  ({ level }: { readonly level: SecurityBits }, { random, aborted }) => {
    const { primeBits } = securityLevel(level);
    return { secret: { prime: bigintToBytes(findSafePrime(primeBits, random, aborted), primeBits / 8) } };
  },
);
