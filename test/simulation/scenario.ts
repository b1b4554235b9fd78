/**
 * Executes a plan: machines crash, peer connections are cut, clocks jump, users submit requests, and
 * approvers decide on them.
 */

import type { Clock } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { Approvers, withApprovalPolicy } from './approvers.js';
import { Liar } from './liar.js';
import { type Disk, Machine, type Watcher } from './machine.js';
import { type Plan, type Step, TROUBLE_MILLIS } from './plan.js';
import { openMultiplication, replaceCurves, type SimulatedCurve } from './stand-ins.js';
import { Users } from './users.js';
import { RoundWatch } from './watch-rounds.js';
import { Witness } from './witness.js';
import { Wires, World } from './world.js';

export class Run {
  readonly world: World;
  readonly wires: Wires;
  readonly machines: ReadonlyMap<PartyName, Machine>;
  readonly witness: Witness;
  readonly users: Users;
  readonly approvers: Approvers;
  /** The invariant violations that have been observed during the run. */
  readonly faults: string[] = [];
  readonly plan: Plan;
  readonly liar: Liar;
  /** The steps that are still waiting for their cue. */
  #cued: readonly Step[] = [];

  constructor(plan: Plan, disks: ReadonlyMap<PartyName, Disk>, told = false) {
    const {
      parties,
      threshold,
      presignatures,
      hasRealSessions,
      hasPeople: hasApprovers,
      resumeMillis = 0,
      seed,
    } = plan;
    this.plan = plan;
    const key = [...(disks.get(parties[0]!)?.files.keys() ?? [])]
      .find((name) => name.endsWith('.key'))
      ?.slice(0, -4);
    this.world = new World(seed, { told });
    this.wires = new Wires(this.world, parties);
    const { world, wires } = this;
    this.witness = new Witness(plan, this.faults);
    this.users = new Users(world, this.witness, key);
    this.approvers = new Approvers(world, this.witness);
    const cluster = clusterOf(parties, parsePolicy({ threshold, of: [...parties] }, parties), plan.curve);
    const options = {
      ...{ cluster, world, wires, presignatures, hasRealSessions, resumeMillis, multiplication },
      syncMillis: plan.syncMillis,
      approval: (self: PartyName, clock: Clock) => this.approvers.approvalAt(self, clock),
      watcher: this.#watcher(),
      fatal: (self: PartyName, error: Error) => this.faults.push(`${self} cannot go on: ${error.stack}`),
    };
    const diskOf = (self: PartyName) =>
      hasApprovers ? withApprovalPolicy(disks.get(self)!) : disks.get(self);
    this.machines = new Map(parties.map((self) => [self, new Machine({ ...options, self }, diskOf(self))]));
    this.liar = new Liar(world.dice, parties);
    const rounds = new RoundWatch(plan.liar, this.faults);
    for (const machine of this.honest) {
      this.witness.watchSessions(machine);
      rounds.watch(machine);
    }
  }

  /** The machines of the honest parties. */
  get honest(): readonly Machine[] {
    return [...this.machines.values()].filter(({ self }) => self !== this.plan.liar);
  }

  /** Runs the plan's steps, and then restarts all machines that are down. */
  async play(): Promise<void> {
    const { world, plan } = this;
    for (const machine of this.machines.values()) machine.start();
    if (plan.isBrisk) await this.#warmUp();
    if (plan.liar !== undefined) this.wires.liars.set(plan.liar, this.liar);
    this.#cued = plan.steps.filter(({ cue }) => cue !== undefined);
    for (const step of plan.steps) if (step.cue === undefined) world.after(step.at, () => this.#do(step));
    await world.run(world.time + TROUBLE_MILLIS);
    world.log('world', 'is repaired');
    this.#cued = [];
    for (const machine of this.machines.values()) {
      machine.crash = undefined;
      machine.start();
    }
  }

  async #warmUp(): Promise<void> {
    const { world, wires, approvers, users } = this;
    wires.roundTrip = 80;
    approvers.isEasy = true;
    await world.run(3_000);
    for (const machine of this.machines.values()) users.ask(machine, 'sign');
    await world.run(20_000);
    approvers.isEasy = false;
    approvers.isQuick = true;
  }

  #watcher(): Watcher {
    const { witness, users, approvers } = this;
    return {
      started: (machine, life) => {
        witness.started(machine);
        users.comeBack(machine, life);
      },
      recorded: (machine, event) => {
        witness.recorded(machine, event);
        this.#cue(event.event);
      },
      heard: (machine, from, subject, body) => {
        this.world.log(machine.self, `hears ${subject} from ${from}`);
        witness.heard(machine, from, subject, body);
        this.#cue(subject);
      },
      waits: (machine, id, over) => approvers.waits(machine, id, over),
      restored: (machine) => witness.restored(machine),
    };
  }

  #cue(what: string): void {
    for (const step of this.#cued) if (step.cue === what) this.world.after(step.at, () => this.#do(step));
    this.#cued = this.#cued.filter(({ cue }) => cue !== what);
  }

  /**
   * Returns a quorum that includes `party` and excludes the dishonest party. Returns undefined if no party is
   * dishonest, or if `party` is the dishonest one.
   */
  #withoutLiar(party: PartyName): readonly PartyName[] | undefined {
    const { liar, threshold } = this.plan;
    if (liar === undefined || liar === party) return undefined;
    const others = this.honest.map(({ self }) => self).filter((name) => name !== party);
    return [party, ...others.slice(0, threshold - 1)];
  }

  #do(step: Step): void {
    const { party, millis } = step;
    const machine = this.machines.get(party)!;
    const startAgain = (): void => {
      const image = 'image' in step ? step.image : undefined;
      // Restore the image in a later event, after the code that stopped the machine has finished.
      if (image !== undefined) this.world.after(0, () => machine.restore(image));
      this.world.after(millis, () => machine.start());
    };
    switch (step.kind) {
      case 'ask': {
        const quorum = step.avoidsLiar ? this.#withoutLiar(party) : undefined;
        for (let i = 0; i < step.count; i += 1) this.users.ask(machine, step.operation, { ...step, quorum });
        break;
      }
      case 'cancel':
        this.users.cancel(machine);
        break;
      case 'reject':
        this.approvers.reject(machine);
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
}

/** Returns a cluster configuration with only the fields that daemons read. */
export const clusterOf = (
  parties: readonly PartyName[],
  policy: Policy,
  curve: SimulatedCurve,
): ClusterConfig =>
  ({
    path: 'cluster.json',
    parties: parties.map((name) => ({ name })),
    security: 112,
    curve,
    multiplication: 'ot',
    policy,
  }) as unknown as ClusterConfig;

replaceCurves();
export const multiplication = openMultiplication(curveByName('P-256'));
const prepared = new Map<string, Promise<ReadonlyMap<PartyName, Disk>>>();

/**
 * Returns the parties' disks after the creation of a key. The result is cached for each curve, number of
 * parties and threshold.
 */
export function disksOf({ curve, parties, threshold }: Plan): Promise<ReadonlyMap<PartyName, Disk>> {
  const name = `${threshold} of ${parties.length} on ${curve}`;
  const made =
    prepared.get(name) ??
    makeKey({
      seed: 0,
      curve,
      parties,
      threshold,
      presignatures: 0,
      hasRealSessions: false,
      hasPeople: false,
      steps: [],
    });
  prepared.set(name, made);
  return made;
}

async function makeKey(plan: Plan): Promise<ReadonlyMap<PartyName, Disk>> {
  const run = new Run(plan, new Map());
  run.approvers.isEasy = true;
  for (const machine of run.machines.values()) machine.start();
  await run.world.run(1_000);
  run.users.ask(run.machines.get('alice')!, 'keygen');
  await run.world.run();
  for (const machine of run.machines.values()) machine.kill();
  return new Map(
    [...run.machines].map(([self, { disk }]) => [self, { files: disk.files, log: [], journal: new Map() }]),
  );
}
