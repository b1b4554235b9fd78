/**
 * `make bench-against REF=COMMIT` compares this version with an earlier one, which it builds in a temporary
 * folder with the same packages. REF may also be the folder of a built checkout. The two versions take turns
 * or run at the same time, so that the ratios are valid even on a noisy machine. Each version runs its own
 * costs.ts, so the messages that costs.ts accepts must not change.
 *
 * It prints the median of the turns' ratios, and the range of those ratios. If that range includes 1, the run
 * has shown no difference. ARGS names the {@link COMPARISONS} to run, which take up to 15 minutes each. In
 * `service`, the earlier daemons get a pool of 64. For equal pools in `waiting`, set `PRESIGNATURES=64`.
 */
import { type ChildProcess, execFileSync, fork } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import type { CurveName } from '#src/mpc/crypto/curve/curve.js';
import { compareFiles } from './approved-file.js';
import { compareBackups } from './backups.js';
import { launcherOf } from './cluster.js';
import { COMMANDS, costOf, nameOf } from './commands.js';
import type { Answer, Question, Step } from './costs.js';
import { Daemons, type Setting } from './daemons.js';
import { LIMITED, prepareLimited, WORKLOADS } from './everyday.js';
import { compareLibrary } from './library.js';
import { QUICK, ROOT, rounded } from './measure.js';
import { comparePayees, comparePayments } from './payments.js';
import { compareRefresh } from './refresh-all.js';
import { type AtOnce, type Both, inTurns, Samples } from './samples.js';
import { FAR, loadAt, policyOf, SINGLES, STEADY_MILLIS, TURNS, WALLET, warmUp } from './service.js';
import { COUNTS, fillTo, prepare, SETTING } from './waiting.js';
import {
  compareBulk,
  compareDemo,
  compareFirst,
  compareKeys,
  compareReady,
  compareSingle,
  compareTrial,
  compareWaits,
  largest,
} from './waits.js';

const KEYS = QUICK ? 1 : 3;
const USES = QUICK ? 1 : 12;

const git = (...args: string[]): Buffer => execFileSync('git', args, { cwd: ROOT, maxBuffer: 2 ** 30 });

const commitOf = (ref: string): string =>
  git('rev-parse', '--verify', '--end-of-options', `${ref}^{commit}`).toString().trim();

/** Builds `commit` in a temporary folder with the packages of this version, and returns that folder. */
function buildOf(commit: string): string {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-against-'));
  execFileSync('tar', ['-x', '-C', folder], { input: git('archive', commit) });
  // With a link to the packages, the compiler could not name their types in its declarations.
  cpSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'), {
    recursive: true,
    verbatimSymlinks: true,
  });
  const compiler = join(ROOT, 'node_modules/.bin/tsc');
  execFileSync(compiler, ['-b', 'test', 'scripts/bench', '--noCheck'], { cwd: folder, stdio: 'inherit' });
  // Remove the lock file, so that the launcher installs nothing. Otherwise npm would replace these packages.
  rmSync(join(folder, 'package-lock.json'));
  return folder;
}

const MULTIPLICATIONS = ['paillier', 'ot'] as const;

/** Returns the steps in the life of a key that signs `uses` times. */
const lifeOf = (uses: number): readonly Step[] => [
  'keygen',
  'setUp',
  ...Array.from({ length: uses }, () => ['presign', 'sign'] as const).flat(),
  'refresh',
];

/** The steps that warm up the worker threads before the measurement. */
const BEGINNING = lifeOf(1).slice(0, -1);

/** Asks a child process to measure a step. Rejects if the child exits without answering. */
function ask(child: ChildProcess, question: Question): Promise<Answer> {
  return new Promise((answered, reject) => {
    const ended = () => reject(new Error(`a version has ended at ${question.step}`));
    child.once('exit', ended);
    child.once('message', (answer) => {
      child.off('exit', ended);
      answered(answer as Answer);
    });
    child.send(question);
  });
}

/** Compares the CPU time of every step, for a key with four parties. */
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

/**
 * The size of the presignature pool for the earlier version. A version whose pool does not grow with demand
 * needs a large pool to be fast.
 */
const LARGE_POOL = 64;

/**
 * Starts the daemons of both versions, creates a key in each cluster, and calls `measure`. This version uses
 * its default presignature pool, unless `PRESIGNATURES` is set. The earlier version uses a large pool.
 */
async function withDaemons(
  roots: Both<string>,
  setting: Setting,
  measure: (atOnce: AtOnce, both: Both<Daemons>) => Promise<void>,
): Promise<void> {
  const presignatures =
    process.env.PRESIGNATURES === undefined ? undefined : Number(process.env.PRESIGNATURES);
  await using earlier = await Daemons.start({ ...setting, presignatures: LARGE_POOL }, roots[0]);
  await using present = await Daemons.start({ ...setting, presignatures }, roots[1]);
  const atOnce: AtOnce = (act) => Promise.all([act(earlier), act(present)]);
  await atOnce((daemons) => daemons.keygen(setting.curve));
  await measure(atOnce, [earlier, present]);
}

const figureOf = <K extends string>(
  [before, now]: Both<Readonly<Record<K, number>>>,
  key: K,
): Both<number> => [before[key], now[key]];

/**
 * Compares the total CPU time of all daemons for a signature and for a key generation, and the memory of the
 * largest daemon.
 */
async function measureCpu(roots: Both<string>, curve: CurveName): Promise<void> {
  const setting = { ...WALLET, curve };
  const [cpus, memory] = [new Samples(), new Samples()];
  await withDaemons(roots, setting, async (atOnce) => {
    await atOnce((daemons) => warmUp(daemons, setting));
    for (const atATime of [loadAt(), 1])
      for (let turn = 0; turn < TURNS; turn += 1) {
        const loads = await atOnce((daemons) => daemons.steady(STEADY_MILLIS, atATime));
        cpus.add(`signature, ${atATime} at a time`, figureOf(loads, 'cpu'));
        cpus.add(`main thread, ${atATime} at a time`, figureOf(loads, 'mainThread'));
        memory.add('largest daemon', await atOnce(largest));
      }
    for (let turn = 0; turn < TURNS; turn += 1)
      cpus.add('key generation', figureOf(await atOnce((daemons) => daemons.keygen(curve)), 'cpu'));
  });
  cpus.print(`CPU, ${policyOf(setting)}, ${curve}: a ratio below 1 is a gain`);
  memory.print(`Memory, ${policyOf(setting)}, ${curve}`, (megabytes) => `${megabytes} MB`);
}

const compareWallet = (roots: Both<string>): Promise<void> => measureCpu(roots, 'secp256k1');
const compareNist = (roots: Both<string>): Promise<void> => measureCpu(roots, 'P-256');

/**
 * Compares latency and throughput with a network delay. On a machine with few cores, two versions that run at
 * once slow each other down, so throughput is also measured in turns.
 */
async function compareDelayed(roots: Both<string>): Promise<void> {
  const setting = { ...WALLET, delay: FAR };
  const many = loadAt(FAR);
  const [times, rates] = [new Samples(), new Samples()];
  const rush = (daemons: Daemons) => daemons.steady(STEADY_MILLIS, many);
  await withDaemons(roots, setting, async (atOnce, both) => {
    await atOnce((daemons) => warmUp(daemons, setting));
    for (let turn = 0; turn < TURNS; turn += 1)
      times.add('one signature', await atOnce((daemons) => daemons.lone(SINGLES)));
    for (let turn = 0; turn < TURNS; turn += 1) {
      rates.add(`${many} at a time, both at once`, figureOf(await atOnce(rush), 'perSecond'));
      rates.add(
        `${many} at a time, in turns`,
        figureOf(await inTurns(turn, (which) => rush(both[which])), 'perSecond'),
      );
    }
  });
  times.print(`Time with round trips of ${FAR} ms: a ratio below 1 is a gain`);
  rates.print(`Signatures a second with round trips of ${FAR} ms: a ratio above 1 is a gain`, rounded);
}

/**
 * Compares the cost of signing while many requests wait. The turns for each count take over a minute in
 * total, so they include one periodic review of all waiting requests.
 */
async function compareWaiting(roots: Both<string>): Promise<void> {
  const [cpus, memory] = [new Samples(), new Samples()];
  await withDaemons(roots, SETTING, async (atOnce) => {
    await atOnce(prepare);
    for (const count of [COUNTS[1]!, COUNTS.at(-1)!]) {
      await atOnce((daemons) => fillTo(daemons, count));
      for (let turn = 0; turn <= 2 * TURNS; turn += 1) {
        cpus.add(
          `${count} waiting`,
          figureOf(await atOnce((daemons) => daemons.signFor(STEADY_MILLIS, 1)), 'cpu'),
        );
        memory.add(`${count} waiting`, await atOnce(largest));
      }
    }
  });
  cpus.print('CPU of a signature beside waiting requests: a ratio below 1 is a gain');
  memory.print('Memory of the largest daemon', (megabytes) => `${megabytes} MB`);
}

/** Compares the everyday workloads. Both versions use their default presignature pools. */
async function compareEveryday(roots: Both<string>): Promise<void> {
  const cpus = new Samples();
  for (const { name, setting, prepare, measure } of WORKLOADS) {
    await using earlier = await Daemons.start(setting, roots[0]);
    await using present = await Daemons.start(setting, roots[1]);
    await Promise.all([prepare(earlier), prepare(present)]);
    const loads = await Promise.all([measure(earlier), measure(present)]);
    cpus.add(name, figureOf(loads, 'cpu'));
    cpus.add(`${name}, main thread`, figureOf(loads, 'mainThread'));
  }
  cpus.print('CPU of a signature: a ratio below 1 is a gain');
}

/** Compares the CPU time of payments under a daily limit, and the time of one with a network delay. */
async function compareLimited(roots: Both<string>): Promise<void> {
  const [cpus, times] = [new Samples(), new Samples()];
  for (const delay of [undefined, FAR]) {
    const setting = delay === undefined ? LIMITED : { ...LIMITED, delay };
    await using earlier = await Daemons.start(setting, roots[0]);
    await using present = await Daemons.start(setting, roots[1]);
    const atOnce: AtOnce = (act) => Promise.all([act(earlier), act(present)]);
    await atOnce(prepareLimited);
    for (let turn = 0; turn < TURNS; turn += 1)
      if (delay !== undefined) times.add('one payment', await atOnce((daemons) => daemons.lone(SINGLES)));
      else
        for (const atATime of [loadAt(), 1]) {
          const loads = await atOnce((daemons) => daemons.steady(STEADY_MILLIS, atATime));
          cpus.add(`${atATime} at a time`, figureOf(loads, 'cpu'));
        }
  }
  cpus.print('CPU of a payment under a daily limit: a ratio below 1 is a gain');
  times.print(`Time with round trips of ${FAR} ms: a ratio below 1 is a gain`);
}

async function compareServices(roots: Both<string>): Promise<void> {
  for (const compare of [compareWallet, compareDelayed, compareNist]) await compare(roots);
}

type Comparisons = Readonly<Record<string, (roots: Both<string>) => Promise<void>>>;

const WHOLE: Comparisons = {
  steps: compareSteps,
  commands: compareCommands,
  service: compareServices,
  waits: compareWaits,
  refresh: compareRefresh,
};
/**
 * All comparisons that can be named, including the individual parts of `service` and `waits`. `waiting`,
 * `everyday` and `limits` need version 0.3 or later, `waits` needs 0.4, `payments` 0.5, and `library`,
 * `backups` and `refresh` 0.6, and `file` 0.7.
 */
const COMPARISONS: Comparisons = {
  ...WHOLE,
  wallet: compareWallet,
  delay: compareDelayed,
  nist: compareNist,
  keys: compareKeys,
  first: compareFirst,
  single: compareSingle,
  bulk: compareBulk,
  ready: compareReady,
  trial: compareTrial,
  demo: compareDemo,
  library: compareLibrary,
  backups: compareBackups,
  waiting: compareWaiting,
  everyday: compareEveryday,
  limits: compareLimited,
  payments: comparePayments,
  payees: comparePayees,
  file: compareFiles,
};

const [ref, ...named] = process.argv.slice(2);
const unknown = named.filter((name) => !(name in COMPARISONS));
if (ref === undefined || ref === '' || unknown.length > 0) {
  console.error(`make bench-against REF=COMMIT, with ARGS of ${Object.keys(COMPARISONS).join(', ')}`);
  process.exitCode = 2;
} else {
  const commit = existsSync(launcherOf(ref)) ? undefined : commitOf(ref);
  const before = commit === undefined ? resolve(ref) : buildOf(commit);
  try {
    const changed =
      git('status', '--porcelain', '--', 'src', 'test', 'scripts').length > 0 ? ', with changes' : '';
    console.log(`earlier version: ${commit ?? before}\nthis version: ${commitOf('HEAD')}${changed}`);
    for (const name of named.length > 0 ? named : Object.keys(WHOLE))
      await COMPARISONS[name]?.([before, ROOT]);
  } finally {
    if (commit !== undefined) rmSync(before, { recursive: true });
  }
}
