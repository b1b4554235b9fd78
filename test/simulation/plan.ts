/**
 * Generates the plan of a simulation run from its seed. In a plan, users submit and cancel requests,
 * approvers reject requests, machines crash and are restored from old disk images, peer connections are cut,
 * and clocks jump. In some runs, one party is dishonest. Removing a step from a plan does not change the
 * other steps.
 */
import type { PartyName } from '#src/core/errors.js';
import type { OldImage } from './machine.js';
import type { SimulatedCurve } from './stand-ins.js';
import { Dice } from './world.js';

export const NAMES = ['alice', 'bob', 'carol', 'dave', 'erin'] as const;

/**
 * The length of the phase in which failures occur, in milliseconds. Afterwards, machines and connections are
 * repaired.
 */
export const TROUBLE_MILLIS = 120_000;

export type OperationName = 'sign' | 'refresh' | 'terms' | 'keygen';

/**
 * The audit records and control messages that can trigger a step. Each marks the start of a short phase of a
 * request, which a step at a random time would seldom hit.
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

/** How a user submits a request. */
export interface Manner {
  /** Whether the user waits for the result. An impatient user leaves after the step's `millis`. */
  readonly isPatient: boolean;
  /**
   * The number of milliseconds after which the request becomes durable. With 0, it is durable from the start.
   */
  readonly durableAfter: number | undefined;
  /** Whether all signers get the signature. */
  readonly isForAll: boolean;
}

/**
 * An event at `party`. It happens `at` milliseconds after the start of the run or, if `cue` is set, after
 * that cue first occurs at any party.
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
      /** Whether the user specifies a quorum that excludes the dishonest party. */
      readonly avoidsLiar: boolean;
      /** The number of simultaneous signing requests. They can share sessions. */
      readonly count: number;
    })
  /**
   * With `cancel`, the party's user cancels an open request. With `reject`, its operator or the approver at
   * its console rejects one.
   */
  | { readonly kind: 'cancel' | 'reject' }
  /**
   * The party's machine goes down, and restarts after `millis`. `kill` takes effect immediately, `crash` at
   * one of the next disk writes, and `stop` is a graceful shutdown.
   */
  | { readonly kind: 'kill' | 'stop'; readonly image: OldImage | undefined }
  | {
      readonly kind: 'crash';
      readonly image: OldImage | undefined;
      readonly writes: number;
      readonly isAfter: boolean;
    }
  /** The party cannot reach `peer` for `millis` milliseconds. */
  | { readonly kind: 'cut'; readonly peer: PartyName }
  /** The party's wall clock jumps by `millis` milliseconds. */
  | { readonly kind: 'clock' }
);

export interface Plan {
  readonly seed: number;
  /** The curve of all keys. */
  readonly curve: SimulatedCurve;
  readonly parties: readonly PartyName[];
  readonly threshold: number;
  /** The size of the presignature pool. If undefined, the size adapts to the demand. */
  readonly presignatures: number | undefined;
  /**
   * True for a run that exercises head starts: each party has signed before the plan begins, most approvals
   * are immediate, and the network latency is high.
   */
  readonly isBrisk?: boolean;
  /** The longest time that a disk sync takes. The default is in machine.ts. */
  readonly syncMillis?: number;
  /** Whether to use the real sessions. The simplified ones in sessions.ts halve the time that a run takes. */
  readonly hasRealSessions: boolean;
  /** Whether an approval policy decides. */
  readonly hasPeople: boolean;
  /** How long a daemon waits after its start before it resumes its durable requests. */
  readonly resumeMillis?: number;
  readonly liar?: PartyName | undefined;
  readonly steps: readonly Step[];
}

/** Chooses the curve for a seed. Half of the seeds get a curve for Schnorr signatures. */
export const curveOf = (seed: number): SimulatedCurve =>
  (['P-256', 'P-256', 'Ed25519', 'BIP-340'] as const)[seed % 4]!;

export function planOf(seed: number, curve = curveOf(seed)): Plan {
  const dice = new Dice(seed);
  // Keep most runs small, because many short runs find more bugs than a few long ones.
  const parties = NAMES.slice(0, dice.pick([3, 3, 3, 3, 3, 3, 3, 4, 4, 5]));
  const threshold = dice.oneIn(2) ? 2 : 2 + dice.below(parties.length - 1);
  const lies = threshold < parties.length && dice.oneIn(4);
  const hasImages = dice.oneIn(3);
  // Cluster the steps around one or two moments, because most bugs need several events at once.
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
    // A dishonest party with a Schnorr key always gets real sessions. Only they deliver a wrong nonce or
    // partial signature to the protocol.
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
 * Returns a plan in which single signings get head starts, and bursts of requests cause several batches of
 * presignatures to be created concurrently.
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
