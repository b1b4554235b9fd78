/** The commands that show and change how the cluster's limits are counted. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a party is ignored before that is recorded',
    file: 'service/limits',
    edits: [['if (!on) limits.ignore(peer, false);', 'limits.ignore(peer, on);']],
    test: 'service/limits',
    named: 'a party is never ignored without an audit record',
  },
  {
    name: 'a dry run allows a request that would wait for the figures to agree',
    file: 'service/clients/dry-run',
    edits: [["verdict.until === 'figures agreed'", 'false']],
    test: 'service/limits',
    named: 'a request that waits for the figures to agree says so everywhere',
  },
];
