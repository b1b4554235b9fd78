/**
 * What happens in a run: a plan that follows from the seed. Users ask and cancel, approvers reject, machines
 * end and get old disks, links are cut, clocks jump, and in some runs one party lies. Steps can be left out
 * of a plan, and the others stay the same.
 */
import type { PartyName } from '#src/core/errors.js';
import type { OldImage } from './machine.js';
import type { SimulatedCurve } from './stand-ins.js';
import { Dice } from './world.js';

export const NAMES = ['alice', 'bob', 'carol', 'dave', 'erin'] as const;

/** So long things go wrong, in milliseconds. Then machines and links are repaired. */
export const TROUBLE_MILLIS = 120_000;

export type OperationName = 'sign' | 'refresh' | 'terms' | 'keygen';

/**
 * Records and control messages. Each begins a short part of a request's life, which a step at any time would
 * seldom hit.
 */
const CUES = [
  'request',
  'decided',
  'begin',
  'begin',
  'begin',
  'signing',
  'signing',
  'done',
  'opened',
  'opened',
  'recall',
  'end',
] as const;

/** How a user asks. */
export interface Manner {
  /** Otherwise the user goes away after `millis`. */
  readonly isPatient: boolean;
  /** After so many milliseconds the request becomes a lasting one; 0: from its first moment. */
  readonly durableAfter: number | undefined;
  /** Whether all signers get the signature. */
  readonly isForAll: boolean;
}

/**
 * What happens at `party`, `at` so many milliseconds after the beginning, or after `cue` has first occurred
 * anywhere.
 */
export type Step = {
  readonly at: number;
  readonly cue?: (typeof CUES)[number] | 'presign';
  readonly party: PartyName;
  readonly millis: number;
} & (
  | (Manner & {
      readonly kind: 'ask';
      readonly operation: OperationName;
      /** Whether the user names a quorum without the liar. */
      readonly avoidsLiar: boolean;
      /** So many signatures at once, which share sessions. */
      readonly count: number;
    })
  /** Its user cancels an open request. Or its operator, or the person at its console, rejects one. */
  | { readonly kind: 'cancel' | 'reject' }
  /**
   * Its machine ends and is started again after `millis`: now, at one of its next writes, or in good order.
   */
  | { readonly kind: 'kill' | 'stop'; readonly image: OldImage | undefined }
  | {
      readonly kind: 'crash';
      readonly image: OldImage | undefined;
      readonly writes: number;
      readonly isAfter: boolean;
    }
  /** It cannot reach `peer` for `millis`. */
  | { readonly kind: 'cut'; readonly peer: PartyName }
  /** Its time of day jumps by `millis`. */
  | { readonly kind: 'clock' }
);

export interface Plan {
  readonly seed: number;
  /** The curve of all keys. */
  readonly curve: SimulatedCurve;
  readonly parties: readonly PartyName[];
  readonly threshold: number;
  /** Undefined: the pool follows the demand. */
  readonly presignatures: number | undefined;
  /**
   * Each party has signed before the plan begins, most approvals come at once, and the parties are far from
   * each other.
   */
  readonly isBrisk?: boolean;
  /** The longest time that a disk takes. Default: that of machine.ts. */
  readonly syncMillis?: number;
  /** Otherwise those of sessions.ts, with which a run takes half the time. */
  readonly hasRealSessions: boolean;
  /** Whether an approval policy decides. */
  readonly hasPeople: boolean;
  /** How long a daemon takes until it resumes its lasting requests. */
  readonly resumeMillis?: number;
  readonly liar?: PartyName | undefined;
  readonly steps: readonly Step[];
}

/** Half of the seeds have keys for Schnorr signatures. */
export const curveOf = (seed: number): SimulatedCurve =>
  (['P-256', 'P-256', 'Ed25519', 'BIP-340'] as const)[seed % 4]!;

export function planOf(seed: number, curve = curveOf(seed)): Plan {
  const dice = new Dice(seed);
  // Most runs are short: many of them find more than few long ones.
  const parties = NAMES.slice(0, dice.pick([3, 3, 3, 3, 3, 3, 3, 4, 4, 5]));
  const threshold = dice.oneIn(2) ? 2 : 2 + dice.below(parties.length - 1);
  const lies = threshold < parties.length && dice.oneIn(4);
  const hasImages = dice.oneIn(3);
  // Most faults need several things at once.
  const moments = Array.from({ length: 1 + dice.below(2) }, () => dice.below(TROUBLE_MILLIS / 2));
  const busiest = dice.pick(parties);
  const image = (): OldImage | undefined =>
    hasImages && !dice.oneIn(3)
      ? {
          back: dice.oneIn(2)
            ? 1 + dice.below(6)
            : dice.pick(['signing', 'signing', 'failed', 'approval'] as const),
          part: dice.pick(['disk', 'disk', 'disk', 'journal', 'log'] as const),
        }
      : undefined;
  const step = (kind: Step['kind']): Step => {
    const isBusiest = kind === 'ask' || kind === 'cancel' ? !dice.oneIn(4) : dice.oneIn(3);
    const when = {
      ...(kind !== 'ask' && !dice.oneIn(3)
        ? { cue: dice.pick(CUES), at: dice.below(dice.pick([100, 400, 1_500])) }
        : { at: dice.pick(moments) + dice.below(dice.pick([500, 3_000, 20_000])) }),
      party: isBusiest ? busiest : dice.pick(parties),
      millis: dice.below(dice.pick([1_000, 20_000, 60_000])),
    };
    switch (kind) {
      case 'ask': {
        const operation = dice.oneIn(4) ? dice.pick(['refresh', 'terms', 'keygen'] as const) : 'sign';
        return {
          ...{ ...when, kind, operation },
          count: operation === 'sign' && dice.oneIn(5) ? 2 + dice.below(6) : 1,
          isPatient: !dice.oneIn(5),
          durableAfter: dice.pick([undefined, undefined, 0, 0, 0, 1 + dice.below(2_000)]),
          isForAll: dice.oneIn(4),
          avoidsLiar: dice.oneIn(2),
        };
      }
      case 'cut':
        return { ...when, kind, peer: dice.pick(parties.filter((name) => name !== when.party)) };
      case 'crash':
        return {
          ...when,
          kind,
          image: image(),
          writes: dice.below(dice.pick([4, 12, 30])),
          isAfter: dice.oneIn(2),
        };
      case 'kill':
      case 'stop':
        return { ...when, kind, image: image() };
      case 'clock':
        return { ...when, kind, millis: (dice.below(200) - 100) * 3_600_000 };
      default:
        return { ...when, kind };
    }
  };
  const steps = (count: number, kinds: readonly Step['kind'][]): Step[] =>
    Array.from({ length: count }, () => step(dice.pick(kinds)));
  return {
    seed,
    curve,
    parties,
    threshold,
    presignatures: dice.pick([0, 0, 0, 2]),
    // Only real sessions let a wrong nonce or share reach the protocol.
    hasRealSessions: dice.oneIn(8) || (lies && curve !== 'P-256'),
    hasPeople: dice.oneIn(2),
    resumeMillis: dice.pick([0, 0, 300, 2_000]),
    liar: lies ? dice.pick(parties) : undefined,
    steps: [
      ...steps(1 + dice.below(dice.pick([1, 2, 3])), ['ask']),
      ...steps(dice.below(2), ['cancel', 'reject']),
      ...steps(dice.below(5), ['kill', 'kill', 'crash', 'crash', 'crash', 'stop', 'cut', 'cut']),
      ...steps(dice.oneIn(8) ? 1 : 0, ['clock']),
    ],
  };
}

/**
 * A plan in which lone signings have head starts, and rushes have batches of presignatures made side by side.
 */
export function briskPlanOf(seed: number, curve = curveOf(seed)): Plan {
  const plan = planOf(seed, curve);
  const dice = new Dice(~seed);
  const { at, party } = plan.steps[0]!;
  const sign = (after: number, count: number): Step => ({
    ...{ kind: 'ask', operation: 'sign', at: at + after, count, millis: dice.below(1_000) },
    party: dice.oneIn(6) ? dice.pick(plan.parties) : party,
    isPatient: !dice.oneIn(8),
    durableAfter: dice.pick([undefined, undefined, 0, 0, 1 + dice.below(200)]),
    isForAll: dice.oneIn(4),
    avoidsLiar: dice.oneIn(2),
  });
  const hasRush = dice.oneIn(4);
  const hastened = plan.steps.map((step): Step => {
    if (step.cue === undefined) return { ...step, at: at + dice.below(4_000) };
    return { ...step, at: dice.below(200), cue: hasRush && dice.oneIn(2) ? 'presign' : step.cue };
  });
  return {
    ...plan,
    isBrisk: true,
    syncMillis: 20,
    hasPeople: false,
    presignatures: dice.pick([undefined, undefined, 2, 70]),
    steps: [
      ...Array.from({ length: 2 + dice.below(5) }, (_, i) => sign(700 * i, 1)),
      ...(hasRush ? [sign(dice.below(2_000), 40 + dice.below(60))] : []),
      ...hastened,
    ],
  };
}
