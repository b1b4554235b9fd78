// Runs the examples of `make help` for the tools of development, in this checkout. They take 20 minutes.
// first-examples.test.ts has those of the ceremony.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { REPOSITORY } from '../support/repository.js';
import { outputOf, shell } from './make-shell.js';

const make = (args: string): Promise<string> => outputOf(`make ${args}`, REPOSITORY);

/** What each example prints if its variables have taken effect. */
const REPORTS: Readonly<Record<string, RegExp>> = {
  'simulate SEEDS=1000': /^1000 seeds in/m,
  'simulate-product SEEDS=200': /^Histories with violations, of 200,/m,
  'simulate-product SEED=2': /no violation/,
  'forge SEEDS=1000': /^1000 seeds in/m,
  'mutate ARGS=presign': /^\d\d mutants in .* 0 survived/m,
};
const SAMPLE = 'mutate-sample SEED=2 SIZE=50';

test('`make help` has no other examples', async () => {
  const lines = (await make('help')).matchAll(/^make (\S+) +(.+)$/gm);
  const examples = Array.from(lines).flatMap(([, target, text]) =>
    Array.from(text!.matchAll(/(?:[A-Z]+=\w+ )+/g), ([variables]) => `${target} ${variables.trim()}`),
  );
  assert.deepEqual(examples, [...Object.keys(REPORTS), SAMPLE, 'bench-against REF=COMMIT']);
});

for (const [example, report] of Object.entries(REPORTS))
  test(`make ${example}`, async () => assert.match(await make(example), report));

// Any change of the source draws another sample, so a survivor is no failure of the tool.
test(`make ${SAMPLE}`, async () => {
  const { stdout, stderr } = await shell(`make ${SAMPLE}`, REPOSITORY).ended;
  assert.match(stdout, /^50 of \d+ mutants, seed 2: .* 0 not applied, 0 broken$/m, stdout + stderr);
});

test('make bench-against, with the shortest comparison', async () => {
  const output = await make('bench-against REF=HEAD ARGS=single');
  assert.match(output, /^\| a signature, one after the other \| [\d.]+ ms/m);
  assert.match(output, /^\| a signature, one after the other \| \d+ MB/m);
});

test('make bench-against compares backups for both types of recovery key, in both arithmetics', async () => {
  const output = await make('bench-against REF=. ARGS=backups QUICK=1');
  assert.equal(output.match(/: both \| .* \| \d+\.\d\d \|/g)?.length, 4);
});
