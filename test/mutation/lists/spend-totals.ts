/** Limits per day. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'sums are not written',
    file: 'approvals/spending',
    edits: [
      [
        'this.#folder.replace(SPENDING_FILE, checkedJson(SPENDING_FILE, spendingSchema, MAX_BYTES, file));',
        '',
      ],
    ],
    test: 'approvals/spending',
    named: 'an amount counts for its rule',
  },
  {
    name: 'a new title begins a new sum',
    file: 'approvals/spend-entries',
    edits: [['|| !hasRule(entry, policy)', '']],
    test: 'approvals/spending',
    named: 'gone or renamed',
  },
  {
    name: 'swapped titles swap sums',
    file: 'approvals/spend-entries',
    edits: [['isSame(titled) || ![...accounts.values()].some(isSame)', 'true']],
    test: 'approvals/spending',
    named: 'gone or renamed',
  },
  {
    name: 'a rule for another asset takes the sum away',
    file: 'approvals/spend-entries',
    edits: [['if (titled.asset !== entry.asset)', 'if (false)']],
    test: 'approvals/spending',
    named: 'gone or renamed',
  },
  {
    name: 'a new symbol begins a new sum',
    file: 'approvals/spend-entries',
    edits: [["token?.address.toLowerCase() ?? coinOf(chain) ?? 'coin'", 'asset']],
    test: 'approvals/spending',
    named: 'a token under another symbol',
  },
  {
    name: 'amounts of version 1 count for no rule',
    file: 'approvals/spend-entries',
    edits: [['(entry.asset ?? asset)', 'entry.asset']],
    test: 'approvals/spending',
    named: 'a file of version 1 opens',
  },
  {
    name: 'a rule without a limit takes amounts of version 1 away',
    file: 'approvals/spend-entries',
    edits: [['!titled?.hasLimit', '!titled']],
    test: 'approvals/spending',
    named: 'a file of version 1 opens',
  },
  {
    name: 'amounts end when the clock is set back',
    file: 'approvals/spending',
    edits: [['time < until + DAY_MILLIS', 'Math.abs(until - time) < DAY_MILLIS']],
    test: 'approvals/spending',
    named: 'an amount counts for 24 hours',
  },
  {
    name: 'a damaged file is an empty one',
    file: 'approvals/spending',
    edits: [['return file.data;', 'return file.data; return { version: 2, entries: [] };']],
    test: 'approvals/spending',
    named: 'a file that cannot be read',
  },
  {
    name: 'a start takes back the amounts of signed requests',
    file: 'approvals/spending',
    edits: [['file.unrecorded.filter(({ id }) => isUnsigned(id))', 'file.unrecorded']],
    test: 'approvals/spending',
    named: 'a start takes back',
  },
  {
    name: 'requests of one session are not summed',
    file: 'daemon/approvals/policy-approvals',
    edits: [['!this.#spending.allows(policy, counts, now)', 'false']],
    test: 'daemon/approvals/spend-totals',
    named: 'judged by their sum',
  },
  {
    name: 'nothing is counted',
    file: 'daemon/requests/gate',
    edits: [['this.#admission?.count()', 'undefined']],
    test: 'daemon/approvals/spend-totals',
    named: 'the only receiver counts',
  },
  {
    name: 'an undecided request is taken back',
    file: 'daemon/requests/gate',
    edits: [["code !== 'UNDECIDED'", 'true']],
    test: 'daemon/approvals/spend-totals',
    named: 'stays counted where its share has left',
  },
  {
    name: 'a failed request stays counted',
    file: 'daemon/requests/gate',
    edits: [['this.#counted?.takeBack((id) => this.partials.isGiven(id));', ';']],
    test: 'daemon/approvals/spend-totals',
    named: 'the only receiver counts',
  },
];
