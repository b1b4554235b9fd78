/**
 * The file `last-write` has the hash of the record after which the audit log's last write began. A power failure can leave zeros
 * only after that record. The file is overwritten in place and not synced, so it may name an earlier record, but never a later one.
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

  /** Undefined if the file is missing or invalid. Throws `FILE`. */
  read(): string | undefined {
    const text = new TextDecoder().decode(readPrivate(this.#path, 1024, READ_HINT));
    return /^ecdsa-mpc last-write 1\n([0-9a-f]{64})\n/.exec(text)?.[1];
  }

  /** Notes that a write begins after the durable record with that hash. Throws `FILE`. */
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
