/**
 * Reads the answers to prompts from standard input, one per line. They may be typed by the user or piped in
 * by a script.
 */

import { createInterface, type Interface } from 'node:readline';
import { Transform } from 'node:stream';
import { whenAborted } from '../../core/abort-signal.js';
import { MpcError } from '../../core/errors.js';
import { createChunkDecoder } from '../../core/saved-text.js';

const MAX_BYTES = 1024 * 1024;

export class Answers implements Disposable {
  readonly #signal: AbortSignal;
  #bytes = 0;
  readonly #clean = createChunkDecoder();
  readonly #text = new Transform({
    transform: (piece: Buffer, _encoding, done) => {
      this.#bytes += piece.length;
      if (this.#bytes <= MAX_BYTES) done(null, this.#clean(piece));
      else
        done(
          new MpcError('USAGE', 'standard input has more than 1 MiB', {
            hint: 'give one line for each question',
          }),
        );
    },
  });
  /** Standard input is read only from the first question on, because it may also supply a passphrase. */
  #reader: Interface | undefined;
  #lines: AsyncIterator<string> | undefined;

  constructor(signal: AbortSignal) {
    this.#signal = signal;
    // This listener only keeps the error from crashing the process. The next call of `ask` rejects with the
    // error.
    this.#text.on('error', () => {});
  }

  /**
   * Prints the question on standard error. Returns the trimmed answer, or undefined at the end of the input.
   * Rejects with the signal's reason if the signal is aborted.
   */
  async ask(question: string): Promise<string | undefined> {
    process.stderr.write(question);
    this.#reader ??= createInterface({ input: process.stdin.pipe(this.#text), terminal: false });
    this.#lines ??= this.#reader[Symbol.asyncIterator]();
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
    if (this.#reader === undefined) return;
    this.#reader.close();
    process.stdin.unpipe(this.#text).pause();
  }
}
