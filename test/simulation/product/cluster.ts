/** The parties of one history, and the trace of what is observed of them. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ClusterConfig } from '#src/config/cluster.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import type { Disk } from '../machine.js';
import { clusterOf } from '../scenario.js';
import { Wires, World } from '../world.js';
import { Endpoint } from './chain/endpoint.js';
import { RECOVERY_KEY } from './fixtures.js';
import { type Message, type Observation, Trace } from './model/trace.js';
import { type Plan, SHAPES } from './plan.js';
import { Site } from './site.js';

/** Parties that have created their keys and backed them up. */
export interface Snapshot {
  /** By the first name of the key. */
  readonly keyIds: ReadonlyMap<string, string>;
  readonly disks: ReadonlyMap<string, Disk>;
}

export class Cluster implements Disposable {
  readonly world: World;
  readonly wires: Wires;
  readonly trace: Trace;
  readonly config: ClusterConfig;
  readonly sites: readonly Site[];
  /** The JSON-RPC endpoint of one party, and the chain behind it. */
  readonly endpoint: Endpoint;
  /** A temporary folder, which has the backup folders. */
  readonly folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-simulation-'));
  /** The messages that callers have made, by their SHA-256. */
  readonly messages = new Map<string, Message>();
  /** Whether all faults have stopped. */
  isRepaired = false;
  readonly #removeFolder = (): void => rmSync(this.folder, { recursive: true });
  readonly #keyIds: ReadonlyMap<string, string>;

  constructor(
    readonly plan: Plan,
    snapshot?: Snapshot,
    told = false,
  ) {
    const { seed, parties, shape, latency } = plan;
    process.once('exit', this.#removeFolder);
    this.world = new World(seed, { told, waitsForYields: true });
    this.wires = new Wires(this.world, parties);
    this.wires.delay = latency;
    this.wires.roundTrip = 2 * (latency ?? 0);
    this.trace = new Trace(plan);
    this.config = {
      ...clusterOf(parties, parsePolicy(SHAPES[shape].policy, parties, true), 'Ed25519'),
      tokens: [],
    };
    this.#keyIds = snapshot?.keyIds ?? new Map();
    writeFileSync(join(this.folder, 'recovery.pem'), RECOVERY_KEY.publicPem);
    this.endpoint = new Endpoint(this);
    this.sites = parties.map((name) => new Site(name, this, snapshot?.disks.get(name)));
  }

  at(party: string): Site {
    return this.sites.find(({ name }) => name === party)!;
  }

  idOf(key: string): string {
    return this.#keyIds.get(key) ?? key;
  }

  /** How the trace names a key: by its first name, or else by its id. */
  nameOf(keyId: string): string {
    return [...this.#keyIds].find(([, id]) => id === keyId)?.[0] ?? keyId;
  }

  /** The text of the approval policy that has last come into force among the honest parties. */
  newestPolicy(): string {
    const files = new Map(this.trace.honest('policy').map(({ hash, file }) => [hash, file]));
    return JSON.stringify([...files.values()].at(-1));
  }

  note(observation: Observation): void {
    const { type, party, ...fields } = observation;
    if (type === 'broke' && !this.isRepaired && !this.trace.isHonest(party)) return;
    this.trace.add(observation, this.world.time);
    this.world.tell(party, () => `* ${type} ${JSON.stringify({ ...fields, file: undefined })}`);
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
    for (const { machine } of this.sites) machine.kill();
    process.off('exit', this.#removeFolder);
    this.#removeFolder();
  }
}
