/** The limits on how many records a peer can cause, and on whose requests it can delay. */
import type { Mutant } from '../mutant.js';

const where = { file: 'daemon/requests/peer-pacing', test: 'daemon/requests/peer-pacing' };

export const mutants: readonly Mutant[] = [
  {
    name: 'invented clients fill the log',
    edits: [['requester.used < this.#free', 'requester.used < ALLOWANCE / 2']],
    named: 'a peer cannot exceed its allowance by inventing clients',
    ...where,
  },
  {
    name: 'one client can use up the whole allowance',
    edits: [['requester.used < this.#free', '0 < this.#free']],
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
