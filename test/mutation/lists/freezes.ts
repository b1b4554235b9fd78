/** A freeze stops shares, reaches all holders, and is lifted only by those who may. */
import type { Edit, Mutant } from '../mutant.js';

/** The mutants that one test file kills: name, file, edit, and the test that must fail. */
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
      'a frozen party takes requests',
      'party/operations/sign',
      ['checkUnfrozen(party.store, keyId);', ';'],
      'a frozen party signs nothing',
    ],
    [
      'a running request gives out its share',
      'daemon/requests/gate',
      ['checkUnfrozen(store, signing.keyId);', ';'],
      'at the last check',
    ],
    [
      'initiators choose a frozen party',
      'party/freezes/check',
      ['? FROZEN : 0', '? 0 : 0'],
      'pass the frozen party over',
    ],
    [
      'a lifting holds that is not stored',
      'party/freezes/freezer',
      ['freezes.setByOperator(key, since);', ''],
      'a disk that fails',
    ],
  ]),
  ...of('people', [
    [
      'a freeze does not bind its key',
      'approvals/freeze',
      ["hash('freeze', fields)", "hash('freeze', fields.slice(1))"],
      'only what the person has signed',
    ],
    [
      '"auto" decides on a lifting',
      'daemon/approvals/policy-approvals',
      ['|| isForPeopleOnly(operation)', ''],
      'lifts no freeze',
    ],
    [
      'a minority lifts',
      'party/operations/unfreeze',
      ['checkMajority(parties, party);', ''],
      'needs more than half of the parties',
    ],
    [
      'audit verify takes any lifting',
      'approvals/recorded-freezes',
      ['return isAllowed ?', 'return true ?'],
      'audit verify checks freezes',
    ],
  ]),
  ...of('resharing', [
    [
      'one holder lifts a freeze at new holders',
      'party/freezes/carry',
      ['isSatisfied(policy, new Set(parties))', 'true'],
      'a new holder has the freezes',
    ],
    [
      'new holders get no freezes',
      'party/operations/reshare',
      ['await carryFreezes(', 'void ('],
      'a new holder has the freezes',
    ],
    [
      "a resharing gets around an operator's freeze",
      'party/operations/reshare',
      ['checkResharing(store, asked);', ''],
      'does not help to make holders',
    ],
  ]),
];
