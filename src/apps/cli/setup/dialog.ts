/** The questions of `setup`. Each answer is checked at once, and a wrong one is asked for again. */
import { setTimeout as sleep } from 'node:timers/promises';
import { anyOf } from '../../../core/abort-signal.js';
import { MpcError, throwIfAborted } from '../../../core/errors.js';
import { folded, quoted } from '../../../core/untrusted.js';
import { exists, readText } from '../../../signer/storage/files/files.js';
import { type PastedFile, pastedLines } from '../pasted-text.js';
import { printError, printFolded, printLine } from '../ui.js';
import { readLine, readPaste } from './keyboard.js';

const POLL_MILLIS = 500;

/** The usual prompt of {@link Dialog.waitOrAsk}. */
export const GO_ON = 'Press Enter to go on without waiting: ';

/** Turns an answer into a value, or throws an error that says what is wrong with the answer. */
type Check<Answer, T> = (answer: Answer) => T | Promise<T>;

/** What was pasted, or the content of the file whose name was typed. `text` is empty after a bare Enter. */
export interface Input {
  readonly text: string;
  readonly file?: string;
}

/** Returns what is still awaited, or undefined if the wait is over. */
export type Awaited = () => Promise<string | undefined>;

export const wrongAnswer = (message: string, hint?: string): MpcError =>
  new MpcError('USAGE', message, { hint });

/** Whether the operator can do something about the error, and try again. */
export const isRecoverable = (error: unknown): error is MpcError =>
  error instanceof MpcError && error.code !== 'INTERRUPTED' && error.code !== 'BUG';

export class Dialog {
  constructor(private readonly signal: AbortSignal) {}

  /** Prints a paragraph of our own words. Text from a peer goes through `printFolded` instead. */
  explain(paragraph: string): void {
    for (const line of folded(paragraph, '', '')) printLine(line.trim());
  }

  /** Prints one point of a list. */
  point(text: string): void {
    for (const line of folded(text, '- ', ' ')) printLine(line);
  }

  heading(title: string): void {
    printLine('');
    printLine(`== ${title}`);
  }

  /** Prints a file for the operator to copy. */
  hand(introduction: string, file: PastedFile): void {
    this.explain(introduction);
    for (const line of ['', ...pastedLines(file), '']) printLine(line);
  }

  /** A bare Enter gives the answer `usual`. */
  ask<T>(question: string, check: Check<string, T>, usual = ''): Promise<T> {
    const prompt = `${question}${usual === '' ? '' : ` [${usual}]`}: `;
    return this.#untilValid(async () => check((await readLine(prompt, { signal: this.signal })) || usual));
  }

  askSecret<T>(question: string, check: Check<string, T>): Promise<T> {
    const options = { signal: this.signal, isHidden: true };
    return this.#untilValid(async () => check(await readLine(`${question} (hidden): `, options)));
  }

  /** Takes only a whole word, so that no comparison is confirmed by habit. */
  confirm(question: string): Promise<boolean> {
    return this.ask(`${question} Type yes or no`, (answer) => {
      if (!/^(yes|no)$/i.test(answer)) throw wrongAnswer('the answer must be yes or no');
      return answer.toLowerCase() === 'yes';
    });
  }

  /** Has the operator compare a fingerprint over another channel. Throws unless they confirm it. */
  async compare(label: string, fingerprint: string, question: string, ifOther: string): Promise<void> {
    printLine(`  ${label}: SHA-256 ${fingerprint}`);
    if (!(await this.confirm(question))) throw wrongAnswer('the fingerprint is not confirmed', ifOther);
  }

  /** Lists the choices by number, and returns the value of the chosen one. */
  choose<T>(choices: readonly (readonly [text: string, value: T])[], usual = ''): Promise<T> {
    for (const [at, [text]] of choices.entries()) printLine(`  ${at + 1}. ${text}`);
    const chosen = (answer: string): T => {
      const choice = choices.find((_, at) => answer === String(at + 1));
      if (choice === undefined) throw wrongAnswer(`the answer must be a number from 1 to ${choices.length}`);
      return choice[1];
    };
    return this.ask('Your choice', chosen, usual);
  }

  /** Asks for pasted text, or for the name of a file that has it. */
  paste<T>(what: string, check: Check<Input, T>, isHidden = false): Promise<T> {
    const prompt = `Paste ${what}, or name its file${isHidden ? ' (hidden)' : ''}: `;
    return this.#untilValid(async () => {
      const text = await readPaste(prompt, { signal: this.signal, isHidden });
      if (text === '' || /\n|BEGIN/.test(text)) return await check({ text });
      if (text.length < 256 && exists(text)) return await check({ text: readText(text), file: text });
      const what = isHidden ? 'that' : quoted(text);
      throw wrongAnswer(`${what} is neither a file nor the whole text`, 'paste all lines, from BEGIN to END');
    });
  }

  /** Prints what is awaited whenever that changes, and returns when the wait is over. */
  waitFor(awaited: Awaited): Promise<void> {
    return poll(awaited, this.signal);
  }

  /**
   * Like {@link waitFor}, but the operator can end the wait by answering `prompt`. Returns the answer, or
   * undefined if the wait is over.
   */
  async waitOrAsk(awaited: Awaited, prompt: string): Promise<string | undefined> {
    const first = await awaited();
    if (first === undefined) return undefined;
    printFolded(`Waiting for ${first}`);
    using both = anyOf(this.signal);
    const { signal } = both;
    const over = poll(awaited, signal, first, '\n');
    const answer = readLine(prompt, { signal });
    try {
      return (await Promise.race([over, answer])) ?? undefined;
    } finally {
      both.abort(new MpcError('INTERRUPTED', 'interrupted'));
      await Promise.allSettled([over, answer]);
    }
  }

  /** Runs `action` until it succeeds. After each error, the operator has time to remove its cause. */
  async retrying(action: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        return await action();
      } catch (error) {
        if (!isRecoverable(error)) throw error;
        printError(error, false, undefined, true);
        await readLine('Press Enter to try again, or Ctrl-C to stop: ', { signal: this.signal });
      }
    }
  }

  async #untilValid<T>(attempt: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await attempt();
      } catch (error) {
        if (!isRecoverable(error)) throw error;
        throwIfAborted(this.signal);
        printError(error, false, undefined, true);
      }
    }
  }
}

/** `shown` is on the screen already. `before` ends an open prompt before the first new message. */
async function poll(awaited: Awaited, signal: AbortSignal, shown = '', before = ''): Promise<undefined> {
  for (let [last, opening] = [shown, before]; ;) {
    const what = await awaited();
    if (what === undefined) return undefined;
    if (what !== last) {
      process.stdout.write(opening);
      printFolded(`Waiting for ${what}`);
      [last, opening] = [what, ''];
    }
    await sleep(POLL_MILLIS, undefined, { signal }).catch(() => throwIfAborted(signal));
  }
}
