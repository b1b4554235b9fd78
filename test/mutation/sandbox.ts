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
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { NPM_ENVIRONMENT } from '../support/programs/npm.js';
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

/** The tests of one run. */
interface Selection {
  /** The test file below test, without `.test.ts`. */
  readonly test: string;
  /** A regular expression for the names of its tests. */
  readonly pattern: string;
  /** In milliseconds. */
  readonly limit: number;
  /** The run ends when the test of this name has passed. */
  readonly until?: string;
}

/** The runs without a mutant, by test file and pattern. Sandboxes of one program share them. */
export type Controls = Map<string, Promise<Outcome>>;

const REPORTER = new URL('./reporter.js', import.meta.url).href;
/** The hook applies to the program in which it lies, so each sandbox has its own. */
const HOOK = 'test/support/processes/known-imports';
/** Node.js follows links when it loads a module, so the folders that lead to compiled files are copied. */
const COPIED = ['dist', 'scripts'];
export const CONTROL_LIMIT = 300_000;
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
      // Files are copied too. A test that copied a link would write to the repository through it.
      if (statSync(from).isDirectory() && !COPIED.includes(name)) symlinkSync(from, to);
      else cpSync(from, to, { recursive: true, filter: (path) => !/\.(map|d\.c?ts)$/.test(path) });
    }
    mkdirSync(join(this.#root, '.t'));
    cpSync(new URL(`../../${HOOK}.js`, import.meta.url), this.pathOf(HOOK));
  }

  async judge(mutant: Mutant): Promise<Verdict> {
    let original: string;
    try {
      original = this.read(mutant.file);
    } catch {
      return { is: 'not applied', why: `src/${mutant.file}.ts is not compiled` };
    }
    const mutated = applyEdits(original, mutant.edits);
    if ('problem' in mutated) return { is: 'not applied', why: mutated.problem };

    const tests = { test: mutant.test, pattern: namePattern(mutant) };
    const control = await this.control({ ...tests, limit: CONTROL_LIMIT });
    if (control.is !== 'passed')
      return { is: 'broken', why: `without the mutant, ${mutant.test} ${control.is}: ${control.detail}` };

    // A module that is loaded late would fail inside the test, which would look like a kill.
    const syntax = spawnSync(process.execPath, ['--check', '--input-type=module'], { input: mutated.text });
    if (syntax.status !== 0) return { is: 'broken', why: `the mutant does not load: ${syntax.stderr}` };
    const limit = 5 * control.milliseconds + grace(mutant);
    return verdictOf(mutant, await this.run({ ...tests, limit }, { [mutant.file]: mutated.text }));
  }

  /** `file` is below dist, without `.js`. */
  pathOf(file: string): string {
    return join(this.#root, 'dist', `${file}.js`);
  }

  read(file: string): string {
    return readFileSync(this.pathOf(file), 'utf8');
  }

  /** Runs the tests without a mutant, once for all mutants. */
  control(selection: Selection): Promise<Outcome> {
    const key = [selection.test, selection.pattern, selection.until].join('\n');
    if (!this.#controls.has(key)) this.#controls.set(key, this.#run(selection));
    return this.#controls.get(key)!;
  }

  /** Runs the tests with these texts in the place of the compiled files. */
  async run(selection: Selection, texts: Readonly<Record<string, string>>): Promise<Outcome> {
    const originals = Object.keys(texts).map((file) => [file, this.read(file)] as const);
    try {
      for (const [file, text] of Object.entries(texts)) writeFileSync(this.pathOf(file), text);
      return await this.#run(selection);
    } finally {
      for (const [file, text] of originals) writeFileSync(this.pathOf(file), text);
    }
  }

  /** Runs the tests up to the first failure. */
  async #run({ test, pattern, limit, until }: Selection): Promise<Outcome> {
    const start = performance.now();
    const child = spawn(
      process.execPath,
      [
        `--import=./dist/${HOOK}.js`,
        `--test-reporter=${REPORTER}`,
        `--test-name-pattern=${pattern}`,
        `dist/test/${test}.test.js`,
      ],
      {
        cwd: this.#root,
        env: {
          ...process.env,
          // Tests that are cut short leave their files in the sandbox.
          TMPDIR: join(this.#root, '.t'),
          // Under node:test, the child would not use the reporter.
          NODE_TEST_CONTEXT: undefined,
          // Most runs spend their time on starting, so they start as in scripts/test.js. Node.js compares a
          // hash of each source with its cache, and therefore compiles the mutant anew.
          NODE_COMPILE_CACHE: join(this.#root, '.code'),
          NODE_EXTRA_CA_CERTS: undefined,
          // In a fresh clone, tests install packages, and npm needs these authorities.
          TEST_EXTRA_CA_CERTS: NPM_ENVIRONMENT.NODE_EXTRA_CA_CERTS,
        },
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
      if (ended.passed && ended.name === until) cutShort('passed', until);
      else if (ended.passed) passed++;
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
    return { is: passed > 0 ? 'passed' : 'ran no test', detail: pattern, milliseconds };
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

/** A slip in the replacement fails any test, and proves nothing about the check. */
export const isSlip = (error: string): boolean => /ReferenceError| is not defined/.test(error);

function verdictOf(mutant: Mutant, { is, detail }: Outcome): Verdict {
  if (is === 'passed') return { is: 'survived', why: `${mutant.test} passes: ${mutant.named}` };
  if (is === 'timed out' && mutant.hangs) return { is: 'killed', why: 'the test hangs' };
  if (is === 'failed' && !isSlip(detail)) return { is: 'killed', why: detail };
  return { is: 'broken', why: `with the mutant, ${mutant.test} ${is}: ${detail}` };
}
