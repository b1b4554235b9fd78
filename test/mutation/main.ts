/**
 * `make mutate`: takes out each check of test/mutation/lists in turn, and expects a test to fail.
 * `ARGS="presign nonce"`: only the mutants whose list or name contains one of these words. `ARGS=--check`:
 * only report the entries that no longer fit the sources and tests.
 */
import { availableParallelism } from 'node:os';
import { parseArgs } from 'node:util';
import { REPOSITORY } from '../support/repository.js';
import { allMutants } from './mutant.js';
import { type Controls, Sandbox, type Verdict } from './sandbox.js';
import { staleExplanations, staleMutants } from './stale.js';

const { values, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: { check: { type: 'boolean' } },
});
const all = await allMutants();
const unknown = parts.find((part) => !all.some(({ name }) => name.includes(part)));
if (unknown !== undefined) {
  console.error(`no list or mutant has "${unknown}" in its name: see test/mutation/lists`);
  process.exit(2);
}
const waiting = all.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
const total = waiting.length;

const stale = [...staleMutants(REPOSITORY, waiting), ...(parts.length === 0 ? staleExplanations() : [])];
if (stale.length > 0) {
  console.error(`${stale.join('\n')}\n\nNo mutant was tried. Mend these entries in test/mutation first.`);
  process.exit(1);
}
if (values.check) {
  console.log(`${total} mutants fit the sources and tests`);
  process.exit(0);
}

const sandboxes: Sandbox[] = [];
process.on('exit', () => {
  for (const sandbox of sandboxes) sandbox[Symbol.dispose]();
});
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130));
const controls: Controls = new Map();
const atOnce = Math.min(total, Number(process.env.TEST_CONCURRENCY) || availableParallelism());
while (sandboxes.length < atOnce) sandboxes.push(new Sandbox(REPOSITORY, controls));

const seconds = (since: number): string => `${((performance.now() - since) / 1000).toFixed(1)} s`;
const counts: Record<Verdict['is'], number> = { killed: 0, survived: 0, 'not applied': 0, broken: 0 };
await Promise.all(
  sandboxes.map(async (sandbox) => {
    for (let mutant = waiting.shift(); mutant !== undefined; mutant = waiting.shift()) {
      const start = performance.now();
      const { is, why } = await sandbox.judge(mutant);
      counts[is]++;
      console.log(`${is.padEnd(11)} ${seconds(start).padStart(7)}  ${mutant.name}`);
      if (is !== 'killed') console.log(why.trim().split('\n').slice(0, 12).join('\n').replace(/^/gm, '    '));
    }
  }),
);
const summary = Object.entries(counts).map(([verdict, count]) => `${count} ${verdict}`);
console.log(`\n${total} mutants in ${seconds(0)}: ${summary.join(', ')}`);
process.exitCode = counts.killed === total ? 0 : 1;
