// The bounds on what a peer can have recorded, and on whom it can hold up.
import type { Mutant } from '../mutant.js';

const where = { file: 'daemon/requests/peer-pacing', test: 'daemon/requests/peer-pacing' };

export const mutants: readonly Mutant[] = [
  {
    name: 'invented clients fill the log',
    edits: [['asker.used < this.#free', 'asker.used < ALLOWANCE / 2']],
    named: 'invents clients',
    ...where,
  },
  {
    name: 'one client takes the whole allowance',
    edits: [['asker.used < this.#free', '0 < this.#free']],
    named: 'half of the allowance',
    ...where,
  },
  {
    name: 'a client that fails is not slowed down',
    edits: [['at <= now', 'true']],
    named: 'delays only itself',
    ...where,
  },
];
