/**
 * Speeds up a test file that makes many backups, but does not test their proofs. Importing this module gives
 * each proof 32 or 64 instances instead of 256 or more. For tests only, because a cheat can pass such a proof.
 *
 * Backups of the two sizes do not verify or open as each other. So the file must not read backups from
 * fixtures, and its commands must run in reused processes, with stored primes, or with {@link SHORT_PROOFS}.
 * A torture run keeps the real size.
 */

import { cutOf } from '#src/mpc/backup/pve.js';
import { encryptJob, verifyJob } from '#src/mpc/backup/pve-jobs.js';
import { defineJob } from '#src/mpc/protocol/compute/job.js';
import { TORTURE } from '../torture.js';

/** The flag of Node.js that gives short proofs to a process of the real launcher. */
export const SHORT_PROOFS: string = `--import=${import.meta.url}`;

if (!TORTURE) {
  // A changed proof passes by chance once in C(instances, closed) tries. With 30 of 32, that would be 496.
  for (const scheme of ['rsa-oaep', 'hpke-p256', 'trustees', 'trustees-rsa'] as const)
    Object.assign(cutOf(scheme), { instances: cutOf(scheme).closed > 24 ? 64 : 32 });
  // Under these names, the jobs make a worker thread import this module too.
  Object.assign(encryptJob, defineJob(import.meta.url, 'test short pve encrypt', encryptJob.run));
  Object.assign(verifyJob, defineJob(import.meta.url, 'test short pve verify', verifyJob.run));
  process.env.ECDSA_MPC_TEST_SHORT_PROOFS = '1';
}
