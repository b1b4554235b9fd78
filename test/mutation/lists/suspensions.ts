/** Suspensions last, can be repeated and overruled, and are recorded. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'every file ends a suspension',
    file: 'approvals/suspensions',
    edits: [['if (!people.has(person)) this.#all.delete(name)', 'this.#all.delete(name)']],
    test: 'daemon/approvals/suspensions',
    named: 'outlasts other files',
  },
  {
    name: 'a repetition looks like the lifted suspension',
    file: 'approvals/suspensions',
    edits: [['(before % MAX_TIMES) + 1', '1']],
    test: 'daemon/approvals/suspensions',
    named: 'a party that was away tells',
  },
  {
    name: 'each greeting undoes a lifting',
    file: 'approvals/suspensions',
    edits: [
      ['times === (known?.times ?? 0)', "(times === (known?.times ?? 0) && known?.state !== 'lifted')"],
    ],
    test: 'daemon/approvals/suspensions',
    named: 'a party that was away tells',
  },
  {
    name: 'a repetition that waits undoes a lifting',
    file: 'approvals/suspensions',
    edits: [['this.#told.get(each.by)?.get(person) ?? each.times', 'each.times']],
    test: 'daemon/approvals/suspensions',
    named: 'the operator overrules a peer',
  },
  {
    name: 'an ignored peer suspends again',
    file: 'approvals/suspensions',
    edits: [["known?.state === 'ignored'", 'false']],
    test: 'daemon/approvals/suspensions',
    named: 'that the operator ignores',
  },
  {
    name: 'a peer fills the log',
    file: 'approvals/suspensions',
    edits: [['records.length >= room', 'false']],
    test: 'daemon/approvals/suspensions',
    named: 'cannot fill the log',
  },
  {
    name: 'a suspension waits like a lifting',
    file: 'approvals/suspensions',
    edits: [['!isNew && records', 'records']],
    test: 'daemon/approvals/suspensions',
    named: 'cannot fill the log',
  },
  {
    name: 'repetitions overfill the greeting',
    file: 'approvals/suspensions',
    edits: [['.slice(0, MAX_SUSPENDED)', '']],
    test: 'approvals/people',
    named: 'a greeting has room',
  },
  {
    name: 'a suspension is not recorded',
    file: 'approvals/people',
    edits: [['this.#context.record(record);', ';']],
    test: 'daemon/approvals/suspensions',
    named: 'is in the audit log of every party',
  },
  {
    name: 'a restart ends a suspension',
    file: 'approvals/people',
    edits: [['file?.suspensions ?? []', '[]']],
    test: 'daemon/approvals/suspensions',
    named: 'outlasts other files',
  },
  {
    name: 'a peer with another file lifts a suspension',
    file: 'daemon/approvals/exchange',
    edits: [['told.policy === policy.hash', 'true']],
    test: 'daemon/approvals/suspensions',
    named: 'with another file lifts nothing',
  },
  {
    name: 'a suspended person rejects a change',
    file: 'daemon/approvals/open-decisions',
    edits: [['!this.#state.people.suspended.has(person)', 'true']],
    test: 'daemon/approvals/suspensions',
    named: 'cannot reject a change',
  },
  {
    name: 'a suspended person cannot reject a signature',
    file: 'daemon/approvals/open-decisions',
    edits: [['!isChange ||', '']],
    test: 'daemon/approvals/suspensions',
    named: 'cannot reject a change',
  },
];
