/**
 * Reads lines from the terminal, with the editing keys of `readline`. That module measures the whole line
 * after each character, so its time grows with the square of the length. It therefore gets only the
 * beginning of each line. The rest can only be a paste, and is collected here.
 */
import { EventEmitter } from 'node:events';
import { createInterface, type Interface } from 'node:readline';
import { PassThrough, Writable } from 'node:stream';
import { StringDecoder } from 'node:string_decoder';

const MAX_EDITED = 200;
const CTRL_C = '\u0003';
const CTRL_U = '\u0015';
/** The keys that work in a line of any length. */
const ENDING_KEYS = ['\r', '\n', CTRL_C, CTRL_U];

/** Emits `close` when the input ends, and after Ctrl-C. */
export class LineReader extends EventEmitter<{ line: [string]; close: [] }> {
  readonly #keys = Object.assign(new PassThrough(), {
    setRawMode: (isRaw: boolean): unknown => process.stdin.setRawMode(isRaw),
  });
  readonly #decoder = new StringDecoder();
  readonly #output: Writable;
  readonly #editor: Interface;
  /** What follows the editor's line. */
  #rest = '';

  constructor(prompt: string, isHidden: boolean) {
    super();
    this.#output = isHidden ? new Writable({ write: (_text, _encoding, done) => done() }) : process.stdout;
    this.#editor = createInterface({
      input: this.#keys,
      output: this.#output,
      prompt,
      terminal: true,
      historySize: 0,
    });
    this.#editor.on('line', (beginning) => {
      const line = beginning + this.#rest;
      this.#rest = '';
      this.emit('line', line);
    });
    this.#editor.on('SIGINT', this.#onEnd).on('close', this.#onEnd);
    process.stdin.on('data', this.#onData).on('end', this.#onEnd).resume();
    if (isHidden) process.stdout.write(prompt);
    else this.#editor.prompt();
  }

  /** The line that is not finished yet. */
  get line(): string {
    return this.#editor.line + this.#rest;
  }

  close(): void {
    process.stdin.off('data', this.#onData).off('end', this.#onEnd).pause();
    this.#editor.close();
  }

  readonly #onEnd = (): void => void this.emit('close');

  readonly #onData = (bytes: Buffer): void => {
    let unshown = '';
    for (const key of this.#decoder.write(bytes)) {
      if (this.#editor.line.length >= MAX_EDITED && !ENDING_KEYS.includes(key)) {
        const character = /\p{Cc}/u.test(key) ? ' ' : key;
        this.#rest += character;
        unshown += character;
        continue;
      }
      if (unshown !== '') this.#output.write(unshown);
      unshown = '';
      if (key === CTRL_U) this.#rest = '';
      // Unlike `write`, this reaches the editor at once, so that its line is up to date for the next key.
      this.#keys.emit('data', key);
    }
    if (unshown !== '') this.#output.write(unshown);
  };
}
