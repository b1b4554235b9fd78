/** Helpers for benchmarks: CPU time, and tables in the Markdown of docs/performance.md. */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** The folder of the repository. */
export const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/** `QUICK=1` makes the least run that shows whether a benchmark works. Its figures mean little. */
export const QUICK = process.env.QUICK === '1';

export type Row = readonly string[];

/**
 * Median CPU time of `run` in milliseconds, over all threads of the process, from `times` runs after one to
 * warm up.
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

/** CPU of all threads of a process so far, milliseconds. Linux only. */
export const cpuOfProcess = (pid: number): number => cpuIn(`/proc/${pid}/stat`);

/** The same for its main thread alone. */
export const cpuOfMainThread = (pid: number): number => cpuIn(`/proc/${pid}/task/${pid}/stat`);

function cpuIn(path: string): number {
  const text = readFileSync(path, 'utf8');
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

/** `value` with two significant digits. A third would be noise. */
export const rounded = (value: number): string => Number(value.toPrecision(2)).toLocaleString('en-US');

/** Milliseconds with their unit; from a second on, seconds. */
export const duration = (millis: number): string =>
  millis < 995 ? `${rounded(millis)} ms` : `${rounded(millis / 1000)} s`;

export function printTable(title: string, heading: Row, rows: readonly Row[]): void {
  const line = (row: Row): string => `| ${row.join(' | ')} |`;
  console.log(
    ['', title, '', line(heading), `|${'---|'.repeat(heading.length)}`, ...rows.map(line)].join('\n'),
  );
}

/** The median; of an even number of samples the larger of the two in the middle. */
export const middle = (samples: readonly number[]): number =>
  samples.toSorted((a, b) => a - b)[Math.floor(samples.length / 2)] ?? Number.NaN;
