/** The approval of a lot serves only the requests that it has shown, and only while the lot stands. */
import type { Edit, Mutant } from '../mutant.js';

const PEER_BATCH_OPERATIONS = 'daemon/batch-operations/peer-batch-operations';
const CHECKER = 'approvals/recorded-approvals';

const ROWS: readonly (readonly [name: string, file: string, edit: Edit, named: string])[] = [
  [
    'a request differs from what its lot has shown',
    PEER_BATCH_OPERATIONS,
    ['!isSameEntry(entry, entryOf(request, store, entry.name))', 'false'],
    'what its lot has shown',
  ],
  [
    'the requests of a lot outlive it',
    'daemon/requests/peer-requests',
    ['this.#endLot(request, ending);', ''],
    'takes the approval back',
  ],
  [
    'a request of a lot is made to last',
    'daemon/requests/peer-requests',
    ['|| open.request.facts.lot !== undefined', ''],
    'takes the approval back',
  ],
  [
    'a program that knows no lots approves one',
    'daemon/approvals/approval',
    ["isLot(request.operation) && !allowed.has('lots')", 'false'],
    'programs that know no lots',
  ],
  [
    'a lot is allowed although one of its keys is not',
    'daemon/batch-operations/judge',
    [
      'judged.filter(({ decision }) => decision !== ',
      'judged.filter(({ decision }) => false && decision !== ',
    ],
    'only if it allows every key',
  ],
  [
    'a lot reserves the making of keys',
    'daemon/requests/peer-attempts',
    ['isLot(open.request.operation.name)', 'false'],
    'reserves nothing',
  ],
  [
    'a lot takes in any request',
    PEER_BATCH_OPERATIONS,
    ['asked.operation.name !== (', 'false && asked.operation.name !== ('],
    'reserves nothing',
  ],
  [
    'any party puts off the refresh by schedule',
    'service/scheduled-refresh',
    ['inForce(key).sharing.parties.includes(request.from)', 'true'],
    'does not put off',
  ],
  [
    'a log puts any request under a lot',
    CHECKER,
    ['isInLot(id, lotProof, request.items?.[0])', 'true'],
    'tie each key to them',
  ],
];

export const mutants: readonly Mutant[] = ROWS.map(([name, file, edit, named]) => ({
  name,
  file,
  edits: [edit],
  test: 'daemon/batch-operations/approval',
  named,
}));
