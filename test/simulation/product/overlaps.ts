/** Counts in how many histories two actions were under way at the same time, so that gaps in the mix show. */
import { ACTIONS, type Action } from './plan.js';

/** A request until its end, a prohibition until its lifting, or a fault until its repair. In milliseconds. */
export interface Span {
  readonly action: Action;
  readonly from: number;
  readonly until: number;
}

const pairOf = (one: Action, other: Action): string => [one, other].sort().join(' + ');

/** The pairs of actions that overlap in one history. */
export const overlapsOf = (spans: readonly Span[]): string[] => [
  ...new Set(
    spans.flatMap((one, i) =>
      spans
        .slice(0, i)
        .flatMap((other) =>
          one.from <= other.until && other.from <= one.until ? [pairOf(one.action, other.action)] : [],
        ),
    ),
  ),
];

/** A table of the counts, and the pairs that have never overlapped. */
export function overlapReport(counts: ReadonlyMap<string, number>): string[] {
  const cell = (count: number | undefined): string =>
    (count === undefined ? '.' : count > 999 ? '1k+' : `${count}`).padStart(4);
  const rows = ACTIONS.map((action, i) => ACTIONS.slice(0, i + 1).map((other) => pairOf(action, other)));
  const gaps = rows.flat().filter((pair) => !counts.has(pair));
  return [
    'Histories in which two actions overlapped:',
    ...rows.map(
      (pairs, i) =>
        `${cell(i + 1)} ${ACTIONS[i]!.padEnd(22)}${pairs.map((pair) => cell(counts.get(pair))).join('')}`,
    ),
    `${''.padEnd(27)}${rows.map((_, i) => cell(i + 1)).join('')}`,
    `${rows.flat().length - gaps.length} of ${rows.flat().length} pairs overlapped. Never: ${gaps.slice(0, 40).join(', ') || 'none'}${gaps.length > 40 ? ', and the other dots' : ''}`,
  ];
}
