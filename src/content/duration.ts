/** How long something is valid, and from when: the tolerance for clocks, and the words. */
import { countOf, timeText } from './kind.js';

export const [MINUTE, HOUR, DAY] = [60, 3600, 86_400];

/** The exact length, such as `1 day 5 minutes`. A part of a second counts as a second. */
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

/** The length of a period of X.509. Its last second belongs to it, so many CAs end one second before the full hour. */
export const periodText = (seconds: number): string =>
  durationText(seconds % HOUR === HOUR - 1 ? seconds + 1 : seconds);

/**
 * The tolerance of every lifetime and date that rules judge, in seconds. A requester's clock may be ahead by so much, and issuers
 * backdate a certificate for verifiers whose clocks are behind: `ssh-keygen -V +1d` by up to two minutes, and step-ca by one.
 */
export const CLOCK_TOLERANCE = 5 * MINUTE;

/** The part of a period that counts against a limit. */
export const withoutTolerance = (seconds: number): number => Math.max(0, seconds - CLOCK_TOLERANCE);

/** The decoded field `days` of a period, rounded up. A period within the tolerance is one day, too. */
export const lifetimeDays = (seconds: number): number =>
  seconds > 0 ? Math.max(1, Math.ceil(withoutTolerance(seconds) / DAY)) : 0;

/** Whether a time, in seconds since 1970, is later than a difference of clocks can explain. */
export const isAhead = (seconds: number, now: Date): boolean =>
  withoutTolerance(seconds - now.getTime() / 1000) > 0;

/** The words of a summary for a start that lies ahead, by the clock of this party. Empty for any other start. */
export const lateStartText = (begins: number): string =>
  isAhead(begins, new Date()) ? ` from ${timeText(begins)}` : '';
