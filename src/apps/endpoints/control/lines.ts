/** Splits the bytes that a socket receives into lines of UTF-8 text. */
import { CollectedBytes } from '../../../core/collected-bytes.js';

const NEWLINE = 0x0a;
const decoder = new TextDecoder('utf-8', { fatal: true });

export class LineSplitter {
  readonly #maxBytes: number;
  readonly #line = new CollectedBytes();

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  /** Whether there is an unfinished line. */
  get begun(): boolean {
    return this.#line.length > 0;
  }

  /**
   * Returns the lines that `chunk` completes, without their newlines. Throws `RangeError` if a line is too
   * long or is not UTF-8.
   */
  push(chunk: Uint8Array): string[] {
    const lines: string[] = [];
    let start = 0;
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, start)) {
      this.#add(chunk.subarray(start, end));
      lines.push(this.#take());
      start = end + 1;
    }
    this.#add(chunk.subarray(start));
    return lines;
  }

  #add(part: Uint8Array): void {
    if (this.#line.length + part.length > this.#maxBytes)
      throw new RangeError(`has more than ${this.#maxBytes} bytes`);
    this.#line.add(part);
  }

  #take(): string {
    try {
      return decoder.decode(this.#line.take());
    } catch (cause) {
      throw new RangeError('is not UTF-8', { cause });
    }
  }
}
