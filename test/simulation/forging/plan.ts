/**
 * What happens in a history with a forging party. The plan follows from the seed; steps can be left out of
 * it.
 */
import type { PartyName } from '#src/core/errors.js';
import { type Policy, parsePolicy } from '#src/crypto/access/policy.js';
import { curveOf } from '../plan.js';
import type { SimulatedCurve } from '../stand-ins.js';
import { Dice } from '../world.js';

export type OperationName = 'refresh' | 'reshare' | 'terms' | 'delete' | 'sign' | 'keygen';

/** How the liar behaves during a step. */
export interface Conduct {
  /** It falls silent in a session, towards some of its peers. */
  readonly cuts: boolean;
  /** It changes a hello or a round's message. */
  readonly lies: boolean;
  /** It changes and drops control messages of its own daemon. */
  readonly meddles: boolean;
  /** Afterwards it goes on, restarts, or restarts with the disk that it had before. */
  readonly afterwards: 'stays' | 'restarts' | 'forgets';
}

export const HONEST: Conduct = { cuts: false, lies: false, meddles: false, afterwards: 'stays' };

/**
 * A step happens so many `times`, and up to `most` times while it has an effect: the disks of honest parties
 * fill, or they ask for a confirmation. Its `seed` decides where the liar cuts and lies: at the same place
 * each time.
 */
export type Step = {
  readonly seed: number;
  readonly times: number;
  readonly most: number;
  readonly conduct: Conduct;
} & (
  | {
      readonly kind: 'ask';
      readonly party: PartyName;
      readonly operation: OperationName;
      /** Only the liar's requests can be forged. */
      readonly isForged: boolean;

      /** The next step begins while this one runs. */
      readonly overlaps: boolean;
    }
  /** The liar connects anew, and sends its peers a forged message of every subject. */
  | { readonly kind: 'forge' }
  /** The machine of an honest party ends at one of its next writes, and starts again. */
  | { readonly kind: 'crash'; readonly party: PartyName }
);

export interface Plan {
  readonly seed: number;
  readonly curve: SimulatedCurve;
  /** The cluster. If one of them holds no share, people approve a resharing that adds this party. */
  readonly parties: readonly PartyName[];
  readonly policy: Policy;
  readonly liar: PartyName;
  /** The key is one of version 0.1.0: its record has no history, and nobody has a confirmation. */
  readonly isOld: boolean;
  /** The liar hands on no true confirmation. */
  readonly keepsConfirmations: boolean;
  /** Honest parties that approve a deletion. */
  readonly careless: readonly PartyName[];
  /** The parties keep presignatures, are far from each other, and have signed before the first step. */
  readonly isBrisk?: boolean;
  readonly steps: readonly Step[];
}

const THREE = ['alice', 'bob', 'carol'];
const FOUR = [...THREE, 'dave'];

/** Without any one of `liars`, the others satisfy the policy. */
const TWO_OF_THREE = { parties: THREE, policy: { threshold: 2, of: THREE }, liars: THREE };
const KEYS = [
  ...Array.from({ length: 7 }, () => TWO_OF_THREE),
  { ...TWO_OF_THREE, parties: FOUR },
  { ...TWO_OF_THREE, parties: FOUR },
  { parties: FOUR, policy: { threshold: 2, of: FOUR }, liars: FOUR },
  { parties: FOUR, policy: { threshold: 3, of: FOUR }, liars: FOUR },
  { parties: THREE, policy: { and: ['alice', { or: ['bob', 'carol'] }] }, liars: ['bob', 'carol'] },
];

const OPERATIONS = [
  'refresh',
  'refresh',
  'refresh',
  'reshare',
  'reshare',
  'terms',
  'terms',
  'delete',
  'sign',
] as const;

export function planOf(seed: number, curve = curveOf(seed)): Plan {
  const dice = new Dice(seed);
  const { parties, policy, liars } = dice.pick(KEYS);
  const liar = dice.pick(liars);
  const honest = parties.filter((name) => name !== liar);
  const length = 1 + dice.below(5);
  // Many faults need one operation several times.
  const favourite = dice.pick(OPERATIONS);
  const step = (isLast: boolean): Step => {
    const cuts = dice.oneIn(2);
    const afterwards = cuts && dice.oneIn(2) ? 'forgets' : dice.oneIn(6) ? 'restarts' : 'stays';
    const conduct = { cuts, lies: dice.oneIn(2), meddles: dice.oneIn(8), afterwards } as const;
    const common = { seed: dice.below(2 ** 31), conduct };
    if (isLast ? dice.oneIn(2) : dice.oneIn(12)) return { ...common, kind: 'forge', times: 2, most: 24 };
    if (dice.oneIn(12)) return { ...common, kind: 'crash', times: 1, most: 0, party: dice.pick(honest) };
    const party = dice.oneIn(3) ? dice.pick(honest) : liar;
    const isForged = party === liar && dice.oneIn(cuts ? 4 : 2);
    return {
      ...common,
      kind: 'ask',
      times: dice.pick(isForged ? [1, 3, 6] : [1, 1, 1, 2, 3]),
      most: cuts ? dice.pick([0, 0, 0, 6, 6, 6, 6, 20, 20, 20, 20, 70]) : 0,
      party,
      operation: dice.oneIn(2) ? favourite : dice.pick(OPERATIONS),
      isForged,
      overlaps: dice.oneIn(10),
    };
  };
  // The liar may have seen an earlier sharing.
  const first: Step = {
    seed,
    times: 1,
    most: 0,
    conduct: HONEST,
    kind: 'ask',
    party: honest[0]!,
    operation: 'refresh',
    isForged: false,
    overlaps: false,
  };
  return {
    seed,
    curve,
    parties,
    policy: parsePolicy(policy, parties, true),
    liar,
    isOld: dice.oneIn(5) && curve === 'P-256',
    keepsConfirmations: !dice.oneIn(4),
    careless: dice.pick([[], [], [dice.pick(honest)], honest]),
    steps: [
      ...(dice.oneIn(2) ? [first] : []),
      ...(curve === 'P-256' ? [] : schnorrSteps(new Dice(-seed), liar, honest)),
      ...Array.from({ length }, (_, at) => step(at > 0 && at === length - 1)),
    ],
  };
}

/**
 * The liar lies in signings, as a receiver and as a signer, and sometimes in the generation of a further key.
 */
function schnorrSteps(dice: Dice, liar: PartyName, honest: readonly PartyName[]): Step[] {
  const step = (operation: OperationName, party: PartyName): Step => ({
    ...{ kind: 'ask', operation, party, seed: dice.below(2 ** 31), times: 2, most: 0 },
    ...{ conduct: { ...HONEST, lies: true, cuts: dice.oneIn(6) }, isForged: false, overlaps: false },
  });
  const keygen = dice.oneIn(3) ? [step('keygen', dice.pick([liar, ...honest]))] : [];
  return [step('sign', liar), step('sign', dice.pick(honest)), ...keygen];
}

/** A plan in which the liar also meddles with head starts, and with batches of presignatures side by side. */
export function briskPlanOf(seed: number, curve = curveOf(seed)): Plan {
  const plan = planOf(seed, curve);
  const dice = new Dice(~seed);
  const signing = (): Step => ({
    ...{ kind: 'ask', operation: 'sign', isForged: false, seed: dice.below(2 ** 31), times: 3, most: 0 },
    conduct: { ...HONEST, cuts: dice.oneIn(4), lies: dice.oneIn(4), meddles: dice.oneIn(2) },
    party: dice.oneIn(2) ? plan.liar : dice.pick(plan.parties),
    overlaps: dice.oneIn(2),
  });
  return { ...plan, isBrisk: true, steps: [signing(), signing(), ...plan.steps.slice(-2)] };
}
