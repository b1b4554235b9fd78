/** Waits for the end of a request at a daemon that may restart. People take hours, and a lost answer must not end the waiting. */
import { setTimeout as sleep } from 'node:timers/promises';
import { MpcError } from '../core/errors.js';

/** How long a daemon may be away, unless the caller says otherwise. An upgrade takes less. */
export const AWAY_MILLIS = 5 * 60_000;

/** The pauses after several failures in a row. The last one is repeated. */
const PAUSES_MILLIS = [250, 500, 1000, 2000];
/** The least time between two questions. A daemon that is stopping answers at once that the request is open. */
const LEAST_MILLIS = 100;

export interface Patience {
  readonly signal: AbortSignal | undefined;
  /** How long the failures in a row may go on. */
  readonly awayMillis: number;
  /** Whether an error says nothing about the request. */
  readonly isLost: (error: MpcError) => boolean;
  /** The hint of the error when the daemon stays away. */
  readonly hint: string;
  /** Called at the first of several failures in a row. */
  readonly away?: (() => void) | undefined;
}

/**
 * Calls `ask` until it returns the end of the request `id`. Throws the errors of `ask` that are not lost answers, the reason of
 * the signal, and `UNREACHABLE` when the daemon stays away.
 */
export async function keepAsking<T>(
  id: string,
  ask: () => Promise<T | undefined>,
  { signal, awayMillis, isLost, hint, away }: Patience,
): Promise<T> {
  let [failures, awaySince] = [0, 0];
  for (;;) {
    const asked = performance.now();
    let pause: number;
    try {
      const end = await ask();
      if (end !== undefined) return end;
      failures = 0;
      pause = asked + LEAST_MILLIS - performance.now();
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
