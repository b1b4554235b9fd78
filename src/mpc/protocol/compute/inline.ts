/**
 * Runs jobs in the calling thread, for tests. Input and output are copied as they would be between threads.
 */
import type { Random } from '../../../core/bytes.js';
import { asMpcError, throwIfAborted } from '../../../core/errors.js';
import type { Compute } from '../session/run.js';
import { runJob } from './job.js';
import { takeSecrets, wipeSecrets, withSharedSecrets } from './secrets.js';

/** Returns the copy of `shared` that another thread would receive. Throws if the value cannot be cloned. */
function cloned<T>(shared: T): T {
  try {
    return takeSecrets(structuredClone(shared));
  } finally {
    wipeSecrets(shared);
  }
}

/** A {@link Compute} without worker threads; jobs get `random` as their source of randomness. */
export const inlineCompute =
  (random: Random): Compute =>
  async (job, input, { signal } = {}) => {
    throwIfAborted(signal);
    try {
      const aborted = () => signal?.aborted ?? false;
      const own = cloned(withSharedSecrets(input));
      const output = cloned(await runJob(job, own, { random, aborted }));
      if (aborted()) wipeSecrets(output);
      throwIfAborted(signal);
      return output;
    } catch (error) {
      throwIfAborted(signal);
      throw asMpcError(error);
    }
  };
