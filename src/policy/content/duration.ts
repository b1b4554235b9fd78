/**
 * Helpers for validity periods: the tolerance for clock differences, and the wording of durations and start
 * times.
 */
import { countOf, timeText } from './message-type.js';

export const [MINUTE, HOUR, DAY] = [60, 3600, 86_400];

/** Formats a duration exactly, such as `1 day 5 minutes`. Fractions of a second are rounded up. */
export function durationText(seconds: number): string {
  const whole = Math.ceil(seconds);
  const parts = [
    [Math.floor(whole / DAY), 'day'],
    [Math.floor((whole % DAY) / HOUR), 'hour'],
    [Math.floor((whole % HOUR) / MINUTE), 'minute'],
    [whole % MINUTE, 'second'],
  ] as const;
  return parts.flatMap(([count, unit]) => (count > 0 ? countOf(count, unit) : [])).join(' ') || '0 seconds';
}

/**
 * Formats the length of an X.509 validity period. Many CAs end a one-day certificate 23:59:59 after its
 * start, because the period includes its last second. So a length that is one second short of whole hours is
 * rounded up, here to `1 day`.
 */
export const periodText = (seconds: number): string =>
  durationText(seconds % HOUR === HOUR - 1 ? seconds + 1 : seconds);

/**
 * The tolerance, in seconds, that approval rules allow when they check a lifetime or a date. It is needed for
 * two reasons:
 *
 * - A requester's clock may be ahead.
 * - Issuers backdate the start of a certificate, so that a verifier whose clock is behind accepts it. For
 *   example, `ssh-keygen -V +1d` backdates by up to two minutes, and step-ca by one minute.
 */
export const CLOCK_TOLERANCE = 5 * MINUTE;

/** Subtracts the tolerance from a period. An approval rule compares only the remainder with its limit. */
export const withoutTolerance = (seconds: number): number => Math.max(0, seconds - CLOCK_TOLERANCE);

/**
 * Returns the length of a validity period in days, as approval rules see it (`days`). The tolerance is
 * subtracted first, and the rest is rounded up. Any length above zero counts as at least one day.
 */
export const lifetimeDays = (seconds: number): number =>
  seconds > 0 ? Math.max(1, Math.ceil(withoutTolerance(seconds) / DAY)) : 0;

/** Whether a Unix time, in seconds, is in the future by more than the clock tolerance. */
const isAhead = (seconds: number, now: Date): boolean => withoutTolerance(seconds - now.getTime() / 1000) > 0;

/**
 * Returns the words " from TIME" for the summary of a message that becomes valid at `begins`. Returns an
 * empty string unless that time is in the future by more than the clock tolerance.
 */
export const lateStartText = (begins: number): string =>
  isAhead(begins, new Date()) ? ` from ${timeText(begins)}` : '';
