/** A freeze stops partial signatures, reaches all holders, and can be lifted only with authorisation. */
import type { Edit, Mutant } from '../mutant.js';

/**
 * Returns the mutants that one test file kills. A row has the name, file, edit, and the test that must fail.
 */
const of = (test: string, rows: readonly (readonly [string, string, Edit, string])[]): Mutant[] =>
  rows.map(([name, file, edit, named]) => ({
    name,
    file,
    edits: [edit],
    test: `daemon/freezes/${test}`,
    named,
  }));

export const mutants: readonly Mutant[] = [
  ...of('operator', [
    [
      'a frozen party accepts requests',
      'party/operations/sign',
      ['checkUnfrozen(party.store, keyId);', ';'],
      'a frozen party signs nothing',
    ],
    [
      'a running request releases its partial signature despite a freeze',
      'daemon/requests/gate',
      ['checkUnfrozen(store, signing.keyId);', ';'],
      'a freeze stops a running request with a ready presignature at the gate',
    ],
    [
      'initiators choose a frozen party',
      'party/freezes/check',
      ['? FROZEN_PENALTY : 0', '? 0 : 0'],
      'all parties show the freeze and who can still sign, and initiators avoid the frozen party',
    ],
    [
      'a lifting takes effect although it could not be stored',
      'party/freezes/freezer',
      ['freezes.setByOperator(key, since);', ''],
      'the key stays frozen if the disk fails',
    ],
  ]),
  ...of('approvers', [
    [
      'a freeze does not bind its key',
      'approvals/people/freeze',
      ["hash('freeze', fields)", "hash('freeze', fields.slice(1))"],
      'accepts a freeze only if the approver signed it for this key, policy and freeze id',
    ],
    [
      '"auto" decides on a lifting',
      'daemon/approvals/policy-approvals',
      ['|| isForApproversOnly(operation)', ''],
      'only approvers can lift a freeze, even in the approval mode "auto"',
    ],
    [
      'a minority can lift a freeze',
      'party/operations/unfreeze',
      ['checkMajority(parties, party);', ''],
      'an unfreeze needs a majority of the parties, and must identify a single freeze',
    ],
    [
      'audit verify accepts any lifting',
      'approvals/audit/recorded-freezes',
      ['return isAllowed ?', 'return true ?'],
      'audit verify checks freezes',
    ],
  ]),
  ...of('resharing', [
    [
      'one holder can lift a freeze at new holders',
      'party/freezes/carry',
      ['isSatisfied(policy, new Set(parties))', 'true'],
      "a new holder stores the approvers' freezes before its share, and knows which were lifted",
    ],
    [
      'new holders get no freezes',
      'party/operations/reshare',
      ['await carryFreezes(', 'void ('],
      "a new holder stores the approvers' freezes before its share, and knows which were lifted",
    ],
    [
      "a resharing bypasses an operator's freeze",
      'party/operations/reshare',
      ['checkResharing(store, asked);', ''],
      'a party that its operator has frozen refuses a resharing that would bypass the freeze',
    ],
  ]),
];
