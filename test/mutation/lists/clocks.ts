/** The checks that keep a wrong clock from expiring anything. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'one peer is enough to confirm a clock jump',
    file: 'daemon/steady-clock',
    edits: [['peers.every(', 'peers.some(']],
    test: 'daemon/steady-clock',
    named: 'a jump is accepted early only if all peers confirm it, and peers cannot cause a jump',
  },
  {
    name: 'a peer with a different wrong time confirms a clock jump',
    file: 'daemon/steady-clock',
    edits: [['<= AGREEMENT_MILLIS', '>= 0']],
    test: 'daemon/steady-clock',
    named: 'a jump is accepted early only if all peers confirm it, and peers cannot cause a jump',
  },
  {
    name: 'the journal deletes entries by a time that has not settled',
    file: 'storage/journal/journal',
    edits: [['compact(files, boundsOf(clock).settled', 'compact(files, boundsOf(clock).earliest']],
    test: 'daemon/steady-clock',
    named: 'an idempotency key survives one wrong clock, all clocks being wrong, and a start with a',
  },
  {
    name: 'a restart expires requests by an unconfirmed clock',
    file: 'daemon/requests/open-request',
    edits: [['boundsOf(clock).agreed < time', 'false']],
    test: 'daemon/steady-clock',
    named: 'expires no waiting request',
  },
  {
    name: 'spend totals drop amounts by a time that has not settled',
    file: 'approvals/spending/spending',
    edits: [['=> countsAt(entry, settled) ||', '=>']],
    test: 'approvals/spending',
    named: 'a clock that was ahead drops no amount, and its entries expire a day after it is corrected',
  },
  {
    name: 'spend totals expire by an unconfirmed clock',
    file: 'daemon/approvals/policy-approvals',
    edits: [['|| agreed < now.getTime()', '']],
    test: 'daemon/approvals/spend-totals',
    named: 'unconfirmed clock',
  },
];
