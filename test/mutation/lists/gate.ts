/** The gate and the verdict. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'an operation may skip its gate',
    file: 'party/operations/gate',
    edits: [['invariant(hasPassed,', 'invariant(true,']],
    test: 'daemon/requests/gate',
    named: 'skips its gate',
  },
  {
    name: 'a committed request can be cancelled',
    file: 'daemon/requests/initiator',
    edits: [['own?.isCommitted ||', '']],
    test: 'daemon/requests/gate',
    named: 'too late to cancel or reject',
  },
  {
    name: 'a committed operation is reported as failed',
    file: 'daemon/requests/initiator',
    edits: [['const isUnknown = own.isCommitted', 'const isUnknown = false']],
    test: 'daemon/requests/gate',
    named: 'unknown outcome',
  },
  {
    name: 'the log takes a signing after a rejection',
    file: 'storage/audit/log',
    edits: [['whyNotWritten', 'faultOf']],
    test: 'daemon/requests/gate',
    named: 'the audit log itself',
  },
  {
    name: 'no amount is reserved',
    file: 'approvals/spending',
    edits: [['this.#reserved.add(entries);', ';']],
    test: 'daemon/approvals/sums',
    named: 'judged by their sum',
  },
  {
    name: 'a rejection does not deny',
    file: 'daemon/approvals/verdict',
    edits: [['rejection !== undefined', 'false']],
    test: 'daemon/approvals/verdict',
    named: 'a rejection denies',
  },
  {
    name: 'a reservation denies',
    file: 'daemon/approvals/verdict',
    edits: [['spentOrReserved === undefined ?', 'true ?']],
    test: 'daemon/approvals/verdict',
    named: 'a reservation',
  },
  {
    name: 'a suspension denies',
    file: 'daemon/approvals/verdict',
    edits: [['suspended.size > 0', 'false']],
    test: 'daemon/approvals/verdict',
    named: 'a suspension',
  },
  {
    name: 'a party that lags denies',
    file: 'daemon/approvals/verdict',
    edits: [['inputs.isBehind', 'false']],
    test: 'daemon/approvals/verdict',
    named: 'missed a policy change',
  },
  {
    name: '"auto" changes a policy that has approvers',
    file: 'daemon/approvals/policy-approvals',
    edits: [["mode === 'auto' ||", '']],
    test: 'daemon/requests/reviews',
    named: 'in place of "auto"',
  },
  {
    name: 'a waiting request keeps its old quorum',
    file: 'daemon/requests/initiator',
    edits: [['if (haveHoldersChanged)', 'if (false)']],
    test: 'daemon/requests/reviews',
    named: 'new holders',
  },
  {
    name: 'a command without a daemon leaves no record',
    file: 'party/command-gate',
    edits: [['log.record(committed);', '']],
    test: 'party/command-gate',
    named: 'counts its signatures',
  },
];
