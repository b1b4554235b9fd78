/**
 * One party as its operator runs it. It consists of a machine, its settings and backup folder, the service on
 * top of its daemon, and a supervisor that restarts the daemon.
 */
import assert from 'node:assert/strict';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type AssembledService, assembleService } from '#src/apps/serve/assemble-service.js';
import { toHex } from '#src/core/bytes.js';
import { asMpcError, MpcError } from '#src/core/errors.js';
import { recoverShare } from '#src/mpc/backup/backup.js';
import { fingerprint, privateKeyFromPem, type RecipientPrivateKey } from '#src/mpc/backup/recipient.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { APPROVALS_FILE, type ApprovalPolicy } from '#src/policy/policy.js';
import type { CommandName, CommandResult } from '#src/signer/api/schemas.js';
import type { RefreshSchedule } from '#src/signer/daemon/keys/refresh-schedule.js';
import { readConfigurationText } from '#src/signer/party/backups/configuration-copies.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { findConfiguration } from '#src/signer/party/recovery/configuration.js';
import { restoreProhibitions } from '#src/signer/party/recovery/configuration-prohibitions.js';
import { BackupEpochs, withEpochs } from '#src/signer/party/recovery/epochs.js';
import { readBackup } from '#src/signer/party/recovery/files.js';
import { type BackupFolder, readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { recoverOne } from '#src/signer/party/recovery/one-backup.js';
import { recoverInto } from '#src/signer/party/recovery/shares.js';
import { Clients } from '#src/signer/service/clients/clients.js';
import { ClientSession } from '#src/signer/service/clients/session.js';
import { describeStatus } from '#src/signer/service/describe/describe.js';
import { scheduleOf } from '#src/signer/service/scheduled-refresh.js';
import { sha256Of } from '#src/signer/storage/files/content-hash.js';
import { openSaved } from '../../support/backups/configurations.js';
import { Authority } from '../certificates.js';
import { type Deployment, type Disk, type Life, Machine } from '../machine.js';
import { openMultiplication, withoutBackupProofs } from '../stand-ins.js';
import { Chat } from './chat.js';
import type { Cluster } from './cluster.js';
import { originOf, recoveryKeyOf } from './fixtures.js';
import { readWithForgeries, takesForgedScript } from './forgeries.js';
import { Observer } from './observer.js';
import { DAY, SECOND } from './plan.js';

/** A running daemon, with the components that `serve` adds to it. */
export interface Running extends Life, AssembledService {
  readonly schedule: RefreshSchedule;
  /**
   * Returns the session of an API client that may sign with the treasury key, or undefined if the party does
   * not hold that key.
   */
  client(): ClientSession | undefined;
}

const privateKeyOf = (party: string, number: number): RecipientPrivateKey =>
  privateKeyFromPem(Buffer.from(recoveryKeyOf(party, number).privatePem));
const multiplication = openMultiplication(curveByName('secp256k1'));

export class Site {
  readonly machine: Machine;
  readonly backupFolder: string;
  /** True from the loss of the machine until its replacement is ready. */
  isLost = false;
  /** False before the party has joined the cluster, and after it has left. */
  isMember: boolean;
  /** The number of the recovery key that the operator intends to use. */
  newestRecoveryKey = 0;
  /** The approval policy in the last off-site copy. */
  offSitePolicy: string;
  /** Callbacks for the next time that this party passes the gate of a signing. */
  readonly atGate: (() => void)[] = [];
  /** The fingerprints of the recovery keys that have appeared in the settings, indexed by key number. */
  readonly #recoveryKeys: string[] = [];
  /** The number of running commands that prevent the daemon from starting. */
  #locks = 0;
  readonly #cluster: Cluster;
  readonly #deployment: Deployment;
  readonly #observer: Observer;
  readonly #chat: Chat;
  /** False from the loss of the machine until its settings are restored. */
  #hasSettings = true;
  #running: Running | undefined;
  #awaitingStart: (() => void)[] = [];

  constructor(
    readonly name: string,
    cluster: Cluster,
    disk?: Disk,
  ) {
    const { plan, world, wires, folder, authority } = cluster;
    this.#cluster = cluster;
    this.#chat = new Chat(name, cluster);
    this.isMember = name !== plan.newcomer;
    this.offSitePolicy = cluster.agreedPolicy;
    // A newcomer gets its real bundle when it joins.
    const bundle = (this.isMember ? authority : new Authority(plan.parties)).bundleOf(name)!;
    const config = cluster.configOf(bundle);
    this.backupFolder = join(folder, `backups-${name}`);
    this.#deployment = {
      stateFolder: join(folder, name),
      console: originOf(name),
      compute: withoutBackupProofs(world.dice.bytes),
      cluster: config,
      bundle,
      settings: {
        approval: { by: plan.dishonest.includes(name) ? 'auto' : this.isMember ? plan.approval : 'manual' },
        approveAlso: ['reshare', 'delete', 'import'],
        presignatures: plan.presignatures,
        requestTimeoutMillis: DAY,
        keepResultsMillis: 7 * DAY,
        backup: this.#firstBackupSetting(),
      },
      files: () => {
        const { cluster: own, settings } = this.#deployment;
        return {
          cluster: JSON.stringify({ parties: own.parties }),
          knownHosts: null,
          settings: { approval: settings.approval.by },
          omitted: {},
          recoveryKey: settings.backup?.to ? readFileSync(settings.backup.to, 'utf8') : null,
        };
      },
    };
    for (const each of [this.backupFolder, this.#offSiteFolder, this.#deployment.stateFolder])
      mkdirSync(each);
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
          waits: (_machine, _id, over, request) => this.#chat.waits(request, over),
          recording: (event) => this.#chat.recording(event),
          recorded: (_, event) => {
            this.#observer.recorded(event);
            cluster.payer.recorded(name, event);
            if (event.event === 'signing') for (const call of this.atGate.splice(0)) call();
            if (event.event === 'backup')
              cluster.note({
                type: 'backed-up',
                party: name,
                recoveryKey: this.#recoveryKeys.indexOf(event.recipient),
              });
          },
          synced: (events) => {
            for (const event of events)
              if (event.event === 'signing') cluster.note({ type: 'released', party: name, id: event.id });
          },
          heard: (_, from, subject) => {
            world.log(name, `hears ${subject} from ${from}`);
            if (subject === 'decisions') this.#observer.heardDecisions();
          },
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

  /** The approval policy of the running daemon. */
  get policy(): ApprovalPolicy | undefined {
    return this.running?.context.policyApprovals.file.policy;
  }

  async whenRunning(): Promise<Running> {
    while (this.running === undefined)
      await new Promise<void>((resolve) => this.#awaitingStart.push(resolve));
    return this.running;
  }

  start(): void {
    if (this.isLost || !this.isMember || this.#locks > 0) return;
    try {
      this.machine.start();
    } catch (error) {
      this.exit('does not start', error);
    }
  }

  /**
   * Runs a command as the operator. Throws `UNREACHABLE` if the daemon is down, or exits before it answers.
   */
  async command<N extends CommandName>(
    name: N,
    params: object = {},
    client?: string,
    by?: string,
  ): Promise<CommandResult<N>> {
    return await this.call(({ service, end }) =>
      service.run(name, params, { emit: () => {}, signal: end.signal, by, ...(client && { client }) }),
    );
  }

  /**
   * Calls `act` with the running daemon. Throws `UNREACHABLE` if the daemon is down, or exits before `act`
   * finishes.
   */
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

  /**
   * Installs the newest certificate bundle for the next start or reload. Does nothing for a party that has
   * been removed.
   */
  installBundle(): void {
    const bundle = this.#cluster.authority.bundleOf(this.name);
    if (bundle === undefined) return;
    this.#deployment.bundle = bundle;
    this.#deployment.cluster = this.#cluster.configOf(bundle);
  }

  /**
   * Installs only the party's newest certificate. Does nothing if that is from another CA or for another key,
   * because `certs install` refuses it then.
   */
  installCertificate(): void {
    const newest = this.#cluster.authority.bundleOf(this.name);
    const { bundle } = this.#deployment;
    if (newest?.authority === bundle.authority && newest.own.publicKey === bundle.own.publicKey)
      this.#deployment.bundle = { ...bundle, own: newest.own };
  }

  /** Reloads the daemon, or restarts it if the new files need that. */
  async reload(): Promise<void> {
    if (!(await this.call(({ reload }) => reload()))) await this.withoutDaemon(async () => {});
    // A real daemon does its periodic work every second, and so notices a new approval mode.
    this.running?.clock.after(SECOND, () => this.running?.daemon.checkClock());
  }

  /** Stops the daemon, runs a command that locks the state folder, and starts the daemon. */
  async withoutDaemon(command: () => Promise<void>): Promise<void> {
    this.#locks += 1;
    await this.machine.stop();
    // The machine may have been lost in the meantime.
    if (!this.isLost) await command();
    this.#locks -= 1;
    this.start();
  }

  join(): void {
    this.isMember = true;
    this.installBundle();
    this.start();
  }

  leave(): void {
    this.isMember = false;
    this.machine.kill();
  }

  /** Sets the approval mode for the next start or reload. */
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

  /** Where the files of the backup folder are, also while it is not mounted. */
  get backupDisk(): string {
    return existsSync(this.backupFolder) ? this.backupFolder : `${this.backupFolder}.away`;
  }

  mountBackups(isMounted: boolean): void {
    const paths = [this.backupFolder, `${this.backupFolder}.away`];
    const [from, to] = isMounted ? paths.toReversed() : paths;
    if (existsSync(from!)) renameSync(from!, to!);
  }

  /** Simulates `backup setup` with the newest recovery key. */
  async setUpBackups(): Promise<void> {
    const number = this.newestRecoveryKey;
    this.#deployment.settings = { ...this.#deployment.settings, backup: this.#backupSetting(number) };
    await this.reload();
    await this.command('backup-all', { recipient: this.#recoveryKeys[number], folder: this.backupFolder });
  }

  /**
   * Updates the off-site copy of the backup folder and the approval policy. This is skipped unless the plan
   * has a recovery from stale copies, because nothing else reads the copy.
   */
  copyOffSite(): void {
    const isNeeded = this.#cluster.plan.steps.some(({ action }) => action === 'lose-and-restore-stale');
    if (!isNeeded || !existsSync(this.backupFolder)) return;
    rmSync(this.#offSiteFolder, { recursive: true });
    cpSync(this.backupFolder, this.#offSiteFolder, { recursive: true });
    this.offSitePolicy = this.policy?.text ?? this.offSitePolicy;
  }

  lose(hasBackups: boolean, usesCopies = false): void {
    this.mountBackups(true);
    const isCurrent = this.running?.daemon.backups.problems().length === 0;
    this.#observer.lost(hasBackups && readdirSync(this.backupFolder).length > 0, isCurrent, usesCopies);
    this.isLost = true;
    this.#hasSettings = false;
    this.machine.replace();
    this.#chat.lost();
    for (const folder of [this.#deployment.stateFolder, ...(hasBackups ? [] : [this.backupFolder])]) {
      rmSync(folder, { recursive: true });
      mkdirSync(folder);
    }
  }

  /**
   * Puts the operator's own copy of the settings on a replacement machine, unless it has settings. A stale
   * copy dates from the installation, so it names the first recovery key.
   */
  restoreSettings(isStale: boolean): void {
    if (this.#hasSettings) return;
    this.#hasSettings = true;
    const backup = this.#backupSetting(isStale ? 0 : this.newestRecoveryKey);
    this.#deployment.settings = { ...this.#deployment.settings, backup };
  }

  /**
   * Simulates `backup recover FOLDER`. Starts with the newest recovery key, and tries earlier keys as long as
   * some backups remain unrecovered.
   */
  async recoverShares(isStale: boolean, trust?: readonly string[], epoch?: number): Promise<void> {
    const { name: party, machine } = this;
    const folder = isStale ? this.#offSiteFolder : this.backupFolder;
    this.mountBackups(true);
    this.installBundle();
    // Clear pending crashes and disk failures, because they are meant for daemons and not for this command.
    machine.crash = machine.diskFault = undefined;
    const { cluster, compute } = this.#deployment;
    const trusted = trust?.filter((peer) => cluster.parties.some(({ name }) => name === peer));
    const read = await readWithForgeries(folder, party, privateKeyOf(party, this.newestRecoveryKey));
    const named = read.keys.filter(
      ({ keyId }) => epoch !== undefined && new BackupEpochs([folder], party).read(keyId, epoch).length > 0,
    );
    const whole =
      epoch === undefined
        ? read
        : withEpochs(folder, party, read, new Map(named.map(({ keyId }) => [keyId, epoch])));
    const found = whole.keys.length === 0 ? whole : await this.#restoreConfiguration(folder, whole, read);
    for (let number = this.newestRecoveryKey; number >= 0 && found.keys.length > 0; number -= 1) {
      using store = machine.openStore();
      const { signal } = new AbortController();
      const job = { found, key: privateKeyOf(party, number), signal, compute, tell: () => {} };
      const outcome = await recoverInto(store, cluster, job, trusted);
      this.#cluster.world.log(party, `recovers: ${JSON.stringify(outcome)}`);
      if (outcome.recovered.length > 0)
        this.#cluster.note({ type: 'recovered', party, recoveryKey: number, isStale });
      if (outcome.left.length === 0) return;
    }
  }

  /** Simulates `backup recover FOLDER --trust PEERS` with the folder of each peer. */
  async recoverFromCopies(): Promise<void> {
    const { name: party, machine } = this;
    this.installBundle();
    machine.crash = machine.diskFault = undefined;
    const { cluster, compute } = this.#deployment;
    const peers = this.#cluster.sites.filter((site) => site !== this);
    const trusted = peers.map(({ name }) => name);
    const recoveryKey = this.newestRecoveryKey;
    for (const { backupDisk } of peers) {
      const found = readBackupFolder(backupDisk, party);
      using store = machine.openStore();
      const { signal } = new AbortController();
      const job = { found, key: privateKeyOf(party, recoveryKey), signal, compute, tell: () => {} };
      const outcome = await recoverInto(store, cluster, job, trusted);
      this.#cluster.world.log(party, `recovers: ${JSON.stringify(outcome)}`);
      // A peer that has missed the confirmation of a new key takes it for unfinished. The operator has seen
      // that key, and names its file, as the command advises.
      for (const { file, keyId } of outcome.skipped) {
        const isSeen = this.#cluster.trace.last('confirmed', { key: keyId ?? '' }) !== undefined;
        if (!isSeen || !file.endsWith('.backup') || store.find(keyId!).length > 0) continue;
        const backup = readBackup(file);
        using share = recoverShare(backup, job.key);
        const opened = { file, backup, share, manifest: undefined, newer: undefined, isSingle: true };
        await recoverOne(
          store,
          cluster,
          { opened, others: [], trust: trusted, warn() {}, checkRecoveryKey() {} },
          NO_LOG,
        );
      }
      for (const { sharing } of store.list().flatMap(({ sharings }) => sharings))
        this.#cluster.note({ type: 'from-copy', party, sharing: toHex(sharing.shid) });
      if (outcome.recovered.length > 0)
        this.#cluster.note({ type: 'recovered', party, recoveryKey, isStale: false });
    }
  }

  async confirmAttributes(key: string, terms: object): Promise<void> {
    this.#observer.isConfirming = true;
    try {
      await this.command('confirm-terms', { key, terms });
    } finally {
      this.#observer.isConfirming = false;
    }
  }

  get hasPolicyFile(): boolean {
    return this.machine.disk.files.has(APPROVALS_FILE);
  }

  /**
   * Restores the prohibitions from the folder, and the settings and the approval policy if they are missing.
   * Returns what is left to recover.
   */
  async #restoreConfiguration(
    folder: string,
    found: BackupFolder,
    read: BackupFolder,
  ): Promise<BackupFolder> {
    const { name: party, machine } = this;
    const first = findConfiguration(folder, party, found);
    const saved =
      first.state === 'unvouched' ? findConfiguration(folder, party, vouchingIn(found, first.file)) : first;
    let opened = await openSaved(saved, party, read, privateKeyOf(party, this.newestRecoveryKey));
    for (let number = this.newestRecoveryKey - 1; number >= 0 && opened.state === 'locked'; number -= 1)
      opened = await openSaved(saved, party, read, privateKeyOf(party, number));
    if (opened.state !== 'opened') {
      if (this.isLost)
        this.#cluster.note({ type: 'configured', party, policy: undefined, failure: opened.reason });
      return found;
    }
    assert.ok(saved.state === 'valid');
    const { configuration, facts } = opened;
    if (this.isLost)
      this.#cluster.note({
        type: 'configured',
        party,
        policy: facts.policyHash,
        failure: undefined,
        takesScript: takesForgedScript(folder, saved, configuration),
      });
    using store = machine.openStore();
    using journal = machine.openJournal(store);
    restoreProhibitions(store, journal, configuration.prohibitions, NO_LOG);
    if (!this.hasPolicyFile && configuration.approvalPolicy !== null)
      this.installPolicy(configuration.approvalPolicy);
    if (!this.#hasSettings)
      this.#deployment.settings = {
        ...this.#deployment.settings,
        approval: { by: facts.approval as 'policy' | 'auto' | 'manual' },
        backup: this.#backupSetting(this.#recoveryKeys.indexOf(facts.recoveryKey!)),
      };
    this.#hasSettings = true;
    // The operator puts back the files that they have moved away, and repeats the command.
    return saved === first ? saved.found : found;
  }

  get #offSiteFolder(): string {
    return `${this.backupFolder}.off-site`;
  }

  #firstBackupSetting(): Deployment['settings']['backup'] {
    const setting = this.#cluster.plan.backupSettings?.[this.name];
    if (setting === 'none') return { to: null, folder: this.backupFolder };
    return setting === 'undecided' ? undefined : this.#backupSetting(0);
  }

  #backupSetting(number: number): Deployment['settings']['backup'] {
    const to = join(this.#cluster.folder, `recovery-${this.name}-${number}.pem`);
    if (!existsSync(to)) writeFileSync(to, recoveryKeyOf(this.name, number).publicPem);
    this.#recoveryKeys[number] ??= fingerprint(privateKeyOf(this.name, number).recipient);
    return { to, folder: this.backupFolder };
  }

  #serve(life: Life): void {
    const { context, daemon, clock, waiting, end } = life;
    this.#chat.started(life);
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
    const shared: AssembledService = assembleService({
      context,
      daemon,
      approvals: waiting,
      clients,
      status: async () => describeStatus({ ...about, schedule }),
    });
    const schedule = scheduleOf(shared.service, (reason) =>
      this.#cluster.world.log(this.name, `warns: ${reason}`),
    );
    const client = (): ClientSession | undefined => {
      const [first] = clients.describe();
      return first && new ClientSession(shared, clients.withId(first.accessKeyId)!);
    };
    this.#running = { ...life, ...shared, schedule, client };
    this.#cluster.payer.started(this.name, this.#running);
    this.#observer.started();
    schedule.start();
    for (const resume of this.#awaitingStart.splice(0)) resume();
  }

  /**
   * Simulates a fatal error: the daemon sends its last answers and exits. Its supervisor restarts it, unless
   * the run's failure phase is over.
   */
  exit(how: string, cause: unknown): void {
    const { world } = this.#cluster;
    const { code, message } = asMpcError(cause);
    world.log(this.name, `${how}: ${message}`);
    if (!message.includes('EIO'))
      this.#cluster.note({ type: 'broke', party: this.name, reason: `${how}: ${code}: ${message}` });
    this.#chat.exited();
    world.after(0, () => this.machine.kill());
    if (!this.#cluster.isRepaired) world.after(10 * SECOND, () => this.start());
  }
}

/** The error for a caller that gets no answer because the daemon is down. */
export class Disconnected extends MpcError {
  constructor() {
    super('UNREACHABLE', 'the daemon is down');
  }
}

/** Returns the folder after its operator has moved away the keys that do not vouch for the configuration. */
function vouchingIn(found: BackupFolder, file: string): BackupFolder {
  const hash = sha256Of(readConfigurationText(file));
  return { ...found, keys: found.keys.filter(({ manifest }) => manifest?.configurations?.includes(hash)) };
}
