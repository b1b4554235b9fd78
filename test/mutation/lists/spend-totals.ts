/** Daily limits and their spend totals. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'spend totals are not written',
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
    name: 'a new rule title starts a new spend total',
    file: 'approvals/spend-entries',
    edits: [['|| !hasRule(entry, policy)', '']],
    test: 'approvals/spending',
    named: 'amounts of a removed or renamed rule count for every rule with that chain and asset',
  },
  {
    name: 'swapping rule titles swaps the spend totals',
    file: 'approvals/spend-entries',
    edits: [['isSame(sameNameAccount) || ![...accounts.values()].some(isSame)', 'true']],
    test: 'approvals/spending',
    named: 'amounts of a removed or renamed rule count for every rule with that chain and asset',
  },
  {
    name: 'a rule for another asset takes over the spend total',
    file: 'approvals/spend-entries',
    edits: [['if (sameNameAccount.asset !== entry.asset)', 'if (false)']],
    test: 'approvals/spending',
    named: 'amounts of a removed or renamed rule count for every rule with that chain and asset',
  },
  {
    name: 'a new symbol starts a new spend total',
    file: 'approvals/spend-entries',
    edits: [["token?.address.toLowerCase() ?? coinOf(chain) ?? 'coin'", 'asset']],
    test: 'approvals/spending',
    named: 'an edited rule keeps its amounts, and so does a token whose symbol changes',
  },
  {
    name: 'amounts of version 1 count for no rule',
    file: 'approvals/spend-entries',
    edits: [['(entry.asset ?? asset)', 'entry.asset']],
    test: 'approvals/spending',
    named: 'loads a file of version 1, whose amounts count for every rule if their own rule is gone',
  },
  {
    name: 'a rule without a limit takes over amounts of version 1',
    file: 'approvals/spend-entries',
    edits: [['!sameNameAccount?.hasLimit', '!sameNameAccount']],
    test: 'approvals/spending',
    named: 'loads a file of version 1, whose amounts count for every rule if their own rule is gone',
  },
  {
    name: 'amounts expire when the clock is set back',
    file: 'approvals/spending',
    edits: [['time < until + DAY_MILLIS', 'Math.abs(until - time) < DAY_MILLIS']],
    test: 'approvals/spending',
    named: 'an amount counts for at least 24 hours, and then expires',
  },
  {
    name: 'a damaged file is treated as empty',
    file: 'approvals/spending',
    edits: [['return file.data;', 'return file.data; return { version: 2, entries: [] };']],
    test: 'approvals/spending',
    named: 'a damaged file is an error, and is not treated as empty',
  },
  {
    name: 'a restart takes back the amounts of signed requests',
    file: 'approvals/spending',
    edits: [['file.unrecorded.filter(({ id }) => isUnsigned(id))', 'file.unrecorded']],
    test: 'approvals/spending',
    named: 'a restart takes back the amounts of requests without a signing record, and does so only',
  },
  {
    name: 'the requests of one session are not added up',
    file: 'daemon/approvals/policy-approvals',
    edits: [['!this.#spending.allows(policy, counts, now)', 'false']],
    test: 'daemon/approvals/spend-totals',
    named: "checks the total of a session's requests against the limit before the session begins",
  },
  {
    name: 'nothing is counted',
    file: 'daemon/requests/gate',
    edits: [['this.#admission?.count()', 'undefined']],
    test: 'daemon/approvals/spend-totals',
    named: 'the only receiver counts',
  },
  {
    name: 'the amount of a request with an unknown outcome is taken back',
    file: 'daemon/requests/gate',
    edits: [["code !== 'UNDECIDED'", 'true']],
    test: 'daemon/approvals/spend-totals',
    named: 'a party that has sent its partial signature counts the amount, even if no signature',
  },
  {
    name: 'a failed request stays counted',
    file: 'daemon/requests/gate',
    edits: [['this.#counted?.takeBack((id) => this.partials.canResend(id));', ';']],
    test: 'daemon/approvals/spend-totals',
    named: 'the only receiver counts',
  },
];
