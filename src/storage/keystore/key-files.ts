/**
 * The files of the stored keys, changed so that a crash at any moment leaves the state before or after a change.
 *
 * A change takes effect when one manifest is replaced as a whole. A secret is written before a manifest lists it, and
 * erased after no manifest lists it any more. What a crash leaves over is condemned by the manifest, and the next opening
 * erases it. Changes are durable when they return. A file that cannot be read is never overwritten or deleted.
 *
 * An opening reads of each manifest what lists its key, and the first use of a key all of it. Neither the use of a key nor a
 * change takes longer with more keys. A damaged manifest keeps only its own key from use.
 */

import { hkdfSync } from 'node:crypto';
import { join } from 'node:path';
import { fromHex, Secret, toHex } from '../../core/bytes.js';
import { UndecodableError } from '../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { displayPath, isTemporary, isTransient, newerVersion } from '../files/files.js';
import type { SecretFolder } from '../files/folder.js';
import { RESTORE_HINT } from './header.js';
import type { Lock } from './lock.js';
import {
  decodeManifest,
  encodeManifest,
  isKeyFile,
  isSetupFile,
  keyOfManifestFile,
  type ListedManifest,
  listManifest,
  type Manifest,
  manifestFile,
  setupFile,
} from './manifest.js';
import { FILE_VERSION, type Opened, open, SEALED_MAX_BYTES, seal, versionOf } from './sealed.js';

const NO_KEY = new Uint8Array(0);

/** Whether nothing of a key is left to keep. */
const isEmpty = ({ sharings, departure }: ListedManifest): boolean =>
  sharings.length === 0 && departure === null;

/** What a user can do about a file. Set-ups alone can be made again. */
export function hintFor(file: string): string {
  if (isSetupFile(file))
    return 'nothing was changed: delete this file, and a new pairwise setup will be created';
  if (!isKeyFile(file)) return RESTORE_HINT;
  const id = file.slice(0, file.indexOf('.'));
  return `nothing was changed, and other keys are not affected: stop the daemon, move all files ${id}.* out of the folder, and recover the share from a backup`;
}

export class KeyFiles implements Disposable {
  /**
   * What is listed of each key, by its id in hex, or why its manifest cannot be read. After a failed change `undefined`: it
   * must be read again.
   */
  readonly #listed = new Map<string, ListedManifest | MpcError | undefined>();
  /** The manifests of the keys that have been used. */
  readonly #manifests = new Map<string, Manifest>();
  /** The id of the last key that got a name, by that name. Its manifest says whether the name is still its own. */
  readonly #named = new Map<string, Uint8Array>();
  readonly #folder: SecretFolder;
  readonly #party: PartyName;
  readonly #key: Secret;
  readonly #lock: Lock;
  #disposed = false;

  /** Takes over `key`, with which the files are encrypted, and the lock of the folder. */
  constructor(folder: SecretFolder, party: PartyName, key: Secret, lock: Lock) {
    this.#folder = folder;
    this.#party = party;
    this.#key = key;
    this.#lock = lock;
  }

  /**
   * Lists all keys, and erases what killed processes have left, unless a manifest cannot be read. Throws `FILE` when none can:
   * then the fault is not that of one key.
   */
  load(): void {
    // Their writer may have been killed before it synced them. Peers will be told that they are stored.
    this.#folder.sync();
    const files = this.#folder.list();
    for (const id of files.map(keyOfManifestFile)) {
      if (id === undefined) continue;
      const keyId = fromHex(id)!;
      this.#know(
        keyId,
        this.#readManifest(keyId, (...file) => listManifest(...file, keyId)),
      );
    }
    const [fault] = this.faults();
    if (fault === undefined) this.#clean(files);
    else if (this.list().length === 0) throw fault;
  }

  /** What is listed of all keys, or of those with these ids in hex, in no order, but for those with {@link faults}. */
  list(ids: Iterable<string> = this.#listed.keys()): ListedManifest[] {
    invariant(!this.#disposed, 'a closed keystore was used');
    return [...ids].flatMap((id) => {
      const listed = this.#listed.get(id);
      return listed instanceof MpcError ? [] : (listed ?? this.manifest(fromHex(id)!) ?? []);
    });
  }

  /** Why manifests cannot be read, as far as that was tried. */
  faults(): MpcError[] {
    return [...this.#listed.values()].filter((listed) => listed instanceof MpcError);
  }

  /** What is listed of a key, or `undefined` when nothing is stored of it. Throws `FILE` when its manifest cannot be read. */
  listed(keyId: Uint8Array): ListedManifest | undefined {
    const listed = this.#listed.get(toHex(keyId));
    return listed === undefined || listed instanceof MpcError ? this.manifest(keyId) : listed;
  }

  /** The manifest of a key, or `undefined` when nothing is stored of it. Throws `FILE` when it cannot be read. */
  manifest(keyId: Uint8Array): Manifest | undefined {
    invariant(!this.#disposed, 'a closed keystore was used');
    const id = toHex(keyId);
    const known = this.#manifests.get(id);
    if (known !== undefined || !this.#listed.has(id)) return known;
    // A change that failed may have taken effect all the same, and not be durable.
    if (this.#listed.get(id) === undefined) this.#folder.sync();
    const manifest = this.#readManifest(keyId, (...file) =>
      this.#withoutLostSetups(decodeManifest(...file, keyId, this.#party)),
    );
    this.#know(keyId, manifest);
    if (manifest instanceof MpcError) throw manifest;
    if (manifest !== undefined) this.#manifests.set(id, manifest);
    return manifest;
  }

  /** What is listed of the keys whose ids in hex begin with `digits`. Throws `FILE` when the manifest of one cannot be read. */
  beginningWith(digits: string): ListedManifest[] {
    const ids = [...this.#listed.keys()].filter((id) => id.startsWith(digits));
    return ids.flatMap((id) => this.listed(fromHex(id)!) ?? []);
  }

  /** What is listed of the key of that name. Where the party has no share any more, the name is free for another key. */
  named(name: string): ListedManifest | undefined {
    const keyId = this.#named.get(name);
    const listed = keyId && this.listed(keyId);
    return listed?.terms.name === name && listed.sharings.length > 0 ? listed : undefined;
  }

  /** The content of a secret file, which the caller disposes. */
  readSecret(keyId: Uint8Array, file: string): Secret {
    const secret = this.#read(keyId, file)?.content;
    if (secret !== undefined) return secret;
    throw new MpcError('FILE', `${this.#shown(file)} does not exist`, { hint: hintFor(file) });
  }

  /** The error for a file that does not hold what it should. */
  damaged(file: string, cause?: unknown): MpcError {
    return new MpcError(
      'FILE',
      `${this.#shown(file)} is damaged, or belongs to another key, party or folder`,
      { hint: hintFor(file), cause },
    );
  }

  /** Replaces the manifest of a key. */
  write(manifest: Manifest): void {
    this.#lock.check();
    const { keyId } = manifest;
    // The key is found by its new name even if this fails after it has taken effect.
    this.#know(keyId, manifest);
    this.#doubt(keyId);
    this.#writeFile(keyId, manifestFile(keyId), encodeManifest(manifest));
    this.#know(keyId, manifest);
    this.#manifests.set(toHex(keyId), manifest);
  }

  /** Changes `before` into `after`, which lists the new files `secrets`. */
  add(before: Manifest, after: Manifest, secrets: ReadonlyMap<string, Secret>): void {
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

  /** Changes a manifest into `after`, which lists `files` no longer, and erases them. */
  drop(after: Manifest, files: readonly string[]): void {
    const condemned = [...after.condemned, ...files];
    this.write({ ...after, condemned });
    this.eraseCondemned({ ...after, condemned });
  }

  /** Erases the condemned files, and a manifest that keeps nothing. */
  eraseCondemned(manifest: Manifest): void {
    const { keyId, condemned } = manifest;
    for (const file of condemned) this.#folder.erase(file);
    if (isEmpty(manifest)) {
      // Not overwritten: a crash in between would leave it damaged. It holds no secret.
      this.#doubt(keyId);
      this.#folder.remove(manifestFile(keyId));
      this.#know(keyId, undefined);
    } else if (condemned.length > 0) this.write({ ...manifest, condemned: [] });
  }

  /** The content of a file that belongs to no key, which the caller disposes, or `undefined` when there is none. */
  readOwn(file: string): Secret | undefined {
    return this.#read(NO_KEY, file)?.content;
  }

  /** Writes a file that belongs to no key. */
  writeOwn(file: string, { bytes }: Secret): void {
    this.#lock.check();
    this.#writeFile(NO_KEY, file, bytes);
  }

  /** A key for one purpose, which the caller disposes. It tells nothing of the key of the files, or of other purposes. */
  deriveKey(purpose: string): Secret {
    const info = `ecdsa-mpc ${this.#party} ${purpose}`;
    return Secret.own(new Uint8Array(hkdfSync('sha256', this.#key.bytes, new Uint8Array(0), info, 32)));
  }

  /** Overwrites and removes one file at once. */
  erase(file: string): void {
    this.#folder.erase(file);
  }

  /** Wipes the key of the files, and frees the lock. */
  [Symbol.dispose](): void {
    if (this.#disposed) return;
    this.#disposed = true;
    this.#key.dispose();
    this.#lock[Symbol.dispose]();
  }

  /** Notes what is listed of a key, or why it cannot be read; `undefined`: nothing is stored of it. */
  #know(keyId: Uint8Array, listed: ListedManifest | MpcError | undefined): void {
    if (listed === undefined) this.#listed.delete(toHex(keyId));
    else this.#listed.set(toHex(keyId), listed);
    if (listed === undefined || listed instanceof MpcError || listed.sharings.length === 0) return;
    if (listed.terms.name !== null) this.#named.set(listed.terms.name, keyId);
  }

  /** A manifest is being changed. If that fails, it must be read again. */
  #doubt(keyId: Uint8Array): void {
    this.#manifests.delete(toHex(keyId));
    this.#listed.set(toHex(keyId), undefined);
  }

  /** Erases temporary files, and those that manifests condemn. */
  #clean(files: readonly string[]): void {
    for (const file of files.filter(isTemporary)) this.#folder.erase(file);
    for (const listed of this.list())
      if (listed.condemned.length > 0 || isEmpty(listed)) this.eraseCondemned(this.manifest(listed.keyId)!);
  }

  /** Erases what a failed change has left, as far as the disk lets it. The next opening does the rest. */
  #undo(keyId: Uint8Array): void {
    try {
      const manifest = this.manifest(keyId);
      if (manifest !== undefined) this.eraseCondemned(manifest);
    } catch {
      // The caller throws the first error.
    }
  }

  /** What is in a file, which the caller disposes, or `undefined` when there is no such file. */
  #read(keyId: Uint8Array, file: string): Opened | undefined {
    const bytes = this.#folder.read(file, SEALED_MAX_BYTES, hintFor(file));
    if (bytes === undefined) return undefined;
    const opened = open(this.#key, { party: this.#party, keyId, file }, bytes);
    if (opened !== undefined) return opened;
    const isNewer = (versionOf(bytes) ?? 0) > FILE_VERSION;
    throw isNewer ? newerVersion(join(this.#folder.path, file)) : this.damaged(file);
  }

  /** What `decode` finds in the manifest of a key, `undefined` when there is none, or why it is unusable. Throws transient errors. */
  #readManifest<T>(
    keyId: Uint8Array,
    decode: (content: Uint8Array, version: number) => T,
  ): T | MpcError | undefined {
    const file = manifestFile(keyId);
    try {
      const opened = this.#read(keyId, file);
      if (opened === undefined) return undefined;
      using content = opened.content;
      return decode(content.bytes, opened.version);
    } catch (error) {
      if (error instanceof UndecodableError) return this.damaged(file, error);
      if (error instanceof MpcError && error.code === 'FILE' && !isTransient(error)) return error;
      throw error;
    }
  }

  /** The manifest without the set-ups whose files are gone. They count as erased, because new ones can be made. */
  #withoutLostSetups(manifest: Manifest): Manifest {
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
