/**
 * Generates the plan of a run with a forging party. The seed determines the plan. Steps can be removed from a
 * plan, which is how a failing run is shrunk.
 */
import type { PartyName } from '#src/core/errors.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveOf } from '../plan.js';
import type { SimulatedCurve } from '../stand-ins.js';
import { Dice } from '../world.js';

export type OperationName = 'refresh' | 'reshare' | 'terms' | 'delete' | 'sign' | 'keygen';

/** How the dishonest party behaves during a step. */
export interface Conduct {
  /** Whether the party falls silent towards some or all of its peers in the middle of a session. */
  readonly cuts: boolean;
  /** Whether the party changes a hello or a message of a round. */
  readonly lies: boolean;
  /** Whether the party changes and drops the control messages that its daemon sends. */
  readonly meddles: boolean;
  /**
   * What the party does after the step: keep running, restart, or restart with the files that it had before
   * the step.
   */
  readonly afterwards: 'stays' | 'restarts' | 'forgets';
}

export const HONEST: Conduct = { cuts: false, lies: false, meddles: false, afterwards: 'stays' };

/**
 * One step of a plan. It runs `times` times, and is then repeated up to a total of `most` times as long as it
 * has an effect. An effect means that the disks of honest parties grow, or that they ask for a confirmation.
 * The step's `seed` selects the rounds in which the dishonest party falls silent and lies, so every
 * repetition hits the same rounds.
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
      /** Whether the request is forged. This is possible only for requests of the dishonest party. */
      readonly isForged: boolean;

      /** Whether the next step begins while this one is still running. */
      readonly overlaps: boolean;
    }
  /** The dishonest party reconnects, and sends each peer a forged message of every subject. */
  | { readonly kind: 'forge' }
  /** The machine of an honest party crashes at one of its next disk writes, and restarts. */
  | { readonly kind: 'crash'; readonly party: PartyName }
);

export interface Plan {
  readonly seed: number;
  readonly curve: SimulatedCurve;
  /** The parties of the cluster. If one party holds no share, approvers accept a resharing that adds it. */
  readonly parties: readonly PartyName[];
  readonly policy: Policy;
  readonly liar: PartyName;
  /**
   * True for a key from version 0.1.0. Its record has no `history` field, and no party has a confirmation for
   * it.
   */
  readonly isOld: boolean;
  /** True if the dishonest party withholds all genuine confirmations. */
  readonly keepsConfirmations: boolean;
  /** Honest parties that approve a deletion. */
  readonly careless: readonly PartyName[];
  /**
   * True if the parties keep presignatures, have a high network latency, and have signed before the first
   * step.
   */
  readonly isBrisk?: boolean;
  readonly steps: readonly Step[];
}

const THREE = ['alice', 'bob', 'carol'];
const FOUR = [...THREE, 'dave'];

/**
 * `liars` lists the parties that may be chosen as dishonest. Without any one of them, the other parties still
 * satisfy the signing policy.
 */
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
  // Prefer one operation, because many bugs only appear when the same operation runs several times.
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
  // Half of the plans start with an honest refresh, so that the dishonest party has seen an earlier sharing.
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
 * Returns the additional steps for a Schnorr key. The dishonest party lies in one signing as the receiver and
 * in another as a signer, and sometimes in the generation of a further key.
 */
function schnorrSteps(dice: Dice, liar: PartyName, honest: readonly PartyName[]): Step[] {
  const step = (operation: OperationName, party: PartyName): Step => ({
    ...{ kind: 'ask', operation, party, seed: dice.below(2 ** 31), times: 2, most: 0 },
    ...{ conduct: { ...HONEST, lies: true, cuts: dice.oneIn(6) }, isForged: false, overlaps: false },
  });
  const keygen = dice.oneIn(3) ? [step('keygen', dice.pick([liar, ...honest]))] : [];
  return [step('sign', liar), step('sign', dice.pick(honest)), ...keygen];
}

/**
 * Returns a plan in which the dishonest party also interferes with head starts, and with batches of
 * presignatures that are created concurrently.
 */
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
