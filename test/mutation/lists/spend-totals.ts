/** Daily limits and their spend totals. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'spend totals are not written',
    file: 'approvals/spending/spending-file',
    edits: [['folder.replace(SPENDING_FILE,', 'void (SPENDING_FILE,']],
    test: 'approvals/spending',
    named: 'an amount counts for its rule',
  },
  {
    name: 'a new symbol starts a new spend total',
    file: 'approvals/spending/spend-entries',
    edits: [["token?.address.toLowerCase() ?? coinOf(chain) ?? 'coin'", 'asset']],
    test: 'approvals/spending',
    named: 'an edited rule keeps its amounts, and so does a token whose symbol changes',
  },
  {
    name: 'amounts of version 1 count for no rule',
    file: 'approvals/spending/spend-entries',
    edits: [['asset === undefined || assets', 'assets']],
    test: 'approvals/spending',
    named: 'loads a file of version 1, whose amounts count for every rule if their own rule is gone',
  },
  {
    name: 'amounts expire when the clock is set back',
    file: 'approvals/spending/spend-entries',
    edits: [['time < endOf(entry) &&', 'Math.abs(entry.until - time) < DAY_MILLIS &&']],
    test: 'approvals/spending',
    named: 'an amount counts for at least 24 hours, and then expires',
  },
  {
    name: 'a damaged file is treated as empty',
    file: 'approvals/spending/spending-file',
    edits: [['if (bytes === undefined)', 'if (!bytes?.length)']],
    test: 'approvals/spending',
    named: 'a damaged file is an error, and is not treated as empty',
  },
  {
    name: 'a restart takes back the amounts of signed requests',
    file: 'approvals/spending/spending',
    edits: [['unrecorded.filter(({ id }) => isUnsigned(id))', 'unrecorded']],
    test: 'approvals/spending',
    named: 'a restart takes back the amounts of requests without a signing record, and does so only',
  },
  {
    name: 'the requests of one session are not added up',
    file: 'daemon/limits/cluster-limits',
    edits: [['exceeded(withOthers) !== undefined', 'false']],
    test: 'daemon/approvals/spend-totals',
    named: "checks the total of a session's requests against the limit before the session begins",
  },
  {
    name: 'nothing is counted',
    file: 'daemon/requests/gate',
    edits: [['count?.()', 'undefined']],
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
