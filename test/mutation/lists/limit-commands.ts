/** The commands that show and change how the cluster's limits are counted. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a party is ignored before that is recorded',
    file: 'service/approvals/limits',
    edits: [['if (!on) limits.ignore(peer, false);', 'limits.ignore(peer, on);']],
    test: 'service/limits',
    named: 'a party is never ignored without an audit record',
  },
];
