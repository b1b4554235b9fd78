/**
 * Polls a daemon until a request has ended. Approval can take hours and the daemon may restart meanwhile, so
 * a lost response must not end the wait.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { MpcError } from '../core/errors.js';

/** The default for how long a daemon may be unreachable. An upgrade takes less time than this. */
export const MAX_UNREACHABLE_MILLIS = 5 * 60_000;

/**
 * The pauses after the first, second and later consecutive failures. The last value applies to all further
 * failures.
 */
const PAUSES_MILLIS = [250, 500, 1000, 2000];
/**
 * The minimum time between two polls. It prevents a busy loop while the daemon is stopping, because the
 * daemon then responds immediately that the request is still open.
 */
const MIN_POLL_INTERVAL_MILLIS = 100;

export interface PollOptions {
  readonly signal: AbortSignal | undefined;
  /** How long consecutive failures may continue before the wait fails. */
  readonly awayMillis: number;
  /** Whether an error only means that the response was lost, and says nothing about the request. */
  readonly isLost: (error: MpcError) => boolean;
  /** The hint for the error that is thrown if the daemon stays unreachable. */
  readonly hint: string;
  /** Called at the first failure of each series of consecutive failures. */
  readonly away?: (() => void) | undefined;
}

/**
 * Calls `ask` repeatedly until it returns the final result of the request `id`. Errors that `isLost` accepts
 * are retried, and other errors of `ask` are rethrown. Throws `UNREACHABLE` if the daemon is unreachable for
 * too long, and the abort reason if the signal is aborted.
 */
export async function pollUntilEnded<T>(
  id: string,
  ask: () => Promise<T | undefined>,
  { signal, awayMillis, isLost, hint, away }: PollOptions,
): Promise<T> {
  let [failures, awaySince] = [0, 0];
  for (;;) {
    const asked = performance.now();
    let pause: number;
    try {
      const end = await ask();
      if (end !== undefined) return end;
      failures = 0;
      pause = asked + MIN_POLL_INTERVAL_MILLIS - performance.now();
    } catch (cause) {
      signal?.throwIfAborted();
      if (!(cause instanceof MpcError && isLost(cause))) throw cause;
      if (failures === 0) {
        awaySince = performance.now();
        away?.();
      }
      if (performance.now() - awaySince >= awayMillis)
        throw new MpcError('UNREACHABLE', `the request ${id} may still be signed: ${cause.message}`, {
          hint,
          cause,
        });
      pause = PAUSES_MILLIS[failures] ?? PAUSES_MILLIS.at(-1)!;
      failures += 1;
    }
    if (pause > 0) await sleep(pause, undefined, { signal }).catch(() => signal?.throwIfAborted());
  }
}
