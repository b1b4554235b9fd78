/** One party as its operator runs it: a machine, its settings and backup folder, the service on its daemon, and a supervisor. */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { APPROVALS_FILE } from '#src/approvals/policy.js';
import { readBackupFolder } from '#src/cli/actions/backup-folder.js';
import { recoverInto } from '#src/cli/actions/backup-recover-all.js';
import { asMpcError, MpcError } from '#src/core/errors.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import type { RefreshSchedule } from '#src/daemon/keys/refresh-schedule.js';
import { privateKeyFromPem } from '#src/protocol/backup/recipient.js';
import { Clients } from '#src/service/clients/clients.js';
import { Announcements, ClientRequests } from '#src/service/clients/requests.js';
import { ClientSession } from '#src/service/clients/session.js';
import { describeStatus } from '#src/service/describe.js';
import { scheduleOf } from '#src/service/scheduled-refresh.js';
import type { CommandName, CommandResult } from '#src/service/schemas.js';
import { Service } from '#src/service/service.js';
import { type Deployment, type Disk, type Life, Machine } from '../machine.js';
import { openMultiplication, withoutBackupProofs } from '../stand-ins.js';
import type { Cluster } from './cluster.js';
import { originOf, RECOVERY_KEY } from './fixtures.js';
import { Observer } from './observer.js';
import { DAY, SECOND } from './plan.js';

/** A daemon with what `serve` puts around it. */
export interface Running extends Life {
  readonly requests: ClientRequests;
  readonly announcements: Announcements;
  readonly service: Service;
  readonly schedule: RefreshSchedule;
  /** An application that may sign with the treasury. Undefined where the party does not hold that key. */
  client(): ClientSession | undefined;
}

const recoveryKey = privateKeyFromPem(Buffer.from(RECOVERY_KEY.privatePem));
const multiplication = openMultiplication(curveByName('secp256k1'));

export class Site {
  readonly machine: Machine;
  readonly backupFolder: string;
  /** Set from the loss of the machine until its replacement is ready. */
  isLost = false;
  readonly #cluster: Cluster;
  readonly #deployment: Deployment;
  readonly #observer: Observer;
  #running: Running | undefined;
  #awaitingStart: (() => void)[] = [];

  constructor(
    readonly name: string,
    cluster: Cluster,
    disk?: Disk,
  ) {
    const { plan, world, wires, folder, config } = cluster;
    this.#cluster = cluster;
    this.backupFolder = join(folder, `backups-${name}`);
    this.#deployment = {
      stateFolder: join(folder, name),
      console: originOf(name),
      compute: withoutBackupProofs(world.dice.bytes),
      settings: {
        approval: { by: plan.dishonest.includes(name) ? 'auto' : plan.approval },
        approveAlso: ['reshare', 'delete'],
        presignatures: plan.presignatures,
        requestTimeoutMillis: DAY,
        keepResultsMillis: 7 * DAY,
        backup: { to: join(folder, 'recovery.pem'), folder: this.backupFolder },
      },
    };
    for (const each of [this.backupFolder, this.#deployment.stateFolder]) mkdirSync(each);
    this.machine = new Machine(
      {
        self: name,
        cluster: config,
        world,
        wires,
        multiplication,
        deployment: this.#deployment,
        presignatures: plan.presignatures,
        hasRealSessions: plan.hasRealSessions,
        syncMillis: plan.latency === undefined ? 20 : 1,
        watcher: {
          started: (_, life) => this.#serve(life),
          recorded: (_, event) => {
            this.#observer.recorded(event);
            cluster.endpoint.recorded(name, event);
          },
          heard: (_, from, subject) => world.tell(name, `hears ${subject} from ${from}`),
        },
        fatal: (_, error) => this.exit('ends', error),
      },
      disk,
    );
    this.#observer = new Observer(this.machine, cluster);
  }

  get running(): Running | undefined {
    return this.#running?.end.signal.aborted ? undefined : this.#running;
  }

  async whenRunning(): Promise<Running> {
    while (this.running === undefined)
      await new Promise<void>((resolve) => this.#awaitingStart.push(resolve));
    return this.running;
  }

  start(): void {
    if (this.isLost) return;
    try {
      this.machine.start();
    } catch (error) {
      this.exit('does not start', error);
    }
  }

  /** Runs a command as the operator. Throws `UNREACHABLE` if the daemon is down, or ends before its answer. */
  async command<N extends CommandName>(name: N, order: object = {}): Promise<CommandResult<N>> {
    return await this.call(({ service, end }) =>
      service.run(name, order, { emit: () => {}, signal: end.signal }),
    );
  }

  /** The same for any call. */
  async call<T>(act: (running: Running) => T | Promise<T>): Promise<T> {
    const { running } = this;
    if (running === undefined) throw new Disconnected();
    let disconnect = (): void => {};
    try {
      return await new Promise<T>((resolve, reject) => {
        disconnect = () => reject(new Disconnected());
        running.end.signal.addEventListener('abort', disconnect);
        Promise.resolve(act(running)).then(resolve, reject);
      });
    } finally {
      running.end.signal.removeEventListener('abort', disconnect);
      this.#observer.look();
    }
  }

  /** Sets the approval mode for the next start. */
  approveBy(by: 'policy' | 'auto'): void {
    this.#deployment.settings = { ...this.#deployment.settings, approval: { by } };
  }

  /** Sets or removes `refreshEvery`, and reloads the daemon. */
  refreshEvery(millis: number | undefined): void {
    const { refreshEveryMillis: _, ...others } = this.#deployment.settings;
    this.#deployment.settings = millis === undefined ? others : { ...others, refreshEveryMillis: millis };
    if (this.running === undefined) return;
    this.running.context.settings = this.#deployment.settings;
    this.running.schedule.start();
  }

  installPolicy(text: string): void {
    this.machine.disk.files.set(APPROVALS_FILE, new TextEncoder().encode(text));
  }

  mountBackups(isMounted: boolean): void {
    const paths = [this.backupFolder, `${this.backupFolder}.away`];
    const [from, to] = isMounted ? paths.toReversed() : paths;
    if (existsSync(from!)) renameSync(from!, to!);
  }

  lose(hasBackups: boolean): void {
    this.mountBackups(true);
    this.#observer.lost(hasBackups && readdirSync(this.backupFolder).length > 0);
    this.isLost = true;
    this.machine.replace();
    for (const folder of [this.#deployment.stateFolder, ...(hasBackups ? [] : [this.backupFolder])]) {
      rmSync(folder, { recursive: true });
      mkdirSync(folder);
    }
  }

  /** Sets up the new machine as docs/operate/recovery.md says: `backup recover FOLDER`, a copy of the approval policy, and `serve`. */
  async recover(policy: string, trust?: readonly string[]): Promise<void> {
    const folder = this.backupFolder;
    this.mountBackups(true);
    const found = readBackupFolder(folder, this.name);
    if (found.keys.length > 0) {
      using store = this.machine.openStore();
      const job = { folder, found, key: recoveryKey, signal: new AbortController().signal, tell: () => {} };
      const outcome = await recoverInto(store, this.#cluster.config, job, trust);
      this.#cluster.world.tell(this.name, `recovers: ${JSON.stringify(outcome)}`);
    }
    this.installPolicy(policy);
    this.isLost = false;
    this.start();
  }

  #serve(life: Life): void {
    const { context, daemon, clock, waiting, end } = life;
    const clients = new Clients(context.store);
    end.signal.addEventListener('abort', () => clients[Symbol.dispose]());
    const party = {
      certificateExpires: new Date(2e12),
      peerFacts: (peer: string) => ({
        up: context.isUp(peer),
        problem: undefined,
        roundTripMillis: undefined,
        connectedSince: undefined,
        certificate: undefined,
      }),
    };
    const about = {
      context,
      daemon,
      party,
      version: '0.0.0',
      since: clock.now(),
      approval: this.#deployment.settings.approval.by,
    };
    const service: Service = new Service({
      context,
      daemon,
      approvals: waiting,
      clients,
      status: async () => describeStatus({ ...about, schedule }),
    });
    const schedule = scheduleOf(service, (reason) => this.#cluster.world.tell(this.name, `warns: ${reason}`));
    const shared = { service, requests: new ClientRequests(clock), announcements: new Announcements(clock) };
    const client = (): ClientSession | undefined => {
      const [first] = clients.describe();
      return first && new ClientSession(shared, clients.withId(first.accessKeyId)!);
    };
    this.#running = { ...life, ...shared, schedule, client };
    this.#cluster.endpoint.started(this.name, this.#running);
    this.#observer.started();
    schedule.start();
    for (const resume of this.#awaitingStart.splice(0)) resume();
  }

  /** The daemon sends its last answers and exits. Its supervisor starts it again, unless all faults have stopped. */
  exit(how: string, cause: unknown): void {
    const { world } = this.#cluster;
    const { code, message } = asMpcError(cause);
    world.tell(this.name, `${how}: ${message}`);
    if (!message.includes('EIO'))
      this.#cluster.note({ type: 'broke', party: this.name, reason: `${how}: ${code}: ${message}` });
    world.after(0, () => this.machine.kill());
    if (!this.#cluster.isRepaired) world.after(10 * SECOND, () => this.start());
  }
}

/** The caller gets no answer. */
export class Disconnected extends MpcError {
  constructor() {
    super('UNREACHABLE', 'the daemon is down');
  }
}
