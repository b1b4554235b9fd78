/** A freeze stops shares, reaches all holders, and is lifted only by those who may. */
import type { Edit, Mutant } from '../mutant.js';

const EXCHANGE = 'daemon/keys/freeze-exchange';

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
      'a refusal outlasts the freeze',
      'daemon/daemon',
      ['this.exchange.rulesNumber += 1;', ''],
      'repeated after the lifting',
    ],
    [
      'a frozen party takes requests',
      'party/operations/sign',
      ['checkUnfrozen(party.store, keyId);', ';'],
      'a frozen party signs nothing',
    ],
    [
      'a running request gives out its share',
      'daemon/requests/run-operation',
      ['checkUnfrozen(context.store, shares.keyId);', ''],
      'at the last check',
    ],
    [
      'initiators choose a frozen party',
      'party/freezes/check',
      ['? FROZEN : 0', '? 0 : 0'],
      'pass the frozen party over',
    ],
    [
      'a peer fills the memory with keys',
      EXCHANGE,
      ['this.#holdersOf(key) === undefined', 'false'],
      'is kept only for stored keys',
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
      'a console takes any freeze',
      EXCHANGE,
      ['checkFreeze(policy, freeze); if', 'if'],
      'only what the person has signed',
    ],
    [
      'a peer brings any freeze',
      EXCHANGE,
      ['checkFreeze(policy, freeze); return', 'return'],
      'only what the person has signed',
    ],
    [
      'a freeze does not bind its key',
      'approvals/freeze',
      ["hash('freeze', fields)", "hash('freeze', fields.slice(1))"],
      'only what the person has signed',
    ],
    [
      'a suspended person freezes at a console',
      EXCHANGE,
      ['policyApprovals.people.suspended.has(person)', 'false'],
      'a suspended person cannot freeze',
    ],
    [
      'a suspended person freezes through a peer',
      EXCHANGE,
      ['people.suspended.has(freeze.person)', 'false'],
      'a suspended person cannot freeze',
    ],
    ['a lifted freeze is replayed', EXCHANGE, ['|| freezes.isLifted(freeze) ||', '||'], 'cannot be replayed'],
    [
      'a person fills the disk',
      EXCHANGE,
      ['|| freezes.whyFull(freeze) !== undefined', ''],
      'a bounded number of freezes',
    ],
    [
      'one peer brings the freeze of a removed person',
      EXCHANGE,
      ['Math.max(1, enough)', '1'],
      'outlives the removal',
    ],
    [
      'peers lift without approvals',
      EXCHANGE,
      ['!isApproved(policy, lifting, given, new Date(madeOf(lifting.nonce)))', 'false'],
      'no number of peers',
    ],
    [
      'one peer brings any approved lifting',
      EXCHANGE,
      ['2 * agreeing > partiesOf(cluster).length', 'true'],
      'most parties must tell of a lifting',
    ],
    [
      'expired approvals lift',
      EXCHANGE,
      ['&& each.until > now.getTime()', ''],
      'most parties must tell of a lifting',
    ],
    [
      'a rejected lifting is brought by one peer',
      EXCHANGE,
      ['audit.begun(lifting.from).has(requestIdOf(lifting))', 'false'],
      'most parties must tell of a lifting',
    ],
    [
      'a peer lifts in the name of another',
      EXCHANGE,
      ['&& tellers.some(mayAsk)', ''],
      'most parties must tell of a lifting',
    ],
    [
      '"auto" decides on a lifting',
      'daemon/assemble',
      ['isForPeopleOnly(request.operation)', 'false'],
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
