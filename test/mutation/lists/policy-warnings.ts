/** The warnings that keep an approval policy from misleading its author. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a test that lacks a field is not warned of',
    file: 'approvals/authoring/samples',
    edits: [['if (fields.length === 0)', 'if (true)']],
    test: 'approvals/samples',
    named: 'warns about each field whose lack',
  },
  {
    name: 'the fields that follow from a sample are ignored',
    file: 'approvals/authoring/samples',
    edits: [['implied.size > 0', 'false']],
    test: 'approvals/samples',
    named: 'a field that follows from the others',
  },
  {
    name: 'unknown names are not warned of',
    file: 'approvals/authoring/warnings/surroundings',
    edits: [['|| directory.has(name)', '|| true']],
    test: 'approvals/surroundings',
    named: 'warns about unknown parties, keys and clients',
  },
  {
    name: 'a lock-out by the operators among the approvers is not warned of',
    file: 'approvals/authoring/warnings/surroundings',
    edits: [['refusalOf(party) === undefined', 'true']],
    test: 'approvals/surroundings',
    named: 'warns if nobody can change the policy again',
  },
  {
    name: 'a lock-out by suspended approvers is not warned of',
    file: 'approvals/authoring/warnings/surroundings',
    edits: [['given: [], suspended', 'given: []']],
    test: 'approvals/surroundings',
    named: 'warns if nobody can change the policy again',
  },
];
