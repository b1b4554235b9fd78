/** Replacements count once for a daily limit. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'conflicts are transitive',
    file: 'approvals/replacements',
    edits: [['group.common.filter((each) => consumes.includes(each))', '[...group.common, ...consumes]']],
    test: 'approvals/replacements',
    named: 'transactions form a group only if they all share an input, whether in one request or in',
  },
  {
    name: 'an expired group gives room',
    file: 'approvals/replacements',
    edits: [['&& isCounted(group)', '']],
    test: 'approvals/replacements',
    named: 'its largest amount',
  },
  {
    name: 'the newest amount counts',
    file: 'approvals/replacements',
    edits: [['unitsOf(older.amount) > unitsOf(entry.amount)', 'false']],
    test: 'approvals/replacements',
    named: 'its largest amount',
  },
  {
    name: 'the oldest time counts',
    file: 'approvals/replacements',
    edits: [['Math.max(entry.until, older.until)', 'older.until']],
    test: 'approvals/replacements',
    named: 'its largest amount',
  },
  {
    name: 'a crash brings back a group that was taken back',
    file: 'approvals/spending',
    edits: [['this.#replacements.store(file.groups);', ';']],
    test: 'approvals/replacements',
    named: 'a group that is missing from the spend totals gives a replacement no discount, even after',
  },
];
