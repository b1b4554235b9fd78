/**
 * Determines when this party got each of its keys. The key store has no such date. The date of the share's
 * file is not enough either, because a refresh replaces that file.
 *
 * If this party took part in generating the key, the audit log has the date. For any other key, the date is
 * that of the oldest evidence: an audit record, a backup or a share file.
 */
import { basename, join } from 'node:path';
import { toHex } from '../../core/bytes.js';
import { AUDIT_FILE, auditFiles } from '../storage/audit/log.js';
import { forEachLine, writtenAt } from '../storage/files/best-effort.js';
import type { ListedKey } from '../storage/keystore/keystore.js';
import { shareFile } from '../storage/keystore/manifest.js';

/** The first audit record that contains a key's id. */
interface FirstKeyRecord {
  readonly time: number;
  /**
   * Whether the record was written when the key was generated. Such a record lists the new key's holders, or
   * reports the result of the `keygen` request. The record of the request itself has no key id yet.
   */
  readonly isMaking: boolean;
}

/**
 * Extracts the time, the event and the key id from an audit record, which is one line of JSON. A regular
 * expression is safe here, because the fields have a fixed order, and quotes inside their values are escaped.
 */
const KEY_RECORD_PATTERN = /^\{"n":\d+,"time":"([^"]+)","event":"([a-z-]+)".*?,"key":"([0-9a-f]{32})"/;

export class KeyDates {
  readonly #folder: string;
  /** Both maps are indexed by key id in hex. */
  readonly #dates = new Map<string, Date>();
  readonly #firstRecords = new Map<string, FirstKeyRecord>();
  /** The archived log files that have been read completely. */
  readonly #completedFiles = new Set<string>();
  #lookup: Promise<unknown> = Promise.resolve();

  /** `folder` is the state folder. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Returns the date of each key. Only the first call for a key reads the audit log. */
  async of(keys: readonly ListedKey[]): Promise<Date[]> {
    if (!keys.every((key) => this.#knows(key))) {
      const looking = this.#lookup.then(() => this.#lookFor(keys));
      this.#lookup = looking.catch(() => {});
      await looking;
    }
    return keys.map(({ keyId }) => this.#dates.get(toHex(keyId))!);
  }

  #knows({ keyId }: ListedKey): boolean {
    return this.#dates.has(toHex(keyId));
  }

  async #lookFor(keys: readonly ListedKey[]): Promise<void> {
    const wanted = keys.filter((key) => !this.#knows(key));
    if (wanted.some(({ keyId }) => !this.#firstRecords.has(toHex(keyId))))
      for (const path of auditFiles(this.#folder))
        if (!this.#completedFiles.has(path)) await this.#readLog(path);
    for (const key of wanted) this.#dates.set(toHex(key.keyId), new Date(await this.#timeOf(key)));
  }

  async #readLog(path: string): Promise<void> {
    const isWhole = await forEachLine(path, (line) => {
      const [, time = '', event, key] = KEY_RECORD_PATTERN.exec(line) ?? [];
      if (key === undefined || this.#firstRecords.has(key) || Number.isNaN(Date.parse(time))) return;
      this.#firstRecords.set(key, {
        time: Date.parse(time),
        isMaking: event === 'done' || event === 'generated' || line.includes(',"origin":"keygen"'),
      });
    });
    if (isWhole && basename(path) !== AUDIT_FILE) this.#completedFiles.add(path);
  }

  async #timeOf({ keyId, sharings, backups }: ListedKey): Promise<number> {
    const mention = this.#firstRecords.get(toHex(keyId));
    if (mention?.isMaking) return mention.time;
    const times = [mention?.time ?? Date.now(), ...backups.map(({ madeAt }) => Date.parse(madeAt))];
    for (const { sharing } of sharings)
      times.push((await writtenAt(join(this.#folder, shareFile(keyId, sharing.shid)))) ?? Infinity);
    return Math.min(...times);
  }
}
