// The lists of `make mutate` fit today's sources and tests.
import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { REPOSITORY } from '../support/processes/command.js';
import { allMutants, applyEdits, type Mutant } from './mutant.js';

const mutants = await allMutants();
const exists = (path: string): boolean => existsSync(join(REPOSITORY, path));
const read = (path: string): string => readFileSync(join(REPOSITORY, path), 'utf8');

function assertNoProblem(problemOf: (mutant: Mutant) => string | undefined): void {
  assert.ok(mutants.length > 0);
  const problems = mutants.map((mutant) => [mutant.name, problemOf(mutant)]);
  assert.deepEqual(
    problems.filter(([, problem]) => problem !== undefined),
    [],
  );
}

test('every mutant applies to its file', () => {
  assertNoProblem(({ file, edits }) => {
    if (!exists(`src/${file}.ts`)) return `there is no src/${file}.ts`;
    const mutated = applyEdits(read(`dist/${file}.js`), edits);
    return 'problem' in mutated ? mutated.problem : undefined;
  });
});

test('the test of every mutant exists', () => {
  assertNoProblem(({ test, named }) => {
    const path = `test/${test}.test.ts`;
    if (!exists(path)) return `there is no ${path}`;
    const source = read(path);
    return named.split('…').every((part) => source.includes(part)) ? undefined : `${path} has no "${named}"`;
  });
});

test('every mutant has a name of its own', () => {
  assertNoProblem((mutant) =>
    mutants.find(({ name }) => name === mutant.name) === mutant ? undefined : 'twice',
  );
});
