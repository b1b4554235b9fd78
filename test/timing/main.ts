/**
 * `make timing` measures whether the duration of the operations that a peer can observe depends on a secret.
 *
 * For example, `ARGS="10 5 ot"` runs five measurements of ten seconds of CPU time each, for every operation
 * whose name contains "ot". The controls always run.
 */
import { LEAK, leaks, measure } from './compare.js';
import { operations } from './operations.js';

const [seconds = '3', runs = '3', part = ''] = process.argv.slice(2);

let isBlind = false;
console.log(
  `time, difference for a fixed secret (µs), and t of ${runs} runs of ${seconds} s; a leak is |t| > ${LEAK} in most`,
);
for (const [name, operation] of Object.entries(operations())) {
  const isControl = name.startsWith('control');
  if (!isControl && !name.includes(part)) continue;
  const results = Array.from({ length: Number(runs) }, () => measure(operation, 1000 * Number(seconds)));
  const verdict = leaks(results);
  const best = results.reduce((a, b) => (b.uncertainty < a.uncertainty ? b : a));
  if (isControl && !verdict) isBlind = true;
  console.log(
    [
      name.padEnd(46),
      best.micros.toFixed(1).padStart(9),
      `${best.difference.toFixed(3)} ± ${best.uncertainty.toFixed(3)}`.padStart(20),
      results.map(({ t }) => t.toFixed(1).padStart(7)).join(''),
      verdict ? '  leaks' : '',
    ].join(' '),
  );
}
if (isBlind) {
  console.error('a control was not caught: this measurement proves nothing');
  process.exitCode = 1;
}
