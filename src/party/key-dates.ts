/**
 * When this party got its keys. A manifest holds no date, and a refresh replaces the file of a share. The audit log tells the
 * date of a key that was made here. For any other key, the date is its oldest trace: in the log, or as a file.
 */
import { basename, join } from 'node:path';
import { toHex } from '../core/bytes.js';
import { AUDIT_FILE, auditFiles } from '../storage/audit/log.js';
import { forEachLine, writtenAt } from '../storage/files/traces.js';
import type { ListedKey } from '../storage/keystore/keystore.js';
import { shareFile } from '../storage/keystore/manifest.js';

/** The first record that names a key. */
interface Mention {
  readonly time: number;
  /** A request for a new key names none, so the key first stands in the record of its holders, or of the result. */
  readonly isMaking: boolean;
}

/** The fields of a record have a fixed order, and quotes within their texts are escaped. */
const MENTION = /^\{"n":\d+,"time":"([^"]+)","event":"([a-z-]+)".*?,"key":"([0-9a-f]{32})"/;

export class KeyDates {
  readonly #folder: string;
  /** Both by key id, hex. */
  readonly #dates = new Map<string, Date>();
  readonly #mentions = new Map<string, Mention>();
  /** The full files of the log that have been read. */
  readonly #read = new Set<string>();
  #looking: Promise<unknown> = Promise.resolve();

  /** `folder` is the state folder. */
  constructor(folder: string) {
    this.#folder = folder;
  }

  /** The date of each key. Only the first question about a key reads the log. */
  async of(keys: readonly ListedKey[]): Promise<Date[]> {
    if (!keys.every((key) => this.#knows(key))) {
      const looking = this.#looking.then(() => this.#lookFor(keys));
      this.#looking = looking.catch(() => {});
      await looking;
    }
    return keys.map(({ keyId }) => this.#dates.get(toHex(keyId))!);
  }

  #knows({ keyId }: ListedKey): boolean {
    return this.#dates.has(toHex(keyId));
  }

  async #lookFor(keys: readonly ListedKey[]): Promise<void> {
    const wanted = keys.filter((key) => !this.#knows(key));
    if (wanted.some(({ keyId }) => !this.#mentions.has(toHex(keyId))))
      for (const path of auditFiles(this.#folder)) if (!this.#read.has(path)) await this.#readLog(path);
    for (const key of wanted) this.#dates.set(toHex(key.keyId), new Date(await this.#timeOf(key)));
  }

  async #readLog(path: string): Promise<void> {
    const isWhole = await forEachLine(path, (line) => {
      const [, time = '', event, key] = MENTION.exec(line) ?? [];
      if (key === undefined || this.#mentions.has(key) || Number.isNaN(Date.parse(time))) return;
      this.#mentions.set(key, {
        time: Date.parse(time),
        isMaking: event === 'done' || event === 'generated' || line.includes(',"origin":"keygen"'),
      });
    });
    if (isWhole && basename(path) !== AUDIT_FILE) this.#read.add(path);
  }

  async #timeOf({ keyId, sharings, backups }: ListedKey): Promise<number> {
    const mention = this.#mentions.get(toHex(keyId));
    if (mention?.isMaking) return mention.time;
    const times = [mention?.time ?? Date.now(), ...backups.map(({ madeAt }) => Date.parse(madeAt))];
    for (const { sharing } of sharings)
      times.push((await writtenAt(join(this.#folder, shareFile(keyId, sharing.shid)))) ?? Infinity);
    return Math.min(...times);
  }
}
