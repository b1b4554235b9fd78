/**
 * Keeps the daemon's backup folder complete. For each key, the folder has a backup of this party's share, and
 * a manifest: a signed file that names the key's current sharing and attributes.
 *
 * Missing files are written at startup, after the settings are reloaded, and when a key changes. They are
 * also written when one is found to be deleted, and when the folder is replaced or becomes available again.
 * Failures are reported by {@link BackupKeeper.problems} and are retried.
 */
import { fromHex } from '../../../core/bytes.js';
import { pause } from '../../../core/clock.js';
import { asMpcError } from '../../../core/errors.js';
import { withHint } from '../../../core/with-hint.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { manifestsOf, revisionOf } from '../../party/backups/manifests.js';
import { replacedKeyError } from '../../party/backups/replaced-key.js';
import { storedName } from '../../party/choose-key.js';
import { folderIdentity } from '../../storage/files/files.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import type { BackupInventory } from './backup-inventory.js';
import type { ConfigurationKeeper } from './configuration-keeper.js';

/**
 * The first and the longest pause between retries.
 *
 * - An unavailable folder is cheap to check, so the pause between those checks stays at `first`.
 * - Each retry of a failed backup computes a zero-knowledge proof and writes an audit record. So the pause
 *   between those retries doubles, up to `most`.
 */
const RETRY_MILLIS = { first: 5_000, most: 3_600_000 } as const;

const MAX_PROBLEMS = 10;

/** How long a check waits for a file system. */
const ANSWER_MILLIS = 1_000;

export interface BackupKeeperOptions {
  readonly context: Pick<DaemonContext, 'store' | 'backups' | 'compute' | 'emit' | 'clock' | 'signal'>;
  /**
   * Resolves when the folder's file system responds. It is awaited before the folder is accessed. Otherwise a
   * hanging mount would block the whole process, because this class uses synchronous file calls.
   */
  readonly reach?: ((folder: string) => Promise<unknown>) | undefined;
  readonly inventory: BackupInventory;
  readonly filesChanged: (keyId: Uint8Array) => void;
  readonly folderChecked: (isFailing: boolean) => void;
  readonly warn: (reason: string) => void;
  readonly configuration?: Pick<ConfigurationKeeper, 'changed' | 'check'>;
}

export class BackupKeeper implements Disposable {
  readonly #options: BackupKeeperOptions;
  readonly #disposal = new AbortController();
  readonly #signal: AbortSignal;
  /** The ids (in hex) of the keys whose backups and manifests wait to be checked. */
  readonly #queue = new Set<string>();
  /**
   * The last seen revision of each key, by key id in hex. A revision (`revisionOf`) is a string that sums up
   * the key's attributes and sharings. A key is queued when its revision changes.
   */
  readonly #revisions = new Map<string, string>();
  /** The pending calls of `reach` for {@link #answers}, by folder. Each occupies a thread while it hangs. */
  readonly #reaching = new Map<string, Promise<unknown>>();
  #folderError: string | undefined;
  #reportedProblems: readonly string[] = [];
  #isWorking = false;
  #runningProbe: Promise<void> | undefined;
  #probedFolder: string | undefined;
  #identity: string | undefined;
  #retry: Disposable | undefined;
  #retries = 0;

  constructor(options: BackupKeeperOptions) {
    this.#options = options;
    this.#signal = AbortSignal.any([options.context.signal, this.#disposal.signal]);
  }

  /** Checks the backups of all keys under the current settings. */
  start(): void {
    const { backups } = this.#options.context;
    const { auto } = backups;
    backups.detectHang = () => this.#detectHang(backups.folder.path);
    if (auto !== undefined) auto.failed = () => void this.checkFolder();
    if (auto?.folder !== this.#probedFolder) this.#runningProbe = undefined;
    this.#folderError = undefined;
    this.#retries = 0;
    this.#options.configuration?.changed();
    this.#enqueueAll();
    this.#report();
  }

  changed(keyId: Uint8Array): void {
    const { store, backups } = this.#options.context;
    const [key] = store.list([keyId]);
    if (key === undefined && store.departed([keyId]).some(hasBackups)) this.#enqueue([printId(keyId)]);
    if (key !== undefined && this.#options.inventory.isUnread(key)) this.#enqueue([printId(keyId)]);
    if (key === undefined || (backups.auto === undefined && !hasBackups(key))) return;
    const revision = revisionOf(key);
    if (this.#revisions.get(printId(keyId)) === revision) return;
    this.#revisions.set(printId(keyId), revision);
    this.#enqueue([printId(keyId)]);
  }

  /** Checks whether the backup folder is available. Resolves within one second, and never rejects. */
  async checkFolder(): Promise<void> {
    const { clock, store, backups } = this.#options.context;
    const folder = backups.auto?.folder;
    if (folder === undefined) return await this.#probe();
    const isLate = this.#runningProbe !== undefined && this.#folderError !== undefined;
    let timer: Disposable | undefined;
    await new Promise<void>((resolve) => {
      timer = clock.after(ANSWER_MILLIS, () => {
        if (folder === this.#probedFolder) this.#folderError ??= 'it does not answer';
        // One timeout may only mean that this process is busy. So treat the mount as hanging only if `isLate`
        // is true: the folder was already failing, and an earlier check had still not finished.
        if (isLate) manifestsOf(store).hanging = folder;
        this.#report();
        resolve();
      });
      void this.#probe().then(resolve);
    });
    timer?.[Symbol.dispose]();
  }

  /**
   * Checks the folder, and then that the backup files exist. A missing backup of this party is replaced in
   * the background. Does not wait for a file system that hangs, and never rejects.
   */
  async checkFiles(): Promise<void> {
    const { context, inventory, filesChanged } = this.#options;
    await this.checkFolder();
    if (this.#signal.aborted || !(await this.#canRead(context.store.list()))) return;
    const { changed, due } = inventory.compare(context.store.list());
    for (const keyId of changed) filesChanged(keyId);
    if (due.length > 0) this.#enqueue(due.map(printId));
  }

  /** Whether the last check has found the backup folder available. */
  get isFolderUsable(): boolean {
    return this.#folderError === undefined;
  }

  /** Returns messages that explain why backups or manifests are out of date. */
  problems(): string[] {
    const { store, backups } = this.#options.context;
    const obstacles = [
      this.whyReplaced(),
      this.#folderError &&
        `the backup folder cannot be used, so backups and refreshes fail: ${this.#folderError}`,
    ].filter((each) => each !== undefined);
    if (obstacles.length > 0) return obstacles;
    const failures = [...(backups.auto?.failures ?? [])]
      .slice(0, MAX_PROBLEMS)
      .map(([key, error]) => `the backup of ${storedName(store, key) ?? key} failed: ${withHint(error)}`);
    const { problems, configurationProblem = [] } = manifestsOf(store);
    return [...failures, ...problems.values()].concat(configurationProblem).slice(0, MAX_PROBLEMS);
  }

  /**
   * Returns a message if the recovery key in the settings may be outdated, and undefined otherwise. That is
   * suspected if this party has recovered its shares from backups for a different recovery key. No backups
   * are written until the conflict is resolved.
   */
  whyReplaced(): string | undefined {
    const { store, backups } = this.#options.context;
    const error = backups.auto && replacedKeyError(store, backups.auto.fingerprint);
    return error && withHint(error);
  }

  [Symbol.dispose](): void {
    this.#disposal.abort();
    this.#retry?.[Symbol.dispose]();
  }

  /** A party without a recovery key has no probe. It may still keep its peers' backups, or manual ones. */
  async #canRead(keys: readonly ListedKey[]): Promise<boolean> {
    const { context, inventory } = this.#options;
    const { backups } = context;
    if (backups.auto !== undefined) return this.isFolderUsable;
    for (const folder of inventory.folders(keys)) if (!(await this.#answers(folder))) return false;
    return backups === context.backups && !this.#signal.aborted;
  }

  /** Asks twice, because one timeout may only mean that this process is busy. */
  async #detectHang(folder: string): Promise<void> {
    const manifests = manifestsOf(this.#options.context.store);
    if (manifests.hanging === folder || (await this.#answers(folder)) || (await this.#answers(folder)))
      return;
    const reached = this.#reaching.get(folder);
    if (reached === undefined) return;
    manifests.hanging = folder;
    void reached.then(() => {
      if (manifests.hanging === folder) manifests.hanging = undefined;
    });
  }

  async #answers(folder: string): Promise<boolean> {
    const { context, reach } = this.#options;
    if (reach === undefined) return true;
    const reached = this.#reaching.get(folder) ?? reach(folder).finally(() => this.#reaching.delete(folder));
    this.#reaching.set(folder, reached);
    let timer: Disposable | undefined;
    const isInTime = await new Promise<boolean>((resolve) => {
      timer = context.clock.after(ANSWER_MILLIS, () => resolve(false));
      void reached.then(() => resolve(true));
    });
    timer?.[Symbol.dispose]();
    return isInTime;
  }

  async #read(keyId: Uint8Array): Promise<void> {
    const { context, inventory, filesChanged } = this.#options;
    const [key] = context.store.list([keyId]);
    if (key === undefined || !inventory.hasFilesToRead(key) || !(await this.#canRead([key]))) return;
    if (inventory.read(key)) filesChanged(keyId);
  }

  #probe(): Promise<void> {
    const { context, reach } = this.#options;
    const probe = async (): Promise<void> => {
      const folder = context.backups.auto?.folder;
      this.#probedFolder = folder;
      await (folder && reach?.(folder));
      const manifests = manifestsOf(context.store);
      if (manifests.hanging === folder) manifests.hanging = undefined;
      if (folder !== this.#probedFolder) return;
      this.#runningProbe = undefined;
      if (this.#signal.aborted) return;
      try {
        if (folder !== undefined) context.backups.folder.prepare();
        // Detect that a disk was mounted or unmounted at this path. The path exists in both cases, so compare
        // the folder's device and inode numbers. A different folder may lack backups, so all keys are queued.
        const identity = folder && folderIdentity(folder);
        if (this.#folderError !== undefined || identity !== (this.#identity ?? identity)) this.#enqueueAll();
        this.#identity = identity;
        this.#folderError = undefined;
      } catch (error) {
        this.#folderError = withHint(asMpcError(error));
      }
      this.#report();
    };
    this.#runningProbe ??= probe();
    return this.#runningProbe;
  }

  #enqueueAll(): void {
    const { context, inventory } = this.#options;
    const { store, backups } = context;
    const keys = store
      .list()
      .filter((key) => backups.auto !== undefined || hasBackups(key) || inventory.isUnread(key));
    this.#enqueue([...keys, ...store.departed().filter(hasBackups)].map(({ keyId }) => printId(keyId)));
  }

  #enqueue(keys: readonly string[]): void {
    for (const key of keys) this.#queue.add(key);
    if (!this.#isWorking) void this.#work();
  }

  async #work(): Promise<void> {
    const { context, filesChanged, warn } = this.#options;
    const { store, compute, emit, clock } = context;
    const signal = this.#signal;
    this.#isWorking = true;
    // Yield first, because the caller may be in the middle of changing a key.
    await Promise.resolve();
    await this.checkFolder();
    for (const key of this.#queue) {
      try {
        await pause(clock, 1, signal);
        this.#queue.delete(key);
        const keyId = fromHex(key)!;
        await this.#read(keyId);
        const { auto, before: beforeBackup } = context.backups;
        if (auto === undefined || this.whyReplaced() !== undefined) manifestsOf(store).update(keyId);
        else if (this.#folderError === undefined) {
          const made = await auto.backUpKey(keyId, { store, compute, emit, clock, signal, beforeBackup });
          if (made.length > 0) filesChanged(keyId);
        }
      } catch (error) {
        if (signal.aborted) return;
        warn(withHint(asMpcError(error)));
      }
    }
    this.#isWorking = false;
    this.#options.configuration?.check();
    this.#report();
  }

  /**
   * Reports the folder's state to the peers, warns the operator about new problems, and schedules the next
   * retry.
   */
  #report(): void {
    const { context, folderChecked, warn } = this.#options;
    if (this.#signal.aborted) return;
    const isUnavailable = this.#folderError !== undefined || this.whyReplaced() !== undefined;
    folderChecked(isUnavailable);
    const problems = this.problems();
    for (const problem of problems) if (!this.#reportedProblems.includes(problem)) warn(problem);
    this.#reportedProblems = problems;
    if (problems.length === 0 || isUnavailable) this.#retries = 0;
    if (problems.length === 0) return;
    const millis = Math.min(RETRY_MILLIS.first * 2 ** this.#retries, RETRY_MILLIS.most);
    this.#retry ??= context.clock.after(millis, () => {
      this.#retry = undefined;
      this.#retries += 1;
      const failed = context.backups.auto?.failures.keys() ?? [];
      this.#enqueue([...failed, ...manifestsOf(context.store).problems.keys()]);
    });
  }
}

const hasBackups = ({ backups }: Pick<ListedKey, 'backups'>): boolean => backups.length > 0;
