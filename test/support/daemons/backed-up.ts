/** In-memory daemons with backup folders, and the four operations that deal new shares. */
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { randomBytes, Secret } from '#src/core/bytes.js';
import type { MpcError, PartyName } from '#src/core/errors.js';
import { allOf } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame, type RoundFrame } from '#src/mpc/protocol/session/frames.js';
import type { BackupSettings } from '#src/signer/config/settings.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { operationOf } from '#src/signer/party/operations/table.js';
import { Homes } from '../storage/stores.js';
import { until } from '../until.js';
import { type DaemonSettings, Daemons, nobody, settled, type TestDaemon } from './daemons.js';

export const DEALINGS = ['keygen', 'import', 'refresh', 'reshare'] as const;
export type Dealing = (typeof DEALINGS)[number];

/** Keys on this curve need no pairwise setup. */
const curve = curveByName('Ed25519');

/** Returns the PEM of a new public recovery key. */
export const newPublicKey = (): string =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({
    type: 'spki',
    format: 'pem',
  }) as string;

/** The end of a request, as its caller sees it. */
export interface Ending {
  readonly state: string;
  readonly sharing?: Sharing | undefined;
  readonly error?: MpcError;
  readonly events: readonly PartyEvent[];
}

export class BackedUp implements Disposable {
  readonly daemons: Daemons;
  /** Returns the frames to deliver instead of this one, or undefined to deliver it unchanged. */
  rule: (from: PartyName, to: PartyName, frame: RoundFrame) => readonly Uint8Array[] | undefined = () =>
    undefined;

  /** By default, a new key needs all `parties`. */
  constructor(readonly parties: readonly PartyName[]) {
    const homes = new Homes(parties, { curve, policy: allOf(parties), by: 'ot' });
    this.daemons = new Daemons(homes, (from, to, bytes) => {
      const frame = decodeFrame(bytes);
      return frame.kind === 'round' ? this.rule(from, to, frame) : undefined;
    });
    for (const self of parties) mkdirSync(this.folderOf(self));
  }

  /** Starts daemons that each have a recovery key of their own. */
  static async start(parties: readonly PartyName[]): Promise<BackedUp> {
    const cluster = new BackedUp(parties);
    for (const self of parties) await cluster.startWith(self, newPublicKey());
    return cluster;
  }

  at(self: PartyName): TestDaemon {
    return this.daemons.at(self);
  }

  folderOf(self: PartyName): string {
    return this.daemons.homes.folderOf(`backups-${self}`);
  }

  /**
   * Starts or restarts a daemon. `to` is the text of its recovery key or trustees, null for no backup, or
   * undefined if its operator has not decided.
   */
  async startWith(self: PartyName, to: string | null | undefined, more: DaemonSettings = {}): Promise<void> {
    const file = this.daemons.homes.folderOf(`recovery-${self}`);
    if (to) writeFileSync(file, to);
    const backup: BackupSettings | undefined =
      to === undefined ? undefined : { to: to && file, folder: this.folderOf(self) };
    const settings = { ...more, backup } as DaemonSettings;
    if (existsSync(this.daemons.homes.folderOf(self))) await this.daemons.restart(self, settings);
    else await this.daemons.start(self, settings);
    await settled();
  }

  /** Takes the party's backup folder away, until the result is disposed. */
  unmount(self: PartyName): Disposable {
    const folder = this.folderOf(self);
    renameSync(folder, `${folder}.away`);
    return { [Symbol.dispose]: () => renameSync(`${folder}.away`, folder) };
  }

  /** Runs an operation at `self`. A refresh or resharing is of `key`. Resolves when all daemons are idle. */
  async run(operation: Dealing, key?: Sharing, fields: object = {}, self = 'alice'): Promise<Ending> {
    const { daemon, context } = this.at(self);
    using privateKey = Secret.fromBigint(curve.randomScalar(randomBytes), 32);
    const params = {
      keygen: {},
      import: { privateKey, curve: curve.name, isScalar: true },
      refresh: { key: key && printId(key.keyId) },
      reshare: { key: key && printId(key.keyId) },
    }[operation];
    const content = operationOf(operation).requestOf({ ...params, ...fields } as never, {
      ...context,
      client: undefined,
    });
    const events: PartyEvent[] = [];
    const caller = { ...nobody(), privateKey, emit: (event: PartyEvent) => void events.push(event) };
    const own = daemon.open(await daemon.validate(content), caller);
    const ending = await daemon.run(own).then(
      ({ sharing }) => ({ sharing }),
      (error: MpcError) => ({ error }),
    );
    const running = this.parties.filter((name) => name === self || context.isUp(name));
    await until(
      () => running.every((name) => this.at(name).daemon.participant.list().length === 0),
      'the end of the request',
    );
    await settled();
    return { ...ending, state: own.state, events };
  }

  /** Like {@link run}, but throws unless the operation succeeds. */
  async done(...args: Parameters<BackedUp['run']>): Promise<Sharing> {
    const { sharing, error } = await this.run(...args);
    if (error !== undefined) throw error;
    return sharing!;
  }

  /** The backup files in the party's folder and its subfolders. */
  filesOf(self: PartyName): string[] {
    const names = readdirSync(this.folderOf(self), { recursive: true, encoding: 'utf8' });
    return names.filter((name) => name.endsWith('.backup')).map((name) => join(this.folderOf(self), name));
  }

  /** The parties whose backups of `sharing` are in the folder of `self`. */
  ownersAt(self: PartyName, { shid }: Sharing): string[] {
    const pattern = new RegExp(`(\\w+)-\\w+-epoch-\\d+-${printId(shid).slice(0, 8)}\\.backup$`);
    return this.filesOf(self)
      .flatMap((file) => pattern.exec(file)?.[1] ?? [])
      .toSorted();
  }

  /** Lists the party's sharings, for a comparison. */
  sharingsAt(self: PartyName): string[] {
    const sharings = this.at(self)
      .keystore.list()
      .flatMap((key) => key.sharings);
    return sharings.map(({ sharing, confirmed }) => `${printId(sharing.shid)} ${confirmed}`);
  }

  [Symbol.dispose](): void {
    this.daemons.dispose();
  }
}
