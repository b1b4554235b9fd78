/** Runs `ecdsa-mpc` on a real pseudo-terminal, which `script` of util-linux provides. */
import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { stripVTControlCharacters } from 'node:util';
import { LAUNCHER, withoutMachineCas } from '../processes/command.js';
import { until } from '../until.js';

/** A value for a test's `skip` option. */
export const NO_TERMINAL: string | false =
  spawnSync('script', ['-qec', 'test -t 0', '/dev/null']).status !== 0 &&
  'there is no `script` of util-linux';

const WAIT_SECONDS = 300;

export class Terminal {
  readonly #child;
  readonly #closed: Promise<unknown[]>;
  #raw = '';
  /** The length of the text that earlier calls of `sees` have consumed. */
  #seen = 0;
  #hasEnded = false;

  constructor(cwd: string, args: string, env: NodeJS.ProcessEnv = {}) {
    const line = `stty cols 200; echo process $$; exec '${process.execPath}' '${LAUNCHER}' ${args}`;
    this.#child = spawn('script', ['-qefc', line, '/dev/null'], {
      cwd,
      env: { ...withoutMachineCas(), SHELL: '/bin/sh', TERM: 'xterm', ...env },
    });
    this.#child.stdin.on('error', () => {});
    this.#child.stdout.setEncoding('utf8').on('data', (part) => (this.#raw += part));
    this.#closed = once(this.#child, 'close').finally(() => (this.#hasEnded = true));
  }

  /** All that the terminal has shown, with what was typed. */
  get text(): string {
    return stripVTControlCharacters(this.#raw).replaceAll('\r', '');
  }

  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** What the terminal has shown since the last answer. */
  get latest(): string {
    return this.text.slice(this.#seen);
  }

  /** Waits for `pattern` in what is shown after the last answer, and returns its last group. */
  sees(pattern: RegExp): Promise<string> {
    const look = (): string | undefined => {
      const found = pattern.exec(this.latest)?.at(-1);
      assert.ok(found !== undefined || !this.#hasEnded, `ended without ${pattern}:\n${this.text}`);
      return found;
    };
    return until(look, String(pattern), WAIT_SECONDS).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.text}`);
    });
  }

  /** Sends keys as a terminal does, with a carriage return for each line end. */
  press(keys: string): void {
    this.#seen = this.text.length;
    this.#child.stdin.write(keys.replaceAll('\n', '\r'));
  }

  /** Waits for a question, which must be the last thing shown, and answers it. */
  async answer(question: string, answer: string): Promise<void> {
    await this.sees(new RegExp(`${question}[^\\n]*: $`));
    this.press(`${answer}\n`);
  }

  /** Returns the exit status. */
  async ends(): Promise<unknown> {
    await until(() => this.#hasEnded, 'the end', WAIT_SECONDS).catch(() => assert.fail(this.text));
    return (await this.#closed)[0];
  }

  async kill(): Promise<void> {
    const pid = await until(() => /^process (\d+)\n/m.exec(this.text)?.[1], 'the process id');
    try {
      if (!this.#hasEnded) process.kill(Number(pid), 'SIGKILL');
    } catch {
      // The process has ended by itself meanwhile.
    }
    await this.#closed;
  }
}

/** Returns the last text to paste in `text` that has this label, such as `bundle for bob`. */
export const blockIn = (text: string, label: string): string | undefined =>
  text.match(new RegExp(`^BEGIN ecdsa-mpc ${label}:\\n[^ ]*^END ecdsa-mpc ${label}(?=\\n)`, 'gm'))?.at(-1);
