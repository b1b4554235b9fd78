/** A copy of the compiled program, in which one mutant at a time is tried. The original is only read. */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { applyEdits, type Mutant, namePattern } from './mutant.js';
import { type Ended, MARK } from './reporter.js';

export interface Verdict {
  readonly is: 'killed' | 'survived' | 'not applied' | 'broken';
  readonly why: string;
}

/** How a run of tests ended. `crashed`: the process failed outside any test. */
interface Outcome {
  readonly is: 'passed' | 'failed' | 'ran no test' | 'crashed' | 'timed out';
  readonly detail: string;
  readonly milliseconds: number;
}

/** The runs without a mutant, by test file and pattern. Sandboxes of one program share them. */
export type Controls = Map<string, Promise<Outcome>>;

const REPORTER = new URL('./reporter.js', import.meta.url).href;
/** Node.js follows links when it loads a module, so whatever leads to the compiled files is copied. */
const COPIED = ['dist', 'scripts', 'package.json'];
const CONTROL_LIMIT = 300_000;
/** A mutant gets five times as long as its control, and these milliseconds more. */
const grace = ({ hangs }: Mutant): number => (hangs ? 2_000 : 60_000);

export class Sandbox implements Disposable {
  readonly #root = mkdtempSync(join(tmpdir(), 'mutate-'));
  readonly #controls: Controls;
  #child: ChildProcess | undefined;

  constructor(repository: string, controls: Controls) {
    this.#controls = controls;
    for (const name of readdirSync(repository)) {
      const [from, to] = [join(repository, name), join(this.#root, name)];
      if (!COPIED.includes(name)) symlinkSync(from, to);
      else cpSync(from, to, { recursive: true, filter: (path) => !/\.(map|d\.c?ts)$/.test(path) });
    }
    mkdirSync(join(this.#root, '.t'));
  }

  async judge(mutant: Mutant): Promise<Verdict> {
    const path = join(this.#root, 'dist', `${mutant.file}.js`);
    let original: string;
    try {
      original = readFileSync(path, 'utf8');
    } catch {
      return { is: 'not applied', why: `src/${mutant.file}.ts is not compiled` };
    }
    const mutated = applyEdits(original, mutant.edits);
    if ('problem' in mutated) return { is: 'not applied', why: mutated.problem };

    const key = `${mutant.test} ${mutant.named}`;
    if (!this.#controls.has(key)) this.#controls.set(key, this.#run(mutant, CONTROL_LIMIT));
    const control = await this.#controls.get(key)!;
    if (control.is !== 'passed')
      return { is: 'broken', why: `without the mutant, ${mutant.test} ${control.is}: ${control.detail}` };

    writeFileSync(path, mutated.text);
    try {
      // A module that is loaded late would fail inside the test, which would look like a kill.
      const syntax = spawnSync(process.execPath, ['--check', path], { encoding: 'utf8' });
      if (syntax.status !== 0) return { is: 'broken', why: `the mutant does not load: ${syntax.stderr}` };
      return verdictOf(mutant, await this.#run(mutant, 5 * control.milliseconds + grace(mutant)));
    } finally {
      writeFileSync(path, original);
    }
  }

  /** Runs the mutant's tests up to the first failure. */
  async #run(mutant: Mutant, limit: number): Promise<Outcome> {
    const start = performance.now();
    const child = spawn(
      process.execPath,
      [
        `--test-reporter=${REPORTER}`,
        `--test-name-pattern=${namePattern(mutant)}`,
        `dist/test/${mutant.test}.test.js`,
      ],
      {
        cwd: this.#root,
        // Tests that are cut short leave their files in the sandbox. Under node:test, the child would not use the reporter.
        env: { ...process.env, TMPDIR: join(this.#root, '.t'), NODE_TEST_CONTEXT: undefined },
        detached: true,
        stdio: ['ignore', 'pipe', 'pipe'],
      },
    );
    this.#child = child;
    let cut: Pick<Outcome, 'is' | 'detail'> | undefined;
    const cutShort = (is: Outcome['is'], detail: string): void => {
      cut ??= { is, detail };
      this.#endProcesses();
    };
    let passed = 0;
    let stderr = '';
    child.stderr.on('data', (chunk) => {
      stderr = `${stderr}${chunk}`.slice(-2000);
    });
    createInterface(child.stdout).on('line', (line) => {
      if (!line.startsWith(MARK) || !line.endsWith('}')) return;
      const ended = JSON.parse(line.slice(MARK.length)) as Ended;
      if (ended.passed) passed++;
      else
        cutShort(
          ended.error.includes('testTimeoutFailure') ? 'timed out' : 'failed',
          `${ended.name}\n${ended.error}`,
        );
    });
    child.on('exit', () => this.#endProcesses());
    const timer = setTimeout(() => cutShort('timed out', `after ${Math.round(limit / 1000)} s`), limit);
    const [status] = await once(child, 'close');
    clearTimeout(timer);
    const milliseconds = performance.now() - start;
    if (cut !== undefined) return { ...cut, milliseconds };
    if (status !== 0) return { is: 'crashed', detail: stderr, milliseconds };
    return { is: passed > 0 ? 'passed' : 'ran no test', detail: mutant.named, milliseconds };
  }

  /** Ends the test's process group, which has the processes that the test has started. */
  #endProcesses(): void {
    const pid = this.#child?.pid;
    this.#child = undefined;
    try {
      if (pid !== undefined) process.kill(-pid, 'SIGKILL');
    } catch {
      // All have ended already.
    }
  }

  [Symbol.dispose](): void {
    this.#endProcesses();
    rmSync(this.#root, { recursive: true, force: true, maxRetries: 3 });
  }
}

function verdictOf(mutant: Mutant, { is, detail }: Outcome): Verdict {
  if (is === 'passed') return { is: 'survived', why: `${mutant.test} passes: ${mutant.named}` };
  if (is === 'timed out' && mutant.hangs) return { is: 'killed', why: 'the test hangs' };
  // A slip in the replacement fails any test, and proves nothing about the check.
  if (is === 'failed' && !/ReferenceError| is not defined/.test(detail)) return { is: 'killed', why: detail };
  return { is: 'broken', why: `with the mutant, ${mutant.test} ${is}: ${detail}` };
}
