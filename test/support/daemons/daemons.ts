/** Daemons in memory: parties with key stores and audit logs on disk, over a network in memory. */
import '../network/openapi.js';
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as turn } from 'node:timers/promises';
import type { BackupSettings } from '#src/config/settings.js';
import { randomBytes, toHex } from '#src/core/bytes.js';
import { type Clock, systemClock } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { messageDigest } from '#src/crypto/curve/digest.js';
import { isEcdsa } from '#src/crypto/curve/names.js';
import type { Approval } from '#src/daemon/approvals/approval-request.js';
import { ManualApprovals, type WaitListener } from '#src/daemon/approvals/manual-approvals.js';
import { assemble, recordsForInterruptedRequests } from '#src/daemon/assemble.js';
import type { DaemonContext } from '#src/daemon/context.js';
import type { Daemon } from '#src/daemon/daemon.js';
import { Recorder } from '#src/daemon/recorder.js';
import type { RequestCaller } from '#src/daemon/requests/own-request.js';
import type { TransportLogger } from '#src/network/log.js';
import type { PartyEvent } from '#src/party/events.js';
import type { OperationOutcome, PresignatureTarget } from '#src/party/operation.js';
import type { SignRequest } from '#src/party/operations/sign.js';
import type { OperationRequest } from '#src/party/operations/table.js';
import { newNonce } from '#src/party/request-fields.js';
import type { Sharing } from '#src/protocol/key-share.js';
import { noMultiplication } from '#src/protocol/multiplication/none.js';
import { Clients } from '#src/service/clients/clients.js';
import { AUDIT_FILE, AuditLog } from '#src/storage/audit/log.js';
import { FORMAT_VERSION } from '#src/storage/audit/record.js';
import { verifyLogs } from '#src/storage/audit/verify.js';
import { folderOnDisk } from '#src/storage/files/folder.js';
import { growingFolderOnDisk } from '#src/storage/files/growing-folder.js';
import { Journal } from '#src/storage/journal/journal.js';
import type { Keystore } from '#src/storage/keystore/keystore.js';
import type { SigningDetails } from '../../../src/party/gate.js';
import { type Intercept, MemoryCluster, testParty, valuesOf } from '../protocol/memory-network.js';
import { assertSignature } from '../protocol/signatures.js';
import { settled } from '../settled.js';
import { Homes, itemOf } from '../storage/stores.js';
import { until } from '../until.js';
import { testIdentity } from './identity.js';

export interface TestDaemon {
  readonly self: PartyName;
  readonly daemon: Daemon;
  readonly context: DaemonContext;
  readonly keystore: Keystore;
  readonly clients: Clients;
  /** Requests that wait for people, where the approval policy decides. */
  readonly waiting: ManualApprovals;
  readonly audit: AuditLog;
  readonly journal: Journal;
  /** What it has told its user, and why it could not go on. */
  readonly events: PartyEvent[];
  readonly faults: MpcError[];
  readonly end: AbortController;
}

export interface DaemonSettings {
  /** Default: approves everything. */
  readonly approval?: Approval;
  /** Default: none. */
  readonly presignatures?: number;
  readonly requestTimeoutMillis?: number;
  /**
   * Whether the daemon takes up the lasting requests of its journal, as `serve` does. Default: the test takes
   * them up.
   */
  readonly resumes?: boolean;
  /** Default: seven days. */
  readonly keepResultsMillis?: number;
  /** Default: the system's. */
  readonly clock?: Clock | undefined;
  /** Told the reason of each warning. */
  readonly warned?: (reason: string) => void;
  /** An approval policy to install. Where there is one, it decides in place of `approval`. */
  readonly policy?: string;
  /** Whether the audit log records notes and facts. */
  readonly facts?: boolean;
  /** Default: refreshed shares are backed up nowhere. */
  readonly backup?: BackupSettings;
  readonly refreshEveryMillis?: number;
  /** Told of each request that begins to wait for people. */
  readonly waits?: WaitListener;
  /** A party that the cluster file of this daemon does not list. */
  readonly without?: PartyName;
}

const silent: TransportLogger = { debug() {}, info() {}, warn() {}, error() {} };

export const always: Approval = async () => ({ decision: 'approved', by: 'rule' });

/** Leaves every request undecided, until nobody waits for it any more. */
export const undecided: Approval = (_request, signal) =>
  new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));

/** There are no certificates in memory: each party has a fingerprint of its own all the same. */
const testFingerprint = (party: PartyName): string => toHex(messageDigest(new TextEncoder().encode(party)));

export class Daemons {
  readonly homes: Homes;
  readonly #cluster: MemoryCluster;
  /** Setting a party's entry replaces the certificate of its signatures. */
  readonly certificates = new Map<PartyName, string>();
  readonly #running = new Map<PartyName, TestDaemon>();
  /** Keeps this process alive, as the sockets of real daemons do. Timers of the clock do not. */
  readonly #alive = setInterval(() => {}, 60_000);

  constructor(homes: Homes, intercept?: Intercept) {
    this.homes = homes;
    this.#cluster = new MemoryCluster(homes.parties, intercept);
  }

  at(self: PartyName): TestDaemon {
    const running = this.#running.get(self);
    if (running === undefined) throw new Error(`no daemon of ${self}`);
    return running;
  }

  async startAll(settings: DaemonSettings = {}): Promise<void> {
    for (const self of this.homes.parties) await this.start(self, settings);
  }

  /** Starts the daemon of `self`; those that run already and it find each other. */
  async start(self: PartyName, settings: DaemonSettings = {}): Promise<TestDaemon> {
    const { approval = always, presignatures = 0, requestTimeoutMillis = 60_000 } = settings;
    const { clock = systemClock, keepResultsMillis = 7 * 86_400_000 } = settings;
    const { homes } = this;
    const keystore = await homes.open(self);
    const journal = Journal.open({
      folder: growingFolderOnDisk(homes.folderOf(self)),
      deriveKey: (purpose) => keystore.deriveKey(purpose),
      clock,
      pause: () => turn(),
      warn: ({ message }) => settings.warned?.(message),
    });
    const audit = AuditLog.open(homes.folderOf(self), self);
    const { facts = false } = settings;
    audit.append({ event: 'opened', party: self, version: '0.0.0', format: FORMAT_VERSION, facts });
    for (const ended of recordsForInterruptedRequests(self, audit.unfinished())) audit.append(ended);
    audit.sync();
    const end = new AbortController();
    const events: PartyEvent[] = [];
    const faults: MpcError[] = [];
    let daemon: Daemon | undefined;
    const party = testParty(this.#cluster, self, {
      router: {
        control: (from, subject, body) => daemon?.receive(from, subject, body),
        lost: (peer, error) => daemon?.lost(peer, error),
      },
    });
    const session = homes.session(self, party);
    const fatal = (error: MpcError): void => {
      if (!end.signal.aborted) faults.push(error);
    };
    const waiting = new ManualApprovals(settings.waits);
    const assembled = assemble({
      ...{ self, audit, journal, waiting, fatal, clock },
      store: keystore,
      folder: folderOnDisk(homes.folderOf(self)),
      recorder: new Recorder({ log: audit, journal, fatal, pause: () => turn() }),
      settings: {
        presignatures,
        requestTimeoutMillis,
        keepResultsMillis,
        backup: settings.backup,
        ...(settings.refreshEveryMillis && { refreshEveryMillis: settings.refreshEveryMillis }),
        audit: { facts },
      },
      operationMillis: 90_000,
      peers: {
        cluster: {
          ...session.cluster,
          parties: session.cluster.parties.filter(({ name }) => name !== settings.without),
        },
        compute: party.compute,
        isUp: (peer) => this.#running.has(peer),
        identity: testIdentity(self, this.certificates),
        fingerprintOf: (name) =>
          name === self || this.#running.has(name) ? testFingerprint(name) : undefined,
        send: (to, subject, body) => party.router.sendControlMessage(to, subject, body),
        during: ({ curve, policy }, signal, act) =>
          act({
            ...session,
            ...(!isEcdsa(curve.name) && { multiplication: noMultiplication(curve) }),
            curve,
            policy,
            signal: AbortSignal.any([signal, end.signal]),
          }),
      },
      approval(policyApprovals) {
        if (settings.policy !== undefined) policyApprovals.install(settings.policy);
        policyApprovals.isInForce = policyApprovals.file.policy !== undefined;
        return policyApprovals.isInForce ? (...asked) => policyApprovals.wait(...asked) : approval;
      },
      emit: (event) => void events.push(event),
      signal: end.signal,
      random: randomBytes,
      version: '0.0.0',
      logger: { ...silent, warn: ({ reason }) => settings.warned?.(reason ?? '') },
    });
    const { context } = assembled;
    daemon = assembled.daemon;
    const clients = new Clients(keystore);
    const started: TestDaemon = {
      self,
      daemon,
      context,
      keystore,
      clients,
      waiting,
      audit,
      journal,
      events,
      faults,
      end,
    };
    for (const [other, peer] of this.#running)
      setImmediate(() => {
        // One of them may have been killed in the meantime.
        if (this.#running.get(self) !== started || this.#running.get(other) !== peer) return;
        started.daemon.linkUp(other);
        peer.daemon.linkUp(self);
      });
    this.#running.set(self, started);
    if (settings.resumes) await daemon.durable.resume(clients);
    return started;
  }

  /** Ends the daemon of `self` as a kill would: it writes and sends nothing more. The others learn of it. */
  kill(self: PartyName): void {
    const { end, keystore, audit, journal, daemon } = this.at(self);
    this.#running.delete(self);
    this.#cluster.network(self);
    audit[Symbol.dispose]();
    journal[Symbol.dispose]();
    keystore[Symbol.dispose]();
    end.abort(new MpcError('INTERRUPTED', `${self} was killed`));
    daemon[Symbol.dispose]();
  }

  /** The lines in the audit log of `self`, whose daemon may run or not. */
  linesOf(self: PartyName): string[] {
    this.#running.get(self)?.journal.sync();
    this.#running.get(self)?.audit.sync();
    return readFileSync(join(this.homes.folderOf(self), AUDIT_FILE), 'utf8')
      .split('\n')
      .slice(0, -1);
  }

  /** Two parties lose each other, and find each other again. */
  async separate(one: PartyName, other: PartyName): Promise<void> {
    this.#cluster.separate(one, other);
    await new Promise(setImmediate);
    this.at(one).daemon.linkUp(other);
    this.at(other).daemon.linkUp(one);
  }

  /** All daemons learn that `peer`, which has none, is gone. */
  async lose(peer: PartyName): Promise<void> {
    this.#cluster.lose(peer);
    await new Promise(setImmediate);
  }

  /** These frames arrive all at once. */
  deliver(from: PartyName, to: PartyName, ...frames: readonly Uint8Array[]): void {
    this.#cluster.deliver(from, to, ...frames);
  }

  restart(self: PartyName, settings: DaemonSettings = {}): Promise<TestDaemon> {
    this.kill(self);
    return this.start(self, settings);
  }

  dispose(): void {
    clearInterval(this.#alive);
    for (const self of [...this.#running.keys()]) this.kill(self);
    this.homes.dispose();
  }
}

/** As many sets of daemons as a test file wants, each with copies of the shares of one key. */
export class DaemonsWithKey implements Disposable {
  readonly #homes: Homes;
  readonly #generated: Promise<Sharing>;
  readonly #made: Daemons[] = [];

  /** Any `threshold` of `parties` can sign. */
  constructor(parties: readonly PartyName[], threshold: number, on = curve) {
    const policy = parsePolicy({ threshold, of: [...parties] }, parties);
    this.#homes = new Homes(parties, { curve: on, policy, by: 'ot' });
    this.#generated = this.#homes
      .command(({ keys, work }) => keys.generate(work, 'keygen'))
      .then((outcomes) => valuesOf(outcomes)[0]!);
    // A run of some tests only may end before an unused key is made. `make` throws every other failure.
    this.#generated.catch(() => {});
  }

  async make(intercept?: Intercept): Promise<{ readonly daemons: Daemons; readonly sharing: Sharing }> {
    const sharing = await this.#generated;
    const daemons = new Daemons(this.#homes.copy(), intercept);
    this.#made.push(daemons);
    return { daemons, sharing };
  }

  [Symbol.dispose](): void {
    for (const daemons of this.#made) daemons.dispose();
    this.#homes.dispose();
  }
}

const curve = curveByName('P-256');

/** A caller who does not listen. */
export const nobody = (signal: AbortSignal = new AbortController().signal): RequestCaller => ({
  emit: () => {},
  signal,
});

/**
 * What a signing tells before it gives out this party's shares, for tests that put something else in its
 * place.
 */
export const shareFacts = ({ keyId }: Sharing, { quorum, receivers }: SignRequest): SigningDetails => ({
  ...{ keyId, epoch: 0, quorum, receivers },
  ...{ digests: [], presignatures: [] },
});

/** A request that alice and bob sign something for alice, unless `more` says otherwise. */
export const signContent = ({ keyId }: Sharing, more: Partial<SignRequest> = {}): SignRequest => ({
  operation: 'sign',
  nonce: newNonce({ clock: systemClock, random: randomBytes }),
  client: null,
  key: keyId,
  quorum: ['alice', 'bob'],
  receivers: ['alice'],
  items: [itemOf(randomBytes(20))],
  ...more,
});

export const refreshContent = ({ keyId, epoch }: Sharing): OperationRequest => ({
  operation: 'refresh',
  nonce: newNonce({ clock: systemClock, random: randomBytes }),
  client: null,
  key: keyId,
  epoch,
});

export interface AskOptions {
  readonly message?: Uint8Array;
  readonly quorum?: string[];
  readonly signal?: AbortSignal;
}

export interface Signed {
  readonly message: Uint8Array;
  readonly signatures?: OperationOutcome['signatures'];
}

/** `initiator` asks for a signature by alice and bob, unless `options` say otherwise, and receives it. */
export async function ask(
  daemons: Daemons,
  initiator: PartyName,
  sharing: Sharing,
  { message = randomBytes(20), quorum = ['alice', 'bob'], signal }: AskOptions = {},
): Promise<Signed> {
  const content = signContent(sharing, { items: [itemOf(message)], quorum, receivers: [initiator] });
  const { signatures } = await daemons.at(initiator).daemon.ask(content, nobody(signal));
  return { message, signatures };
}

export const assertSigned = (sharing: Sharing, { message, signatures }: Signed): void =>
  assertSignature(sharing, message, signatures?.[0]?.der);

/** Once all daemons are at rest, their audit logs are sound, and agree. */
export async function assertAgreement({ homes }: Daemons): Promise<void> {
  await settled();
  const logs = homes.parties.map((self) => join(homes.folderOf(self), AUDIT_FILE));
  const verdict = await verifyLogs(logs.filter(existsSync));
  assert.deepEqual(verdict.faults, []);
}

/** The records in a party's log, or those of one kind. */
export function recordsOf(daemons: Daemons, self: PartyName, event?: string): string[] {
  const lines = daemons.linesOf(self);
  return event === undefined ? lines : lines.filter((line) => line.includes(`"event":"${event}"`));
}

export const failure = (result: Promise<unknown>): Promise<MpcError> =>
  result.then(
    () => assert.fail('it was done'),
    (error: MpcError) => error,
  );

/** Waits until this daemon runs an operation. */
export const runs = ({ self, context }: TestDaemon): Promise<boolean> =>
  until(() => context.running.list().length > 0, `an operation of ${self}`);

/** Waits until so many requests of peers are open at this daemon. */
export const hasRequests = ({ self, daemon }: TestDaemon, count: number): Promise<boolean> =>
  until(() => daemon.participant.list().length === count, `${count} requests at ${self}`);

/** Waits until this daemon has so many presignatures of a kind. */
export const hasPresignatures = (
  { self, context }: TestDaemon,
  kind: PresignatureTarget,
  count: number,
): Promise<boolean> =>
  until(() => context.pool.level(kind) === count, `${count} presignatures in the pool of ${self}`);

export { settled };
