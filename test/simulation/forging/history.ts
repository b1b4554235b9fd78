/** Lets a plan happen among real daemons with real key stores and sessions. */
import { equalBytes, Secret } from '#src/core/bytes.js';
import type { Clock } from '#src/core/clock.js';
import { asMpcError, MpcError, type PartyName } from '#src/core/errors.js';
import { formatPolicy, leaves, parsePolicy } from '#src/crypto/access/policy.js';
import { share } from '#src/crypto/access/sharing.js';
import { approvalOf } from '#src/daemon/approvals/approval.js';
import type { Approval } from '#src/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/daemon/approvals/manual-approvals.js';
import type { OperationOutcome } from '#src/party/operation.js';
import { type OperationRequest, operationOf, type ParamsOf } from '#src/party/operations/table.js';
import { makeKeyShare, makeSharing, printId, type Sharing } from '#src/protocol/key-share.js';
import type { StoredKey } from '#src/storage/keystore/keystore.js';
import { shareFile } from '#src/storage/keystore/manifest.js';
import { type Disk, Machine, OPERATION_MILLIS } from '../machine.js';
import { clusterOf, multiplication } from '../scenario.js';
import { RoundWatch } from '../watch-rounds.js';
import { Dice, type Sent, Wires, World } from '../world.js';
import { DishonestParty } from './dishonest-party.js';
import type { OperationName, Plan, Step } from './plan.js';

/** A user gives a request up after so long. */
const PATIENCE_MILLIS = 2 * OPERATION_MILLIS;

/**
 * A party that has held a key for long must wait before it gets the key alone again:
 * src/daemon/requests/key-lock.ts.
 */
const REST_MILLIS = 40 * OPERATION_MILLIS;

const NEW_KEY: ParamsOf<'keygen'> = { kinds: ['bytes'] };

/** What became of a user's request. */
export interface Asked {
  outcome?: OperationOutcome;
  error?: MpcError;
}

/** A key, and the disks of its cluster. */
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
  /** What must not happen at an honest party. */
  readonly faults: string[] = [];
  /** What each party has approved or asked for. */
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

  /** A user of `party` asks. The result is filled in when the request ends. */
  ask(party: PartyName, operation: OperationName, order: object): Asked {
    const asked: Asked = {};
    const { life } = this.machines.get(party)!;
    if (life === undefined) return asked;
    const user = new AbortController();
    this.world.after(PATIENCE_MILLIS, () => user.abort(new MpcError('INTERRUPTED', 'the user has gone')));
    const carryOut = async (): Promise<OperationOutcome> => {
      const content = operationOf(operation).requestOf(order as never, life.context);
      this.approved.get(party)!.push(content);
      return await life.daemon.ask(content, { emit: () => {}, signal: user.signal });
    };
    this.world.tell(party, `is asked to ${operation}`);
    carryOut().then(
      (outcome) => {
        asked.outcome = outcome;
        this.world.tell(party, `${operation} is done`);
      },
      (cause: unknown) => {
        // Whoever asked a machine that has ended learns nothing.
        if (life.end.signal.aborted) return;
        asked.error = asMpcError(cause);
        this.world.tell(party, `${operation} fails: ${asked.error.message}`);
        // The liar checks no share, so its own daemon cannot explain a wrong signature.
        if (asked.error.code === 'BUG' && party !== this.plan.liar)
          this.faults.push(`${party} reports a bug: ${asked.error.stack}`);
      },
    );
    return asked;
  }

  /** The same, and waits for the end. */
  async carryOut(...request: Parameters<Cluster['ask']>): Promise<Asked> {
    const asked = this.ask(...request);
    await this.pass(REST_MILLIS);
    return asked;
  }

  /** The policy with the party that holds no share yet, if there is one. */
  get widerPolicy(): object | undefined {
    const { parties, policy } = this.plan;
    return leaves(policy).length < parties.length ? { threshold: 2, of: parties } : undefined;
  }

  /** Approves as `auto` does, and what people would approve. */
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
   * People read who holds the key afterwards, and who is said to be lost. They compare no epoch and no hash.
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
  /** The sharing with which the history begins. */
  readonly first: Sharing;
  /** All chain codes that honest parties have had in force. */
  readonly chainCodes: Uint8Array[] = [];
  /** Shares that honest parties have erased before the audit log on their disks told of it. */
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
   * A share counts once its party has said anything while it held the share. A crash may leave a file that
   * never was one.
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

  /** Lets the steps happen. Then the liar goes away for good, and everything comes to rest. */
  async play(): Promise<void> {
    const machine = this.machines.get(this.plan.liar)!;
    await this.pass(3_000);
    if (this.plan.isBrisk) await this.#warmUp();
    for (const step of this.plan.steps) {
      this.world.tell('plan', () => JSON.stringify(step).replaceAll('"', ''));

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
    this.world.tell(machine.self, 'goes away for good');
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
        const order = { key: printId(this.first.keyId), ...this.#orderOf(step.operation, dice) };
        // Only the liar's daemon gives a request a head start.
        const isByDaemon = this.plan.isBrisk && step.operation === 'sign' && !step.isForged;
        if (isByDaemon && dice.oneIn(6)) this.#rush(step.party, order);
        else if (step.party === liar && !isByDaemon)
          this.#askAsLiar(step.operation, order, step.isForged).catch(() => {});
        else this.ask(step.party, step.operation, order);
        return await this.pass(step.overlaps ? dice.pick([100, 17_100]) : REST_MILLIS);
      }
    }
  }

  /** Two requests for more signatures than one refill makes. */
  #rush(party: PartyName, order: object): void {
    const item = () => ({ message: this.world.dice.bytes(8) });
    for (let i = 0; i < 2; i += 1)
      this.ask(party, 'sign', { ...order, items: Array.from({ length: 40 }, item) });
  }

  /** Rejects when the liar's own state does not let it go on. */
  async #askAsLiar(operation: OperationName, order: object, isForged: boolean): Promise<void> {
    const { context } = this.machines.get(this.plan.liar)!.life!;
    await this.liar.ask(operationOf(operation).requestOf(order as never, context), isForged);
  }

  #orderOf(operation: OperationName, dice: Dice): object {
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

/** The key of a plan, made once for all plans of its kind. */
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

/** Stores a key as version 0.1.0 left it. Its shid is a hash that cannot be computed from the record. */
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
