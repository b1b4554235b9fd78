/**
 * Decides whether a generated mutant is killed. Runs the tests that trigger the mutant, the most promising
 * first, until one fails.
 */
import { basename } from 'node:path';
import { parse } from 'acorn';
import { literal } from '../mutant.js';
import { isSlip, type Sandbox, type Verdict } from '../sandbox.js';
import { type Generated, mutate } from './generate.js';
import type { Surveyed } from './survey.js';

/** By test file. */
export type Surveys = ReadonlyMap<string, readonly Surveyed[]>;

interface Attempt {
  readonly test: string;
  readonly pattern: string;
  readonly milliseconds: number;
}

const timeOf = (tests: readonly Surveyed[]): number =>
  tests.reduce((sum, each) => sum + each.milliseconds, 0);

function attemptsOf({ name, file, change }: Generated, surveys: Surveys): Attempt[] {
  const isSchema = change === 'schema without';
  const attempts = [...surveys].flatMap(([test, all]): Attempt[] => {
    const hit = all.filter(({ triggers }) => triggers.includes(name));
    if (hit.length === 0) return [];
    // Any later test may use a schema, or what the file has computed as it loaded.
    if (isSchema || hit[0] === all[0]) return [{ test, pattern: '.*', milliseconds: timeOf(all) }];
    const pattern = `^(${hit.map((each) => literal(each.name)).join('|')})$`;
    return [{ test, pattern, milliseconds: timeOf([all[0]!, ...hit]) }];
  });
  const isNear = (test: string): boolean =>
    test.includes(basename(file)) ||
    test.includes(isSchema ? 'released' : change.startsWith('hash') ? 'known-answers' : 'guards');
  const rankOf = ({ test, milliseconds }: Attempt): number => milliseconds / (isNear(test) ? 20 : 1);
  return attempts.sort((a, b) => rankOf(a) - rankOf(b));
}

/**
 * A failure is a kill only if the same run gets past that test without the mutant. At most `maxFiles` test
 * files are tried.
 */
export async function judge(
  sandbox: Sandbox,
  mutant: Generated,
  surveys: Surveys,
  maxFiles: number,
): Promise<Verdict> {
  const text = mutate(sandbox.read(mutant.file), mutant);
  try {
    parse(text, { ecmaVersion: 'latest', sourceType: 'module' });
  } catch (error) {
    return { is: 'broken', why: `the mutant does not load: ${error}` };
  }
  const attempts = attemptsOf(mutant, surveys).slice(0, maxFiles);
  const notes: string[] = [];
  for (const { test, pattern, milliseconds } of attempts) {
    const limit = 5 * milliseconds + 10_000;
    const { is, detail } = await sandbox.run({ test, pattern, limit }, { [mutant.file]: text });
    notes.push(`${test} ${is}`);
    if (is === 'passed' || is === 'crashed' || isSlip(detail)) continue;
    const until = detail.split('\n')[0]!;
    const control = await sandbox.control({ test, pattern, limit, until });
    if (control.is === 'passed' && is === 'failed') return { is: 'killed', why: `${test}: ${until}` };
    if (control.is === 'passed' && is === 'timed out' && 5 * control.milliseconds < limit)
      return { is: 'killed', why: `${test} hangs` };
    notes.push(`without the mutant it ${control.is}`);
    // The chosen tests may need the earlier ones of their file.
    if (pattern !== '.*') attempts.push({ test, pattern: '.*', milliseconds: timeOf(surveys.get(test)!) });
  }
  const isBroken = notes.length > 0 && !attempts.some(({ test }) => notes.includes(`${test} passed`));
  return { is: isBroken ? 'broken' : 'survived', why: notes.join('; ') || 'no test triggers it' };
}
