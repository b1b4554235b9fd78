/**
 * The file `last-write` marks where the last write to the audit log began. It holds the hash of the last
 * record before that write.
 *
 * This helps to tell a power failure from other damage. A power failure can leave zero bytes in the log, but
 * only after that record. Zero bytes before that record must have another cause.
 *
 * `last-write` is overwritten in place and is usually not synced. After a power failure it may therefore name
 * an earlier record than it should, but never a later one.
 */
import * as fs from 'node:fs';
import { join } from 'node:path';
import { exists, putInPlace, READ_HINT, SECRET, WRITE_HINT, withFile } from './files.js';
import { readPrivate } from './private.js';

const LAST_WRITE_FILE = 'last-write';

export class LastWrite implements Disposable {
  readonly #path: string;
  #handle: number | undefined;

  constructor(folder: string) {
    this.#path = join(folder, LAST_WRITE_FILE);
  }

  /**
   * Returns the stored hash, or undefined if the file is missing or invalid. Throws `FILE` if it cannot be
   * read.
   */
  read(): string | undefined {
    const text = new TextDecoder().decode(readPrivate(this.#path, 1024, READ_HINT));
    return /^ecdsa-mpc last-write 1\n([0-9a-f]{64})\n/.exec(text)?.[1];
  }

  /**
   * Notes that a write is about to begin. `hash` identifies the last record that is known to be on the disk.
   * Throws `FILE` on failure.
   */
  note(hash: string, sync = false): void {
    const text = `ecdsa-mpc last-write 1\n${hash}\n`;
    withFile(this.#path, WRITE_HINT, () => {
      if (this.#handle === undefined && !exists(this.#path)) putInPlace(this.#path, text, SECRET);
      this.#handle ??= fs.openSync(this.#path, fs.constants.O_RDWR | fs.constants.O_NOFOLLOW);
      fs.writeSync(this.#handle, text, 0);
      if (sync) fs.fdatasyncSync(this.#handle);
    });
  }

  [Symbol.dispose](): void {
    if (this.#handle !== undefined) fs.closeSync(this.#handle);
    this.#handle = undefined;
  }
}
