/** What ends the old secret of a client, or of its webhook. */
import type { Mutant } from '../mutant.js';

const ofSecrets = { file: 'service/clients/rotation', test: 'endpoints/http', named: 'an old secret works' };

export const mutants: readonly Mutant[] = [
  { name: 'an old secret never expires', ...ofSecrets, edits: [['now.getTime() < until', 'true']] },
  {
    name: 'a later rotation does not end earlier secrets',
    ...ofSecrets,
    edits: [['Math.min(until, end)', 'until']],
  },
  {
    name: 'a later rotation extends earlier secrets',
    ...ofSecrets,
    edits: [['Math.min(until, end)', 'end']],
  },
  {
    name: 'finishing a rotation revokes nothing',
    ...ofSecrets,
    file: 'service/clients/clients',
    edits: [['oldSecrets: [], webhook: client.webhook &&', 'webhook: client.webhook &&']],
  },
];
