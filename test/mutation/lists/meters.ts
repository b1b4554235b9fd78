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
  {
    name: 'a payment under no limit leaves no outflow',
    file: 'signer/daemon/approvals/admission',
    edits: [['outflows.length === 0 ?', 'count === undefined ?']],
    test: 'treasury/payments/budgets',
    named: 'counts earlier payments',
  },
  {
    name: 'a budget is used although its recount has failed',
    file: 'signer/daemon/limits/cluster-limits',
    edits: [["counts.some(({ sum }) => sum === 'budget')", 'false']],
    test: 'treasury/payments/budgets',
    named: 'counts earlier payments',
  },
  {
    name: 'a replacement keeps the credit of an earlier budget',
    file: 'signer/approvals/spending/replacements',
    edits: [['this.refresh(group);', '']],
    test: 'signer/approvals/meters',
    named: 'gets no credit',
  },
  {
    name: 'a recount drops the amounts of version 0.7',
    file: 'signer/approvals/spending/meters',
    edits: [['records, carried,', 'records, [],']],
    test: 'signer/approvals/meters',
    named: 'stay under their name',
  },
  {
    name: 'a recount joins transactions that the chain can both accept',
    file: 'signer/approvals/spending/recount',
    edits: [['group.common.filter((each) => consumes.includes(each))', 'consumes']],
    test: 'signer/approvals/meters',
    named: 'count once',
  },
  {
    name: 'a recount forgets the former addresses of a payee',
    file: 'signer/approvals/spending/recount',
    edits: [['[one, ...successorsOf(one)]', '[one]']],
    test: 'signer/approvals/meters',
    named: 'counts what was paid before',
  },
];
