/**
 * The list of known bugs that the simulation finds in this version. Any other violation fails the tests. To
 * fix a bug, first delete its entry. Its seed then reproduces the violation, and `make simulate-product`
 * finds its other forms.
 */
import type { Violation } from './model/guarantees.js';
import type { Fact, Trace } from './model/trace.js';
import type { Action, Plan } from './plan.js';

export type Cause = Action | 'loss with backups' | 'loss without backups';

export interface KnownViolation {
  /** The checks that fail because of the bug, each with a pattern for the violation's text. */
  readonly symptoms: Partial<Record<Violation['check'], RegExp>>;
  /** Groups of causes. At least one cause from each group must precede the violation. */
  readonly after: readonly (readonly Cause[])[];
  /** An additional condition on the plan, or on the observation that violates the guarantee. */
  readonly where?: (plan: Plan, fact: Fact, trace: Trace) => unknown;
  /** A seed that shows the bug, if one is known. */
  readonly seed: number | undefined;
}

/** A violation gets the name of the first entry that matches it. */
export const KNOWN_VIOLATIONS: Readonly<Record<string, KnownViolation>> = {
  // Each requester finds out by itself that a peer keeps restarting, which delays its signing by up to 30
  // seconds. A payment behind two such signings is sent after 64. Only this seed is excused, so that others
  // still show.
  'the delays of several requesters with one unwell peer add up': {
    symptoms: { 'G8 healthy quorum pays': /is not sent after 60 seconds/ },
    after: [['unwell']],
    where: ({ seed }) => seed === 3_970_799,
    seed: 3_970_799,
  },
  // People have approved the file, so its automatic row is prepared. A change of the rules voids their
  // approvals before its signing opens, and only the other rows wait for new ones.
  'an automatic row is paid on approvals that were voided a moment ago': {
    symptoms: { 'G3 whole file': /without the approvers whom the whole file needs/ },
    after: [['change-policy']],
    where: ({ seed }) => seed === 6_980_511,
    seed: 6_980_511,
  },
  // Both parties restart, and the first takes its row back. The second then counts only the rest of its
  // approved file against the budget. No limit is exceeded.
  'a file is paid in part if another party leads a row that it shares': {
    symptoms: { 'G8 covered file': /begins a file that "ether" cannot cover/ },
    after: [['correct-file'], ['kill']],
    where: ({ seed }) => seed === 6_982_014,
    seed: 6_982_014,
  },
  // While a file is being checked, one of its rows fails with another file, which people have rejected. Its
  // new row is then judged alone, as if the file had come a moment later. Nobody was asked about that row.
  'a new row is judged alone if the rest of its file has just failed with another one': {
    symptoms: {
      'G3 whole file': /without the approvers whom the whole file needs/,
      'G5 undecided call': /although people have not approved its call/,
    },
    after: [['correct-file']],
    where: ({ seed }) => seed === 6_991_618,
    seed: 6_991_618,
  },
  // Two parties get overlapping files at once. The shared row is shown in one file, and later counts as a row
  // of the other, which people approve and nobody withdraws.
  'a row moves to a racing file, and is not withdrawn with its first one': {
    symptoms: { 'G5 cancelled file': /after it has cancelled/ },
    after: [['correct-file'], ['cancel-file']],
    where: ({ seed }) => seed === 6_996_163,
    seed: 6_996_163,
  },
  // One of two racing files is withdrawn with their shared row, and rejected after that. The other file's
  // request stays open, and people approve it minutes after the rejection.
  'the rejection of a withdrawn file leaves a racing one open': {
    symptoms: { 'G5 rejected call': /after a rejection of its call/ },
    after: [['correct-file'], ['cancel-file']],
    where: ({ seed }) => seed === 6_996_332,
    seed: 6_996_332,
  },
};
