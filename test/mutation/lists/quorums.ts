/** A request keeps its id when the quorum changes and when daemons restart. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: "a hook's approval is valid for any quorum",
    file: 'daemon/requests/participant',
    edits: [["decided.by === 'policy', reason", 'true, reason']],
    test: 'daemon/requests/one-id',
    named: 'no attempt begins with',
  },
  {
    name: 'an explicitly named quorum can be changed',
    file: 'party/operations/sign',
    edits: [
      [
        'asked.receiver === undefined ? undefined : {',
        'asked.receiver === undefined ? { ...asked, quorum: [...quorum] } : {',
      ],
    ],
    test: 'daemon/requests/one-id',
    named: 'no attempt begins with',
  },
  {
    name: 'a quorum need not include the initiator',
    file: 'daemon/validate-request',
    edits: [
      [
        'if (!parties.includes(from)) throw new NotHolderError(takesNoPart(from, parties)); const {',
        'const {',
      ],
    ],
    test: 'daemon/requests/one-id',
    named: 'no attempt begins with',
  },
  {
    name: 'a party joins a quorum that does not include it',
    file: 'daemon/requests/peer-attempts',
    edits: [['!parties.includes(self) ||', '']],
    test: 'daemon/requests/one-id',
    named: 'no attempt begins with',
  },
  {
    name: 'the proposed quorum changes while the operator is deciding',
    file: 'daemon/requests/peer-request',
    edits: [
      ["this.step !== 'waiting' ||", ''],
      ['this.reopen();', ''],
    ],
    test: 'daemon/requests/one-id',
    named: 'an operator is asked again for another quorum, but only after deciding on the current',
  },
  {
    name: 'an operator is asked about a quorum that does not include their party',
    file: 'daemon/requests/participant',
    edits: [['valid.participants.parties.includes(self)', 'true']],
    test: 'daemon/requests/one-id',
    named: 'a holder outside a named quorum shows the request, but does not ask its operator',
  },
  {
    name: 'announcing a share undoes any refusal',
    file: 'daemon/requests/quorum-tracker',
    edits: [["refusal !== 'not-holder'", 'false']],
    test: 'daemon/requests/reviews',
    named: 'announcing a share',
  },
  {
    name: 'holders outside the quorum are asked for every request',
    file: 'daemon/requests/initiator',
    edits: [['if (policyApprovals.isWaiting(id) ||', 'if (true ||']],
    test: 'daemon/requests/one-id',
    named: 'a request that needs no approvers is sent only to the proposed quorum',
  },
  {
    name: 'a named signer believes that it was not needed',
    file: 'daemon/requests/peer-requests',
    edits: [['return !signers.includes(self);', 'return true;']],
    test: 'daemon/requests/one-id',
    named: "a signer does not believe an initiator's claim that the request was done without it",
  },
  {
    name: "an operator's approval is valid for another quorum after a restart",
    file: 'daemon/requests/participant',
    edits: [["isSame && logged.by === 'user'", "logged.by === 'user'"]],
    test: 'daemon/requests/durable-at-peers',
    named: "an operator's approval is not valid for another quorum after a restart",
  },
  {
    name: 'a resumed request begins before the holders have answered',
    file: 'daemon/requests/chooser',
    edits: [['|| own.isRecalling', '']],
    test: 'daemon/requests/durable-at-peers',
    named: 'a resumed request waits 15 seconds for a disconnected holder',
  },
  {
    name: 'a resumed request ignores a final state that a holder knows',
    file: 'daemon/requests/peer-answers',
    edits: [['own.unrecalled?.has(from) ? endingAfterRecall(own, from, end) : undefined', 'undefined']],
    test: 'daemon/requests/durable-at-peers',
    named: 'an initiator with an old state folder does not',
  },
  {
    name: 'a creation time in the future extends the lifetime of a request',
    file: 'daemon/requests/open-request',
    edits: [['Math.min(request.made, clock.now().getTime())', 'request.made']],
    test: 'daemon/requests/request-times',
    named: 'a creation time in the future does not extend the lifetime of a request',
  },
  {
    name: 'a peer can claim a partial signature for a request that signs nothing',
    file: 'daemon/requests/initiator',
    edits: [["|| own.request.operation.name !== 'sign'", '']],
    test: 'daemon/requests/guards',
    named: "ignores a peer's claim to have released a partial signature for a refresh",
  },
  {
    name: 'a request that is ending can become durable',
    file: 'daemon/requests/peer-requests',
    edits: [['if (open.ending !== undefined) return; const { audit, record }', 'const { audit, record }']],
    test: 'daemon/requests/guards',
    named: 'a request that is already ending cannot become durable',
  },
  {
    name: 'an approval in the log cannot be withdrawn',
    file: 'daemon/requests/participant',
    edits: [['&& !logged?.isApproved', '']],
    test: 'daemon/requests/guards',
    named: 'the operator can withdraw an approval after a restart, while the initiator is disconnected',
  },
  {
    name: 'a cancelled request begins',
    file: 'daemon/requests/scheduler',
    edits: [['own.signal.aborted || !own.isApproved', 'false']],
    test: 'daemon/requests/guards',
    named: 'cancelled just after its last approval',
  },
];
