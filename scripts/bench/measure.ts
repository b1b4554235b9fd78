/** Helpers for benchmarks: CPU time, and tables in the Markdown of docs/performance.md. */
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** The folder of the repository. */
export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/**
 * `QUICK=1` selects a minimal run, which only shows whether a benchmark works. Its figures are not
 * meaningful.
 */
export const QUICK = process.env.QUICK === '1';

export type Row = readonly string[];

/**
 * Returns the median CPU time of `run` in milliseconds, across all threads of the process. It measures
 * `times` runs, after one warm-up run.
 */
export function cpuMillis(run: () => unknown, times: number): number {
  run();
  const samples = Array.from({ length: times }, () => {
    const before = process.cpuUsage();
    run();
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1000;
  });
  return middle(samples);
}

/** Returns the CPU time of one call of `run` in milliseconds, across all threads of the process. */
export async function cpuMillisOf(run: () => Promise<unknown>): Promise<number> {
  const before = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** Returns the CPU time that all threads of a process have used so far, in milliseconds. Linux only. */
export const cpuOfProcess = (pid: number): number => cpuIn(`/proc/${pid}/stat`);

/** Like {@link cpuOfProcess}, for the main thread only. */
export const cpuOfMainThread = (pid: number): number => cpuIn(`/proc/${pid}/task/${pid}/stat`);

/** Like {@link cpuOfProcess}, with all descendants of the process, whether they still run or have exited. */
export function cpuOfTree(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean);
  return children.reduce((sum, child) => sum + cpuOfTree(Number(child)), cpuIn(`/proc/${pid}/stat`, 4));
}

/** Returns the CPU time of this process's children that have exited, in milliseconds. Linux only. */
export const cpuOfExitedChildren = (): number => cpuIn('/proc/self/stat', 4) - cpuIn('/proc/self/stat');

/** Adds the first `count` of these times: user, system, and the same two of the children that have exited. */
function cpuIn(path: string, count = 2): number {
  const text = readFileSync(path, 'utf8');
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return 10 * fields.slice(11, 11 + count).reduce((sum, ticks) => sum + Number(ticks), 0);
}

/** Returns the resident memory of a process, in MB. Linux only. */
export const memoryOfProcess = (pid: number): number =>
  Math.round(Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1000);

/** Formats `value` with two significant digits. A third digit would be noise. */
export const rounded = (value: number): string => Number(value.toPrecision(2)).toLocaleString('en-US');

/** Formats a duration in milliseconds, or in seconds if it is a second or longer. */
export const duration = (millis: number): string =>
  millis < 995 ? `${rounded(millis)} ms` : `${rounded(millis / 1000)} s`;

export function printTable(title: string, heading: Row, rows: readonly Row[]): void {
  const line = (row: Row): string => `| ${row.join(' | ')} |`;
  console.log(
    ['', title, '', line(heading), `|${'---|'.repeat(heading.length)}`, ...rows.map(line)].join('\n'),
  );
}

/** Returns the median. For an even number of samples, returns the larger of the two middle values. */
export const middle = (samples: readonly number[]): number =>
  samples.toSorted((a, b) => a - b)[Math.floor(samples.length / 2)] ?? Number.NaN;

/** The bytes of the files in and below `folder` whose paths match. A file that has just gone counts as empty. */
export const bytesIn = (folder: string, pattern: RegExp): number =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((path) => pattern.test(path))
    .reduce((sum, path) => sum + (statSync(join(folder, path), { throwIfNoEntry: false })?.size ?? 0), 0);

/** Returns the file of an entry of the package in the folder `root`, such as `./protocol`. */
export const entryOf = (root: string, entry: string): string =>
  join(root, JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).exports[entry].default);
