/** Reads what the user types, a line each, from standard input. A program may write it there, too. */
import { createInterface } from 'node:readline';
import { Transform } from 'node:stream';
import { whenAborted } from '../core/abort-signal.js';
import { savedPieces } from '../core/saved-text.js';

export class Answers implements Disposable {
  readonly #signal: AbortSignal;
  readonly #clean = savedPieces();
  readonly #text = new Transform({ transform: (piece, _encoding, done) => done(null, this.#clean(piece)) });
  readonly #reader = createInterface({ input: process.stdin.pipe(this.#text), terminal: false });
  readonly #lines = this.#reader[Symbol.asyncIterator]();

  constructor(signal: AbortSignal) {
    this.#signal = signal;
  }

  /**
   * Asks on standard error. The answer without spaces around it; `undefined` at the end of the input. Rejects with the
   * reason of the signal once that is aborted.
   */
  async ask(question: string): Promise<string | undefined> {
    process.stderr.write(question);
    let release = (): void => {};
    const aborted = new Promise<never>((_resolve, reject) => {
      release = whenAborted(this.#signal, reject);
    });
    try {
      const { done, value } = await Promise.race([this.#lines.next(), aborted]);
      return done ? undefined : value.trim();
    } finally {
      release();
    }
  }

  [Symbol.dispose](): void {
    this.#reader.close();
    process.stdin.unpipe(this.#text).pause();
  }
}
