/**
 * Runs in a worker thread: finds a job by module and name, runs it, and returns its output or error as plain
 * data.
 */
import { type ArithmeticName, chooseArithmetic } from '../../../core/arithmetic-choice.js';
import { randomBytes } from '../../../core/bytes.js';
import {
  asMpcError,
  describeError,
  type ErrorDescription,
  invariant,
  MpcError,
} from '../../../core/errors.js';
import { findJob, runJob } from './job.js';
import { takeSecrets, wipeSecrets } from './secrets.js';

/** A job to run. The pool sets `flag` to 1 when the caller has cancelled it. */
export interface Task {
  readonly module: string;
  readonly name: string;
  readonly input: unknown;
  readonly flag: Int32Array;
  readonly arithmetic: ArithmeticName;
}

/** An {@link MpcError} as plain data: structured cloning would keep nothing but the message. */
export interface ErrorData extends ErrorDescription {
  readonly stack: string | undefined;
}

export type Outcome = { readonly output: unknown } | { readonly error: ErrorData };

/** The entry point that piscina calls. */
export default async function work(task: Task): Promise<Outcome> {
  try {
    return { output: await runTask(task) };
  } catch (cause) {
    const error = asMpcError(cause);
    return { error: { ...describeError(error), stack: error.stack } };
  } finally {
    // Also wipes the secrets of a job that never started.
    wipeSecrets(task.input);
  }
}

async function runTask({ module, name, input, flag, arithmetic }: Task): Promise<unknown> {
  chooseArithmetic(arithmetic);
  const aborted = () => Atomics.load(flag, 0) !== 0;
  if (aborted()) throw new MpcError('INTERRUPTED', 'the result is no longer wanted');
  if (findJob(name) === undefined) await import(module);
  const job = findJob(name);
  invariant(job, `${module} defines no job ${name}`);
  return runJob(job, takeSecrets(input), { random: randomBytes, aborted });
}
