/**
 * Writes the party's configuration file into its backup folders. signer/party/recovery/configuration-file.ts
 * defines the content.
 *
 * The file counts only if the manifest of every key vouches for it, by naming its hash. A machine can be lost
 * at any moment, so the file is replaced in three steps, after each of which it still counts:
 *
 * 1. Every manifest vouches for both the old file and the new one.
 * 2. The file is replaced.
 * 3. Every manifest vouches only for the new file, so that nobody can put the old one back.
 */
import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import { savedText } from '../../../core/saved-text.js';
import {
  fileStamp,
  isPlainFile,
  PUBLIC,
  putInPlace,
  readBytes,
  unlessFileFails,
} from '../../storage/files/files.js';

/** The maximum size of the file. It has room for the largest approval policy and thousands of freezes. */
const MAX_BYTES = 64 * 1024 * 1024;

export const configurationName = (party: PartyName): string => `${party}.configuration`;

export const isConfigurationName = (name: string): boolean => /\.configuration$/i.test(name);

export const sha256Of = (content: string | Uint8Array): string =>
  createHash('sha256').update(content).digest('hex');

/** Reads a configuration file, in any supported encoding. Throws `FILE` if it cannot be read. */
export const readConfigurationText = (file: string): string => savedText(readBytes(file, {}, MAX_BYTES));

export class ConfigurationCopies {
  /** Whether manifests may still lack the hash of the current configuration. */
  isPending = false;
  readonly #party: PartyName;
  #current: { readonly text: string; readonly hash: string } | undefined;
  /**
   * The hashes of the files that this party is known to have written. Anybody with access to the folder may
   * have written any other file, so no manifest must vouch for it.
   */
  readonly #own = new Set<string>();
  /**
   * The hash of each folder's file, and the file's metadata when it was read. The file can have megabytes,
   * and every manifest needs its hash.
   */
  readonly #seen = new Map<string, { readonly stamp: string; readonly hash: string }>();

  constructor(party: PartyName) {
    this.#party = party;
  }

  use(text: string): void {
    const hash = sha256Of(text);
    this.isPending ||= hash !== (this.#current?.hash ?? hash);
    this.#current = { text, hash };
    this.#own.add(hash);
  }

  /**
   * Returns the hashes that a manifest in `folder` must vouch for. `vouched` are the hashes in the manifest
   * that it replaces, if that one was signed with the current share.
   */
  hashesFor(folder: string, vouched: readonly string[]): string[] {
    for (const hash of vouched) this.#own.add(hash);
    const hashes = [this.#hashIn(folder), this.#current?.hash].flatMap((hash) =>
      hash !== undefined && this.#own.has(hash) ? hash : [],
    );
    this.isPending ||= hashes.length === 0;
    return [...new Set(hashes)];
  }

  /** Writes the file at once if the folder has none, because no earlier file has to stay valid. */
  addIfMissing(folder: string): void {
    if (this.#current === undefined || isPlainFile(this.fileIn(folder))) return;
    this.isPending = true;
    // A failure is reported when the file is written again, in step 2.
    unlessFileFails(() => this.write(folder));
  }

  isOutdatedIn(folder: string): boolean {
    // Read the file again, because a disk can damage it without changing its metadata.
    this.#seen.delete(folder);
    return this.#current !== undefined && this.#hashIn(folder) !== this.#current.hash;
  }

  isCurrentAmong(hashes: readonly string[] = []): boolean {
    return this.#current === undefined || hashes.includes(this.#current.hash);
  }

  isFileAmong(folder: string, hashes: readonly string[] = []): boolean {
    return hashes.includes(this.#hashIn(folder) ?? '');
  }

  write(folder: string): void {
    this.#seen.delete(folder);
    putInPlace(this.fileIn(folder), this.#current!.text, PUBLIC);
  }

  fileIn(folder: string): string {
    return join(folder, configurationName(this.#party));
  }

  #hashIn(folder: string): string | undefined {
    const file = this.fileIn(folder);
    // Read only a regular file, because reading a named pipe could block forever.
    if (!isPlainFile(file)) return undefined;
    return unlessFileFails(() => {
      const stamp = fileStamp(file);
      if (this.#seen.get(folder)?.stamp !== stamp)
        this.#seen.set(folder, { stamp, hash: sha256Of(readConfigurationText(file)) });
      return this.#seen.get(folder)!.hash;
    });
  }
}
