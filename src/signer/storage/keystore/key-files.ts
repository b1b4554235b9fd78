/**
 * Reads and changes the files of the stored keys. Each key has secret files, which hold its shares and
 * pairwise setups. It also has a "manifest" file, which lists the secret files and holds the key's other data
 * (manifest.ts).
 *
 * A change is durable when the method returns. A crash leaves either the state before the change or the state
 * after it:
 *
 * - A change takes effect when the key's manifest is replaced, which is atomic.
 * - `add` writes a secret file before the manifest lists it as in use. `drop` takes a file off that list
 *   before erasing it.
 * - While a secret file is being written or erased, the manifest names it in the list `condemned`. After a
 *   crash, opening the key store erases the files in that list.
 *
 * Opening the store decodes only a summary of each manifest. The whole manifest is decoded when its key is
 * first used. A damaged manifest blocks only its own key, and that key's files are left as they are.
 */

import { hkdfSync } from 'node:crypto';
import { join } from 'node:path';
import { fromHex, Secret, toHex } from '../../../core/bytes.js';
import { UndecodableError } from '../../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { displayPath, isTemporary, isTransient, newerVersion } from '../files/files.js';
import { reportingWrites, type SecretFolder } from '../files/folder.js';
import { OlderFormatError } from '../files/folder-version.js';
import { RESTORE_HINT } from './header.js';
import type { FolderLock } from './lock.js';
import {
  decodeManifest,
  encodeManifest,
  isKeyFile,
  isSetupFile,
  type KeyManifest,
  keptBackups,
  keyOfManifestFile,
  type ListedManifest,
  listManifest,
  ManifestFieldsError,
  manifestFile,
  setupFile,
  shareFile,
} from './manifest.js';
import { type DecryptedFile, FILE_VERSION, open, SEALED_MAX_BYTES, seal, versionOf } from './sealed.js';

const NO_KEY = new Uint8Array(0);

/**
 * Whether the manifest can be removed: it lists no share, and has no proof that the key has moved to other
 * holders (`departure`).
 */
const isEmpty = ({ sharings, departure }: ListedManifest): boolean =>
  sharings.length === 0 && departure === null;

/**
 * Returns the hint for a file that cannot be used. A pairwise setup can simply be created again, but any
 * other file must be restored or recovered.
 */
export function hintFor(file: string): string {
  if (isSetupFile(file))
    return 'nothing was changed: delete this file, and a new pairwise setup will be created';
  if (!isKeyFile(file)) return RESTORE_HINT;
  const id = file.slice(0, file.indexOf('.'));
  return `nothing was changed, and other keys are not affected: stop the daemon, move all files ${id}.* out of the folder, and get a new share with \`reshare --all --lost\` at another holder, or recover the share from a backup`;
}

export class KeyFiles implements Disposable {
  /**
   * The summary of each key's manifest, by key id in hex, or the error that prevents reading it. The value is
   * undefined after a failed change, which means that the manifest must be read again.
   */
  readonly #listed = new Map<string, ListedManifest | MpcError | undefined>();
  /** The manifests of the keys that have been used. */
  readonly #manifests = new Map<string, KeyManifest>();
  /**
   * Maps a name to the id of the last key that got this name. An entry can be outdated, because the key may
   * have been renamed or erased since. So check the key's manifest too.
   */
  readonly #named = new Map<string, Uint8Array>();
  writeFailed: (error: MpcError) => void = () => {};
  /** What {@link verify} has last found wrong with each key, by key id in hex. */
  readonly #damage = new Map<string, MpcError>();
  readonly #folder: SecretFolder;
  readonly #party: PartyName;
  readonly #key: Secret;
  readonly #lock: FolderLock;
  #disposed = false;

  /** Takes ownership of `key`, the file encryption key, and of the folder's lock. */
  constructor(folder: SecretFolder, party: PartyName, key: Secret, lock: FolderLock) {
    this.#folder = reportingWrites(folder, (error) => this.writeFailed(error));
    this.#party = party;
    this.#key = key;
    this.#lock = lock;
  }

  /**
   * Reads the summaries of all keys. If no manifest is damaged, also erases the files that killed
   * processes have left behind. Throws `FILE` if there are manifests but none can be read: the problem then
   * affects the whole folder, not one key.
   */
  load(): void {
    // Sync first, because the process that wrote the files may have been killed before it synced them.
    // Otherwise this party could tell its peers that it has stored a share, and then lose the share in a
    // power failure.
    this.#folder.sync();
    const files = this.#folder.list();
    for (const id of files.map(keyOfManifestFile)) {
      if (id === undefined) continue;
      const keyId = fromHex(id)!;
      this.#cacheSummary(
        keyId,
        this.#readManifest(keyId, (content) => listManifest(content, keyId)),
      );
    }
    const [problem] = this.faults().filter((fault) => !(fault instanceof OlderFormatError));
    if (problem === undefined) this.#clean(files);
    else if (this.list().length === 0 && this.outdated().length === 0) throw problem;
  }

  /** The ids of the keys whose manifests have the fields of an older version. They are among the faults. */
  outdated(): Uint8Array[] {
    return [...this.#listed].flatMap(([id, listed]) =>
      listed instanceof OlderFormatError ? [fromHex(id)!] : [],
    );
  }

  /**
   * Replaces each outdated manifest with the result of `convert`. If that throws {@link UndecodableError} or
   * returns an invalid manifest, the key counts as damaged, and its files stay as they are.
   */
  convertOutdated(convert: (manifest: Uint8Array, keyId: Uint8Array) => Uint8Array): void {
    for (const keyId of this.outdated()) {
      const file = manifestFile(keyId);
      using before = this.readSecret(keyId, file);
      let manifest: KeyManifest;
      try {
        manifest = decodeManifest(convert(before.bytes, keyId), keyId, this.#party);
      } catch (error) {
        if (!(error instanceof UndecodableError)) throw error;
        this.#cacheSummary(keyId, this.damaged(file, error));
        continue;
      }
      this.write(this.#withoutLostSetups(manifest));
      this.eraseCondemned(this.manifest(keyId)!);
    }
  }

  /**
   * Returns the summaries of all keys, or of those with these ids (hex), in no particular order. Omits keys
   * whose manifest cannot be read (see {@link faults}).
   */
  list(ids: Iterable<string> = this.#listed.keys()): ListedManifest[] {
    invariant(!this.#disposed, 'a closed keystore was used');
    return [...ids].flatMap((id) => {
      const listed = this.#listed.get(id);
      return listed instanceof MpcError ? [] : (listed ?? this.manifest(fromHex(id)!) ?? []);
    });
  }

  /** Returns the errors of the manifests that were found to be unreadable so far. */
  faults(): MpcError[] {
    return [...this.#listed.values()].filter((listed) => listed instanceof MpcError);
  }

  /**
   * Like {@link faults}, but also with the errors that {@link verify} has found. There is one for each key.
   */
  damage(): MpcError[] {
    return [...this.#listed].flatMap(([id, listed]) =>
      listed instanceof MpcError ? listed : (this.#damage.get(id) ?? []),
    );
  }

  /**
   * Reads and decrypts the manifest and the shares of a key, bypassing the cache. Returns the error if a file
   * is damaged or missing.
   */
  verify(id: string): MpcError | undefined {
    try {
      for (const { keyId, sharings } of this.list([id]))
        for (const file of [
          manifestFile(keyId),
          ...sharings.map((each) => shareFile(keyId, each.sharing.shid)),
        ])
          this.readSecret(keyId, file).dispose();
      this.#damage.delete(id);
    } catch (error) {
      if (!(error instanceof MpcError && error.code === 'FILE')) throw error;
      if (!isTransient(error)) this.#damage.set(id, error);
    }
    return this.#damage.get(id);
  }

  /** Verifies up to `count` keys. The damaged ones come first, so that a repair shows at once. */
  verifySome(count: number): void {
    for (const id of [...new Set([...this.#damage.keys(), ...this.#listed.keys()])].slice(0, count))
      this.verify(id);
  }

  /**
   * Returns the summary of a key, or undefined if the key is not stored. Throws `FILE` if its manifest cannot
   * be read.
   */
  listed(keyId: Uint8Array): ListedManifest | undefined {
    const listed = this.#listed.get(toHex(keyId));
    return listed === undefined || listed instanceof MpcError ? this.manifest(keyId) : listed;
  }

  /**
   * Returns the manifest of a key, or undefined if the key is not stored. Throws `FILE` if the manifest
   * cannot be read.
   */
  manifest(keyId: Uint8Array): KeyManifest | undefined {
    invariant(!this.#disposed, 'a closed keystore was used');
    const id = toHex(keyId);
    const known = this.#manifests.get(id);
    if (known !== undefined || !this.#listed.has(id)) return known;
    // The last change of this key failed, but it may still have replaced the manifest without syncing the
    // folder. Sync now, so that a power failure cannot undo the manifest that is read next.
    if (this.#listed.get(id) === undefined) this.#folder.sync();
    const manifest = this.#readManifest(keyId, (content) =>
      this.#withoutLostSetups(decodeManifest(content, keyId, this.#party)),
    );
    this.#cacheSummary(keyId, manifest);
    if (manifest instanceof MpcError) throw manifest;
    if (manifest !== undefined) this.#manifests.set(id, manifest);
    return manifest;
  }

  /**
   * Returns the summaries of the keys whose ids (hex) begin with `digits`. Throws `FILE` if one of their
   * manifests cannot be read.
   */
  beginningWith(digits: string): ListedManifest[] {
    const ids = [...this.#listed.keys()].filter((id) => id.startsWith(digits));
    return ids.flatMap((id) => this.listed(fromHex(id)!) ?? []);
  }

  /**
   * Returns the summary of the key with this name. If this party holds no share of a key, that key is
   * ignored, and another key may take its name.
   */
  named(name: string): ListedManifest | undefined {
    const keyId = this.#named.get(name);
    const listed = keyId && this.listed(keyId);
    return listed?.terms.name === name && listed.sharings.length > 0 ? listed : undefined;
  }

  /** Returns the decrypted content of a secret file. The caller must dispose of it. */
  readSecret(keyId: Uint8Array, file: string): Secret {
    const secret = this.#read(keyId, file)?.content;
    if (secret !== undefined) return secret;
    throw new MpcError('FILE', `${this.#shown(file)} does not exist`, { hint: hintFor(file) });
  }

  damaged(file: string, cause?: unknown): MpcError {
    return new MpcError(
      'FILE',
      `${this.#shown(file)} is damaged, or belongs to another key, party or folder`,
      { hint: hintFor(file), cause },
    );
  }

  /** Replaces the manifest of a key, and drops its old backup records. */
  write(changed: KeyManifest): void {
    this.#lock.check();
    const stored = changed.sharings.map(({ sharing }) => sharing.shid);
    const manifest = { ...changed, backups: keptBackups(changed.backups, stored) };
    const { keyId } = manifest;
    // Index the key's new name before writing. The write may replace the file and still throw, and the key
    // must then be found under its new name.
    this.#cacheSummary(keyId, manifest);
    this.#invalidate(keyId);
    this.#writeFile(keyId, manifestFile(keyId), encodeManifest(manifest));
    this.#cacheSummary(keyId, manifest);
    this.#manifests.set(toHex(keyId), manifest);
  }

  /**
   * Adds secret files to a key. `secrets` maps each file name to its content. The manifest changes from
   * `before` to `after`, which must list the new files. While the files are being written, they are in
   * `condemned`, so that they are erased if the process crashes.
   */
  add(before: KeyManifest, after: KeyManifest, secrets: ReadonlyMap<string, Secret>): void {
    const { keyId } = before;
    const others = before.condemned.filter((file) => !secrets.has(file));
    try {
      this.write({ ...before, condemned: [...others, ...secrets.keys()] });
      for (const [file, secret] of secrets) this.#writeFile(keyId, file, secret.bytes);
      this.write({ ...after, condemned: others });
    } catch (error) {
      this.#undo(keyId);
      throw error;
    }
  }

  /** Writes the manifest `after`, which must not list `files` as in use, and then erases these files. */
  drop(after: KeyManifest, files: readonly string[]): void {
    const condemned = [...after.condemned, ...files];
    this.write({ ...after, condemned });
    this.eraseCondemned({ ...after, condemned });
  }

  /** Erases the condemned files of a manifest, and removes the manifest itself if it is empty. */
  eraseCondemned(manifest: KeyManifest): void {
    const { keyId, condemned } = manifest;
    for (const file of condemned) this.#folder.erase(file);
    if (isEmpty(manifest)) {
      // Remove the manifest without overwriting it first. It holds no secret, and a crash after overwriting
      // would leave a damaged manifest.
      this.#invalidate(keyId);
      this.#folder.remove(manifestFile(keyId));
      this.#cacheSummary(keyId, undefined);
    } else if (condemned.length > 0) this.write({ ...manifest, condemned: [] });
  }

  /**
   * Reads a file that belongs to no key. Returns undefined if it does not exist. The caller must dispose of
   * the result.
   */
  readOwn(file: string): Secret | undefined {
    return this.#read(NO_KEY, file)?.content;
  }

  /** Writes a file that belongs to no key. */
  writeOwn(file: string, { bytes }: Secret): void {
    this.#lock.check();
    this.#writeFile(NO_KEY, file, bytes);
  }

  /**
   * Derives an encryption key for one purpose. The result reveals nothing about the file encryption key, or
   * about the keys for other purposes. The caller must dispose of it.
   */
  deriveKey(purpose: string): Secret {
    const info = `ecdsa-mpc ${this.#party} ${purpose}`;
    return Secret.own(new Uint8Array(hkdfSync('sha256', this.#key.bytes, new Uint8Array(0), info, 32)));
  }

  /** Overwrites and removes one file immediately, without updating a manifest. */
  erase(file: string): void {
    this.#folder.erase(file);
  }

  /** Wipes the file encryption key, and releases the lock. */
  [Symbol.dispose](): void {
    if (this.#disposed) return;
    this.#disposed = true;
    this.#key.dispose();
    this.#lock[Symbol.dispose]();
  }

  /**
   * Caches the summary of a key, or the error that prevents reading it. Passing undefined records that the
   * key is not stored.
   */
  #cacheSummary(keyId: Uint8Array, listed: ListedManifest | MpcError | undefined): void {
    if (listed === undefined) this.#listed.delete(toHex(keyId));
    else this.#listed.set(toHex(keyId), listed);
    if (listed === undefined || listed instanceof MpcError || listed.sharings.length === 0) return;
    if (listed.terms.name !== null) this.#named.set(listed.terms.name, keyId);
  }

  /** Invalidates the cached manifest before a change, so that it is read again if the change fails. */
  #invalidate(keyId: Uint8Array): void {
    this.#manifests.delete(toHex(keyId));
    this.#listed.set(toHex(keyId), undefined);
  }

  /** Erases temporary files, and the files that manifests list as condemned. */
  #clean(files: readonly string[]): void {
    for (const file of files.filter(isTemporary)) this.#folder.erase(file);
    for (const listed of this.list())
      if (listed.condemned.length > 0 || isEmpty(listed)) this.eraseCondemned(this.manifest(listed.keyId)!);
  }

  /**
   * Erases the files that a failed change left behind, as far as possible. The rest is erased when the key
   * store is next opened.
   */
  #undo(keyId: Uint8Array): void {
    try {
      const manifest = this.manifest(keyId);
      if (manifest !== undefined) this.eraseCondemned(manifest);
    } catch {
      // Ignore this error, because the caller throws the original one.
    }
  }

  /**
   * Reads and decrypts a file. Returns undefined if it does not exist. The caller must dispose of the
   * content.
   */
  #read(keyId: Uint8Array, file: string): DecryptedFile | undefined {
    const bytes = this.#folder.read(file, SEALED_MAX_BYTES, hintFor(file));
    if (bytes === undefined) return undefined;
    const opened = open(this.#key, { party: this.#party, keyId, file }, bytes);
    if (opened !== undefined) return opened;
    const isNewer = (versionOf(bytes) ?? 0) > FILE_VERSION;
    throw isNewer ? newerVersion(join(this.#folder.path, file)) : this.damaged(file);
  }

  /**
   * Reads a key's manifest with `decode`. Returns undefined if there is no manifest. If the manifest is
   * unusable, returns the error. An error that may go away on a retry, such as an I/O error, is thrown
   * instead.
   */
  #readManifest<T>(keyId: Uint8Array, decode: (content: Uint8Array) => T): T | MpcError | undefined {
    const file = manifestFile(keyId);
    let version = FILE_VERSION;
    try {
      const opened = this.#read(keyId, file);
      if (opened === undefined) return undefined;
      using content = opened.content;
      version = opened.version;
      return decode(content.bytes);
    } catch (error) {
      // Most manifests of an older version have all fields of the current one, and are used as they are.
      if (error instanceof ManifestFieldsError && version < FILE_VERSION)
        return new OlderFormatError(this.#folder.path, file);
      if (error instanceof UndecodableError) return this.damaged(file, error);
      if (error instanceof MpcError && error.code === 'FILE' && !isTransient(error)) return error;
      throw error;
    }
  }

  /**
   * Returns the manifest without the pairwise setups whose files are missing. A missing setup file does not
   * count as damage, because the parties can create a new setup.
   */
  #withoutLostSetups(manifest: KeyManifest): KeyManifest {
    const sharings = manifest.sharings.map((info) => ({
      ...info,
      setups: info.setups.filter(({ id }) =>
        this.#folder.has(setupFile(manifest.keyId, info.sharing.shid, id)),
      ),
    }));
    return { ...manifest, sharings };
  }

  #writeFile(keyId: Uint8Array, file: string, content: Uint8Array): void {
    this.#folder.replace(file, seal(this.#key, { party: this.#party, keyId, file }, content));
  }

  #shown(file: string): string {
    return displayPath(join(this.#folder.path, file));
  }
}
