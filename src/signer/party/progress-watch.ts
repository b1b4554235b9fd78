/**
 * The default time limit of a command without a daemon. It counts the time without progress, because no limit
 * on the total suits both a quick machine and a busy one.
 *
 * Only this party's own move to another round or session is progress. A command has a fixed number of rounds,
 * so a peer cannot keep it running for ever.
 */
import type { Clock } from '../../core/clock.js';

export interface Activity {
  /** A text that changes when this party makes progress. */
  position(): string;
  /** Whether this party computes, or a peer claims to. */
  isAnybodyAtWork(): boolean;
}

/**
 * A round in which somebody computes may take this many times the limit. The search for primes needs that on
 * a busy machine, because it takes a random time and yields nothing before its end.
 */
export const AT_WORK_FACTOR = 5;

/** The time between two looks. A late look counts no more, so stalls of this process are left out. */
const LOOK_MILLIS = 1_000;

/**
 * Calls `act` when there has been neither progress nor work for `limitMillis`, or no progress for
 * {@link AT_WORK_FACTOR} times as long. Passes the limit that has expired.
 */
export function whenStuck(
  clock: Clock,
  limitMillis: number,
  activity: Activity,
  act: (millis: number) => void,
): Disposable {
  let position = activity.position();
  let unmoved = 0;
  let idle = 0;
  const look = (): void => {
    const before = position;
    position = activity.position();
    unmoved = position === before ? unmoved + LOOK_MILLIS : 0;
    idle = unmoved === 0 || activity.isAnybodyAtWork() ? 0 : idle + LOOK_MILLIS;
    if (idle >= limitMillis) act(limitMillis);
    else if (unmoved >= AT_WORK_FACTOR * limitMillis) act(AT_WORK_FACTOR * limitMillis);
    else timer = clock.after(LOOK_MILLIS, look);
  };
  let timer = clock.after(LOOK_MILLIS, look);
  return { [Symbol.dispose]: () => timer[Symbol.dispose]() };
}
