/** The limits that a rule or a budget sets on its spend totals, and the calendar months of `perMonth`. */
import type { TotalName } from '../parts.js';

/** A `day` is any 24 hours. A `month` is a calendar month in the rule's `monthZone`. */
export type Period = 'day' | 'month';

export interface Limit {
  readonly sum: TotalName;
  readonly period: Period;
  readonly limit: string;
}

export const LIMIT_FIELDS: readonly string[] = ['perDay', 'perMonth', 'feesPerDay'];

type LimitFields = { readonly [K in 'perDay' | 'feesPerDay' | 'perMonth']?: string | undefined };

export function limitsOf({ perDay, feesPerDay, perMonth }: LimitFields): readonly Limit[] {
  const limits: Limit[] = [];
  if (perDay !== undefined) limits.push({ sum: 'amount', period: 'day', limit: perDay });
  if (feesPerDay !== undefined) limits.push({ sum: 'fee', period: 'day', limit: feesPerDay });
  if (perMonth !== undefined) limits.push({ sum: 'amount', period: 'month', limit: perMonth });
  return limits;
}

export const hasLimit = (rule: LimitFields): boolean => limitsOf(rule).length > 0;

/**
 * Returns the calendar month that contains `time`. All times are in milliseconds since 1970. The month
 * includes `start` and excludes `end`, which is the `start` of the next month.
 */
export function monthOf(time: number, zone = 'UTC'): { start: number; end: number } {
  const date = new Date(time);
  let month = date.getUTCFullYear() * 12 + date.getUTCMonth();
  if (time < startOf(month, zone)) month -= 1;
  else if (time >= startOf(month + 1, zone)) month += 1;
  return { start: startOf(month, zone), end: startOf(month + 1, zone) };
}

/** No time zone is this far from UTC. */
const MAX_OFFSET_SECONDS = 24 * 60 * 60;
/** The cache is emptied at this size, because peers can name any time and propose any zone. */
const MAX_CACHED_STARTS = 1000;
const starts = new Map<string, number>();

/** Returns the time at which a month begins in `zone`. Months are numbered from January of the year 0. */
function startOf(month: number, zone: string): number {
  const inUtc = Date.UTC(Math.floor(month / 12), month % 12);
  if (zone === 'UTC') return inUtc;
  const key = `${month} ${zone}`;
  const known = starts.get(key);
  if (known !== undefined) return known;
  // Search for the second at which the date changes. Adding an offset would be wrong where daylight saving
  // time skips or repeats midnight.
  const format = new Intl.DateTimeFormat('en', { timeZone: zone, month: 'numeric' });
  let before = -MAX_OFFSET_SECONDS;
  let after = MAX_OFFSET_SECONDS;
  while (after - before > 1) {
    const middle = Math.floor((before + after) / 2);
    if (Number(format.format(inUtc + middle * 1000)) === (month % 12) + 1) after = middle;
    else before = middle;
  }
  if (starts.size >= MAX_CACHED_STARTS) starts.clear();
  const start = inUtc + after * 1000;
  starts.set(key, start);
  return start;
}
