/**
 * `make timing` measures whether the duration of the operations that a peer can observe depends on a secret.
 *
 * For example, `ARGS="10 5 ot"` runs five measurements of ten seconds of CPU time each, for every operation
 * whose name contains "ot". Each name ends with its arithmetic, so `ARGS="3 3 typescript"` measures only that
 * one, and `ARGS="3 3 'kernel, openssl'"` only what runs in WebAssembly. The controls always run.
 */
import { ARITHMETICS, chooseArithmetic } from '#src/core/arithmetic-choice.js';
import { LEAK, leaks, measure, type Operation } from './compare.js';
import { controls, operations } from './operations.js';

const [seconds = '3', runs = '3', part = ''] = process.argv.slice(2);

console.log(
  `time, difference for a fixed secret (µs), and t of ${runs} runs of ${seconds} s; a leak is |t| > ${LEAK} in most`,
);
/** Measures an operation, prints its line, and returns whether it leaks. */
function report(name: string, operation: Operation): boolean {
  const results = Array.from({ length: Number(runs) }, () => measure(operation, 1000 * Number(seconds)));
  const verdict = leaks(results);
  const best = results.reduce((a, b) => (b.uncertainty < a.uncertainty ? b : a));
  console.log(
    [
      name.padEnd(62),
      best.micros.toFixed(1).padStart(9),
      `${best.difference.toFixed(3)} ± ${best.uncertainty.toFixed(3)}`.padStart(20),
      results.map(({ t }) => t.toFixed(1).padStart(7)).join(''),
      verdict ? '  leaks' : '',
    ].join(' '),
  );
  return verdict;
}

const isBlind = Object.entries(controls())
  .map(([name, operation]) => report(name, operation))
  .includes(false);
for (const arithmetic of ARITHMETICS) {
  chooseArithmetic(arithmetic);
  for (const [name, operation] of Object.entries(operations()))
    if (`${name}, ${arithmetic}`.includes(part)) report(`${name}, ${arithmetic}`, operation);
}
if (isBlind) {
  console.error('a control was not caught: this measurement proves nothing');
  process.exitCode = 1;
}
