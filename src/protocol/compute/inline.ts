/** Runs jobs in the calling thread, for tests. Input and output are copied as they would be between threads. */
import type { Random } from '../../core/bytes.js';
import { asMpcError, throwIfAborted } from '../../core/errors.js';
import type { Compute } from '../session/run.js';
import { runJob } from './job.js';
import { moveAcross, takeSecrets, wipeSecrets, withCopiedSecrets } from './secrets.js';

/** A {@link Compute} without worker threads; jobs get `random` as their source of randomness. */
export const inlineCompute =
  (random: Random): Compute =>
  async (job, input, { signal } = {}) => {
    throwIfAborted(signal);
    try {
      const aborted = () => signal?.aborted ?? false;
      const own = moveAcross(withCopiedSecrets(input));
      const output = takeSecrets(structuredClone(await runJob(job, own, { random, aborted })));
      if (aborted()) wipeSecrets(output);
      throwIfAborted(signal);
      return output;
    } catch (error) {
      throwIfAborted(signal);
      throw asMpcError(error);
    }
  };
