/**
 * The command that simulates the whole product (see test/README.md). It exits with status 1 if it finds a
 * violation that is not known.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { describeFinding, explain, type Finding, findingsOf } from './findings.js';
import { simulate } from './history.js';
import { INVOICE_DRAWS } from './invoices/draws.js';
import { FILE_DRAWS } from './invoices/file-draws.js';
import { KNOWN_VIOLATIONS } from './known-violations.js';
import { overlapReport } from './overlaps.js';
import { ACTIONS, describePlan, planOf } from './plan.js';

interface Outcome {
  readonly findings: readonly Finding[];
  readonly overlaps: readonly string[];
  readonly pressures: readonly string[];
  readonly situations: readonly string[];
}

const USAGE = `make simulate-product [SEEDS=5000] [FROM=1] [ARGS=--processes=2]   tries seeds, and reports violations
make simulate-product SEEDS=50 ARGS=--overlaps                     the same, with the table of overlaps that long searches print
make simulate-product ARGS=--with=new-ca+freeze,add-party          the same, with seeds that have new-ca and freeze, or add-party
make simulate-product SEED=17 [ARGS="--only=TEXT --log"]           shrinks the violations of one seed, or those with TEXT`;

function refuse(problem: string): never {
  console.error(`${problem}\n${USAGE}`);
  return process.exit(2);
}

/** After fewer seeds, the large table of overlaps is almost empty. */
const OVERLAP_SEEDS = 1_000;

type Numeric = 'seed' | 'seeds' | 'from' | 'processes';

function readOptions(): Partial<Record<Numeric | 'only' | 'with', string>> & {
  log?: boolean;
  overlaps?: boolean;
} {
  const text = { type: 'string' } as const;
  try {
    return parseArgs({
      options: {
        seed: text,
        seeds: text,
        from: text,
        processes: text,
        only: text,
        with: text,
        log: { type: 'boolean' },
        overlaps: { type: 'boolean' },
      },
    }).values;
  } catch (error) {
    return refuse((error as Error).message);
  }
}

const values = readOptions();
if (values.seed === undefined && (values.log || values.only !== undefined))
  refuse('--log and --only need SEED');

function numberOf(option: Numeric, otherwise: number): number {
  const value = values[option] ?? String(otherwise);
  return /^[1-9]\d{0,8}$/.test(value)
    ? Number(value)
    : refuse(`${option} must be a whole number from 1 to 999999999, not "${value}"`);
}

/**
 * Returns the first `count` seeds, starting at `from`, whose plans contain all actions of one of the groups
 * in `--with`.
 */
function chooseSeeds(from: number, count: number): number[] {
  const groups = values.with?.split(',').map((group) => group.split('+')) ?? [[]];
  const known = [...ACTIONS, ...Object.keys({ ...INVOICE_DRAWS, ...FILE_DRAWS })];
  const unknown = groups.flat().find((name) => !known.includes(name));
  if (unknown !== undefined) refuse(`--with: "${unknown}" is none of ${known.join(', ')}`);
  const seeds: number[] = [];
  for (let seed = from; seeds.length < count; seed += 1) {
    if (seed - (seeds.at(-1) ?? from) > 100_000) refuse(`--with: 100,000 seeds in a row lack these actions`);
    const actions = new Set<string>(planOf(seed).steps.map(({ action }) => action));
    if (groups.some((group) => group.every((action) => actions.has(action)))) seeds.push(seed);
  }
  return seeds;
}

async function replay(seed: number): Promise<boolean> {
  const plan = planOf(seed);
  const history = await simulate(plan, { told: values.log });
  const findings = findingsOf(history);
  const wanted = findings.filter((each) => describeFinding(each).includes(values.only ?? ''));
  if (findings.length === 0) console.log([...history.log, ...describePlan(plan), 'no violation'].join('\n'));
  else if (wanted.length === 0)
    refuse([`none of these has "${values.only}":`, ...findings.map(describeFinding)].join('\n  '));
  for (const finding of wanted) {
    const { least, report } = await explain(plan, finding);
    if (values.log) console.log((await simulate(least, { told: true })).log.join('\n'));
    console.log(`${report}\n`);
  }
  return findings.every(({ known }) => known);
}

function tally(counts: Map<string, number>, names: readonly string[]): void {
  for (const name of names) counts.set(name, (counts.get(name) ?? 0) + 1);
}

function tableOf(title: string, counts: ReadonlyMap<string, number>): string[] {
  const lines = [...counts]
    .sort((a, b) => b[1] - a[1])
    .map(([name, count]) => `${String(count).padStart(6)}  ${name}`);
  return lines.length === 0 ? [] : [title, ...lines, ''];
}

/** Hands the seeds to worker processes, one at a time. A worker that crashes is replaced. */
async function search(seeds: readonly number[], processes: number): Promise<boolean> {
  const count = seeds.length;
  const overlaps = new Map<string, number>();
  const pressures = new Map<string, number>();
  const situations = new Map<string, number>();
  const seedsOf = new Map([...Object.keys(KNOWN_VIOLATIONS), 'NEW'].map((name) => [name, new Set<number>()]));
  let next = 0;
  const work = async (): Promise<void> => {
    const worker = fork(fileURLToPath(import.meta.url));
    let current = 0;
    worker.on('message', (outcome: Outcome | 'ready') => {
      if (outcome !== 'ready') {
        tally(overlaps, outcome.overlaps);
        tally(pressures, outcome.pressures);
        tally(situations, outcome.situations);
        for (const finding of outcome.findings) {
          seedsOf.get(finding.known ?? 'NEW')!.add(current);
          if (finding.known === undefined) console.log(`seed ${current}: ${describeFinding(finding)}`);
        }
      }
      if (next === count) return worker.disconnect();
      current = seeds[next++]!;
      worker.send(current);
    });
    const [status] = await once(worker, 'exit');
    if (status === 0) return;
    if (current === 0 || status === 130) throw new Error('a worker has not started, or was stopped');
    seedsOf.get('NEW')!.add(current);
    console.log(`seed ${current}: the simulation has crashed [NEW]`);
    if (next < count) await work();
  };
  await Promise.all(Array.from({ length: Math.min(processes, count) }, work));
  console.log(
    [
      ...(values.overlaps || count >= OVERLAP_SEEDS ? [...overlapReport(overlaps), ''] : []),
      ...tableOf('Histories in which a limit was reached:', pressures),
      ...tableOf('Histories that put a decision to the test:', situations),
      `Histories with violations, of ${count}, and their first seeds:`,
    ].join('\n'),
  );
  for (const [name, seeds] of seedsOf)
    if (seeds.size > 0)
      console.log(
        `${String(seeds.size).padStart(6)}  ${name.padEnd(40)} ${[...seeds]
          .sort((a, b) => a - b)
          .slice(0, 5)
          .join(' ')}`,
      );
  const { size } = seedsOf.get('NEW')!;
  console.log(`${size} with a new violation. To shrink a history: make simulate-product SEED=N`);
  return size === 0;
}

// Turn these signals into a normal exit. The exit handler removes the temporary folder of the current run,
// but it does not run if a signal kills the process.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

if (process.send !== undefined) {
  process.on('message', async (seed: number) => {
    const history = await simulate(planOf(seed));
    const { overlaps, pressures, situations } = history;
    process.send!({ findings: findingsOf(history), overlaps, pressures, situations } satisfies Outcome);
  });
  process.send('ready');
} else {
  const isWell = await (values.seed === undefined
    ? search(
        chooseSeeds(numberOf('from', 1), numberOf('seeds', 5_000)),
        numberOf('processes', availableParallelism()),
      )
    : replay(numberOf('seed', 1)));
  process.exitCode = isWell ? 0 : 1;
}
