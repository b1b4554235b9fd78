/** Finds the entries that no longer fit the sources and tests, without running a test. */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { EXPLAINED } from './generated/explained.js';
import { AREAS, generatedFrom, sourcesOf, testsOf } from './generated/scope.js';
import { applyEdits, type Mutant } from './mutant.js';

function problemOf(repository: string, { file, edits, test, named }: Mutant): string | undefined {
  const read = (path: string): string => readFileSync(join(repository, path), 'utf8');
  const testPath = `test/${test}.test.ts`;
  // The compiler leaves the output of a deleted source in dist.
  const missing = [`src/${file}.ts`, testPath].find((path) => !existsSync(join(repository, path)));
  if (missing !== undefined) return `there is no ${missing}`;
  const mutated = applyEdits(read(`dist/${file}.js`), edits);
  if ('problem' in mutated) return `in dist/${file}.js, ${mutated.problem}`;
  const tests = read(testPath);
  return named.split('…').every((part) => tests.includes(part)) ? undefined : `${testPath} has no "${named}"`;
}

/** One line for each mutant that cannot be tried, or that has the name of an earlier one. */
export function staleMutants(repository: string, mutants: readonly Mutant[]): string[] {
  return mutants.flatMap((mutant) => {
    const isFirst = mutants.find(({ name }) => name === mutant.name) === mutant;
    const problem = isFirst ? problemOf(repository, mutant) : 'another mutant has this name';
    return problem === undefined ? [] : [`${mutant.name}: ${problem}`];
  });
}

/**
 * One line for each explanation whose mutant the generator no longer makes. Throws if a path of an area has no
 * files.
 */
export function staleExplanations(): string[] {
  const areas = Object.values(AREAS);
  for (const area of areas) testsOf(area);
  const explainedFiles = new Set([...EXPLAINED.keys()].map((name) => name.split(' ')[0]));
  const files = areas.flatMap(sourcesOf).filter((file) => explainedFiles.has(file));
  const names = new Set(files.flatMap(generatedFrom).map(({ name }) => name));
  return [...EXPLAINED.keys()]
    .filter((name) => !names.has(name))
    .map((name) => `${name}: explained, but no longer generated`);
}
