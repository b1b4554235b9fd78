/**
 * `make mutate-sample`: tries a seeded sample of the generated mutants of one area, and fails unless each
 * one is killed or explained.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { REPOSITORY } from '../../support/repository.js';
import { Sandbox } from '../sandbox.js';
import { EXPLAINED } from './explained.js';
import { sample } from './generate.js';
import { judge } from './judge.js';
import { AREAS, generatedFrom, sourcesOf, testsOf } from './scope.js';
import { type Surveyed, survey } from './survey.js';

const { values, positionals: parts } = parseArgs({
  allowPositionals: true,
  options: {
    area: { type: 'string', default: 'keys' },
    seed: { type: 'string', default: '1' },
    size: { type: 'string', default: '200' },
    files: { type: 'string', default: '8' },
    list: { type: 'boolean' },
  },
});
const area = AREAS[values.area];
if (area === undefined) {
  console.error(`there is no area "${values.area}": AREA must be one of ${Object.keys(AREAS).join(', ')}`);
  process.exit(2);
}
const tests = testsOf(area);
const all = sourcesOf(area).flatMap(generatedFrom);
const matching = all.filter(({ name }) => parts.length === 0 || parts.some((part) => name.includes(part)));
const chosen = sample(matching, values.seed, Number(values.size));

/**
 * Surveys each test file, unless neither the file nor the list of mutants has changed since its last survey.
 */
async function surveyAll(sandbox: Sandbox): Promise<Map<string, Surveyed[]>> {
  const folder = join(REPOSITORY, 'coverage/mutants');
  mkdirSync(folder, { recursive: true });
  const names = all.map(({ name }) => name).join('\n');
  const surveys = new Map<string, Surveyed[]>();
  for (const test of tests) {
    const key = createHash('sha256')
      .update(names)
      .update(sandbox.read(`test/${test}.test`));
    const path = join(folder, `${key.digest('hex')}.json`);
    if (!existsSync(path)) {
      console.error(`surveying ${test}`);
      const result = await survey(sandbox, all, test);
      if (typeof result === 'string') {
        console.error(`left out, since without a mutant ${result.slice(0, 500)}`);
        continue;
      }
      writeFileSync(path, JSON.stringify(result));
    }
    surveys.set(test, JSON.parse(readFileSync(path, 'utf8')) as Surveyed[]);
  }
  return surveys;
}

async function tryChosen(): Promise<void> {
  const sandbox = new Sandbox(REPOSITORY, new Map());
  process.on('exit', () => sandbox[Symbol.dispose]());
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130));
  const surveys = await surveyAll(sandbox);
  const counts = { killed: 0, explained: 0, survived: 0, 'not applied': 0, broken: 0 };
  for (const mutant of chosen) {
    const reason = EXPLAINED.get(mutant.name);
    const { is, why } =
      reason === undefined
        ? await judge(sandbox, mutant, surveys, Number(values.files))
        : { is: 'explained' as const, why: reason };
    counts[is]++;
    console.log(`${is.padEnd(9)} ${mutant.name}\n${' '.repeat(12)}${why}`);
  }
  const summary = Object.entries(counts).map(([verdict, count]) => `${count} ${verdict}`);
  console.log(`\n${chosen.length} of ${all.length} mutants, seed ${values.seed}: ${summary.join(', ')}`);
  process.exitCode = counts.killed + counts.explained === chosen.length ? 0 : 1;
}

if (chosen.length === 0) {
  console.error('no mutant is chosen: SIZE must be a positive number, and ARGS a part of a name');
  process.exitCode = 2;
} else if (values.list) for (const { name } of chosen) console.log(name);
else await tryChosen();
