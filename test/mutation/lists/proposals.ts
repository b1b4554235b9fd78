/** What an approver can propose at the console, and whom an approver can suspend there. */
import type { Mutant } from '../mutant.js';

const of =
  (file: string) =>
  (name: string, from: string, to: string, named: string): Mutant => ({
    name,
    file: `service/approvers/${file}`,
    edits: [[from, to]],
    test: 'endpoints/console/sections',
    named,
  });
const [proposal, proposer, suspension] = [of('proposals'), of('proposer'), of('suspending')];

const WHO = 'only a signed-in, unsuspended approver';
const FRESH = 'a suspension needs a fresh signature';

const edit = (name: string, file: string, from: string, to: string, named: string): Mutant => ({
  name,
  file: `approvals/authoring/${file}`,
  edits: [[from, to]],
  test: 'approvals/payee-edits',
  named,
});

export const mutants: readonly Mutant[] = [
  proposer(
    'a clerk can propose any change',
    "&& scope === 'payees'",
    '',
    'a clerk can propose changes of payees',
  ),
  {
    name: 'the proposal of somebody who has left is made again',
    file: 'service/approvals/overtaken-edits',
    edits: [['proposer !== undefined', 'false']],
    test: 'endpoints/console/sections',
    named: 'an overtaken proposal is made again',
  },
  {
    name: 'an overtaken edit undoes the change that has overtaken it',
    file: 'service/approvals/overtaken-edits',
    edits: [['checkUnchanged(policy, edits, overwritten);', '']],
    test: 'endpoints/console/sections',
    named: 'an overtaken edit does not take out a payee',
  },
  edit(
    'a removed person returns with a new passkey',
    'edits',
    'isNew === false',
    'false',
    'an edit of a person',
  ),
  edit(
    'a short hold is kept',
    'payee-edits',
    'Date.parse(wanted) < least',
    'false',
    'holdNewPayees is the least',
  ),
  edit(
    'two payees get one address',
    'payee-edits',
    'taken !== undefined',
    'false',
    'refuses a change of address',
  ),
  edit(
    'an import changes addresses unasked',
    'payee-import',
    '(!replace)',
    '(false)',
    'an import adds new payees',
  ),
  proposer(
    'a proposal is accepted although approvers do not decide on policy changes',
    "|| !policyApprovals.decides('approvals')",
    '',
    WHO,
  ),
  proposer('a suspended approver can make a proposal', '|| statements.suspended.has(person)', '', WHO),
  proposer(
    'an operator can approve their own proposal',
    'known.asks.length > 0',
    'false',
    'a proposal cannot bypass `asks` or `from`',
  ),
  proposer(
    "a proposal can be mistaken for an operator's",
    'reserved !== undefined',
    'false',
    'a proposal cannot bypass `asks` or `from`',
  ),
  proposal(
    'a proposal may differ from its preview',
    'hashOfContent(text) !== hash',
    'false',
    'rejects a proposal that differs from the previewed change',
  ),
  proposal(
    'concurrent proposals are not counted',
    '+ tally.underWay >=',
    '>=',
    "limits each approver's open proposals and proposals per hour",
  ),
  proposal(
    'proposals have no limit per hour',
    'tally.times.length >= MAX_HOURLY',
    'false',
    "limits each approver's open proposals and proposals per hour",
  ),
  suspension(
    'a suspension does not bind the approver whom it suspends',
    '[suspect, nonce])',
    '[nonce])',
    FRESH,
  ),
  of('nonces')('a suspension can be used twice', 'challenges.delete(nonce);', '', FRESH),
  suspension('a suspension may be signed at another console', '!== self)', '=== undefined)', FRESH),
  suspension(
    'a suspended approver can suspend others',
    'if (suspended.has(person))',
    'if (false)',
    'cannot suspend everybody',
  ),
  suspension(
    'one approver can suspend all others',
    'suspended.size > 0',
    'false',
    'cannot suspend everybody',
  ),
  suspension(
    'one approver can suspend most others',
    '2 * suspended.size < policy.people.size &&',
    '',
    'half of a larger team',
  ),
];
