/** Saves the new share of a call, before and after the parties have confirmed it. */
import { checkArgument, isBytes } from '../../core/arguments.js';
import { equalBytes, Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import type { Run } from '../protocol/session/run.js';
import { messageOf, UPGRADE } from './errors.js';
import { type HeldShare, publicKeyOf, writeShare } from './share.js';
import type { Key, Storage } from './types.js';

/**
 * The keys that a call may save, each with its holder's name. Two calls would overwrite each other's shares,
 * and could leave the parties without a sharing in common. The set belongs to the process, because a server
 * often has one party object for each connection.
 */
const locked = new Set<string>();

/** Names a key with its holders, because several users may import the same key. */
export const walletOf = ({ keyId, parties }: Pick<Sharing, 'keyId' | 'parties'>): string =>
  `${printId(keyId)} ${parties}`;

export const keyOf = (share: HeldShare): Key => ({
  share: writeShare([share]),
  publicKey: publicKeyOf({ sharing: share.sharing, pending: false }),
});

/** What a caller must do after `UNDECIDED`. */
const REMEDIES = {
  keygen:
    'keep what save has stored, and call refresh with it; give up a new key only if a peer has no share',
  refresh: 'keep what save has stored, and repeat the refresh; until then older shares may sign',
  reshare: 'keep what save has stored, and repeat the reshare with it; until then the lost share may sign',
};
type Remedy = keyof typeof REMEDIES;

const isSame = (a: Uint8Array | undefined, b: Uint8Array | undefined): boolean =>
  a && b ? equalBytes(a, b) : a === b;

/** The saves of one call. It holds the lock of its key until it is disposed. */
export class Saving implements Disposable {
  readonly #storage: Storage;
  readonly #remedy: string;
  readonly #locks: string[] = [];
  /** What the caller's storage holds. It is a copy, because the caller may wipe or transfer its own bytes. */
  #stored: Secret | undefined;

  /** `share` is what the caller says that the storage holds. */
  constructor(storage: Storage, remedy: Remedy, share?: Uint8Array) {
    this.#storage = storage;
    this.#remedy = REMEDIES[remedy];
    this.#stored = share && Secret.own(Uint8Array.from(share));
  }

  /** Asks the storage what it holds, if it can tell. Throws `USAGE` if that is not `share`. */
  static async open(storage: Storage, remedy: Remedy, share?: Uint8Array): Promise<Saving> {
    const saving = new Saving(storage, remedy, share);
    if (!storage.load) return saving;
    using _given = saving;
    const loaded = await saving.#load();
    checkArgument(
      share === undefined || isSame(loaded, saving.stored),
      'share is not the one that load returns',
      'leave share out: load gives the bytes that were saved last',
    );
    return new Saving(storage, remedy, loaded);
  }

  get stored(): Uint8Array | undefined {
    return this.#stored?.bytes;
  }

  /**
   * Throws `USAGE` if a party's first share could overwrite another. Without `load`, only a `save` that takes
   * `previous` can refuse that.
   */
  checkEmpty(): void {
    const { load, save } = this.#storage;
    checkArgument(
      load !== undefined || save.length >= 2,
      'load is missing, so the new share could overwrite that of another key',
      `give a function that returns the stored share, or a conditional save(share, previous); ${UPGRADE}`,
    );
    checkArgument(
      this.#stored === undefined,
      'the storage holds a share already',
      'a new key would overwrite it: store each key in a place of its own',
    );
  }

  /** Locks the key under the holders of each of `sharings`. */
  lock(self: PartyName, sharings: readonly Pick<Sharing, 'keyId' | 'parties'>[]): void {
    for (const name of sharings.map((sharing) => `${self} ${walletOf(sharing)}`)) {
      if (this.#locks.includes(name)) continue;
      if (locked.has(name))
        throw new MpcError('NOT_ALONE', 'a keygen, import, reshare or refresh of this key is still running', {
          hint: 'call again when it has ended, with a new session id and the share that it has saved',
        });
      this.#locks.push(name);
      locked.add(name);
    }
  }

  /** Saves what the storage holds once more. Only a save that has resolved is known to last. */
  again(): Promise<void> {
    return this.store(this.#stored!.bytes.slice());
  }

  /** Call it before this party confirms the new share. From then on the peers may depend on that share. */
  async unconfirmed(run: Run, share: Key['share']): Promise<void> {
    await this.store(share);
    run.onFailure((cause) => this.#undecided(cause));
  }

  /** Saves a share that all parties have confirmed, without the older ones. */
  async settle(share: HeldShare): Promise<void> {
    await this.store(writeShare([share]));
  }

  /** Like {@link settle}, but after the call's session has ended. */
  async confirmed(share: HeldShare): Promise<Key> {
    await this.settle(share).catch((error: MpcError) => Promise.reject(this.#undecided(error)));
    return keyOf(share);
  }

  /** Gives `share` away to `save`. With `load`, checks what the storage holds before and afterwards. */
  async store(share: Key['share']): Promise<void> {
    const { save } = this.#storage;
    await this.#expectStored('the stored share has changed during the call');
    using previous = this.#stored;
    this.#stored = Secret.own(share.slice());
    try {
      await save(share, previous?.bytes.slice());
    } catch (cause) {
      throw storageError(`save has failed: ${messageOf(cause)}`, cause);
    }
    await this.#expectStored('load does not return the share that save was given');
  }

  [Symbol.dispose](): void {
    for (const name of this.#locks) locked.delete(name);
    this.#stored?.dispose();
  }

  async #expectStored(otherwise: string): Promise<void> {
    if (this.#storage.load && !isSame(await this.#load(), this.stored)) throw storageError(otherwise);
  }

  async #load(): Promise<Uint8Array | undefined> {
    const { load } = this.#storage;
    let loaded: unknown;
    try {
      loaded = (await load!()) ?? undefined;
    } catch (cause) {
      throw storageError(`load has failed: ${messageOf(cause)}`, cause);
    }
    if (loaded === undefined || isBytes(loaded)) return loaded;
    throw storageError('load has returned neither a Uint8Array, nor undefined or null');
  }

  #undecided(cause: MpcError): MpcError {
    const message = `the peers may already use the new shares: ${cause.message}`;
    return new MpcError('UNDECIDED', message, { cause, culprits: cause.culprits, hint: this.#remedy });
  }
}

const storageError = (message: string, cause?: unknown): MpcError =>
  new MpcError('FILE', message, { cause, hint: 'repair the storage, and call again with what it holds' });
