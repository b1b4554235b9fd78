/**
 * Counts the runs in which two actions were in progress at the same time. This shows which combinations the
 * simulation does not cover.
 */
import { ACTIONS, type Action } from './plan.js';

/**
 * The time span of an action, in milliseconds. It lasts until a request finishes, a freeze or suspension is
 * lifted, or a failure is repaired.
 */
export interface Span {
  readonly action: Action;
  readonly from: number;
  readonly until: number;
}

const pairOf = (one: Action, other: Action): string => [one, other].sort().join(' + ');

/** Returns the pairs of actions that overlap in one run. */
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

/** Formats a table of the counts, followed by the pairs that have never overlapped. */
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
