/** The approval of a batch operation covers only the requests that it lists, and only while it is open. */
import type { Edit, Mutant } from '../mutant.js';

const PEER_BATCH_OPERATIONS = 'daemon/requests/peer-batch-operations';
const CHECKER = 'approvals/audit/recorded-approvals';

const ROWS: readonly (readonly [name: string, file: string, edit: Edit, named: string])[] = [
  [
    'a request may differ from its entry in the batch operation',
    PEER_BATCH_OPERATIONS,
    ['!isSameEntry(entry, entryOf(request, store, entry.name))', 'false'],
    'refuses a request that differs from its entry in the batch operation',
  ],
  [
    'the requests of a batch operation continue after it has ended',
    'daemon/requests/peer-requests',
    ['this.#endBatchOperation(request, ending);', ''],
    'an operator who withdraws the approval of a batch also ends the requests that it covered',
  ],
  [
    'a request of a batch operation can become durable',
    'daemon/requests/peer-requests',
    ['|| open.request.facts.lot !== undefined', ''],
    'an operator who withdraws the approval of a batch also ends the requests that it covered',
  ],
  [
    'a hook that does not support batch operations approves one',
    'daemon/approvals/approval',
    ["isBatchOperation(request.operation) && !allowed.has('lots')", 'false'],
    '"auto" and hooks without "lots" decide on each key, and a resharing still needs',
  ],
  [
    'a batch operation is allowed although one of its keys is not',
    'daemon/approvals/evaluate-batch',
    [
      'judged.filter(({ decision }) => decision !== ',
      'judged.filter(({ decision }) => false && decision !== ',
    ],
    'only if it allows every key',
  ],
  [
    'a batch operation can reserve a key and block other operations',
    'daemon/requests/peer-attempts',
    ['isBatchOperation(open.request.operation.name)', 'false'],
    'a batch that the hook has not seen cannot reserve a key, or cover a request for another',
  ],
  [
    'a batch operation covers requests for any operation',
    PEER_BATCH_OPERATIONS,
    ['asked.operation.name !== (', 'false && asked.operation.name !== ('],
    'a batch that the hook has not seen cannot reserve a key, or cover a request for another',
  ],
  [
    'any party can postpone the scheduled refresh',
    'service/scheduled-refresh',
    ['inForce(key).sharing.parties.includes(request.from)', 'true'],
    'a batch operation from a party without a share does not postpone the scheduled refresh',
  ],
  [
    'a log may attribute any request to a batch operation',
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
