/**
 * This folder implements the key store: one party's shares and pairwise setups in its state folder, encrypted
 * under a passphrase. Presignatures are never stored (docs/security/protocol.md §8).
 *
 *     keystore.json             how to derive the file encryption key from the passphrase: header.ts
 *     KEY.key                   the manifest, which lists what is stored for a key: manifest.ts
 *     KEY.SHARING.share         this party's share
 *     KEY.SHARING.SETUP.setup   a pairwise setup: the seed for each peer in party order, then the
 *                               state of the multiplication protocol
 *     clients                   the API clients that may use the daemon: signer/service/clients
 *     freezes                   the frozen keys: signer/party/freezes
 *     losses                    what the party still lacks after a recovery: signer/party/backups
 *     journal-N, journal-A-B    the state of requests, which a daemon needs after a restart: signer/storage/journal
 *     version.json              the version to which the whole folder was converted: files/folder-version.ts
 *     lock.N                    the process that is using the folder: lock.ts
 *
 * A sharing is identified by its `shid`. It is "confirmed" once all its parties have proved that they stored
 * their shares.
 *
 * The key store cannot detect that someone has restored an old copy of the folder, or of one key's files. An
 * erased share then reappears, which the protocols tolerate. An erased pairwise setup becomes usable again,
 * even if it was erased because a peer failed a security check.
 */
import { concatBytes, equalBytes, fromHex, Secret, toHex } from '../../../core/bytes.js';
import { type Clock, systemClock } from '../../../core/clock.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { MAX_PARTIES } from '../../../mpc/crypto/access/policy.js';
import {
  acceptUnproven,
  type ClaimedSharing,
  type Confirmation,
  type KeyShare,
  makeKeyShare,
  printId,
  type Sharing,
} from '../../../mpc/protocol/key-share.js';
import type { PeerMap } from '../../../mpc/protocol/session/run.js';
import { isShareOf } from '../../../mpc/protocol/share-check.js';
import { recordOf, sharingOfRecord } from '../../../mpc/protocol/stored-sharing.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '../../../policy/key-attributes.js';
import { displayPath } from '../files/files.js';
import { folderInMemory, folderOnDisk } from '../files/folder.js';
import { readFolderVersion } from '../files/folder-version.js';
import { checkPrivateFolder } from '../files/private.js';
import { KeyFiles } from './key-files.js';
import { takeLock } from './lock.js';
import {
  type BackupRecord,
  emptyManifest,
  filesOf,
  type KeyManifest,
  type ListedSharing,
  type SetupInfo,
  type SharingInfo,
  setupFile,
  shareFile,
} from './manifest.js';
import { type KeystoreOptions, prepareFolder, unlockFolder } from './opening.js';
import { isCreatedAfter, notedAfter, replacedBy, withoutRecord } from './replaced.js';
import { settleStaging } from './staging.js';

export type { BackupRecord, ListedSharing, SetupInfo, SharingInfo } from './manifest.js';
export { checkStateFolder, isStateFolder, type KeystoreOptions } from './opening.js';

/** The public data that is stored for one key. */
export interface StoredKey {
  readonly keyId: Uint8Array;
  readonly curve: Sharing['curve'];
  readonly terms: KeyAttributes;
  /** The sharings, highest epoch first. Within an epoch, the most recently stored one comes first. */
  readonly sharings: readonly SharingInfo[];
  /**
   * The new sharings that this party helped to create in a resharing, and that are not confirmed yet. A
   * sharing stays unconfirmed if, for example, the resharing was interrupted. Each entry is the encoded
   * public data of one sharing (`recordOf`).
   */
  readonly successors: readonly Uint8Array[];
  /** The backups that were made, oldest first. Of superseded ones, only the first and the newest are kept. */
  readonly backups: readonly BackupRecord[];
}

/**
 * A stored key without the fields whose decoding needs curve arithmetic. Omitting them keeps listing fast,
 * even with thousands of keys.
 */
export interface ListedKey extends Omit<StoredKey, 'sharings'> {
  readonly sharings: readonly ListedSharing[];
}

/** A sharing, with a proof from each of its parties that it has stored its share. */
export interface ConfirmedSharing {
  readonly sharing: Sharing;
  readonly confirmation: Confirmation;
}

/**
 * Called before this party erases the shares in `replaced`. `isAll` is true if these are its last shares of
 * the key. If the callback throws, nothing is changed.
 */
export type BeforeErasing = (replaced: readonly SharingInfo[], isAll: boolean) => void;

/** A pairwise setup to store. The caller keeps ownership of its secrets. */
export interface NewSetup {
  readonly info: SetupInfo;
  /** A random seed of 32 bytes for each peer in `info.parties`, which only this party and that peer know. */
  readonly seeds: PeerMap<Secret>;
  /** The serialized state of the two-party multiplication protocol that ECDSA signing uses. */
  readonly state: Secret;
}

/** A pairwise setup that was loaded from the store. Disposing of it wipes its secrets. */
export type StoredSetup = NewSetup & Disposable;

const SEED_BYTES = 32;

/**
 * The maximum number of pairwise setups for a sharing. A party needs at most one for each quorum that it
 * signs in. But each interrupted attempt to create a setup leaves an extra one behind, and a peer could
 * interrupt attempts forever.
 */
const MAX_SETUPS = MAX_PARTIES;

/** The encrypted files that belong to no key. */
export const OWN_FILES = ['clients', 'freezes', 'losses'] as const;
type OwnFile = (typeof OWN_FILES)[number];

/**
 * The view of the key store that the API endpoints get. It gives no access to secrets. The files `freezes`
 * and `losses` are included, because they are not secret: they are encrypted only to prevent tampering.
 */
export interface PublicStore
  extends Pick<Keystore, 'folder' | 'party' | 'list' | 'find' | 'key' | 'departed' | 'faults' | 'damage'> {
  readonly readOwn: (file: 'freezes' | 'losses') => Secret | undefined;
  readonly writeOwn: (file: 'freezes' | 'losses', content: Secret) => void;
}

/** The open key store of one party. It holds the lock of the state folder until it is disposed. */
export class Keystore implements Disposable {
  /** The clock that provides the creation time of new sharings. */
  clock: Pick<Clock, 'now'> = systemClock;
  readonly #files: KeyFiles;

  private constructor(
    readonly folder: string,
    readonly party: PartyName,
    files: KeyFiles,
  ) {
    this.#files = files;
  }

  /**
   * Creates a store in a `folder` that no other process can see, so it needs no lock. The default folder is
   * in memory and vanishes with this process, which suits throwaway keys.
   */
  static inMemory(party: PartyName, folder = folderInMemory(), fileKey = Secret.random(32)): Keystore {
    const lock = { check: () => {}, [Symbol.dispose]: () => {} };
    return new Keystore(folder.path, party, new KeyFiles(folder, party, fileKey, lock)).#loadOrClose();
  }

  /**
   * Opens the folder, and finishes any change that a crash interrupted. If only some keys are damaged, the
   * others remain usable (see {@link faults}).
   *
   * Throws `FILE` if the passphrase is wrong. Also throws `FILE` if the folder is in use, is damaged, is
   * accessible to other users, belongs to another party, or was written by a newer version.
   */
  static async open(options: KeystoreOptions): Promise<Keystore> {
    const { folder, party } = options;
    prepareFolder(options);
    checkPrivateFolder(folder);
    const lock = await takeLock(folder);
    let fileKey: Secret;
    try {
      readFolderVersion(folderOnDisk(folder));
      await settleStaging(folder);
      fileKey = await unlockFolder(options);
    } catch (error) {
      lock[Symbol.dispose]();
      throw error;
    }
    return new Keystore(
      folder,
      party,
      new KeyFiles(folderOnDisk(folder), party, fileKey, lock),
    ).#loadOrClose();
  }

  /** Has `listener` called when a file cannot be written, before the method that writes it throws. */
  onFailedWrite(listener: (error: MpcError) => void): void {
    this.#files.writeFailed = listener;
  }

  #loadOrClose(): this {
    try {
      this.#files.load();
      return this;
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  /**
   * Returns the summaries of all keys, or of those with these ids, sorted by key id. Omits damaged keys (see
   * {@link faults}).
   */
  list(keyIds?: readonly Uint8Array[]): readonly ListedKey[] {
    return this.#files
      .list(keyIds?.map(toHex))
      .flatMap((manifest) => storedKeyOf(manifest) ?? [])
      .toSorted((a, b) => Buffer.compare(a.keyId, b.keyId));
  }

  /**
   * Returns the keys of which this party has no share left, because a resharing has moved them to other
   * holders. If `keyIds` is given, considers only these keys. {@link lastConfirmed} returns the proof of the
   * resharing.
   */
  departed(keyIds?: readonly Uint8Array[]): readonly Pick<ListedKey, 'keyId' | 'terms' | 'backups'>[] {
    return this.#files
      .list(keyIds?.map(toHex))
      .filter(({ sharings, departure }) => sharings.length === 0 && departure !== null);
  }

  /** All keys, sorted by key id. Reading a key takes up to a millisecond. */
  keys(): readonly StoredKey[] {
    return this.list().flatMap(({ keyId }) => this.key(keyId) ?? []);
  }

  /** Returns the key, or undefined if this party has no share of it. Throws `FILE` if the key is damaged. */
  key(keyId: Uint8Array): StoredKey | undefined {
    return storedKeyOf(this.#files.manifest(keyId));
  }

  /**
   * One error for each key whose manifest cannot be read. Such a key is missing from {@link list}.
   */
  get faults(): readonly MpcError[] {
    return this.#files.faults();
  }

  /** Whether one of the {@link faults} is a manifest that src/signer/migrations has yet to convert. */
  get hasOutdatedKeys(): boolean {
    return this.#files.outdated().length > 0;
  }

  /** See `KeyFiles.convertOutdated`. */
  convertOutdatedKeys(convert: (manifest: Uint8Array, keyId: Uint8Array) => Uint8Array): void {
    this.#files.convertOutdated(convert);
  }

  /** The {@link faults}, and one error for each listed key whose files were damaged when last verified. */
  get damage(): readonly MpcError[] {
    return this.#files.damage();
  }

  /** Reads the manifest and the shares of a key from the disk, and updates its entry in {@link damage}. */
  verify(keyId: Uint8Array): MpcError | undefined {
    return this.#files.verify(toHex(keyId));
  }

  /** Verifies up to `count` keys, beginning with the damaged ones. */
  verifySome(count: number): void {
    this.#files.verifySome(count);
  }

  /**
   * Returns the keys that `text` can refer to: the key with that name, or else the keys whose ids (hex) begin
   * with it. Throws `FILE` if one of them is damaged. A damaged key cannot be found by its name.
   */
  find(text: string): readonly ListedKey[] {
    const id = fromHex(text);
    // Look up names and full ids directly. Every request names a key, so this must not get slower as the
    // number of keys grows.
    const only = this.#files.named(text) ?? (id && this.#files.listed(id));
    const found = only ? [only] : this.#files.beginningWith(text);
    return found.flatMap((manifest) => storedKeyOf(manifest) ?? []);
  }

  /**
   * Stores a share, and the pairwise setup if one was created with it. The sharing is unconfirmed
   * until {@link confirmSharing} is called. `attributes` applies only if this party has no share of the key
   * yet. Throws `FILE` if the sharing is already stored, or if another key has the same name.
   */
  addSharing(
    share: KeyShare,
    origin: SharingInfo['origin'],
    setup?: NewSetup,
    attributes = DEFAULT_ATTRIBUTES,
  ): void {
    const { sharing, self, x } = share;
    invariant(self === this.party, 'the share of another party');
    const { keyId, shid } = sharing;
    const stored = this.#files.manifest(keyId) ?? emptyManifest(sharing);
    const before = stored.sharings.length === 0 ? { ...stored, terms: attributes } : stored;
    this.#checkName(before);
    if (before.sharings.some((each) => equalBytes(each.sharing.shid, shid)))
      throw this.#alreadyStoredError('sharing', shid);
    const setups = setup ? [setup.info] : [];
    const madeAt = this.clock.now().toISOString();
    const info: SharingInfo = {
      sharing,
      confirmed: false,
      confirmation: null,
      origin,
      madeAt,
      isDateEstimated: false,
      setups,
    };
    using content = setup && this.#setupContent(info, setup);
    const secrets = new Map([[shareFile(keyId, shid), x]]);
    if (setup && content) secrets.set(setupFile(keyId, shid, setup.info.id), content);
    const successors = notedAfter(before.successors, sharing);
    this.#files.add(before, { ...before, sharings: [info, ...before.sharings], successors }, secrets);
    // Read the share back to check that it is on the disk, because this party will next prove to the others
    // that it holds the share.
    this.loadShare(keyId, shid)[Symbol.dispose]();
  }

  /**
   * Moves the creation time of a sharing back to `madeAt`, if that is earlier. Does nothing unless the
   * sharing is stored and was recovered from a backup.
   */
  backdateSharing(keyId: Uint8Array, shid: Uint8Array, madeAt: string): void {
    const manifest = this.#manifest(keyId);
    const info = manifest.sharings.find((each) => equalBytes(each.sharing.shid, shid));
    if (info?.origin !== 'backup') return;
    if (!info.isDateEstimated && Date.parse(info.madeAt) <= Date.parse(madeAt)) return;
    const sharings = manifest.sharings.map((each) =>
      each === info ? { ...info, madeAt, isDateEstimated: false } : each,
    );
    this.#files.write({ ...manifest, sharings });
  }

  /**
   * Makes `shid` the sharing to use, after a recovery from backups. The caller must ensure that the key has
   * no confirmed sharing.
   *
   * Other sharings of the same or a later epoch become pending, which means that they are not used until
   * confirmed (see {@link asPending}). `shid` itself stops being pending.
   */
  preferSharing(keyId: Uint8Array, shid: Uint8Array): void {
    const { manifest, info } = this.#sharing(keyId, shid);
    const sharings = manifest.sharings.map((each): SharingInfo => {
      if (each === info) return { ...info, origin: 'backup' };
      return each.sharing.epoch < info.sharing.epoch ? each : asPending(each);
    });
    this.#files.write({ ...manifest, sharings });
  }

  /** Loads the share of a stored sharing. The caller must dispose of it. */
  loadShare(keyId: Uint8Array, shid: Uint8Array): KeyShare {
    const { sharing } = this.#sharing(keyId, shid).info;
    const file = shareFile(keyId, shid);
    const x = this.#files.readSecret(keyId, file);
    const expected = sharing.publicShares.get(this.party);
    if (expected !== undefined && isShareOf(expected, x)) return makeKeyShare(sharing, this.party, x);
    x.dispose();
    throw this.#files.damaged(file);
  }

  /**
   * Records the public data of a new sharing that this party helps to create in a resharing. Stores no share.
   * Until the new sharing is confirmed, this party keeps its old share. It also tells the other parties about
   * the unconfirmed sharing whenever the key is reshared again.
   */
  addSuccessor(sharing: Sharing): void {
    const manifest = this.#manifest(sharing.keyId);
    const others = withoutRecord(manifest.successors, sharing);
    this.#files.write({ ...manifest, successors: [recordOf(sharing), ...others] });
  }

  /**
   * Records that the sharing `shid` is confirmed: all its parties have proved that they stored their shares.
   * Erases the older sharings that it replaces, with their shares and pairwise setups. The call is
   * idempotent. Only signer/party/erasure.ts may call it.
   *
   * If this party is a holder in the sharing, its share must be stored. Otherwise the sharing must have been
   * recorded with {@link addSuccessor}. If the share or the record is missing, throws `FILE` and keeps the
   * older shares.
   */
  confirmSharing(
    keyId: Uint8Array,
    shid: Uint8Array,
    confirmation: Confirmation | null = null,
    beforeErasing?: BeforeErasing,
  ): void {
    const manifest = this.#manifest(keyId);
    const isThis = (sharing: ClaimedSharing): boolean => equalBytes(sharing.shid, shid);
    const info = manifest.sharings.find((each) => isThis(each.sharing));
    const known = manifest.successors.map(sharingOfRecord);
    const sharing = info?.sharing ?? known.find((each) => isThis(each) && !each.parties.includes(this.party));
    if (sharing === undefined) throw this.#notStoredError('sharing', shid);
    const obsolete = replacedBy(sharing, manifest.sharings, known);
    const successors = manifest.successors.filter((_, at) => isCreatedAfter(known[at]!, sharing, known));
    const isNew =
      info !== undefined && (!info.confirmed || (confirmation !== null && info.confirmation === null));
    if (!isNew && obsolete.length === 0 && successors.length === known.length) {
      this.#files.eraseCondemned(manifest);
      return;
    }
    if (obsolete.length > 0) {
      // Before erasing older shares, check that the new share is still readable. It may have been stored long
      // ago.
      if (info !== undefined) this.loadShare(keyId, shid)[Symbol.dispose]();
      beforeErasing?.(obsolete, obsolete.length === manifest.sharings.length);
    }
    const sharings = manifest.sharings
      .filter((each) => !obsolete.includes(each))
      .map((each) =>
        each === info ? { ...info, confirmed: true, confirmation: confirmation ?? info.confirmation } : each,
      );
    const departure = info === undefined && confirmation ? { record: recordOf(sharing), confirmation } : null;
    // If this party has no share left, keep only the last backup record, and the records of the shares being
    // erased. They name the backup folders in which this party must still note that the key has moved.
    const backups = manifest.backups.filter(
      (backup) =>
        sharings.length > 0 ||
        backup === manifest.backups.at(-1) ||
        obsolete.some((each) => equalBytes(each.sharing.shid, backup.shid)),
    );
    this.#files.drop({ ...manifest, sharings, successors, departure, backups }, obsolete.flatMap(filesOf));
  }

  /**
   * Returns the key's newest confirmed sharing whose proof is stored, together with that proof. If the key
   * has moved to other holders, this party has no share in the returned sharing.
   */
  lastConfirmed(keyId: Uint8Array): ConfirmedSharing | undefined {
    const { sharings = [], departure = null } = this.#files.manifest(keyId) ?? {};
    for (const { sharing, confirmed, confirmation } of sharings)
      if (confirmed && confirmation !== null) return { sharing, confirmation };
    if (departure === null) return undefined;
    // This party has written the record itself.
    return {
      sharing: acceptUnproven(sharingOfRecord(departure.record)),
      confirmation: departure.confirmation,
    };
  }

  /** Replaces the attributes of a key. Throws `FILE` if another key has the new name. */
  changeAttributes(keyId: Uint8Array, attributes: KeyAttributes): void {
    const manifest = { ...this.#manifest(keyId), terms: attributes };
    this.#checkName(manifest);
    this.#files.write(manifest);
  }

  /**
   * Erases all shares and pairwise setups of a key, and its manifest. Does nothing if the key is not stored.
   * Only signer/party/erasure.ts may call it.
   */
  eraseKey(keyId: Uint8Array): void {
    const manifest = this.#files.manifest(keyId);
    if (manifest === undefined) return;
    this.#files.drop({ ...manifest, sharings: [], departure: null }, manifest.sharings.flatMap(filesOf));
  }

  /**
   * Stores another pairwise setup of a sharing. If there are then more than {@link MAX_SETUPS}, erases the
   * oldest ones. Throws `FILE` if the setup is already stored.
   */
  addSetup(keyId: Uint8Array, shid: Uint8Array, setup: NewSetup): void {
    const { manifest, info } = this.#sharing(keyId, shid);
    const { id } = setup.info;
    if (info.setups.some((each) => equalBytes(each.id, id)))
      throw this.#alreadyStoredError('pairwise setup', id);
    using content = this.#setupContent(info, setup);
    const setups = [setup.info, ...info.setups];
    const file = setupFile(keyId, shid, id);
    this.#files.add(manifest, withSetups(manifest, info, setups), new Map([[file, content]]));
    for (const oldest of setups.slice(MAX_SETUPS)) this.eraseSetup(keyId, shid, oldest.id);
  }

  /** Loads a pairwise setup. The caller must dispose of it. */
  loadSetup(keyId: Uint8Array, shid: Uint8Array, id: Uint8Array): StoredSetup {
    const { info } = this.#sharing(keyId, shid);
    const setup = info.setups.find((each) => equalBytes(each.id, id));
    if (setup === undefined) throw this.#notStoredError('pairwise setup', id);
    const file = setupFile(keyId, shid, id);
    using content = this.#files.readSecret(keyId, file);
    const peers = setup.parties.filter((name) => name !== this.party);
    if (content.bytes.length <= SEED_BYTES * peers.length) throw this.#files.damaged(file);
    const part = (start: number, end?: number) => Secret.own(content.bytes.slice(start, end));
    const seeds = new Map(
      peers.map((peer, index) => [peer, part(SEED_BYTES * index, SEED_BYTES * (index + 1))]),
    );
    const state = part(SEED_BYTES * peers.length);
    const dispose = () => {
      for (const secret of [...seeds.values(), state]) secret.dispose();
    };
    return { info: setup, seeds, state, [Symbol.dispose]: dispose };
  }

  /**
   * Erases a pairwise setup, for example because a peer failed a security check and the setup must never be
   * used again. Does nothing if the setup is not stored. If the manifest cannot be written, as on a full
   * disk, the setup's file is erased anyway and `FILE` is thrown.
   */
  eraseSetup(keyId: Uint8Array, shid: Uint8Array, id: Uint8Array): void {
    const manifest = this.#files.manifest(keyId);
    const info = manifest?.sharings.find((each) => equalBytes(each.sharing.shid, shid));
    if (manifest === undefined || info === undefined) return;
    const kept = info.setups.filter((each) => !equalBytes(each.id, id));
    if (kept.length === info.setups.length) {
      this.#files.eraseCondemned(manifest);
      return;
    }
    const file = setupFile(keyId, shid, id);
    try {
      this.#files.drop(withSetups(manifest, info, kept), [file]);
    } catch (error) {
      this.#files.erase(file);
      throw error;
    }
  }

  /** Notes that a backup was made. */
  recordBackup(keyId: Uint8Array, record: BackupRecord): void {
    const manifest = this.#manifest(keyId);
    this.#files.write({ ...manifest, backups: [...manifest.backups, record] });
  }

  /** Returns the content that {@link writeOwn} stored, if any. The caller must dispose of it. */
  readOwn(file: OwnFile): Secret | undefined {
    return this.#files.readOwn(file);
  }

  writeOwn(file: OwnFile, content: Secret): void {
    this.#files.writeOwn(file, content);
  }

  /**
   * Derives an encryption key for one purpose from this folder's file encryption key. The caller must dispose
   * of the result.
   */
  deriveKey(purpose: string): Secret {
    return this.#files.deriveKey(purpose);
  }

  /** Wipes the file encryption key, and releases the folder's lock. */
  [Symbol.dispose](): void {
    this.#files[Symbol.dispose]();
  }

  #manifest(keyId: Uint8Array): KeyManifest {
    const manifest = this.#files.manifest(keyId);
    if (manifest === undefined) throw this.#notStoredError('key', keyId);
    return manifest;
  }

  #sharing(
    keyId: Uint8Array,
    shid: Uint8Array,
  ): { readonly manifest: KeyManifest; readonly info: SharingInfo } {
    const manifest = this.#manifest(keyId);
    const info = manifest.sharings.find((each) => equalBytes(each.sharing.shid, shid));
    if (info === undefined) throw this.#notStoredError('sharing', shid);
    return { manifest, info };
  }

  #notStoredError(what: string, id: Uint8Array): MpcError {
    return new MpcError('FILE', `${displayPath(this.folder)} holds no ${what} ${printId(id)}`, {
      hint: 'list the stored keys: ecdsa-mpc keys',
    });
  }

  #alreadyStoredError(what: string, id: Uint8Array): MpcError {
    return new MpcError('FILE', `${displayPath(this.folder)} holds the ${what} ${printId(id)} already`, {
      hint: 'nothing was changed; list the stored keys to see it',
    });
  }

  /** Throws `FILE` if another key already has the name in this manifest. */
  #checkName({ keyId, terms: { name } }: KeyManifest): void {
    if (name === null) return;
    const other = this.#files.named(name);
    if (other === undefined || equalBytes(other.keyId, keyId)) return;
    throw new MpcError('FILE', `the key ${printId(other.keyId)} has the name ${name} already`, {
      hint: 'nothing was changed; choose another name',
    });
  }

  /**
   * Serializes the seeds and the state of a pairwise setup for its file. The caller must dispose of the
   * result.
   */
  #setupContent({ sharing }: SharingInfo, { info, seeds, state }: NewSetup): Secret {
    const peers = info.parties.filter((name) => name !== this.party);
    invariant(
      peers.length > 0 &&
        peers.length === info.parties.length - 1 &&
        info.parties.every((name) => sharing.parties.includes(name)),
      'a setup of other parties',
    );
    invariant(
      seeds.size === peers.length && peers.every((peer) => seeds.get(peer)?.bytes.length === SEED_BYTES),
      'a setup without a seed for each peer',
    );
    invariant(state.bytes.length > 0, 'a setup without state');
    return Secret.own(concatBytes(...peers.map((peer) => seeds.get(peer)!.bytes), state.bytes));
  }
}

/**
 * Marks an unconfirmed sharing as pending, so that it is not used until it is confirmed. The mark is the
 * `origin` value `reshare` (see `isPending` in signer/party/sharings.ts). It overwrites the sharing's real
 * origin.
 */
const asPending = (info: SharingInfo): SharingInfo => ({ ...info, origin: 'reshare' });

/**
 * Converts a manifest into the key that callers see, with its sharings sorted. Returns undefined if the
 * manifest has no sharing. That happens after a crash, or after the key has moved to other holders.
 */
function storedKeyOf<S extends ListedSharing>(
  manifest: (Omit<ListedKey, 'sharings'> & { readonly sharings: readonly S[] }) | undefined,
) {
  if (manifest === undefined || manifest.sharings.length === 0) return undefined;
  const { keyId, curve, terms: attributes, successors, backups } = manifest;
  const sharings = manifest.sharings.toSorted((a, b) => b.sharing.epoch - a.sharing.epoch);
  return { keyId, curve, terms: attributes, sharings, successors, backups };
}

const withSetups = (manifest: KeyManifest, info: SharingInfo, setups: readonly SetupInfo[]): KeyManifest => ({
  ...manifest,
  sharings: manifest.sharings.map((each) => (each === info ? { ...info, setups } : each)),
});
