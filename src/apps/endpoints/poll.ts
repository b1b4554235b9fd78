/**
 * Polls a daemon until a request has ended. Approval can take hours and the daemon may restart meanwhile, so
 * a lost response must not end the wait.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type ErrorCode, MpcError } from '../../core/errors.js';

/** The default for how long a daemon may be unreachable. An upgrade takes less time than this. */
export const MAX_UNREACHABLE_MILLIS = 5 * 60_000;

/**
 * The pauses after the first failure in a row, after the second, and so on. The last value applies to all
 * further failures.
 */
const PAUSES_MILLIS = [250, 500, 1000, 2000];
/**
 * The minimum time between two polls. A daemon normally delays its response until the request ends or some
 * time has passed. But a daemon that is stopping responds at once. Without this minimum, the client would
 * then poll in a busy loop.
 */
const MIN_POLL_INTERVAL_MILLIS = 100;

const unansweredErrors = new WeakSet<MpcError>();

/** Marks an error that does not come from a daemon: its response was lost, or another server responded. */
export function unanswered(error: MpcError): MpcError {
  unansweredErrors.add(error);
  return error;
}

export const isUnanswered = (error: MpcError): boolean => unansweredErrors.has(error);

const TEMPORARY: readonly ErrorCode[] = ['UNREACHABLE', 'TIMEOUT', 'PEER_LEFT', 'INTERRUPTED'];

/** Whether a call may succeed later, or at another party. Over HTTPS, these errors have the status 503. */
export const isTemporary = ({ code }: MpcError): boolean => TEMPORARY.includes(code);

/** Whether the daemon itself is gone or is stopping, as opposed to its peers or its node. */
export const isAway = (error: MpcError): boolean =>
  isUnanswered(error) ||
  (isTemporary(error) && /^(the|this) daemon( of \S+)? is stopping/.test(error.message));

export interface PollOptions {
  /** What may still happen if the daemon stays unreachable. The error's message begins with it. */
  readonly outlook: string;
  readonly signal: AbortSignal | undefined;
  /** How long consecutive failures may continue before the wait fails. */
  readonly awayMillis: number;
  /** Whether an error only means that the response was lost, and says nothing about the request. */
  readonly isLost: (error: MpcError) => boolean;
  /** The hint for the error that is thrown if the daemon stays unreachable. */
  readonly hint: string;
  /**
   * Called when the daemon becomes unreachable: at the first failure, and not again until a poll has
   * succeeded.
   */
  readonly away?: (() => void) | undefined;
}

/**
 * Calls `ask` repeatedly until it returns a final result. If `ask` throws an error for which `isLost` is
 * true, polling continues. Any other error is rethrown. Throws `UNREACHABLE` if the daemon is unreachable for
 * too long, and the abort reason if the signal is aborted.
 */
export async function pollUntilEnded<T>(
  ask: () => Promise<T | undefined>,
  { outlook, signal, awayMillis, isLost, hint, away }: PollOptions,
): Promise<T> {
  let failures = 0;
  let awaySince = 0;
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
        throw new MpcError('UNREACHABLE', `${outlook}: ${cause.message}`, { hint, cause });
      pause = PAUSES_MILLIS[failures] ?? PAUSES_MILLIS.at(-1)!;
      failures += 1;
    }
    if (pause > 0) await sleep(pause, undefined, { signal }).catch(() => signal?.throwIfAborted());
  }
}
