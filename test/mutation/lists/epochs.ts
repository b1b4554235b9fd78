// What a daemon does with the epochs that its peers claim.
import type { Mutant } from '../mutant.js';

const test = 'daemon/keys/epochs';

export const mutants: readonly Mutant[] = [
  {
    name: "one peer's claim stops this party's signatures",
    file: 'daemon/keys/epochs',
    edits: [['if (isSatisfied(', 'if (false && isSatisfied(']],
    test,
    named: 'stops no signature',
  },
  {
    name: 'claims about unknown keys fill the memory',
    file: 'daemon/keys/epochs',
    edits: [['claims.size < MAX_UNKNOWN', 'true']],
    test,
    named: 'fills no memory',
  },
  {
    name: 'a party with a stale share is chosen first',
    file: 'daemon/requests/chooser',
    edits: [['this.#isStale(peer)', 'false']],
    test,
    named: 'chosen last',
  },
];
