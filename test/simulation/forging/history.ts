/** Runs a forging plan against real daemons with real key stores and sessions. */
import { equalBytes, Secret } from '#src/core/bytes.js';
import type { Clock } from '#src/core/clock.js';
import { asMpcError, MpcError, type PartyName } from '#src/core/errors.js';
import { formatPolicy, leaves, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { share } from '#src/mpc/crypto/access/sharing.js';
import { makeKeyShare, makeSharing, printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { approvalOf } from '#src/signer/daemon/approvals/approval.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import type { OperationOutcome } from '#src/signer/party/operation.js';
import { type OperationRequest, operationOf, type ParamsOf } from '#src/signer/party/operations/table.js';
import type { StoredKey } from '#src/signer/storage/keystore/keystore.js';
import { shareFile } from '#src/signer/storage/keystore/manifest.js';
import { type Disk, Machine, OPERATION_MILLIS } from '../machine.js';
import { clusterOf, multiplication } from '../scenario.js';
import { RoundWatch } from '../watch-rounds.js';
import { Dice, type Sent, Wires, World } from '../world.js';
import { DishonestParty } from './dishonest-party.js';
import type { OperationName, Plan, Step } from './plan.js';

/** How long a user waits before abandoning a request. */
const PATIENCE_MILLIS = 2 * OPERATION_MILLIS;

/**
 * How long to wait for the cluster to become idle. This is long because a party that has locked a key for a
 * long time must wait before it gets exclusive access again (src/signer/daemon/requests/key-lock.ts).
 */
const REST_MILLIS = 40 * OPERATION_MILLIS;

const NEW_KEY: ParamsOf<'keygen'> = { kinds: ['bytes'] };

/** The result of a user's request. Neither field is set while the request is open. */
export interface Asked {
  outcome?: OperationOutcome;
  error?: MpcError;
}

/** The initial state of a run: a key, and the disks of the cluster that holds it. */
export interface Beginning {
  readonly sharing: Sharing;
  readonly disks: ReadonlyMap<PartyName, Disk>;
}

/** Daemons of a plan's cluster, and their users. */
export class Cluster {
  readonly plan: Plan;
  readonly world: World;
  readonly wires: Wires;
  readonly machines: ReadonlyMap<PartyName, Machine>;
  /** The problems that have been observed at honest parties. */
  readonly faults: string[] = [];
  /** The requests that each party has approved or initiated. */
  readonly approved = new Map<PartyName, OperationRequest[]>();

  constructor(plan: Plan, disks: ReadonlyMap<PartyName, Disk>, told: boolean) {
    const { parties, policy, liar, seed } = plan;
    this.plan = plan;
    this.world = new World(seed, { told });
    this.wires = new Wires(this.world, parties);
    const options = {
      cluster: clusterOf(parties, policy, plan.curve),
      world: this.world,
      wires: this.wires,
      multiplication,
      presignatures: plan.isBrisk ? undefined : 0,
      syncMillis: plan.isBrisk ? 20 : undefined,
      hasRealSessions: true,
      approval: (self: PartyName, clock: Clock) => this.#approval(self, clock),
      fatal: (self: PartyName, error: Error) => {
        if (self !== liar) this.faults.push(`${self} cannot go on: ${error.stack}`);
      },
    };
    this.machines = new Map(
      parties.map((self) => [self, new Machine({ ...options, self }, disks.get(self))]),
    );
    for (const machine of this.machines.values()) {
      this.approved.set(machine.self, []);
      machine.start();
    }
  }

  get honest(): readonly Machine[] {
    return [...this.machines.values()].filter(({ self }) => self !== this.plan.liar);
  }

  pass(millis: number): Promise<void> {
    return this.world.run(this.world.time + millis);
  }

  /** Starts a request at `party`. The returned object is filled in when the request finishes. */
  ask(party: PartyName, operation: OperationName, params: object): Asked {
    const asked: Asked = {};
    const { life } = this.machines.get(party)!;
    if (life === undefined) return asked;
    const user = new AbortController();
    this.world.after(PATIENCE_MILLIS, () => user.abort(new MpcError('INTERRUPTED', 'the user has gone')));
    const carryOut = async (): Promise<OperationOutcome> => {
      const content = operationOf(operation).requestOf(params as never, life.context);
      this.approved.get(party)!.push(content);
      return await life.daemon.ask(content, { emit: () => {}, signal: user.signal });
    };
    this.world.log(party, `is asked to ${operation}`);
    carryOut().then(
      (outcome) => {
        asked.outcome = outcome;
        this.world.log(party, `${operation} is done`);
      },
      (cause: unknown) => {
        // If the machine has stopped in the meantime, the requester gets no answer.
        if (life.end.signal.aborted) return;
        asked.error = asMpcError(cause);
        this.world.log(party, `${operation} fails: ${asked.error.message}`);
        // Ignore `BUG` at the dishonest party. It skips the checks of partial signatures, so its daemon
        // cannot identify the cause of an invalid signature.
        if (asked.error.code === 'BUG' && party !== this.plan.liar)
          this.faults.push(`${party} reports a bug: ${asked.error.stack}`);
      },
    );
    return asked;
  }

  /** Starts a request, and advances the clock far enough for the request to finish. */
  async carryOut(...request: Parameters<Cluster['ask']>): Promise<Asked> {
    const asked = this.ask(...request);
    await this.pass(REST_MILLIS);
    return asked;
  }

  /** A signing policy that adds the party without a share, or undefined if all parties are holders. */
  get widerPolicy(): object | undefined {
    const { parties, policy } = this.plan;
    return leaves(policy).length < parties.length ? { threshold: 2, of: parties } : undefined;
  }

  /**
   * Approves the requests that the `auto` setting approves, and also those that would look harmless to a
   * human.
   */
  #approval(self: PartyName, _clock: Clock): Approval {
    const auto = approvalOf({ by: 'auto' }, { manualApprovals: new ManualApprovals() });
    return async (request, signal) => {
      const open = this.machines.get(self)!.life!.daemon.participant.list();
      const { content } = open.find((each) => each.request.id === request.id)!.request;
      const decision = this.#looksHarmless(self, request.from, content)
        ? ({ decision: 'approved', by: 'user' } as const)
        : await auto(request, signal);
      if (decision.decision === 'approved') this.approved.get(self)!.push(content);
      return decision;
    };
  }

  /**
   * Whether a human would approve the request. Humans read who will hold the key and who is reported as lost,
   * but do not compare epochs or hashes.
   */
  #looksHarmless(self: PartyName, from: PartyName, content: OperationRequest): boolean {
    const { liar, careless, policy, parties } = this.plan;
    if (self === liar) return true;
    if (content.operation === 'delete') return careless.includes(self);
    if (content.operation !== 'reshare') return false;
    if (from !== liar) return true;
    const wanted = [policy, parsePolicy(this.widerPolicy ?? { and: parties }, parties)];
    const allowed = wanted.slice(0, this.widerPolicy === undefined ? 1 : 2).map(formatPolicy);
    const then = leaves(content.policy);
    return (
      allowed.includes(formatPolicy(content.policy)) &&
      content.lost.length === 0 &&
      content.sharing.parties.every((name) => then.includes(name))
    );
  }
}

export class History extends Cluster {
  readonly liar: DishonestParty;
  /** The sharing with which the run begins. */
  readonly first: Sharing;
  /** All chain codes that honest parties have had in a confirmed sharing. */
  readonly chainCodes: Uint8Array[] = [];
  /**
   * One message for each share that an honest party erased before the audit record of the erasure was on its
   * disk.
   */
  readonly unrecorded: string[] = [];

  constructor(plan: Plan, { sharing, disks }: Beginning, told = false) {
    super(plan, disks, told);
    this.first = sharing;
    const { world, wires } = this;
    const machine = this.machines.get(plan.liar)!;
    const broken = (error: unknown): void =>
      void this.faults.push(`the liar is broken: ${(error as Error).stack}`);
    this.liar = new DishonestParty({ plan, world, wires, machine, keyId: sharing.keyId, broken });
    const rounds = new RoundWatch(plan.liar, this.faults);
    for (const each of this.honest) {
      this.#watchErasures(each);
      rounds.watch(each);
    }
    this.noteChainCodes();
  }

  /**
   * Reports shares that are erased without an audit record. A share file counts only once its party has sent
   * a message while holding it, because a crash can leave a file that never became a share in use.
   */
  #watchErasures(machine: Machine): void {
    const held = new Set<string>();
    const says = (sent: Sent): readonly Sent[] => {
      for (const { keyId, sharings } of machine.life?.context.store.list() ?? [])
        for (const { sharing } of sharings) held.add(shareFile(keyId, sharing.shid));
      return [sent];
    };
    this.wires.liars.set(machine.self, { says, hears: (bytes) => bytes });
    machine.erasing = (file, synced) => {
      const [key, shid] = file.split('.');
      const isOfIt = (event: {
        readonly event: string;
        readonly key?: unknown;
        readonly sharing?: unknown;
      }) => event.event.endsWith('erased') && event.key === key && String(event.sharing).startsWith(shid!);
      if (held.has(file) && !synced.some(isOfIt))
        this.unrecorded.push(`${machine.self} erases its share of ${shid} without a record`);
    };
  }

  keyAt({ life }: Machine): StoredKey | undefined {
    return life?.context.store.key(this.first.keyId);
  }

  noteChainCodes(): void {
    for (const { sharing, confirmed } of this.honest.flatMap(
      (machine) => this.keyAt(machine)?.sharings ?? [],
    )) {
      const code = sharing.history?.chainCode;
      if (confirmed && code && !this.chainCodes.some((each) => equalBytes(each, code)))
        this.chainCodes.push(code);
    }
  }

  /**
   * Runs the plan's steps. Then stops the dishonest party permanently, and waits until the cluster is idle.
   */
  async play(): Promise<void> {
    const machine = this.machines.get(this.plan.liar)!;
    await this.pass(3_000);
    if (this.plan.isBrisk) await this.#warmUp();
    for (const step of this.plan.steps) {
      this.world.log('plan', () => JSON.stringify(step).replaceAll('"', ''));

      for (
        let time = 0, grown = -2;
        time < step.times || (time < step.most && time - grown <= 2);
        time += 1
      ) {
        const bytes = this.#storedBytes;
        const before = new Map(machine.disk.files);
        this.liar.behave(step.conduct, step.seed);
        await this.#do(step);
        if (step.kind === 'forge' ? this.liar.requesters.size > 0 : this.#storedBytes > bytes + 100)
          grown = time;
        this.noteChainCodes();
        if (step.kind !== 'ask' || step.conduct.afterwards === 'stays') continue;
        machine.kill();
        if (step.conduct.afterwards === 'forgets') {
          machine.disk.files.clear();
          for (const [name, contents] of before) machine.disk.files.set(name, contents);
        }
        machine.start();
        await this.pass(3_000);
      }
    }
    this.world.log(machine.self, 'goes away for good');
    machine.kill();
    for (const each of this.honest) each.crash = undefined;
    await this.pass(REST_MILLIS);
  }

  async #warmUp(): Promise<void> {
    this.wires.roundTrip = 80;
    const key = printId(this.first.keyId);
    for (const party of this.plan.parties) {
      this.ask(party, 'sign', { key, items: [{ message: this.world.dice.bytes(8) }] });
      await this.pass(10_000);
    }
  }

  get #storedBytes(): number {
    return this.honest
      .flatMap(({ disk }) => [...disk.files.values()])
      .reduce((sum, { length }) => sum + length, 0);
  }

  async #do(step: Step): Promise<void> {
    const { liar } = this.plan;
    const dice = new Dice(step.seed + 1);
    switch (step.kind) {
      case 'forge':
        for (const { self } of this.honest) this.wires.cut(liar, self, 0);
        await this.pass(3_000);
        for (const { self } of this.honest) this.liar.forgeAll(self);
        return await this.pass(5_000);
      case 'crash': {
        const machine = this.machines.get(step.party)!;
        const ended = (): void => void this.world.after(dice.below(30_000), () => machine.start());
        machine.crash = { writes: dice.below(24), isAfter: dice.oneIn(2), ended };
        return;
      }
      case 'ask': {
        const params = { key: printId(this.first.keyId), ...this.#paramsOf(step.operation, dice) };
        // Send the request through the dishonest party's real daemon, because only the daemon gives a request
        // a head start.
        const isByDaemon = this.plan.isBrisk && step.operation === 'sign' && !step.isForged;
        if (isByDaemon && dice.oneIn(6)) this.#rush(step.party, params);
        else if (step.party === liar && !isByDaemon)
          this.#askAsLiar(step.operation, params, step.isForged).catch(() => {});
        else this.ask(step.party, step.operation, params);
        return await this.pass(step.overlaps ? dice.pick([100, 17_100]) : REST_MILLIS);
      }
    }
  }

  /** Starts two requests that need more presignatures than one refill of the pool creates. */
  #rush(party: PartyName, params: object): void {
    const item = () => ({ message: this.world.dice.bytes(8) });
    for (let i = 0; i < 2; i += 1)
      this.ask(party, 'sign', { ...params, items: Array.from({ length: 40 }, item) });
  }

  /**
   * Runs a request as the dishonest party. The promise rejects if that party's own state does not allow the
   * request.
   */
  async #askAsLiar(operation: OperationName, params: object, isForged: boolean): Promise<void> {
    const { context } = this.machines.get(this.plan.liar)!.life!;
    await this.liar.ask(operationOf(operation).requestOf(params as never, context), isForged);
  }

  #paramsOf(operation: OperationName, dice: Dice): object {
    const attributes: ParamsOf<'terms'>[] = [
      { state: 'disabled' },
      { state: 'enabled' },
      { name: `name-${dice.below(3)}` },
    ];
    return {
      refresh: {},
      reshare: { policy: dice.oneIn(4) ? undefined : this.widerPolicy },
      terms: dice.pick(attributes),
      delete: {},
      sign: { items: [{ message: dice.bytes(8) }] },
      keygen: NEW_KEY,
    }[operation];
  }
}

const beginnings = new Map<string, Promise<Beginning>>();

/**
 * Returns the initial key and disks for a plan. They are created once, and shared by all plans with the same
 * curve, parties, policy and key format.
 */
export function beginningOf(plan: Plan): Promise<Beginning> {
  const name = [plan.curve, plan.parties, formatPolicy(plan.policy), plan.isOld].join(' ');
  const beginning = beginnings.get(name) ?? makeKey({ ...plan, seed: 0, isBrisk: false });
  beginnings.set(name, beginning);
  return beginning;
}

async function makeKey(plan: Plan): Promise<Beginning> {
  const cluster = new Cluster(plan, new Map(), false);
  await cluster.pass(3_000);
  const sharing = plan.isOld
    ? storeOldKey(cluster)
    : (await cluster.carryOut('alice', 'keygen', NEW_KEY)).outcome!.sharing!;
  for (const machine of cluster.machines.values()) machine.kill();
  return {
    sharing,
    disks: new Map(
      [...cluster.machines].map(([self, { disk }]) => [
        self,
        { files: disk.files, log: [], journal: new Map() },
      ]),
    ),
  };
}

/**
 * Stores a key in the format of version 0.1.0. Its sharing id (`shid`) is a hash that cannot be recomputed
 * from the record.
 */
function storeOldKey({ plan: { policy }, world: { dice }, machines }: Cluster): Sharing {
  const { curve } = multiplication;
  const x = curve.randomScalar(dice.bytes);
  const { shares } = share(curve, policy, x, dice.bytes);
  const publicShares = new Map([...shares].map(([party, own]) => [party, curve.multiplyBase(own)]));
  const parts = { curve, policy, epoch: 0, publicKey: curve.multiplyBase(x), publicShares };
  const history = { sid: dice.bytes(32), chainCode: dice.bytes(32), onceWhole: false };
  const sharing = { ...makeSharing(parts, history), history: undefined };
  for (const [party, own] of shares) {
    const { store, keys } = machines.get(party)!.life!.context;
    using made = makeKeyShare(sharing, party, Secret.fromBigint(own, 32));
    store.addSharing(made, 'keygen');
    keys.confirm(sharing);
  }
  return sharing;
}
