/**
 * Runs one plan and checks the invariants. As a command, it tries many seeds on all processors, or replays
 * one seed:
 *
 *     node dist/test/simulation/simulate.js --seeds 100000 [--from 1]
 *     node dist/test/simulation/simulate.js --seed 17
 *
 * With --forging, the runs are those of the folder `forging`. With --brisk, they include head starts and
 * bursts of requests. The seed chooses the curve, unless --curve specifies one.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { Secret } from '#src/core/bytes.js';
import { faultsOf } from './checks.js';
import * as forgingChecks from './forging/checks.js';
import * as forgingPlans from './forging/plan.js';
import { briskPlanOf, type Plan, planOf } from './plan.js';
import { disksOf, Run } from './scenario.js';
import { shrink } from './shrink.js';
import { CURVES, type SimulatedCurve } from './stand-ins.js';

export interface Result {
  /** A description of each violated invariant. The list is empty if the run passed. */
  readonly faults: readonly string[];
  /** The log of the run's events. It is empty unless logging was requested. */
  readonly history: readonly string[];
  /** The rounds in which the dishonest party has changed a message, with one entry per change. */
  readonly lies: readonly string[];
}

/** After this long without failures, every request has finished and every back-off has ended. */
const REST_MILLIS = 3_600_000;

/** Runs a plan and all checks. The same plan always gives the same result. */
export async function simulate(plan: Plan, { told = false } = {}): Promise<Result> {
  const disks = await disksOf(plan);
  const live = Secret.live;
  const run = new Run(plan, disks, told);
  await run.play();
  await run.world.run(run.world.time + REST_MILLIS);
  // Whatever happened before, the honest parties must be able to sign with the key again.
  const quorum = run.honest.slice(0, plan.threshold).map(({ self }) => self);
  run.approvers.isEasy = true;
  for (const machine of run.machines.values()) machine.clockOff = 0;
  const last = run.users.ask(run.honest[0]!, 'sign', { quorum });
  await run.world.run(run.world.time + REST_MILLIS);
  const faults = faultsOf(run);
  // Excuse a failure if an old disk image was restored, because it may contain a share or key attributes that
  // the other parties have since replaced.
  const isStale =
    run.witness.hasOldImage() && plan.steps.some((step) => step.kind === 'ask' && step.operation !== 'sign');
  if (last?.outcome === undefined && !isStale)
    faults.push(`the key cannot be used at the end: ${last?.error}`);
  for (const machine of run.machines.values()) machine.kill();
  await run.world.run();
  if (Secret.live !== live) faults.push(`${Secret.live - live} secrets stay in memory`);
  return { faults, history: run.world.history ?? [], lies: run.liar.lies };
}

/** A type of simulation run, with the functions that plan and execute it. */
interface Kind<P extends { readonly steps: readonly unknown[] }> {
  /** The command-line flags that select this type. */
  readonly flags: readonly string[];
  planOf(seed: number, curve?: SimulatedCurve): P;
  simulate(plan: P, options?: { readonly told: boolean }): Promise<Result>;
}
type AnyKind = Kind<{ readonly steps: readonly unknown[] }>;

export const FAILURES: Kind<Plan> = { flags: [], planOf, simulate };
export const BRISK: Kind<Plan> = { flags: ['--brisk'], planOf: briskPlanOf, simulate };
export const FORGING: Kind<forgingPlans.Plan> = {
  flags: ['--forging'],
  planOf: forgingPlans.planOf,
  simulate: forgingChecks.simulate,
};

export const BRISK_FORGING: Kind<forgingPlans.Plan> = {
  ...FORGING,
  flags: ['--forging', '--brisk'],
  planOf: forgingPlans.briskPlanOf,
};

/** Returns the same type of run, with all keys on the given curve. */
export const on = <P extends { readonly steps: readonly unknown[] }>(
  curve: SimulatedCurve,
  kind: Kind<P>,
): Kind<P> => ({
  ...kind,
  flags: [...kind.flags, `--curve=${curve}`],
  planOf: (seed) => kind.planOf(seed, curve),
});

/** Formats the violations of a failing seed, together with the command that replays it. */
export const reportOf = (seed: number, faults: readonly string[], { flags }: AnyKind = FAILURES): string =>
  `seed ${seed}: ${faults.join('; ')}\n  replay it: node dist/test/simulation/simulate.js ${[...flags, '--seed', seed].join(' ')}`;

/**
 * Prints the event log of a seed. A failing plan is first shrunk to the steps that are needed for a
 * violation.
 */
async function replay(kind: AnyKind, seed: number): Promise<boolean> {
  const plan = kind.planOf(seed);
  const fails = async (tried: typeof plan) => (await kind.simulate(tried)).faults.length > 0;
  const least = (await fails(plan)) ? await shrink(plan, fails) : plan;
  const { history, faults } = await kind.simulate(least, { told: true });
  console.log([...history, '', ...(faults.length === 0 ? ['all is well'] : faults)].join('\n'));
  return faults.length === 0;
}

/** Tries the seeds from `from` up to `end` in increments of `step`. Returns whether all of them passed. */
async function simulateSome(kind: AnyKind, from: number, end: number, step: number): Promise<boolean> {
  let isWell = true;
  for (let seed = from; seed < end; seed += step) {
    const { faults } = await kind.simulate(kind.planOf(seed));
    if (faults.length > 0) console.log(reportOf(seed, faults, kind));
    isWell &&= faults.length === 0;
  }
  return isWell;
}

/** Tries all seeds from `from` up to `end`, with one process per processor. */
async function simulateAll({ flags }: AnyKind, from: number, end: number): Promise<boolean> {
  const began = performance.now();
  const step = availableParallelism();
  const statuses = await Promise.all(
    Array.from({ length: step }, async (_, i) => {
      const args = { from: from + i, end, step };
      const options = Object.entries(args).map(([name, value]) => `--${name}=${value}`);
      const [status] = await once(
        spawn(process.execPath, [FILE, ...flags, ...options], { stdio: 'inherit' }),
        'exit',
      );
      return status as number | null;
    }),
  );
  console.log(`${end - from} seeds in ${Math.round((performance.now() - began) / 1000)} s`);
  return statuses.every((status) => status === 0);
}

const FILE = fileURLToPath(import.meta.url);

if (process.argv[1] === FILE) {
  const number = { type: 'string' } as const;
  const { values } = parseArgs({
    options: {
      seed: number,
      seeds: number,
      from: number,
      end: number,
      step: number,
      forging: { type: 'boolean' },
      brisk: { type: 'boolean' },
      curve: { type: 'string' },
    },
  });
  const { seed, seeds = 1000, from = 1, end = Number(from) + Number(seeds), step } = values;
  const any: AnyKind = values.brisk
    ? values.forging
      ? BRISK_FORGING
      : BRISK
    : values.forging
      ? FORGING
      : FAILURES;
  const curve = CURVES.find((name) => name === values.curve);
  if (curve !== values.curve) throw new Error(`--curve must be one of ${CURVES.join(', ')}`);
  const kind = curve === undefined ? any : on(curve, any);
  const isWell =
    seed !== undefined
      ? await replay(kind, Number(seed))
      : step !== undefined
        ? await simulateSome(kind, Number(from), Number(end), Number(step))
        : await simulateAll(kind, Number(from), Number(end));
  process.exitCode = isWell ? 0 : 1;
}
