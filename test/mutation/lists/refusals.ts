/** What a refusal tells, and which calls are repetitions. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a refusal names a rule for another key',
    file: 'approvals/refusals',
    edits: [[" || field === 'key'", '']],
    test: 'approvals/refusals',
    named: 'nothing of other keys',
  },
  {
    name: 'a refusal names other clients',
    file: 'daemon/approvals/why-not',
    edits: [["failed.field === 'client'", 'false']],
    test: 'approvals/refusals',
    named: 'nothing of other keys',
  },
  {
    name: 'a peer chooses the payee of a hint',
    file: 'daemon/approvals/why-not',
    edits: [['recipients.includes(failed.payee.address)', 'true']],
    test: 'approvals/refusals',
    named: 'into a command',
  },
  {
    name: 'a peer writes into a command',
    file: 'daemon/approvals/why-not',
    edits: [['list: personField', 'list: reason']],
    test: 'approvals/refusals',
    named: 'into a command',
  },
  {
    name: 'a peer speaks for an approver',
    file: 'daemon/approvals/why-not',
    edits: [['isProven ?', "refusal.type === 'person' ?"]],
    test: 'approvals/refusals',
    named: 'stays legible',
  },
  {
    name: 'an approver’s reason stays escaped',
    file: 'core/untrusted',
    edits: [['LEGIBLE.test(character) ? character.repeat(Number(count)) : all', 'all']],
    test: 'approvals/refusals',
    named: 'stays legible',
  },
  {
    name: 'a repetition with detach is signed again',
    file: 'service/clients/requests',
    edits: [['if (same === undefined)', 'if (true)']],
    test: 'endpoints/lasting',
    named: 'however each call waits',
  },
  {
    name: 'a repetition with detach does not last',
    file: 'service/clients/requests',
    edits: [['!request.keep()', 'false']],
    test: 'endpoints/lasting',
    named: 'makes the open request last',
  },
  {
    name: 'a call overtakes its detached twin',
    file: 'service/clients/requests',
    edits: [['this.#detaching.set(name, made);', '']],
    test: 'endpoints/lasting',
    named: 'however each call waits',
  },
  {
    name: 'a jump of the clock has a repetition signed',
    file: 'daemon/requests/lasting/lasting-requests',
    edits: [['this.#endedAt.get(this.entry(id))', 'undefined']],
    test: 'endpoints/lasting',
    named: 'a clock that is set forward',
  },
];
