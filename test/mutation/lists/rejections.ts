/** An approver's rejection is final. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a partial signature is released after a rejection',
    file: 'daemon/requests/gate',
    edits: [['if (rejection) throw', 'if (false) throw']],
    test: 'daemon/approvals/rejections',
    named: 'no approval overrides a rejection, and no partial signature is sent after it',
  },
  {
    name: 'a rejection under another approval policy is dropped',
    file: 'approvals/people/assertion',
    edits: [['{ ...policy, hash: rejection.policy }', 'policy']],
    test: 'daemon/approvals/rejections',
    named: 'a rejection counts regardless of the policy and the expiry time that it names',
  },
  {
    name: 'a party that is asked again does not send the signed rejection',
    file: 'daemon/requests/participant',
    edits: [['if (rejection !== undefined)', 'if (false)']],
    test: 'daemon/approvals/rejections',
    named: 'a party that is asked again for a rejected request answers with the signed rejection',
  },
  {
    name: 'a participant rejects a request that is done',
    file: 'daemon/requests/participant',
    edits: [
      ["commitState !== 'uncommitted' || open?.state === 'done'", "commitState === 'partial-released'"],
    ],
    test: 'daemon/approvals/last-checks',
    named: 'a completed change cannot be rejected while its session is closing',
  },
  {
    name: 'the initiator hides that it has released its partial signature',
    file: 'daemon/requests/initiator',
    edits: [
      [
        "if (own.commitState !== 'uncommitted' || own.state === 'done') throw",
        "if (own.state === 'done') throw",
      ],
    ],
    test: 'daemon/approvals/rejections',
    named: 'a rejection at … after the audit record … fails as too late',
  },
  {
    name: 'the initiator rejects a request that is done',
    file: 'daemon/requests/initiator',
    edits: [
      [
        "if (own.commitState !== 'uncommitted' || own.state === 'done') throw",
        "if (own.commitState === 'partial-released') throw",
      ],
    ],
    test: 'daemon/approvals/last-checks',
    named: 'a completed change cannot be rejected while its session is closing',
  },
  {
    name: 'the next log file forgets the signed rejections',
    file: 'storage/audit/request-tracker',
    edits: [['event.rejections ?? []', '[]']],
    test: 'storage/audit/log',
    named: 'keeps the latest rejections by approvers with their proofs, also across files',
  },
  {
    name: 'any number of signed rejections is kept',
    file: 'storage/audit/begun-requests',
    edits: [['this.#rejections.size > MAX_REJECTIONS', 'false']],
    test: 'storage/audit/log',
    named: 'keeps the latest rejections by approvers with their proofs, also across files',
  },
  {
    name: 'a request is resumed although the log has its rejection',
    file: 'daemon/requests/durable/resuming',
    edits: [['ended !== undefined', 'false']],
    test: 'simulation/simulation',
    named: 'no invariant is violated when',
  },
  {
    name: 'the cancellation of an unknown request is forgotten',
    file: 'daemon/requests/participant',
    edits: [['this.cancellations.has(from, id)', 'false']],
    test: 'simulation/simulation',
    named: 'no invariant is violated when',
  },
  {
    name: 'the reason of a rejection is not signed',
    file: 'approvals/people/assertion',
    edits: [['[...fields, reason]', 'fields']],
    test: 'daemon/approvals/rejections-everywhere',
    named: 'with its reason',
  },
];
