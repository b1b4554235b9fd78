/**
 * An external merge sort, for more lines than fit into memory. Whenever enough lines have been added, they
 * are sorted and written to a temporary file as one "run". The file is unlinked as soon as it is open, so
 * that a crash does not leave it behind.
 */
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SECRET, temporaryName, withFile } from './files.js';

const RUN_BYTES = 8 * 2 ** 20;
const READ_BYTES = 32 * 1024;

export class ExternalSorter implements Disposable {
  #lines: string[] = [];
  #bytes = 0;
  #handle: number | undefined;
  /** The end offset of each run in the file. */
  readonly #ends: number[] = [];

  constructor(private readonly runBytes = RUN_BYTES) {}

  /**
   * Adds a line of ASCII text, without its newline. Throws `FILE` if the temporary file cannot be written.
   */
  add(line: string): void {
    this.#lines.push(line);
    this.#bytes += line.length + 1;
    if (this.#bytes < this.runBytes) return;
    withFile(tmpdir(), 'free some disk space, or name another folder in TMPDIR', () => {
      if (this.#handle === undefined) {
        const path = join(tmpdir(), temporaryName('ecdsa-mpc'));
        this.#handle = fs.openSync(path, 'wx+', SECRET);
        fs.rmSync(path);
      }
      fs.writeFileSync(this.#handle, `${this.#lines.sort().reverse().join('\n')}\n`, 'latin1');
    });
    this.#ends.push((this.#ends.at(-1) ?? 0) + this.#bytes);
    [this.#lines, this.#bytes] = [[], 0];
  }

  *descending(): Generator<string> {
    const runs: Iterator<string>[] = this.#ends.map((end, at) => this.#read(this.#ends[at - 1] ?? 0, end));
    runs.push(this.#lines.sort().reverse().values());
    const heads = runs.map((run): string => run.next().value ?? '');
    for (;;) {
      const at = heads.reduce((best, head, each) => (head > heads[best]! ? each : best), 0);
      if (heads[at] === '') return;
      yield heads[at]!;
      heads[at] = runs[at]!.next().value ?? '';
    }
  }

  [Symbol.dispose](): void {
    if (this.#handle !== undefined) fs.closeSync(this.#handle);
  }

  *#read(start: number, end: number): Generator<string> {
    const buffer = Buffer.alloc(READ_BYTES);
    for (let [at, rest] = [start, '']; at < end;) {
      const length = fs.readSync(this.#handle!, buffer, 0, Math.min(READ_BYTES, end - at), at);
      const lines = (rest + buffer.toString('latin1', 0, length)).split('\n');
      [at, rest] = [at + length, lines.pop()!];
      yield* lines;
    }
  }
}
