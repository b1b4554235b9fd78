/**
 * What happens in a run: a plan that follows from the seed. Users ask for things, approvers decide, machines end, links
 * are cut, clocks jump, and in some runs one party lies. Steps can be left out of a plan, and the others stay the same.
 */
import type { ClusterConfig } from '#src/config/cluster.js';
import { whenAborted } from '#src/core/abort-signal.js';
import { toHex } from '#src/core/bytes.js';
import type { Clock } from '#src/core/clock.js';
import { pause } from '#src/core/clock.js';
import { asMpcError, MpcError, type PartyName } from '#src/core/errors.js';
import { type Policy, parsePolicy } from '#src/crypto/access/policy.js';
import type { Approval, Decision } from '#src/daemon/approvals/approval-request.js';
import type { PartyEvent } from '#src/party/events.js';
import type { Outcome } from '#src/party/operations/operation.js';
import { operationOf } from '#src/party/operations/table.js';
import { Liar } from './liar.js';
import { type Disk, Machine } from './machine.js';
import { openMultiplication, replaceCurve } from './stand-ins.js';
import { Dice, Wires, World } from './world.js';

const NAMES = ['alice', 'bob', 'carol', 'dave', 'erin'] as const;

/** So long things go wrong, in milliseconds. Then machines and links are repaired. */
const TROUBLE_MILLIS = 120_000;

type OperationName = 'sign' | 'refresh' | 'terms' | 'keygen';

/** What happens at `party` after `at` milliseconds. */
export type Step = { readonly at: number; readonly party: PartyName; readonly millis: number } & (
  | {
      readonly kind: 'ask';
      readonly operation: OperationName;
      readonly isPatient: boolean;
      /** So many signatures at once, which share sessions. */
      readonly count: number;
    }
  /** Its machine ends and is started again after `millis`: now, at one of its next writes, or in good order. */
  | { readonly kind: 'kill' | 'stop' }
  | { readonly kind: 'crash'; readonly writes: number; readonly isAfter: boolean }
  /** It cannot reach `peer` for `millis`. */
  | { readonly kind: 'cut'; readonly peer: PartyName }
  /** Its time of day jumps by `millis`. */
  | { readonly kind: 'clock' }
);

export interface Plan {
  readonly seed: number;
  readonly parties: readonly PartyName[];
  readonly threshold: number;
  readonly presignatures: number;
  /** Otherwise those of sessions.ts, with which a run takes half the time. */
  readonly hasRealSessions: boolean;
  readonly liar?: PartyName | undefined;
  readonly steps: readonly Step[];
}

export function planOf(seed: number): Plan {
  const dice = new Dice(seed);
  // Most runs are short: many of them find more than few long ones.
  const parties = NAMES.slice(0, dice.pick([3, 3, 3, 3, 3, 3, 3, 4, 4, 5]));
  const threshold = dice.oneIn(2) ? 2 : 2 + dice.below(parties.length - 1);
  const lies = threshold < parties.length && dice.oneIn(3);
  // Most faults need several things at once.
  const moments = [dice.below(TROUBLE_MILLIS / 2), dice.below(TROUBLE_MILLIS / 2)];
  const busiest = dice.pick(parties);
  const step = (kind: Step['kind']): Step => {
    const party = dice.oneIn(2) ? busiest : dice.pick(parties);
    const when = {
      at: dice.pick(moments) + dice.below(dice.pick([500, 3_000, 20_000])),
      party,
      millis: dice.below(dice.pick([1_000, 20_000, 60_000])),
    };
    switch (kind) {
      case 'ask': {
        const operation = dice.pick(['sign', 'sign', 'sign', 'sign', 'refresh', 'terms', 'keygen'] as const);
        const count = operation === 'sign' && dice.oneIn(4) ? 2 + dice.below(8) : 1;
        return { ...when, kind, operation, isPatient: !dice.oneIn(5), count };
      }
      case 'cut':
        return { ...when, kind, peer: dice.pick(parties.filter((name) => name !== party)) };
      case 'crash':
        return { ...when, kind, writes: dice.below(12), isAfter: dice.oneIn(2) };
      case 'clock':
        return { ...when, kind, millis: (dice.below(200) - 100) * 3_600_000 };
      default:
        return { ...when, kind };
    }
  };
  const asks = Array.from({ length: 1 + dice.below(dice.pick([1, 2, 3])) }, () => step('ask'));
  const faults = Array.from({ length: dice.below(4) }, () =>
    step(dice.pick(['kill', 'crash', 'crash', 'crash', 'stop', 'cut', 'cut', 'clock'])),
  );
  return {
    seed,
    parties,
    threshold,
    presignatures: dice.pick([0, 0, 0, 2]),
    hasRealSessions: dice.oneIn(8),
    liar: lies ? dice.pick(parties) : undefined,
    steps: [...asks, ...faults].toSorted((a, b) => a.at - b.at),
  };
}

/** A request of a user, and what became of it. */
export interface Asked {
  readonly party: PartyName;
  readonly operation: OperationName;
  /** Whether the quorum was chosen such that nobody in it lies. */
  readonly isAmongHonest: boolean;
  id?: string;
  /** Neither is set while it is open, or when the machine ended first. */
  outcome?: Outcome | undefined;
  error?: MpcError | undefined;
  hasDied: boolean;
}

interface AskOptions {
  readonly isPatient?: boolean;
  readonly millis?: number;
  readonly quorum?: readonly PartyName[] | undefined;
}

export class Run {
  readonly world: World;
  readonly wires: Wires;
  readonly machines: ReadonlyMap<PartyName, Machine>;
  readonly asked: Asked[] = [];
  /** Requests that an approver has approved: party and id. */
  readonly approved = new Set<string>();
  /** From now on approvers approve everything at once. */
  isEasy = false;
  /** Errors that no daemon may have. */
  readonly faults: string[] = [];
  readonly plan: Plan;
  /** Id of the key that is used, in hex. */
  readonly #key: string | undefined;

  constructor(plan: Plan, disks: ReadonlyMap<PartyName, Disk>, told = false) {
    const { parties, threshold, presignatures, hasRealSessions, seed } = plan;
    this.plan = plan;
    this.#key = [...(disks.get(parties[0]!)?.files.keys() ?? [])]
      .find((name) => name.endsWith('.key'))
      ?.slice(0, -4);
    this.world = new World(seed, { told });
    this.wires = new Wires(this.world, parties);
    const { world, wires } = this;
    const cluster = clusterOf(parties, parsePolicy({ threshold, of: [...parties] }, parties));
    const options = {
      ...{ cluster, world, wires, presignatures, hasRealSessions, multiplication },
      approval: (self: PartyName, clock: Clock) => this.#approval(self, clock),
      fatal: (self: PartyName, error: Error) => this.faults.push(`${self} cannot go on: ${error.stack}`),
    };
    this.machines = new Map(
      parties.map((self) => [self, new Machine({ ...options, self }, disks.get(self))]),
    );
  }

  /** The parties that keep to the rules. */
  get honest(): readonly Machine[] {
    return [...this.machines.values()].filter(({ self }) => self !== this.plan.liar);
  }

  /** Lets the plan happen, and repairs everything. */
  async play(): Promise<void> {
    const { world, plan } = this;
    for (const machine of this.machines.values()) machine.start();
    if (plan.liar !== undefined) this.wires.liars.set(plan.liar, new Liar(world.dice));
    for (const step of plan.steps) world.after(step.at, () => this.#do(step));
    await world.run(TROUBLE_MILLIS);
    world.tell('world', 'is repaired');
    for (const machine of this.machines.values()) {
      machine.crash = undefined;
      machine.start();
    }
  }

  /** A user of `party` asks for `operation`, and goes away after `millis` if they are not patient. */
  ask(
    party: PartyName,
    operation: OperationName,
    { isPatient = true, millis = 0, quorum }: AskOptions = {},
  ): Asked | undefined {
    const life = this.machines.get(party)?.life;
    if (life === undefined) return undefined;
    const { context, daemon, end } = life;
    const asked: Asked = {
      party,
      operation,
      isAmongHonest: operation === 'sign' && !!quorum,
      hasDied: false,
    };
    this.asked.push(asked);
    const user = new AbortController();
    if (!isPatient)
      this.world.after(millis, () => user.abort(new MpcError('INTERRUPTED', 'the user has gone')));
    const carryOut = async (): Promise<Outcome> => {
      const orders = {
        sign: { key: this.#key, items: [{ message: context.random(8) }], quorum },
        refresh: { key: this.#key },
        terms: { key: this.#key, name: `name-${toHex(context.random(2))}-x` },
        keygen: {},
      };
      const content = operationOf(operation).requestOf(orders[operation] as never, {
        ...context,
        failuresOf: (peer) => daemon.initiator.failuresOf(peer),
      });
      const emit = (event: PartyEvent): void => {
        if (event.event === 'request') asked.id = event.id;
      };
      try {
        return await daemon.ask(content, { emit, signal: user.signal });
      } finally {
        // As src/service/commands.ts does.
        await context.synced();
      }
    };
    this.world.tell(party, `is asked to ${operation}`);
    const ended = (result: Partial<Asked>): void => {
      const { error } = result;
      // Whoever asked a machine that has ended learns nothing.
      if (end.signal.aborted) return;
      Object.assign(asked, result);
      this.world.tell(
        party,
        error ? `${operation} fails: ${error.code} ${error.message}` : `${operation} is done`,
      );
    };
    whenAborted(end.signal, () => {
      asked.hasDied = true;
    });
    carryOut().then(
      (outcome) => ended({ outcome }),
      (error: unknown) => ended({ error: asMpcError(error) }),
    );
    return asked;
  }

  /** Others than the liar, who suffice to sign with `party`. Undefined where nobody lies, or `party` does. */
  #withoutLiar(party: PartyName): readonly PartyName[] | undefined {
    const { liar, threshold } = this.plan;
    if (liar === undefined || liar === party) return undefined;
    const others = this.honest.map(({ self }) => self).filter((name) => name !== party);
    return [party, ...others.slice(0, threshold - 1)];
  }

  #do(step: Step): void {
    const { party, millis } = step;
    const machine = this.machines.get(party)!;
    const startAgain = () => this.world.after(millis, () => machine.start());
    switch (step.kind) {
      case 'ask':
        for (let i = 0; i < step.count; i += 1)
          this.ask(party, step.operation, { ...step, quorum: this.#withoutLiar(party) });
        break;
      case 'kill':
        machine.kill();
        startAgain();
        break;
      case 'crash':
        machine.crash = { ...step, ended: startAgain };
        break;
      case 'stop':
        void machine.stop().then(startAgain);
        break;
      case 'cut':
        this.wires.cut(party, step.peer, millis);
        break;
      case 'clock':
        machine.clockOff += millis;
        break;
    }
  }

  /** The approver of `self` decides on the request `id`. */
  decide(self: PartyName, id: string): Decision {
    const isRejected = !this.isEasy && this.world.dice.oneIn(16);
    if (!isRejected) this.approved.add(`${self} ${id}`);
    return { decision: isRejected ? 'rejected' : 'approved', by: 'rule' };
  }

  #approval(self: PartyName, clock: Clock): Approval {
    const { dice } = this.world;
    return async ({ id }, signal) => {
      if (!this.isEasy) await pause(clock, dice.oneIn(8) ? dice.below(60_000) : dice.below(500), signal);
      return this.decide(self, id);
    };
  }
}

/** As much of a cluster file as daemons read. */
export const clusterOf = (parties: readonly PartyName[], policy: Policy): ClusterConfig =>
  ({
    parties: parties.map((name) => ({ name })),
    security: 112,
    curve: 'P-256',
    multiplication: 'ot',
    policy,
  }) as unknown as ClusterConfig;

export const multiplication = openMultiplication(replaceCurve());
const prepared = new Map<string, Promise<ReadonlyMap<PartyName, Disk>>>();

/** The disks of such parties after they have made a key. */
export function disksOf({ parties, threshold }: Plan): Promise<ReadonlyMap<PartyName, Disk>> {
  const name = `${threshold} of ${parties.length}`;
  const made =
    prepared.get(name) ??
    makeKey({ seed: 0, parties, threshold, presignatures: 0, hasRealSessions: false, steps: [] });
  prepared.set(name, made);
  return made;
}

async function makeKey(plan: Plan): Promise<ReadonlyMap<PartyName, Disk>> {
  const run = new Run(plan, new Map());
  run.isEasy = true;
  for (const machine of run.machines.values()) machine.start();
  await run.world.run(1_000);
  run.ask('alice', 'keygen');
  await run.world.run();
  for (const machine of run.machines.values()) machine.kill();
  return new Map(
    [...run.machines].map(([self, { disk }]) => [self, { files: disk.files, log: [], journal: new Map() }]),
  );
}
