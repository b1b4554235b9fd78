/** Mutants of the checks that keep an edit of the policy from freeing a limit or a budget. */
import type { Mutant } from '../mutant.js';

export const mutants: readonly Mutant[] = [
  {
    name: 'a proposal may rename a limited rule',
    file: 'signer/daemon/approvals/policy-file',
    edits: [['checkRenamedRules(this.#policy, policy, NEW_POLICY_LABEL);', '']],
    test: 'signer/daemon/approvals/renaming',
    named: 'renames a limited rule is refused',
  },
  {
    name: 'an operator may rename a limited rule',
    file: 'signer/daemon/approvals/policy-file',
    edits: [['if (isEdit &&', 'if (false &&']],
    test: 'signer/daemon/approvals/renaming',
    named: 'renames a limited rule is refused',
  },
  {
    name: 'a key may leave its rules by a new name',
    file: 'policy/rules/key-names',
    edits: [['!key.some(isKept)', 'false']],
    test: 'policy/rules/key-names',
    named: 'cannot give up a name',
  },
  {
    name: 'a token on another chain escapes the budgets',
    file: 'policy/authoring/edits',
    edits: [['asset.toUpperCase() === symbol.toUpperCase()', 'false']],
    test: 'policy/authoring/payee-edits',
    named: 'joins the budgets',
  },
];
