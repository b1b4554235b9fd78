/** Helpers for benchmarks: CPU time and tables. */

/** Median CPU time of `run` in milliseconds, over all threads of the process, from `times` runs after one to warm up. */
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

/** `value` with three significant digits. */
export const millis = (value: number): string => `${Number(value.toPrecision(3))} ms`;

/** Prints a table. The first column is aligned to the left, the others to the right. */
export function printTable(heading: string, rows: readonly (readonly string[])[]): void {
  const widths = rows[0]?.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0))) ?? [];
  console.log(`\n${heading}`);
  for (const row of rows) {
    const cells = row.map((cell, i) =>
      i === 0 ? cell.padEnd(widths[i] ?? 0) : cell.padStart(widths[i] ?? 0),
    );
    console.log(`  ${cells.join('   ')}`);
  }
}

/** The median; of an even number of samples the larger of the two in the middle. */
export const middle = (samples: readonly number[]): number =>
  samples.toSorted((a, b) => a - b)[Math.floor(samples.length / 2)] ?? Number.NaN;
