/** The mutants for the guarantees that no other list has. docs/security/auditors.md names most of them. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  // G3
  {
    name: 'an operation may skip its gate',
    file: 'signer/party/gate',
    edits: [['invariant(hasPassed,', 'invariant(true,']],
    test: 'signer/daemon/requests/gate',
    named: 'skips its gate',
  },
  {
    name: 'an approval is not checked',
    file: 'signer/daemon/decisions/approver-decisions',
    edits: [['this.verify(id, approval)', "'alice'"]],
    test: 'signer/daemon/approvals/policy-approvals',
    named: 'refuses invalid approvals, each with a specific reason',
  },
  {
    name: 'a row is signed for a second nonce',
    edits: [['stored !== undefined && stored.consumes !== consumes[0]', 'false']],
    file: 'signer/daemon/approvals/payment-rows',
    test: 'treasury/payments/dishonest',
    named: 'one approval pays once',
  },
  {
    name: 'a row is signed under another batch',
    file: 'signer/daemon/approvals/payment-rows',
    edits: [['&& row?.payment?.batch === payment.batch', '']],
    test: 'treasury/payments/dishonest',
    named: 'a signing must be a row of a request',
  },

  // G4
  {
    name: 'a committed operation is reported as failed',
    file: 'signer/daemon/requests/initiator',
    edits: [["const isOutcomeUnknown = own.commitState !== 'uncommitted'", 'const isOutcomeUnknown = false']],
    test: 'signer/daemon/requests/gate',
    named: 'unknown outcome',
  },
  {
    name: 'a minority can commit a change',
    file: 'signer/approvals/gate-records',
    edits: [['2 * committed.length > all.length', 'true']],
    test: 'signer/daemon/approvals/missed-changes',
    named: 'a majority must send',
  },

  // G5
  {
    name: 'the log accepts a signing record after a rejection',
    file: 'signer/storage/audit/log',
    edits: [['problemOfWriting', 'faultOf']],
    test: 'signer/daemon/requests/gate',
    named: 'the audit log itself',
  },
  {
    name: 'a lifting invalidates no approval',
    file: 'signer/daemon/decisions/prohibitions',
    edits: [['!liftingsIn(approval).includes(idOf(lifting))', 'false']],
    test: 'signer/daemon/approvals/suspensions',
    named: 'a lifting invalidates approvals from before and during the suspension, including withheld',
  },
  {
    name: 'a lifted freeze is replayed',
    file: 'signer/daemon/decisions/approver-freezes',
    edits: [['|| freezes.isLifted(freeze)', '']],
    test: 'signer/daemon/freezes/approvers',
    named: 'cannot be replayed',
  },
  {
    name: 'a retry needs nobody',
    file: 'treasury/payments/entry',
    edits: [['rivals.some(({ isAsked }) => isAsked) ||', '']],
    test: 'treasury/payments/decisions',
    named: 'a retry needs people',
  },
  {
    name: 'an unverifiable suspension is dropped',
    file: 'signer/daemon/decisions/prohibitions',
    edits: [["status === 'invalid' && type === 'suspension'", 'false']],
    test: 'signer/daemon/approvals/uncheckable-decisions',
    named: 'a suspension survives the removal of its author, and the loss of all machines that had',
  },
  {
    name: 'a holder takes a retry that needs nobody',
    file: 'treasury/claims/rows',
    edits: [['wasAsked(claim) && !order.asked', 'false']],
    test: 'treasury/claims/rows',
    named: 'a rival that was before people',
  },
  {
    name: 'another batch escapes the approvers of an id',
    file: 'signer/daemon/approvals/known-bindings',
    edits: [['wasAsked(each) && !hasLost(each)', 'false']],
    test: 'treasury/payments/dishonest',
    named: 'is not signed without a payment request',
  },
  {
    name: 'another batch escapes the stop of a row',
    file: 'signer/daemon/approvals/payment-rows',
    edits: [['row.batch !== message.payment.batch', 'false']],
    test: 'treasury/payments/dishonest',
    named: 'a stored row waives approvals',
  },
  {
    name: 'a closed head leaves its rows open',
    file: 'treasury/claims/heads',
    edits: [['chosenOf(head) === undefined ||', 'true ||']],
    test: 'treasury/payments/replace',
    named: 'a replacement withdraws every row',
  },
  {
    name: 'a row is sent before its head is decided',
    file: 'treasury/claims/heads',
    edits: [["'nonce' in binding ||", "!('nonce' in binding) &&"]],
    test: 'treasury/payments/races',
    named: 'lost between its start and its first row',
  },

  // G6
  {
    name: 'a holder accepts what it has promised to refuse',
    edits: [['compareBallots(accepted.ballot, stored.promised) < 0', 'false']],
    file: 'treasury/claims/votes',
    test: 'treasury/claims/votes',
    named: 'at most one value',
  },
  {
    name: 'concurrent identical calls each create a request',
    file: 'signer/daemon/requests/durable/durable-requests',
    edits: [['this.#callLocks.getOrInsertComputed(', 'new Map().getOrInsertComputed(']],
    test: 'signer/service/idempotency',
    named: 'calls with the same idempotency key and content are one request, whatever their spelling',
  },
  {
    name: 'a retry with other gas values is a second payment',
    file: 'treasury/ethereum/retries',
    edits: [['arrived - last.arrived > PROMPT_MILLIS', 'false']],
    test: 'treasury/json-rpc/repeats',
    named: 'a retry with new gas and fee estimates is not a new payment',
  },
  {
    name: 'a holder reports no overlap',
    file: 'treasury/claims/claims',
    edits: [['this.rows.overlapOf(next.order)', 'undefined']],
    test: 'treasury/payments/races',
    named: 'only one of two connected holders has its rival',
  },
  {
    name: 'a promise with an overlap counts for the majority',
    file: 'treasury/claims/claims',
    edits: [['promises.length - overlaps <', 'promises.length <']],
    test: 'treasury/payments/races',
    named: 'only one of two connected holders has its rival',
  },
  {
    name: 'only an equal id overlaps',
    file: 'treasury/claims/rows',
    edits: [[', ...withInvoice]', ']']],
    test: 'treasury/claims/rows',
    named: 'its invoice in its key',
  },
  {
    name: 'a row need not name its rivals',
    file: 'treasury/claims/rows',
    edits: [['order.after?.includes(nameOf(other))', 'order.after !== undefined']],
    test: 'treasury/claims/rows',
    named: 'must name each rival',
  },
  {
    name: 'a head closes a row that has a transaction',
    file: 'treasury/claims/heads',
    edits: [['|| boundOf(row) !== undefined', '']],
    test: 'treasury/claims/rows',
    named: 'never one with a transaction',
  },
  {
    name: 'a batch fails before it is admitted',
    file: 'treasury/payments/leading',
    edits: [['isAdmitted && order.rows === undefined', 'true']],
    test: 'treasury/payments/races',
    named: 'that only its leader knows does not fail',
  },
  {
    name: 'a part of a batch is admitted',
    file: 'treasury/claims/admission',
    edits: [['rows.length >= (first.rows ?? 1)', 'true']],
    test: 'treasury/payments/races',
    named: 'that the holders have only in part',
  },
  {
    name: 'an admitted batch can lose',
    file: 'treasury/claims/claims',
    edits: [['&& !this.isAdmitted(asked.order)', '']],
    test: 'treasury/payments/races',
    named: 'before approvers outlasts a later rival',
  },

  // G7
  {
    name: 'no amount is reserved',
    file: 'signer/daemon/limits/cluster-limits',
    edits: [['quorum, entries, judge', 'quorum, entries: [], judge']],
    test: 'signer/daemon/approvals/spend-totals',
    named: "checks the total of a session's requests against the limit before the session begins",
  },
  {
    name: "a cosigner's refusal is ignored",
    file: 'signer/daemon/limits/limit-exchange',
    edits: [["listed?.state === 'refused'", 'false']],
    test: 'signer/daemon/limits/reports',
    named: 'the refusal of one signer',
  },
  {
    name: 'a rule for a token allows attached coin',
    file: 'policy/rules/limit-conditions',
    edits: [['facts.asset === rule.asset && hasCoin(facts)', 'false']],
    test: 'policy/rules/calls',
    named: 'only up to its value',
  },

  // G8
  {
    name: 'a reserved amount denies a request',
    file: 'signer/daemon/approvals/verdict',
    edits: [['spentOrReserved === undefined ?', 'true ?']],
    test: 'signer/daemon/approvals/verdict',
    named: 'a reservation',
  },
  {
    name: 'a party that is not ready keeps its place in the quorum',
    hangs: true,
    file: 'signer/daemon/requests/chooser',
    edits: [['(hasTrouble || keepsFailing) &&', 'false &&']],
    test: 'signer/daemon/requests/unwell',
    named: 'another quorum signs at once in place of a recovering party',
  },
  {
    name: 'logs with different approval policies count as consistent',
    file: 'signer/storage/audit/policy-history',
    edits: [['log.policy !== policy', 'false']],
    test: 'signer/daemon/approvals/gate-records',
    named: 'parties with unrelated policies do not count as behind, and `audit verify` reports the',
  },

  // G9
  {
    name: 'an approver who is added again is no longer suspended',
    file: 'signer/daemon/decisions/prohibitions',
    edits: [['keys()) this.#update(person);', 'keys());']],
    test: 'signer/daemon/approvals/suspensions',
    named: 'a suspension survives policy changes, new passkeys, restarts and the removal of its',
  },
];
