/**
 * Compares the CPU time of what users wait for with that of an earlier version: keys, refreshes, signatures,
 * a local cluster and the demo. Both versions run at the same time, with their default presignature pools.
 *
 * The rows for daemons use a 2-of-3 key on secp256k1, and include refilling the pool. The others include all
 * processes that the command starts, and the demo its search for primes. A figure is the median of three
 * samples, of 20 for a new key, or of five for the demo. The refresh runs once. Memory is the resident
 * memory of the largest daemon, after each sample of signatures.
 */
import { delimiter, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { start, withoutMachineCas } from '#test/support/processes/command.js';
import { launcherOf } from './cluster.js';
import { costOf } from './commands.js';
import { Daemons } from './daemons.js';
import { cpuOfTree, entryOf, QUICK, ROOT } from './measure.js';
import { type AtOnce, type Both, Samples } from './samples.js';
import { loadAt, TURNS, WALLET } from './service.js';

const KEYS = QUICK ? 1 : 20;
const DEMOS = QUICK ? 1 : 5;

/**
 * The number of signatures in a warm-up. Node.js optimises a function after a number of calls, so equal
 * numbers leave both versions equally warm, whereas equal times would favour the faster one.
 */
const WARM_UP = QUICK ? 8 : 400;

/** A measurement with the daemons of both versions. */
type OfDaemons = (atOnce: AtOnce, samples: Samples, memory: Samples) => Promise<void>;

/** A measurement that starts its own processes. */
type OfCommands = (roots: Both<string>, samples: Samples) => Promise<void>;

/** Returns the daemons' CPU time for `act`, until they have replaced the presignatures that it used. */
async function cpuOf(daemons: Daemons, act: () => Promise<unknown>): Promise<number> {
  await daemons.refilled();
  const before = daemons.cpu;
  await act();
  await daemons.refilled();
  return daemons.cpu - before;
}

async function refreshAll(daemons: Daemons): Promise<void> {
  const { status, stderr } = await daemons.run('alice', ['refresh', '--all']).ended;
  if (status !== 0) throw new Error(`the refresh failed: ${stderr}`);
}

/** This measurement must come first, because it refreshes all keys of the daemons. */
const keys: OfDaemons = async (atOnce, samples) => {
  for (let key = 0; key < KEYS; key += 1)
    samples.add('a new key', await atOnce(async (daemons) => (await daemons.keygen(WALLET.curve)).cpu));
  samples.add(
    `\`refresh --all\` of ${KEYS} unused keys`,
    await atOnce((daemons) => cpuOf(daemons, () => refreshAll(daemons))),
  );
};

const firstSignature: OfDaemons = async (atOnce, samples) => {
  const measure = (daemons: Daemons): Promise<number> =>
    cpuOf(daemons, async () => {
      await daemons.keygen(WALLET.curve);
      await daemons.sign(1, 1);
    });
  for (let turn = 0; turn < TURNS; turn += 1)
    samples.add('a new key and its first signature', await atOnce(measure));
};

/** Returns the resident memory of the largest daemon, in MB. */
export const largest = async ({ sizes }: Daemons): Promise<number> => Math.max(...sizes.memory);

const signatures =
  (name: string, count: number, atATime: number): OfDaemons =>
  async (atOnce, samples, memory) => {
    await atOnce((daemons) => daemons.keygen(WALLET.curve));
    await atOnce((daemons) => daemons.sign(WARM_UP, 8));
    const measure = async (daemons: Daemons): Promise<number> =>
      (await cpuOf(daemons, () => daemons.sign(count, atATime))) / count;
    for (let turn = 0; turn < TURNS; turn += 1) {
      samples.add(name, await atOnce(measure));
      memory.add(name, await atOnce(largest));
    }
  };

const single = signatures('a signature, one after the other', QUICK ? 4 : 150, 1);
const bulk = signatures(`a signature, ${loadAt()} at a time`, (QUICK ? 1 : 15) * loadAt(), loadAt());

/** Runs Node.js until it has printed `text`. Returns the CPU time of all its processes, and stops it. */
async function cpuUntilReady(
  args: readonly string[],
  text = /\n/,
  env = withoutMachineCas(),
): Promise<number> {
  const { child, prints, ended } = start(process.execPath, args, { env });
  try {
    await prints(text);
    return cpuOfTree(child.pid!);
  } finally {
    child.kill();
    await ended;
  }
}

/** A program that starts a local cluster, as the tests of an application do. */
const testProgramOf = (root: string): string => `
  import { startCluster } from ${JSON.stringify(pathToFileURL(entryOf(root, './testing')))};
  const cluster = await startCluster();
  const timer = setInterval(() => {}, 60_000);
  process.once('SIGTERM', () => cluster.stop().then(() => clearInterval(timer)));
  console.log('ready');`;

const atBoth = (roots: Both<string>, act: (root: string) => Promise<number>): Promise<Both<number>> =>
  Promise.all([act(roots[0]), act(roots[1])]);

const ready: OfCommands = async (roots, samples) => {
  const library = (root: string) => cpuUntilReady(['--input-type=module', '--eval', testProgramOf(root)]);
  const command = (root: string) => cpuUntilReady([launcherOf(root), 'dev', '--json']);
  for (let turn = 0; turn < TURNS; turn += 1) {
    samples.add('`startCluster()`', await atBoth(roots, library));
    samples.add('`dev`, until it is ready', await atBoth(roots, command));
  }
};

/** Runs the command of `make trial`. It pays on anvil if `make trial` has installed that before. */
const trial: OfCommands = async (roots, samples) => {
  const env = {
    ...withoutMachineCas(),
    PATH: [process.env.PATH, join(ROOT, 'scripts/anvil/node_modules/.bin')].join(delimiter),
  };
  const command = (root: string) =>
    cpuUntilReady([launcherOf(root), 'dev', '--people'], /http:\/\/localhost/, env);
  for (let turn = 0; turn < TURNS; turn += 1)
    samples.add('`make trial`, until its first link', await atBoth(roots, command));
};

/** Runs the command of `make demo`. */
const demo: OfCommands = async (roots, samples) => {
  // Two ceremonies at once can take longer than the default limit of earlier versions.
  const command = async (root: string): Promise<number> =>
    (await costOf({ args: ['demo', '--timeout', '10m'] }, root)).cpu;
  for (let turn = 0; turn < DEMOS; turn += 1) samples.add('`make demo`', await atBoth(roots, command));
};

/** Returns a comparison that prints these measurements in one table. */
const comparisonOf =
  (ofDaemons: readonly OfDaemons[], ofCommands: readonly OfCommands[] = []) =>
  async (roots: Both<string>): Promise<void> => {
    const [samples, memory] = [new Samples(), new Samples()];
    if (ofDaemons.length > 0) {
      await using earlier = await Daemons.start(WALLET, roots[0]);
      await using present = await Daemons.start(WALLET, roots[1]);
      for (const measure of ofDaemons)
        await measure((act) => Promise.all([act(earlier), act(present)]), samples, memory);
    }
    for (const measure of ofCommands) await measure(roots, samples);
    samples.print('CPU of all parties: a ratio below 1 is a gain');
    if (!memory.isEmpty) memory.print('Memory of the largest daemon', (megabytes) => `${megabytes} MB`);
  };

export const compareWaits = comparisonOf([keys, firstSignature, single, bulk], [ready, demo]);
export const compareKeys = comparisonOf([keys]);
export const compareFirst = comparisonOf([firstSignature]);
export const compareSingle = comparisonOf([single]);
export const compareBulk = comparisonOf([bulk]);
export const compareReady = comparisonOf([], [ready]);
export const compareTrial = comparisonOf([], [trial]);
export const compareDemo = comparisonOf([], [demo]);
