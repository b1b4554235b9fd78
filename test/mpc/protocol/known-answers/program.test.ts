// From the seed, the program makes exactly the known answers. RECORD_KNOWN_ANSWERS=1 writes them anew.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { inputsOf, runProgram } from './program.js';
import { CURVES, FILE, readVectors } from './vectors.js';

if (process.env.RECORD_KNOWN_ANSWERS === '1') {
  const seed = 'ecdsa-mpc known answers';
  const inputs = inputsOf(seed);
  const runs = await Promise.all(CURVES.map((curve) => runProgram(curve, seed, inputs)));
  const answers = Object.fromEntries(CURVES.map((curve, at) => [curve, runs[at]!.answers]));
  writeFileSync(FILE, `${JSON.stringify({ seed, inputs, drawn: runs[0]!.drawn, answers }, null, 2)}\n`);
}

const { seed, inputs, drawn, answers } = readVectors();

for (const curve of CURVES)
  test(`${curve}: the program gives the known answers`, async () => {
    assert.deepEqual(inputsOf(seed), inputs);
    assert.deepEqual(await runProgram(curve, seed, inputs), { drawn, answers: answers[curve] });
  });
