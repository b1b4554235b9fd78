/**
 * The keys of one party in its state folder: shares and set-ups, encrypted under a passphrase. Presignatures are never
 * stored (docs/security/protocol.md §8). Every change is whole or not made at all: key-files.ts.
 *
 *     keystore.json             how the passphrase gives the key of the files: header.ts
 *     KEY.key                   what is stored of a key: manifest.ts
 *     KEY.SHARING.share         this party's share x_i
 *     KEY.SHARING.SETUP.setup   a set-up: the zero seeds of its peers in its order of parties, then the multiplication's state
 *     clients                   who may use the daemon over the network: service/clients
 *     freezes                   which keys are frozen: party/freezes
 *     losses                    what the party has not got back since a recovery: party/backups
 *     journal-N, journal-A-B    what a daemon knows of requests after a restart: storage/journal
 *     lock.N                    which process uses the folder: lock.ts
 *
 * Nothing shows that somebody has put back an earlier state of the folder, or of one key in it. An erased share then
 * comes back as an old share, which protocols allow for. An erased set-up comes back as one that can be used, even if it
 * was erased because a check had failed.
 */
import { concatBytes, equalBytes, fromHex, Secret, toHex } from '../../core/bytes.js';
import { type Clock, systemClock } from '../../core/clock.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { formatPolicy, MAX_PARTIES } from '../../crypto/access/policy.js';
import type { Confirmation } from '../../protocol/key-share.js';
import { type KeyShare, makeKeyShare, printId, type Sharing } from '../../protocol/key-share.js';
import type { PeerMap } from '../../protocol/session/run.js';
import { isShareOf } from '../../protocol/share-check.js';
import { recordOf, sharingOfRecord } from '../../protocol/stored-sharing.js';
import { displayPath } from '../files/files.js';
import { folderInMemory, folderOnDisk } from '../files/folder.js';
import { checkPrivateFolder } from '../files/private.js';
import { KeyFiles } from './key-files.js';
import { takeLock } from './lock.js';
import {
  type BackupRecord,
  emptyManifest,
  filesOf,
  type ListedSharing,
  MAX_BACKUPS,
  type Manifest,
  type SetupInfo,
  type SharingInfo,
  setupFile,
  shareFile,
} from './manifest.js';
import { type KeystoreOptions, prepareFolder, unlockFolder } from './opening.js';
import { mayFollow, notedAfter, replacedBy, withoutRecord } from './replaced.js';
import { settleStaging } from './staging.js';
import { DEFAULT_TERMS, type KeyTerms } from './terms.js';

export type { BackupRecord, ListedSharing, SetupInfo, SharingInfo } from './manifest.js';
export { checkStateFolder, isStateFolder, type KeystoreOptions } from './opening.js';

/** What is stored of one key: public facts only. */
export interface StoredKey {
  readonly keyId: Uint8Array;
  readonly curve: Sharing['curve'];
  readonly terms: KeyTerms;
  /** Highest epoch first. Of the same epoch, the newest stored first. */
  readonly sharings: readonly SharingInfo[];
  /** Records of sharings that are to replace this party's own: changes of the parties that were cut off. */
  readonly successors: readonly Uint8Array[];
  /** Oldest first. */
  readonly backups: readonly BackupRecord[];
}

/** A stored key without what takes arithmetic to read: there may be thousands of keys. */
export interface ListedKey extends Omit<StoredKey, 'sharings'> {
  readonly sharings: readonly ListedSharing[];
}

/** A sharing with the proofs of all of its parties that they have stored their shares. */
export interface ConfirmedSharing {
  readonly sharing: Sharing;
  readonly confirmation: Confirmation;
}

/** Called with the shares that are about to go, and whether none is left then. If it throws, nothing is changed. */
export type BeforeErasing = (replaced: readonly SharingInfo[], isAll: boolean) => void;

/** A set-up to store. Its secrets stay the caller's. */
export interface NewSetup {
  readonly info: SetupInfo;
  /** 32 bytes for each peer in `info.parties`. */
  readonly seeds: PeerMap<Secret>;
  /** The multiplication's state, as it saved it. */
  readonly state: Secret;
}

/** A set-up read back. Wiped when disposed. */
export type StoredSetup = NewSetup & Disposable;

const SEED_BYTES = 32;

/** One set-up for each peer is enough. The others were cut off, as often as a peer likes. */
const MAX_SETUPS = MAX_PARTIES;

/** The sealed files that belong to no key. */
export const OWN_FILES = ['clients', 'freezes', 'losses'] as const;
type OwnFile = (typeof OWN_FILES)[number];

/** A key store without its secrets, as endpoints get it. Freezes and losses are sealed only against tampering. */
export interface PublicStore
  extends Pick<Keystore, 'folder' | 'party' | 'list' | 'find' | 'key' | 'departed' | 'faults'> {
  readonly readOwn: (file: 'freezes' | 'losses') => Secret | undefined;
  readonly writeOwn: (file: 'freezes' | 'losses', content: Secret) => void;
}

export class Keystore implements Disposable {
  /** Dates new sharings. */
  clock: Pick<Clock, 'now'> = systemClock;
  readonly #files: KeyFiles;

  private constructor(
    /** Path of the folder. */
    readonly folder: string,
    readonly party: PartyName,
    files: KeyFiles,
  ) {
    this.#files = files;
  }

  /** A store in `folder`, which no other process can see. By default it ends with this one, for keys that are thrown away. */
  static inMemory(party: PartyName, folder = folderInMemory(), fileKey = Secret.random(32)): Keystore {
    const lock = { check: () => {}, [Symbol.dispose]: () => {} };
    return new Keystore(folder.path, party, new KeyFiles(folder, party, fileKey, lock)).#recovered();
  }

  /**
   * Opens the folder, and finishes what a crash has interrupted. Throws `FILE` when the folder is in use, damaged, open
   * to others, of another party or of a newer version, or when the passphrase is wrong. Where only some keys are damaged, the
   * others can be used: see {@link faults}.
   */
  static async open(options: KeystoreOptions): Promise<Keystore> {
    const { folder, party } = options;
    prepareFolder(options);
    checkPrivateFolder(folder);
    const lock = await takeLock(folder);
    let fileKey: Secret;
    try {
      await settleStaging(folder);
      fileKey = await unlockFolder(options);
    } catch (error) {
      lock[Symbol.dispose]();
      throw error;
    }
    return new Keystore(folder, party, new KeyFiles(folderOnDisk(folder), party, fileKey, lock)).#recovered();
  }

  #recovered(): this {
    try {
      this.#files.load();
      return this;
    } catch (error) {
      this[Symbol.dispose]();
      throw error;
    }
  }

  /** What is listed of all keys, or of those with these ids, sorted by key id, but for those with {@link faults}. */
  list(keyIds?: readonly Uint8Array[]): readonly ListedKey[] {
    return this.#files
      .list(keyIds?.map(toHex))
      .flatMap((manifest) => inOrder(manifest) ?? [])
      .toSorted((a, b) => Buffer.compare(a.keyId, b.keyId));
  }

  /** The keys that this party has left, or those of them with these ids. {@link lastConfirmed} has the proof. */
  departed(keyIds?: readonly Uint8Array[]): readonly Pick<ListedKey, 'keyId' | 'terms' | 'backups'>[] {
    return this.#files
      .list(keyIds?.map(toHex))
      .filter(({ sharings, departure }) => sharings.length === 0 && departure !== null);
  }

  /** All keys, sorted by key id. Reading a key takes up to a millisecond. */
  keys(): readonly StoredKey[] {
    return this.list().flatMap(({ keyId }) => this.key(keyId) ?? []);
  }

  /** Throws `FILE` when the key is damaged. */
  key(keyId: Uint8Array): StoredKey | undefined {
    return inOrder(this.#files.manifest(keyId));
  }

  /** Why keys cannot be used, an error for each that names its file. A damaged share is found when it is first used. */
  get faults(): readonly MpcError[] {
    return this.#files.faults();
  }

  /**
   * The keys that `text` can mean: the one of that name, or those whose id in hex begins with it. Throws `FILE` when one of them
   * is damaged. A damaged key is not found by its name.
   */
  find(text: string): readonly ListedKey[] {
    const id = fromHex(text);
    // Neither may take longer with every key that there is: services name a key in each request.
    const only = this.#files.named(text) ?? (id && this.#files.listed(id));
    const found = only ? [only] : this.#files.beginningWith(text);
    return found.flatMap((manifest) => inOrder(manifest) ?? []);
  }

  /**
   * Stores a share, unconfirmed, with the set-up that was made with it. `terms` are those of a key that is new here.
   * Throws `FILE` when the sharing is stored already, or another key has that name.
   */
  addSharing(share: KeyShare, origin: SharingInfo['origin'], setup?: NewSetup, terms = DEFAULT_TERMS): void {
    const { sharing, self, x } = share;
    invariant(self === this.party, 'the share of another party');
    const { keyId, shid } = sharing;
    const stored = this.#files.manifest(keyId) ?? emptyManifest(sharing);
    const before = stored.sharings.length === 0 ? { ...stored, terms } : stored;
    this.#checkName(before);
    if (before.sharings.some((each) => equalBytes(each.sharing.shid, shid)))
      throw this.#storedAlready('sharing', shid);
    const setups = setup ? [setup.info] : [];
    const madeAt = this.clock.now().toISOString();
    const info: SharingInfo = { sharing, confirmed: false, confirmation: null, origin, madeAt, setups };
    using content = setup && this.#setupContent(info, setup);
    const secrets = new Map([[shareFile(keyId, shid), x]]);
    if (setup && content) secrets.set(setupFile(keyId, shid, setup.info.id), content);
    const successors = notedAfter(before.successors, sharing);
    this.#files.add(before, { ...before, sharings: [info, ...before.sharings], successors }, secrets);
    // This party will prove to the others that it holds the share: see that the disk has it.
    this.loadShare(keyId, shid)[Symbol.dispose]();
  }

  /** Notes that a recovered sharing was made no later than `madeAt`. No error when there is no such sharing. */
  backdateSharing(keyId: Uint8Array, shid: Uint8Array, madeAt: string): void {
    const manifest = this.#manifest(keyId);
    const info = manifest.sharings.find((each) => equalBytes(each.sharing.shid, shid));
    if (info?.origin !== 'backup' || Date.parse(info.madeAt ?? '') <= Date.parse(madeAt)) return;
    const sharings = manifest.sharings.map((each) => (each === info ? { ...info, madeAt } : each));
    this.#files.write({ ...manifest, sharings });
  }

  /** Makes one of the unconfirmed sharings of a recovered key the newest usable one. Later ones wait for their confirmation. */
  preferSharing(keyId: Uint8Array, shid: Uint8Array): void {
    const { manifest, info } = this.#sharing(keyId, shid);
    const sharings = manifest.sharings.map((each): SharingInfo => {
      if (each === info) return { ...info, origin: 'backup' };
      return each.sharing.epoch < info.sharing.epoch ? each : asPending(each);
    });
    this.#files.write({ ...manifest, sharings });
  }

  /** The share of a stored sharing, which the caller disposes. */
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
   * Notes a sharing that this party helps to make without getting a share of it. Until it is confirmed, the party keeps its own
   * share, and tells of the new sharing wherever the parties of the key change.
   */
  addSuccessor(sharing: Sharing): void {
    const manifest = this.#manifest(sharing.keyId);
    const others = withoutRecord(manifest.successors, sharing);
    this.#files.write({ ...manifest, successors: [recordOf(sharing), ...others] });
  }

  /**
   * Notes that all parties have confirmed a sharing, which this party holds, or has noted as the successor of its own. Erases the
   * shares and set-ups that it replaces. May be repeated. Throws `FILE` when the sharing is unknown, or this party has lost its
   * share of it: then the others are needed still. For party/erasure.ts only.
   */
  confirmSharing(
    keyId: Uint8Array,
    shid: Uint8Array,
    confirmation: Confirmation | null = null,
    beforeErasing?: BeforeErasing,
  ): void {
    const manifest = this.#manifest(keyId);
    const isThis = (sharing: Sharing): boolean => equalBytes(sharing.shid, shid);
    const info = manifest.sharings.find((each) => isThis(each.sharing));
    const known = manifest.successors.map(sharingOfRecord);
    const sharing = info?.sharing ?? known.find((each) => isThis(each) && !each.parties.includes(this.party));
    if (sharing === undefined) throw this.#unknown('sharing', shid);
    const obsolete = replacedBy(sharing, manifest.sharings, known);
    const successors = manifest.successors.filter((_, at) => mayFollow(known[at]!, sharing, known));
    const isNew =
      info !== undefined && (!info.confirmed || (confirmation !== null && info.confirmation === null));
    // A backup does not say how its sharing was made. Only a resharing changes the policy, and its shares wait for their confirmation.
    const reshared = manifest.sharings.filter(
      (each) =>
        each.origin === 'backup' &&
        !each.confirmed &&
        formatPolicy(each.sharing.policy) !== formatPolicy(sharing.policy),
    );
    if (!isNew && obsolete.length + reshared.length === 0 && successors.length === known.length) {
      this.#files.eraseCondemned(manifest);
      return;
    }
    if (obsolete.length > 0) {
      // The new share may have been stored long ago.
      if (info !== undefined) this.loadShare(keyId, shid)[Symbol.dispose]();
      beforeErasing?.(obsolete, obsolete.length === manifest.sharings.length);
    }
    const sharings = manifest.sharings
      .filter((each) => !obsolete.includes(each))
      .map((each) => (reshared.includes(each) ? asPending(each) : each))
      .map((each) =>
        each === info ? { ...info, confirmed: true, confirmation: confirmation ?? info.confirmation } : each,
      );
    const departure = info === undefined && confirmation ? { record: recordOf(sharing), confirmation } : null;
    // A party that leaves remembers only its latest backups: their folders get the manifest of its departure.
    const backups = manifest.backups.filter(
      (backup) =>
        sharings.length > 0 ||
        backup === manifest.backups.at(-1) ||
        obsolete.some((each) => equalBytes(each.sharing.shid, backup.shid)),
    );
    this.#files.drop({ ...manifest, sharings, successors, departure, backups }, obsolete.flatMap(filesOf));
  }

  /**
   * The newest sharing of a key that all of its parties have confirmed, with what proves it to the others. This party need not be
   * one of them: then it holds nothing else of the key.
   */
  lastConfirmed(keyId: Uint8Array): ConfirmedSharing | undefined {
    const { sharings = [], departure = null } = this.#files.manifest(keyId) ?? {};
    for (const { sharing, confirmed, confirmation } of sharings)
      if (confirmed && confirmation !== null) return { sharing, confirmation };
    if (departure === null) return undefined;
    return { sharing: sharingOfRecord(departure.record), confirmation: departure.confirmation };
  }

  /** Replaces the terms of a key. Throws `FILE` when another key has that name. */
  changeTerms(keyId: Uint8Array, terms: KeyTerms): void {
    const manifest = { ...this.#manifest(keyId), terms };
    this.#checkName(manifest);
    this.#files.write(manifest);
  }

  /** Erases all shares and set-ups of a key, and forgets it. No error when there is none. For party/erasure.ts only. */
  eraseKey(keyId: Uint8Array): void {
    const manifest = this.#files.manifest(keyId);
    if (manifest === undefined) return;
    this.#files.drop({ ...manifest, sharings: [], departure: null }, manifest.sharings.flatMap(filesOf));
  }

  /** Stores a further set-up of a sharing. The oldest make room. Throws `FILE` when it is stored already. */
  addSetup(keyId: Uint8Array, shid: Uint8Array, setup: NewSetup): void {
    const { manifest, info } = this.#sharing(keyId, shid);
    const { id } = setup.info;
    if (info.setups.some((each) => equalBytes(each.id, id))) throw this.#storedAlready('pairwise setup', id);
    using content = this.#setupContent(info, setup);
    const setups = [setup.info, ...info.setups];
    const file = setupFile(keyId, shid, id);
    this.#files.add(manifest, withSetups(manifest, info, setups), new Map([[file, content]]));
    for (const oldest of setups.slice(MAX_SETUPS)) this.eraseSetup(keyId, shid, oldest.id);
  }

  /** A stored set-up, which the caller disposes. */
  loadSetup(keyId: Uint8Array, shid: Uint8Array, id: Uint8Array): StoredSetup {
    const { info } = this.#sharing(keyId, shid);
    const setup = info.setups.find((each) => equalBytes(each.id, id));
    if (setup === undefined) throw this.#unknown('pairwise setup', id);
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

  /** Erases the older set-ups of the sharing that serve a peer which this set-up serves, too. */
  keepSetup(keyId: Uint8Array, shid: Uint8Array, id: Uint8Array): void {
    const { manifest, info } = this.#sharing(keyId, shid);
    const index = info.setups.findIndex((each) => equalBytes(each.id, id));
    if (index < 0) throw this.#unknown('pairwise setup', id);
    const served = info.setups[index]!.parties.filter((name) => name !== this.party);
    const isObsolete = (each: SetupInfo, age: number): boolean =>
      age > index && each.parties.some((name) => served.includes(name));
    const kept = info.setups.filter((each, age) => !isObsolete(each, age));
    const obsolete = info.setups.filter(isObsolete);
    const files = obsolete.map((each) => setupFile(keyId, shid, each.id));
    this.#files.drop(withSetups(manifest, info, kept), files);
  }

  /**
   * Erases a set-up, such as one that a failed check has made void. No error when there is none. On a full disk, which has no room for
   * the manifest, the set-up is erased all the same, and `FILE` is thrown.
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
    this.#files.write({ ...manifest, backups: [...manifest.backups, record].slice(-MAX_BACKUPS) });
  }

  /** What {@link writeOwn} has stored. The caller disposes it. */
  readOwn(file: OwnFile): Secret | undefined {
    return this.#files.readOwn(file);
  }

  writeOwn(file: OwnFile, content: Secret): void {
    this.#files.writeOwn(file, content);
  }

  /** A key of this folder for one purpose, which the caller disposes. */
  deriveKey(purpose: string): Secret {
    return this.#files.deriveKey(purpose);
  }

  /** Wipes the key of the files, and lets others use the folder. */
  [Symbol.dispose](): void {
    this.#files[Symbol.dispose]();
  }

  #manifest(keyId: Uint8Array): Manifest {
    const manifest = this.#files.manifest(keyId);
    if (manifest === undefined) throw this.#unknown('key', keyId);
    return manifest;
  }

  #sharing(keyId: Uint8Array, shid: Uint8Array): { readonly manifest: Manifest; readonly info: SharingInfo } {
    const manifest = this.#manifest(keyId);
    const info = manifest.sharings.find((each) => equalBytes(each.sharing.shid, shid));
    if (info === undefined) throw this.#unknown('sharing', shid);
    return { manifest, info };
  }

  #unknown(what: string, id: Uint8Array): MpcError {
    return new MpcError('FILE', `${displayPath(this.folder)} holds no ${what} ${printId(id)}`, {
      hint: 'list the stored keys: ecdsa-mpc keys',
    });
  }

  #storedAlready(what: string, id: Uint8Array): MpcError {
    return new MpcError('FILE', `${displayPath(this.folder)} holds the ${what} ${printId(id)} already`, {
      hint: 'nothing was changed; list the stored keys to see it',
    });
  }

  /** Throws `FILE` when another key has the name of this one. */
  #checkName({ keyId, terms: { name } }: Manifest): void {
    if (name === null) return;
    const other = this.#files.named(name);
    if (other === undefined || equalBytes(other.keyId, keyId)) return;
    throw new MpcError('FILE', `the key ${printId(other.keyId)} has the name ${name} already`, {
      hint: 'nothing was changed; choose another name',
    });
  }

  /** The seeds and the state of a set-up as its file holds them. The caller disposes them. */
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

const asPending = (info: SharingInfo): SharingInfo => ({ ...info, origin: 'reshare' });

/** A key as callers see it, or `undefined` when it has no sharing: a crash can leave such a manifest. */
function inOrder<S extends ListedSharing>(
  manifest: (Omit<ListedKey, 'sharings'> & { readonly sharings: readonly S[] }) | undefined,
) {
  if (manifest === undefined || manifest.sharings.length === 0) return undefined;
  const { keyId, curve, terms, successors, backups } = manifest;
  const sharings = manifest.sharings.toSorted((a, b) => b.sharing.epoch - a.sharing.epoch);
  return { keyId, curve, terms, sharings, successors, backups };
}

/** The manifest with other set-ups of one sharing. */
const withSetups = (manifest: Manifest, info: SharingInfo, setups: readonly SetupInfo[]): Manifest => ({
  ...manifest,
  sharings: manifest.sharings.map((each) => (each === info ? { ...info, setups } : each)),
});
