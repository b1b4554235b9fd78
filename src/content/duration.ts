/** How long something is valid, and from when, in words. */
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

/** Clocks differ by less. */
const LATE_SECONDS = 5 * MINUTE;

/** The words of a summary for a start that lies ahead, by the clock of this party. Empty for any other start. */
export const lateStartText = (begins: number): string =>
  begins > Date.now() / 1000 + LATE_SECONDS ? ` from ${timeText(begins)}` : '';
