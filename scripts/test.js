// Runs every compiled test file under dist/test with node:test, and fails when fewer files ran than exist.
// `node scripts/test.js [substring ...]` runs only the files whose path contains one of the substrings.
// TEST_CONCURRENCY files run at a time, and none takes longer than TEST_MINUTES (30). The output ends with
// the sums of what tests count, the slowest files, and why tests failed. Without a substring the files of
// test/quick.txt run, with `--slow` all others but those of test/long.txt, and in the long form (TORTURE=1) all.
import { subscribe } from 'node:diagnostics_channel';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { fileURLToPath, pathToFileURL } from 'node:url';

/** These files start first, in this order, so that no long file runs alone at the end. */
const LONGEST = [
  'interface/interface',
  'adversary/fields',
  'signer/daemon/processes',
  'simulation/',
  'scripts/',
  'faults/',
  'apps/cli/',
  'adversary/',
  'signer/daemon/',
  'mpc/',
  'apps/endpoints/',
  'apps/sdk/',
];
/** How many of the slowest files the output names. */
const SLOWEST = Number(process.env.TEST_SLOWEST ?? 8);
const MINUTES = Number(process.env.TEST_MINUTES ?? 30);

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const built = join(root, 'dist', 'test');
const wanted = process.argv.slice(2);

/**
 * Names of the files under `folder` that end with `ending`, relative to it. Installed packages are left out.
 */
const list = (folder, ending) =>
  readdirSync(folder, { withFileTypes: true })
    .filter(({ name }) => name !== 'node_modules')
    .flatMap((entry) => {
      const { name } = entry;
      if (entry.isDirectory()) return list(join(folder, name), ending).map((inner) => join(name, inner));
      return name.endsWith(ending) ? [name.slice(0, -ending.length)] : [];
    })
    .sort();

// Sources decide what must run: a stale compiled file of a deleted test is not run, a missing one is an
// error.
const sources = list(join(root, 'test'), '.test.ts');
const compiled = new Set(list(built, '.test.js'));
const missing = sources.filter((name) => !compiled.has(name));
if (missing.length > 0) {
  console.error(`not compiled: ${missing.join(', ')}. Run: npx tsc -b test`);
  process.exit(1);
}
const isLong = !['', '0'].includes(process.env.TORTURE ?? '');
const covers = (entry, name) => (entry.endsWith('/') ? name.startsWith(entry) : name === entry);

/** Returns the names of the tests that a list in test/ covers. */
function testsIn(file) {
  const entries = readFileSync(join(root, 'test', file), 'utf8')
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  const stale = entries.filter((entry) => !sources.some((name) => covers(entry, name)));
  if (stale.length > 0) {
    console.error(
      `test/${file} names tests that do not exist: ${stale.join(', ')}. Correct or remove these lines`,
    );
    process.exit(1);
  }
  return new Set(sources.filter((name) => entries.some((entry) => covers(entry, name))));
}

const [quick, long] = [testsIn('quick.txt'), testsIn('long.txt')];
const isSlow = (name) => !quick.has(name) && (isLong || !long.has(name));
const isWanted = (name) =>
  wanted.length === 0
    ? isLong || quick.has(name)
    : wanted.some((part) => (part === '--slow' ? isSlow(name) : name.includes(part)));
const chosen = sources.filter(isWanted);
if (chosen.length === 0) {
  console.error('no test file matches');
  process.exit(1);
}

const rankOf = (name) => [...LONGEST, ''].findIndex((beginning) => name.startsWith(beginning));
const files = chosen.sort((a, b) => rankOf(a) - rankOf(b)).map((name) => join(built, `${name}.test.js`));
const sourceOf = (file) => join('test', relative(built, file)).replace(/\.js$/, '.ts');

// With further authorities, each process of Node.js takes 50 ms longer to start. Only npm needs them, and
// gets them from test/support/programs/npm.ts.
if (process.env.NODE_EXTRA_CA_CERTS !== undefined) {
  process.env.TEST_EXTRA_CA_CERTS = process.env.NODE_EXTRA_CA_CERTS;
  delete process.env.NODE_EXTRA_CA_CERTS;
}

// All processes of a run share compiled code. The long form starts them as users do.
if (!isLong) {
  const cache = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-code-'));
  process.on('exit', () => rmSync(cache, { recursive: true, force: true, maxRetries: 3 }));
  process.env.NODE_COMPILE_CACHE = cache;
}

const failures = [];

// The `timeout` of `run` limits only single tests. It would end neither a file that leaves a
// socket open, nor an endless loop.
subscribe('child_process', ({ process: child }) => {
  const timer = setTimeout(() => {
    failures.push(`${sourceOf(child.spawnargs.at(-1))}: the file has not ended within ${MINUTES} minutes`);
    child.kill('SIGKILL');
    // A process that the file has started may hold the pipes open.
    for (const pipe of child.stdio) pipe.destroy();
  }, MINUTES * 60_000);
  child.once('close', () => clearTimeout(timer));
});

const stream = run({
  files,
  execArgv: isLong ? [] : [`--import=${pathToFileURL(join(built, 'support/processes/known-imports.js'))}`],
  // Two files for each core, since many tests wait rather than compute.
  concurrency: Number(process.env.TEST_CONCURRENCY ?? Math.min(2 * availableParallelism(), 12)),
});

/** Whether an event is about a whole file, rather than one of its tests. */
const isOfFile = ({ name, file }) => resolve(name) === file;

const silent = new Set(files);
stream.on('test:pass', ({ file }) => silent.delete(file));
stream.on('test:fail', (data) => {
  process.exitCode = 1;
  silent.delete(data.file);
  const { error } = data.details;
  if (error.failureType === 'subtestsFailed') return;
  const what = isOfFile(data) ? 'the file as a whole' : data.name;
  const why = error.message.replace(/\s+/g, ' ').slice(0, 400);
  failures.push(`${data.file === undefined ? 'unknown file' : sourceOf(data.file)}: ${what}: ${why}`);
});

const STAT = '/proc/self/stat';
const knowsCpu = existsSync(STAT);
let countedTicks = 0;

/**
 * CPU time of the test processes that have ended since the last call, with their children. Files that end at
 * once count as one.
 */
function newCpuMillis() {
  // The fields cutime and cstime of proc(5), in ticks of 10 ms.
  const [user, system] = readFileSync(STAT, 'utf8').split(') ').at(-1).split(' ').slice(13, 15).map(Number);
  const ticks = user + system - countedTicks;
  countedTicks += ticks;
  return ticks * 10;
}

const millis = new Map();
stream.on('test:complete', (data) => {
  if (!isOfFile(data)) return;
  millis.set(data.file, knowsCpu ? newCpuMillis() : data.details.duration_ms);
  // The report keeps the order of the files, so in a long run it can be an hour behind.
  if (!data.details.passed) console.error(`${sourceOf(data.file)} has failed; the report will say why`);
});

// What tests say that they have done, as `count: connections cut 12`, added up over all of them.
const sums = new Map();
stream.on('test:diagnostic', ({ message }) => {
  const [, what, number] = /^count: (.+) (\d+)$/.exec(message) ?? [];
  if (what !== undefined) sums.set(what, (sums.get(what) ?? 0) + Number(number));
});

function print(heading, lines) {
  if (lines.length > 0) process.stdout.write(`\n${heading}\n${lines.map((line) => `  ${line}\n`).join('')}`);
}

const report = stream.compose(new spec());
report.on('end', () => {
  const counted = [...sums].sort().map(([what, sum]) => `${what}: ${sum}`);
  const slowest = [...millis]
    .sort(([, a], [, b]) => b - a)
    .slice(0, SLOWEST)
    .map(([file, time]) => `${(time / 1000).toFixed(1).padStart(6)} s  ${sourceOf(file)}`);
  for (const file of silent) failures.push(`${sourceOf(file)}: the file ran no test`);
  if (failures.length > 0) process.exitCode = 1;
  print('in all', counted);
  print(`slowest files, by ${knowsCpu ? 'CPU' : 'elapsed'} time`, slowest);
  // Last, since CI shows only the end of the output.
  print('failed', failures);
});
report.pipe(process.stdout, { end: false });
