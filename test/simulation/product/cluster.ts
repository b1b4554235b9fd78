/** The simulated cluster of one run: its parties, and the trace of observations about them. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { allOf, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { Authority, type Bundle } from '../certificates.js';
import type { Disk } from '../machine.js';
import { clusterOf } from '../scenario.js';
import { Wires, World } from '../world.js';
import { BackupWatch } from './backup-watch.js';
import { Endpoint } from './chain/endpoint.js';
import { firstPolicy } from './fixtures.js';
import { Invoices } from './invoices/invoices.js';
import { noteAdmissions } from './locks.js';
import { type Message, type Observation, Trace } from './model/trace.js';
import { foundersOf, PARTIES, type Plan, SHAPES } from './plan.js';
import { Site } from './site.js';

/** The state of the parties after they have created their keys and backed them up. */
export interface Snapshot {
  /** The key ids, keyed by each key's original name. */
  readonly keyIds: ReadonlyMap<string, string>;
  readonly disks: ReadonlyMap<string, Disk>;
  /** The backups that the parties keep for their peers, by their paths in {@link Cluster.folder}. */
  readonly copies: ReadonlyMap<string, string>;
}

/** If a message takes this long, a question and its answer may take two seconds. */
const SLOW_MILLIS = 900;

export class Cluster implements Disposable {
  readonly world: World;
  readonly wires: Wires;
  readonly trace: Trace;
  /** The JSON-RPC endpoint of one party, and the chain behind it. */
  readonly endpoint: Endpoint;
  readonly invoices: Invoices;
  readonly authority: Authority;
  readonly backups: BackupWatch = new BackupWatch(this);
  /** All parties, including those that have not joined yet or have left. */
  readonly allSites: readonly Site[];
  /**
   * The text of the approval policy that the parties should have. This is the newest policy among the honest
   * parties, unless all operators have reverted to another one.
   */
  agreedPolicy: string;
  /** The texts of all approval policies that have been in force, or were installed by mistake. */
  readonly knownPolicies = new Set<string>();
  /** A temporary folder that contains the backup folders. */
  readonly folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-simulation-'));
  /** The messages that callers have created, keyed by their SHA-256 hash. */
  readonly messages = new Map<string, Message>();
  /** Whether all simulated failures have stopped. */
  isRepaired = false;
  readonly #removeFolder = (): void => rmSync(this.folder, { recursive: true });
  readonly #keyIds: ReadonlyMap<string, string>;

  constructor(
    readonly plan: Plan,
    snapshot?: Snapshot,
    told = false,
  ) {
    const { seed, parties, latency } = plan;
    process.once('exit', this.#removeFolder);
    this.world = new World(seed, { told, waitsForYields: true });
    this.wires = new Wires(this.world, parties);
    this.wires.delay = latency;
    this.wires.roundTrip = 2 * (latency ?? 0);
    this.trace = new Trace(plan);
    this.wires.linked = (one, other, isUp) => {
      const [party, peer] = one < other ? [one, other] : [other, one];
      this.note({ type: 'link', party, peer, isUp });
      if (isUp) noteAdmissions(this, party, peer);
    };
    this.wires.travelling = (from, to, millis) => {
      if (millis >= SLOW_MILLIS) this.noteSlow(from, millis, to);
    };
    this.authority = new Authority(foundersOf(plan));
    this.agreedPolicy = firstPolicy(plan);
    this.#keyIds = snapshot?.keyIds ?? new Map();
    this.endpoint = new Endpoint(this);
    this.invoices = new Invoices(this);
    this.allSites = parties.map((name) => new Site(name, this, snapshot?.disks.get(name)));
    for (const [path, text] of snapshot?.copies ?? []) {
      mkdirSync(dirname(join(this.folder, path)), { recursive: true });
      writeFileSync(join(this.folder, path), text);
    }
  }

  /** The parties that have joined, and have not been shut down permanently. */
  get sites(): readonly Site[] {
    return this.allSites.filter(({ isMember }) => isMember);
  }

  /**
   * Returns the cluster configuration for a bundle. If one of the original holders has left, the signing
   * policy for new keys requires all parties.
   */
  configOf(bundle: Bundle): ClusterConfig {
    const { holders, policy } = SHAPES[this.plan.shape];
    const parties = bundle.parties.map(({ name }) => name);
    const hasHolders = PARTIES.slice(0, holders).every((party) => parties.includes(party));
    const config = clusterOf(
      parties,
      hasHolders ? parsePolicy(policy, parties, true) : allOf(parties),
      'Ed25519',
    );
    const pinned = config.parties.map((party) => ({
      ...party,
      publicKey: bundle.parties.find(({ name }) => name === party.name)!.publicKey,
    }));
    return { ...config, parties: pinned, path: join(this.folder, 'cluster.json'), tokens: [] };
  }

  /** What makes the payments of this run. */
  get payer(): Pick<Endpoint, 'started' | 'recorded'> {
    return this.plan.paysInvoices ? this.invoices : this.endpoint;
  }

  at(party: string): Site {
    return this.allSites.find(({ name }) => name === party)!;
  }

  idOf(key: string): string {
    return this.#keyIds.get(key) ?? key;
  }

  /**
   * Returns the key's name in the trace: its original name if it is one of the initial keys, and otherwise
   * its id.
   */
  nameOf(keyId: string): string {
    return [...this.#keyIds].find(([, id]) => id === keyId)?.[0] ?? keyId;
  }

  note(observation: Observation): void {
    const { type, party, ...fields } = observation;
    if (type === 'broke' && !this.isRepaired && !this.trace.isHonest(party)) return;
    this.trace.add(observation, this.world.time);
    if (type === 'policy' && this.trace.isHonest(party)) {
      const text = JSON.stringify(observation.file);
      if (!this.knownPolicies.has(text)) this.agreedPolicy = text;
      this.knownPolicies.add(text);
    }
    this.world.log(party, () => `* ${type} ${JSON.stringify({ ...fields, file: undefined })}`);
  }

  /** Notes that the party is slow to answer for `millis`, unless the trace already says so. */
  noteSlow(party: string, millis: number, peer?: string): void {
    const until = this.world.time + millis;
    if ((this.trace.last('slow', { party, peer })?.until ?? 0) < until)
      this.note({ type: 'slow', party, peer, until: until + SLOW_MILLIS });
  }

  /** Lets simulated time pass until `work` is done. */
  async run<T>(work: Promise<T>): Promise<T> {
    let isOver = false;
    const over = (): void => {
      isOver = true;
    };
    work.then(over, over);
    await this.world.run(undefined, () => isOver);
    if (!isOver) throw new Error(`seed ${this.plan.seed} waits for something that cannot happen`);
    return await work;
  }

  [Symbol.dispose](): void {
    for (const { machine } of this.allSites) machine.kill();
    process.off('exit', this.#removeFolder);
    this.#removeFolder();
  }
}
