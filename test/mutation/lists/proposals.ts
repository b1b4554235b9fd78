/** What a person can propose, and whom a person can suspend, at the console. */
import type { Mutant } from '../mutant.js';

const of =
  (file: string) =>
  (name: string, from: string, to: string, named: string): Mutant => ({
    name,
    file: `endpoints/console/sections/${file}`,
    edits: [[from, to]],
    test: 'endpoints/console/sections',
    named,
  });
const [proposal, suspension] = [of('proposals'), of('suspending')];

const WHO = 'only a signed-in approver';
const FRESH = 'a suspension needs a fresh signature';

export const mutants: readonly Mutant[] = [
  proposal('a proposal is taken where no people decide', "|| !policyApprovals.decides('approvals')", '', WHO),
  proposal('a suspended person proposes', '|| statements.suspended.has(person)', '', WHO),
  proposal(
    'an operator approves their own proposal',
    'known.asks.length > 0',
    'false',
    'a proposal cannot bypass `asks` or `from`',
  ),
  proposal(
    'a proposal passes for that of an operator',
    'reserved !== undefined',
    'false',
    'a proposal cannot bypass `asks` or `from`',
  ),
  proposal(
    'a proposal is not what was shown',
    'hashOfContent(text) !== hash',
    'false',
    'rejects a proposal that differs from the previewed change',
  ),
  proposal(
    'proposals at the same time are not counted',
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
  suspension('a suspension does not bind its person', '[suspect, nonce])', '[nonce])', FRESH),
  suspension('a suspension is used twice', 'challenges.delete(nonce);', '', FRESH),
  suspension('a suspension is signed at another console', '!== self)', '=== undefined)', FRESH),
  suspension(
    'a suspended person suspends',
    'if (suspended.has(person))',
    'if (false)',
    'cannot suspend everybody',
  ),
  suspension('one person suspends all others', 'suspended.size > 0', 'false', 'cannot suspend everybody'),
  suspension(
    'one person suspends most others',
    '2 * suspended.size < policy.people.size &&',
    '',
    'half of a larger team',
  ),
];
