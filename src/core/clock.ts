import { whenAborted } from './abort-signal.js';

/** Time, as a party and its daemon see it: given from outside, so that tests can drive it. */
export interface Clock {
  /** The time of day. */
  now(): Date;
  /** Milliseconds of a clock that only goes forward. */
  millis(): number;
  /** Calls `act` after so many milliseconds, unless the timer is disposed before. It keeps no process alive. */
  after(millis: number, act: () => void): Disposable;
  /** Of a clock that may doubt its time: see {@link boundsOf}. */
  bounds?(): TimeBounds;
}

/** The time of day, for what must not expire too soon. Milliseconds since 1970. */
export interface TimeBounds {
  /** The time that peers have confirmed. Requests and spend totals expire by it. */
  readonly agreed: number;
  /** The same, but after a step of all clocks the earlier time. Results and other stored values expire by it. */
  readonly earliest: number;
  /** A lifetime that begins now counts from this time. */
  readonly latest: number;
  /** What ends before this time may be deleted. */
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

/** Resolves after so many milliseconds. Rejects with the reason of `signal`. */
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
