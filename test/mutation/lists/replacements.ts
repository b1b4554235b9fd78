/** A transaction and its replacements count only once towards a daily limit. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'conflicts are transitive',
    file: 'approvals/spending/replacements',
    edits: [['group.common.filter((each) => consumes.includes(each))', '[...group.common, ...consumes]']],
    test: 'approvals/replacements',
    named: 'transactions form a group only if they all share an input, whether in one request or in',
  },
  {
    name: 'an expired group still gives a discount',
    file: 'approvals/spending/replacements',
    edits: [['.filter(isCounted)', '']],
    test: 'approvals/replacements',
    named: 'its largest amount',
  },
  {
    name: 'the newest amount counts instead of the largest',
    file: 'approvals/spending/replacements',
    edits: [['unitsOf(older.amount) > unitsOf(entry.amount)', 'false']],
    test: 'approvals/replacements',
    named: 'its largest amount',
  },
  {
    name: 'the oldest expiry counts instead of the latest',
    file: 'approvals/spending/replacements',
    edits: [['Math.max(entry.until, older.until)', 'older.until']],
    test: 'approvals/replacements',
    named: 'its largest amount',
  },
  {
    name: 'a crash restores a group that was taken back',
    file: 'approvals/spending/spending',
    edits: [['this.replacements.restore(unsynced);', ';']],
    test: 'approvals/replacements',
    named: 'a group that is missing from the spend totals gives a replacement no discount, even after',
  },
];
