/**
 * Registers jobs by name. A module defines its jobs when it is imported; a worker thread imports the module
 * to run one.
 *
 * This folder runs expensive computations, called jobs, on worker threads.
 */
import { invariant } from '../../../core/errors.js';
import type { Job, JobContext } from '../session/run.js';
import { wipeSecrets, withSharedSecrets } from './secrets.js';

const jobs = new Map<string, Job<unknown, unknown>>();

/**
 * Defines a job. Call it at the top level of a module, and name that `module` as a worker thread can import
 * it: `defineJob('#src/mpc/protocol/point-jobs.js', 'multiply base', (input, context) => …)`. The sources do
 * not ask for their own URL, because the library contains jobs, and React Native's compiler refuses that
 * syntax.
 */
export function defineJob<I, O>(module: string, name: string, run: Job<I, O>['run']): Job<I, O> {
  invariant(!jobs.has(name), `job ${name} is defined twice`);
  const job: Job<I, O> = { name, module, run };
  jobs.set(name, job as Job<unknown, unknown>);
  return job;
}

/** The job `name`; `undefined` if this thread has not imported its module. */
export const findJob = (name: string): Job<unknown, unknown> | undefined => jobs.get(name);

/**
 * Runs `job` and returns its output, with copies of its secrets in shared memory. Always wipes the secrets
 * of `input`, which must be the job's own copy, and those of the original output.
 */
export async function runJob<I, O>(job: Job<I, O>, input: I, context: JobContext): Promise<O> {
  try {
    const output = await job.run(input, context);
    try {
      return withSharedSecrets(output);
    } finally {
      wipeSecrets(output);
    }
  } finally {
    wipeSecrets(input);
  }
}
