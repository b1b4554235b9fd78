/** The approval of a lot serves only the requests that it has shown, and only while the lot stands. */
import type { Edit, Mutant } from '../mutant.js';

const PEER_BATCH_OPERATIONS = 'daemon/requests/peer-batch-operations';
const CHECKER = 'approvals/recorded-approvals';

const ROWS: readonly (readonly [name: string, file: string, edit: Edit, named: string])[] = [
  [
    'a request differs from what its lot has shown',
    PEER_BATCH_OPERATIONS,
    ['!isSameEntry(entry, entryOf(request, store, entry.name))', 'false'],
    'refuses a request that differs from its entry in the batch operation',
  ],
  [
    'the requests of a lot outlive it',
    'daemon/requests/peer-requests',
    ['this.#endBatchOperation(request, ending);', ''],
    'an operator who withdraws the approval of a batch also ends the requests that it covered',
  ],
  [
    'a request of a lot is made to last',
    'daemon/requests/peer-requests',
    ['|| open.request.facts.lot !== undefined', ''],
    'an operator who withdraws the approval of a batch also ends the requests that it covered',
  ],
  [
    'a program that knows no lots approves one',
    'daemon/approvals/approval',
    ["isBatchOperation(request.operation) && !allowed.has('lots')", 'false'],
    '"auto" and hooks without "lots" decide on each key, and a resharing still needs',
  ],
  [
    'a lot is allowed although one of its keys is not',
    'daemon/approvals/evaluate-batch',
    [
      'judged.filter(({ decision }) => decision !== ',
      'judged.filter(({ decision }) => false && decision !== ',
    ],
    'only if it allows every key',
  ],
  [
    'a lot reserves the making of keys',
    'daemon/requests/peer-attempts',
    ['isBatchOperation(open.request.operation.name)', 'false'],
    'a batch that the hook has not seen cannot reserve a key, or cover a request for another',
  ],
  [
    'a lot takes in any request',
    PEER_BATCH_OPERATIONS,
    ['asked.operation.name !== (', 'false && asked.operation.name !== ('],
    'a batch that the hook has not seen cannot reserve a key, or cover a request for another',
  ],
  [
    'any party puts off the refresh by schedule',
    'service/scheduled-refresh',
    ['inForce(key).sharing.parties.includes(request.from)', 'true'],
    'a batch operation from a party without a share does not postpone the scheduled refresh',
  ],
  [
    'a log puts any request under a lot',
    CHECKER,
    ['isInBatchOperation(id, membershipProof, request.items?.[0])', 'true'],
    'approvers approve a batch once, and the audit log and the history link each key to those',
  ],
];

export const mutants: readonly Mutant[] = ROWS.map(([name, file, edit, named]) => ({
  name,
  file,
  edits: [edit],
  test: 'daemon/batch-operations/approval',
  named,
}));
