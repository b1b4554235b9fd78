/**
 * `make bench-against REF=COMMIT`: this version against an earlier one, which is built beside it with the same
 * packages. Both take turns, so that the ratios hold on a noisy machine. Each runs its own costs.ts: the questions that it
 * answers must stay the same.
 */
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { COMMANDS, costOf, nameOf } from './commands.js';
import type { Answer, Question, Step } from './costs.js';
import { Daemons } from './daemons.js';
import { duration, middle, printTable, QUICK, ROOT, rounded } from './measure.js';
import { CASES, LOADED, policyOf, TURNS, warmUp } from './service.js';

const KEYS = QUICK ? 1 : 3;
const USES = QUICK ? 1 : 12;

/** Two of everything: of the earlier version, and of this one. */
type Both<T> = readonly [before: T, now: T];

const git = (...args: string[]): Buffer => execFileSync('git', args, { cwd: ROOT, maxBuffer: 2 ** 30 });

const commitOf = (ref: string): string =>
  git('rev-parse', '--verify', '--end-of-options', `${ref}^{commit}`).toString().trim();

/** A folder with the sources of `commit`, built with the packages of this version. */
function buildOf(commit: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-against-'));
  execFileSync('tar', ['-x', '-C', folder], { input: git('archive', commit) });
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  const compiler = join(ROOT, 'node_modules/.bin/tsc');
  execFileSync(compiler, ['-b', 'test', 'scripts/bench'], { cwd: folder, stdio: 'inherit' });
  // Without a lock file the launcher installs nothing. npm would replace the packages of this version through the link.
  rmSync(join(folder, 'package-lock.json'));
  return folder;
}

/** A sample of both; whose turn comes first changes from one `turn` to the next. */
async function inTurns<T>(turn: number, sample: (which: 0 | 1) => Promise<T>): Promise<Both<T>> {
  if (turn % 2 === 0) return [await sample(0), await sample(1)];
  const now = await sample(1);
  return [await sample(0), now];
}

/** Samples of both versions under several names. */
class Samples {
  readonly #samples = new Map<string, Both<number>[]>();

  add(name: string, sample: Both<number>): void {
    this.#samples.set(name, [...(this.#samples.get(name) ?? []), sample]);
  }

  /** Prints both medians and their ratio. The range of the ratios of single turns shows the noise. */
  print(title: string, format = duration): void {
    const rows = [...this.#samples].map(([name, samples]) => {
      const [before, now] = [
        middle(samples.map(([first]) => first)),
        middle(samples.map(([, last]) => last)),
      ];
      const ratios = samples.map(([first, last]) => last / first);
      const range = `${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
      return [name, format(before), format(now), (now / before).toFixed(2), range];
    });
    printTable(title, ['', 'before', 'now', 'ratio', 'single ratios'], rows);
  }
}

const MULTIPLICATIONS = ['paillier', 'ot'] as const;

/** A key's life, with so many signatures. */
const lifeOf = (uses: number): readonly Step[] => [
  'keygen',
  'setUp',
  ...Array.from({ length: uses }, () => ['presign', 'sign'] as const).flat(),
  'refresh',
];

/** What warms up the threads. */
const BEGINNING = lifeOf(1).slice(0, -1);

/** Rejects when the child ends instead of answering. */
function ask(child: ChildProcess, question: Question): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const ended = () => reject(new Error(`a version has ended at ${question.step}`));
    child.once('exit', ended);
    child.once('message', (answer) => {
      child.off('exit', ended);
      resolve(answer as Answer);
    });
    child.send(question);
  });
}

/** CPU of every step of a key of four parties. */
async function compareSteps(roots: Both<string>): Promise<void> {
  const start = (root: string) => fork(join(root, 'dist/bench/costs.js'), { cwd: root });
  const children: Both<ChildProcess> = [start(roots[0]), start(roots[1])];
  const samples = new Samples();
  try {
    for (const multiplication of MULTIPLICATIONS) {
      const both = (turn: number, step: Step) =>
        inTurns(turn, (which) => ask(children[which], { multiplication, step }));
      for (const step of BEGINNING) await both(0, step);
      for (let key = 0; key < KEYS; key += 1)
        for (const step of lifeOf(USES)) {
          const [before, now] = await both(key, step);
          samples.add(`${multiplication}, ${step}`, [before.cpu, now.cpu]);
        }
    }
  } finally {
    for (const child of children) child.disconnect();
  }
  samples.print('CPU per party, four parties in one process, P-256, level 112');
}

async function compareCommands(roots: Both<string>): Promise<void> {
  const samples = new Samples();
  for (const command of COMMANDS)
    for (let turn = 0; turn < command.turns; turn += 1) {
      const [before, now] = await inTurns(turn, (which) => costOf(command, roots[which]));
      samples.add(`${nameOf(command)}, time`, [before.time, now.time]);
      samples.add(`${nameOf(command)}, CPU`, [before.cpu, now.cpu]);
    }
  samples.print('Commands');
}

/** The daemons of both versions under the same loads. While one version signs, the other is idle. */
async function compareServices(roots: Both<string>): Promise<void> {
  const [rates, cpus] = [new Samples(), new Samples()];
  for (const setting of LOADED) {
    await using earlier = await Daemons.start(setting, roots[0]);
    await using present = await Daemons.start(setting, roots[1]);
    const both: Both<Daemons> = [earlier, present];
    for (const daemons of both) await warmUp(daemons, setting);
    for (const { name, load } of CASES)
      for (let turn = 0; turn < TURNS; turn += 1) {
        const [before, now] = await inTurns(turn, async (which) => {
          for (const daemons of both) await daemons.refilled();
          return await load(both[which]);
        });
        rates.add(`${policyOf(setting)}, ${name}`, [before.perSecond, now.perSecond]);
        cpus.add(`${policyOf(setting)}, ${name}`, [before.cpu, now.cpu]);
      }
  }
  rates.print('Signatures a second: a ratio above 1 is a gain', rounded);
  cpus.print('CPU of all daemons for a signature: a ratio below 1 is a gain');
}

const COMPARISONS: Readonly<Record<string, (roots: Both<string>) => Promise<void>>> = {
  steps: compareSteps,
  commands: compareCommands,
  service: compareServices,
};

const [ref, ...named] = process.argv.slice(2);
const unknown = named.filter((name) => !(name in COMPARISONS));
if (ref === undefined || ref === '' || unknown.length > 0) {
  console.error(`make bench-against REF=COMMIT, with ARGS of ${Object.keys(COMPARISONS).join(', ')}`);
  process.exitCode = 2;
} else {
  const commit = commitOf(ref);
  const before = buildOf(commit);
  try {
    const changed =
      git('status', '--porcelain', '--', 'src', 'test', 'scripts').length > 0 ? ', with changes' : '';
    console.log(`before: ${commit}\nnow: ${commitOf('HEAD')}${changed}`);
    for (const name of named.length > 0 ? named : Object.keys(COMPARISONS))
      await COMPARISONS[name]?.([before, ROOT]);
  } finally {
    rmSync(before, { recursive: true });
  }
}
