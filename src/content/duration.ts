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
 * Formats the length of an X.509 validity period. Such a period includes its last second, so many CAs end it
 * one second before a full hour. That length is rounded up to the hour.
 */
export const periodText = (seconds: number): string =>
  durationText(seconds % HOUR === HOUR - 1 ? seconds + 1 : seconds);

/**
 * The tolerance, in seconds, for every lifetime and date that rules evaluate. It is needed because a
 * requester's clock may be ahead, and because issuers backdate certificates for verifiers whose clocks are
 * behind. For example, `ssh-keygen -V +1d` backdates by up to two minutes, and step-ca by one.
 */
export const CLOCK_TOLERANCE = 5 * MINUTE;

/** Subtracts the tolerance from a period. Only the remainder counts against a limit. */
export const withoutTolerance = (seconds: number): number => Math.max(0, seconds - CLOCK_TOLERANCE);

/**
 * Returns the decoded field `days` for a period: its length without the tolerance, rounded up to whole days.
 * A period that is shorter than the tolerance counts as one day.
 */
export const lifetimeDays = (seconds: number): number =>
  seconds > 0 ? Math.max(1, Math.ceil(withoutTolerance(seconds) / DAY)) : 0;

/** Whether a Unix time, in seconds, is in the future by more than the clock tolerance. */
export const isAhead = (seconds: number, now: Date): boolean =>
  withoutTolerance(seconds - now.getTime() / 1000) > 0;

/**
 * Returns " from TIME" for a summary if the start time is in the future by this party's clock, and an empty
 * string otherwise.
 */
export const lateStartText = (begins: number): string =>
  isAhead(begins, new Date()) ? ` from ${timeText(begins)}` : '';
