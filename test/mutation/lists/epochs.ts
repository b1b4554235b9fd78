// What a daemon does with the epochs that its peers claim.
import type { Mutant } from '../mutant.js';

const test = 'signer/daemon/keys/epochs';

export const mutants: readonly Mutant[] = [
  {
    name: "one peer's claim stops this party from signing",
    file: 'signer/daemon/keys/epochs',
    edits: [['if (isSatisfied(', 'if (false && isSatisfied(']],
    test,
    named: 'a single peer that claims newer shares cannot block signing or exhaust memory',
  },
  {
    name: 'claims about unknown keys fill the memory',
    file: 'signer/daemon/keys/epochs',
    edits: [['claims.size < MAX_UNKNOWN', 'true']],
    test,
    named: 'a single peer that claims newer shares cannot block signing or exhaust memory',
  },
  {
    name: 'a party with a stale share is chosen first',
    file: 'signer/daemon/requests/chooser',
    edits: [['this.#peers.isUnwell(peer)', 'false']],
    test,
    named: 'all parties report a party whose share predates a refresh, and choose it last for a quorum',
  },
];
