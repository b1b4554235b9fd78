/**
 * The file `last-write` has the number of the record after which the audit log's last write began. A power failure can leave zeros
 * only after that record. The file is overwritten in place and not synced, so its number may be too low, but never too high.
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
  read(): number | undefined {
    const text = new TextDecoder().decode(readPrivate(this.#path, 1024, READ_HINT));
    const digits = /^ecdsa-mpc last-write 1\n(\d{16})\n/.exec(text)?.[1];
    return digits === undefined ? undefined : Number(digits);
  }

  /** Notes that a write begins after the durable record `n`. Throws `FILE`. */
  note(n: number): void {
    const text = `ecdsa-mpc last-write 1\n${String(n).padStart(16, '0')}\n`;
    withFile(this.#path, WRITE_HINT, () => {
      if (this.#handle === undefined && !exists(this.#path)) putInPlace(this.#path, text, SECRET);
      this.#handle ??= fs.openSync(this.#path, fs.constants.O_RDWR | fs.constants.O_NOFOLLOW);
      fs.writeSync(this.#handle, text, 0);
    });
  }

  [Symbol.dispose](): void {
    if (this.#handle !== undefined) fs.closeSync(this.#handle);
    this.#handle = undefined;
  }
}
