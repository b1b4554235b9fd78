/** The first approval policy, and the commands that change a policy. */
import type { Mutant } from '../mutant.js';

const VOUCHING = {
  file: 'approvals/authoring/adoption',
  test: 'approvals/adoption',
  named: 'accepts an offered policy only if two parties vouch for its passkeys',
};

export const mutants: readonly Mutant[] = [
  {
    name: 'an offered policy is accepted if only one party vouches for it',
    edits: [['.length >= 2', '.length >= 1']],
    ...VOUCHING,
  },
  {
    name: 'a passkey that only one party has seen is adopted',
    edits: [['confirmedAt.length > 0', 'true']],
    ...VOUCHING,
  },
  {
    name: "all passkeys under one approver's name are adopted",
    file: 'approvals/authoring/adoption',
    edits: [['ofOneName.length < 2', 'true']],
    test: 'approvals/adoption',
    named: 'if an approver has several new passkeys, selects only the one that the operator names',
  },
  {
    name: 'an edit may make a rule impossible to satisfy',
    file: 'approvals/authoring/edits',
    edits: [['rule.approvals > eligibleCount', 'false']],
    test: 'approvals/edits',
    named: 'rejects a removal that would make a rule impossible to satisfy or lock the policy',
  },
];
