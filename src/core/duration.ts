/** Durations as Go writes them: `90s`, `2m`, `1m30s`, `1.5h`, `250ms`. */

const UNIT_MILLIS = { h: 3_600_000, m: 60_000, s: 1_000, ms: 1 } as const;

/** Longest duration in milliseconds. With more than 2^31 − 1, Node's timers fire at once. */
export const MAX_DURATION_MILLIS = 2 ** 31 - 1;

/**
 * The milliseconds of a Go duration in hours, minutes, seconds and milliseconds: a whole number, 1 … `maxMillis`.
 * `undefined` for any other text, and out of that range.
 */
export function parseDuration(text: string, maxMillis = MAX_DURATION_MILLIS): number | undefined {
  if (!/^(\d+(\.\d+)?(h|ms|m|s))+$/.test(text)) return undefined;
  let millis = 0;
  for (const [, value, unit] of text.matchAll(/([\d.]+)(h|ms|m|s)/g))
    millis += Number(value) * UNIT_MILLIS[unit as keyof typeof UNIT_MILLIS];
  millis = Math.round(millis);
  return millis >= 1 && millis <= maxMillis ? millis : undefined;
}

const DAY_MILLIS = 24 * UNIT_MILLIS.h;

/** Most days for which something can be kept. */
export const MAX_PERIOD_DAYS = 36_500;

/** The milliseconds of a time for which something is kept: days such as `7d`, or a Go duration. It may be too long for a timer. */
export function parsePeriod(text: string): number | undefined {
  const days = /^(\d+(?:\.\d+)?)d$/.exec(text)?.[1];
  return parseDuration(days === undefined ? text : `${24 * Number(days)}h`, MAX_PERIOD_DAYS * DAY_MILLIS);
}

/** A duration for people: `85ms`, `1.4s`, `38s`, `1m30s`, `125m`. */
export function formatDuration(millis: number): string {
  if (millis < 999.5) return `${Math.round(millis)}ms`;
  if (millis < 9_950) return `${(millis / 1_000).toFixed(1)}s`;
  const seconds = Math.round(millis / 1_000);
  if (seconds < 60) return `${seconds}s`;
  const rest = seconds % 60;
  return `${Math.floor(seconds / 60)}m${rest === 0 ? '' : `${rest}s`}`;
}

/** A period for people: whole days or hours where it has such, as in `30d`. */
export function formatPeriod(millis: number): string {
  if (millis % DAY_MILLIS === 0) return `${millis / DAY_MILLIS}d`;
  return millis % UNIT_MILLIS.h === 0 ? `${millis / UNIT_MILLIS.h}h` : formatDuration(millis);
}
