import { whenAborted } from './abort-signal.js';

/** The source of time for a party and its daemon. It is injected, so that tests can control it. */
export interface Clock {
  /** Returns the wall-clock time. */
  now(): Date;
  /** Returns the milliseconds of a monotonic clock. */
  millis(): number;
  /**
   * Calls `act` after `millis` milliseconds, unless the returned timer is disposed first. The timer does not
   * keep the process alive.
   */
  after(millis: number, act: () => void): Disposable;
  /**
   * Implemented only by a clock whose time can be uncertain. Use {@link boundsOf} to read the bounds of any
   * clock.
   */
  bounds?(): TimeBounds;
}

/**
 * Cautious estimates of the wall-clock time, which keep a wrong clock from making anything expire too soon.
 * All values are milliseconds since 1970.
 */
export interface TimeBounds {
  /** The time that peers have confirmed. It determines when requests and spend totals expire. */
  readonly agreed: number;
  /**
   * Like `agreed`, but shortly after all clocks have jumped, this is the earlier of the old and the new time.
   * It determines when results and other stored values expire.
   */
  readonly earliest: number;
  /** The latest plausible time. A lifetime that begins at this moment is counted from it. */
  readonly latest: number;
  /** Data that has expired before this time may be deleted. */
  readonly settled: number;
}

export function boundsOf(clock: Pick<Clock, 'now' | 'bounds'>): TimeBounds {
  if (clock.bounds !== undefined) return clock.bounds();
  const now = clock.now().getTime();
  return { agreed: now, earliest: now, latest: now, settled: now };
}

export const systemClock: Clock = {
  now: () => new Date(),
  millis: () => performance.now(),
  after: (millis, act) => {
    const timer = setTimeout(act, millis).unref();
    return { [Symbol.dispose]: () => clearTimeout(timer) };
  },
};

/** Resolves after `millis` milliseconds. If `signal` is aborted first, rejects with its reason. */
export function pause(clock: Clock, millis: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const timer = clock.after(millis, () => {
      stopListening();
      resolve();
    });
    const stopListening = whenAborted(signal, (reason) => {
      timer[Symbol.dispose]();
      reject(reason);
    });
  });
}
