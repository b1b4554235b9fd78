/**
 * The survey finds the tests that can kill a mutant. It runs a test file once, with a probe in the place of
 * every mutant. A probe logs when its mutant would behave differently: the guard refuses, or the hash is
 * computed.
 */
import { readFileSync, writeFileSync } from 'node:fs';
import { CONTROL_LIMIT, type Sandbox } from '../sandbox.js';
import type { Generated } from './generate.js';

/** A test, or with an empty name the loading of its file. */
export interface Surveyed {
  readonly name: string;
  readonly milliseconds: number;
  /** The names of the mutants that the test triggers. */
  readonly triggers: readonly string[];
}

/**
 * Worker threads and child processes append to the same log. They have no `__seen`, since they do not know
 * when a test begins. A promise is always truthy, so the probe also looks at its result.
 */
const prelude = (log: string): string => `import { appendFileSync as __append } from 'node:fs';
function __log(line) { __append(${JSON.stringify(log)}, JSON.stringify(line) + '\\n'); }
function __probe(id, harmless, value) {
  if (value instanceof Promise) value.then((result) => __probe(id, harmless, result), () => {});
  if (Boolean(value) !== harmless && !globalThis.__seen?.has(id)) { globalThis.__seen?.add(id); __log(id); }
  return value;
}`;

const HOOK = `import { beforeEach as __beforeEach } from 'node:test';
globalThis.__seen = new Set();
__beforeEach(({ name }) => { __seen.clear(); __log([name, performance.now()]); });`;

function probeOf({ change }: Generated, id: number): readonly [before: string, after: string] {
  if (change === 'ignores failure of') return ['try {', `} catch (error) { __probe(${id}); throw error; }`];
  if (change === 'schema without') return ['', `.apply((schema) => __probe(${id}, null, schema))`];
  return [` __probe(${id}, ${/^always (.+)/.exec(change)?.[1] ?? null}, (`, '))'];
}

function withProbes(text: string, file: string, mutants: readonly Generated[]): string {
  const insertions = mutants.flatMap((mutant, id) => {
    if (mutant.file !== file) return [];
    const { start, end } = mutant;
    const [before, after] = probeOf(mutant, id);
    // Where probes meet, the outer one opens first and closes last.
    return [
      { at: start, order: start - end, code: before },
      { at: end, order: end - start, code: after },
    ];
  });
  return insertions
    .sort((a, b) => b.at - a.at || b.order - a.order)
    .reduce((all, { at, code }) => all.slice(0, at) + code + all.slice(at), text);
}

/** The tests of the file `test` in their order, or the reason why the file does not pass. */
export async function survey(
  sandbox: Sandbox,
  mutants: readonly Generated[],
  test: string,
): Promise<Surveyed[] | string> {
  const log = sandbox.pathOf('survey');
  writeFileSync(log, '');
  const files = { [`test/${test}.test`]: prelude(log) + HOOK + sandbox.read(`test/${test}.test`) };
  for (const { file } of mutants)
    files[file] ??= prelude(log) + withProbes(sandbox.read(file), file, mutants);
  const outcome = await sandbox.run({ test, pattern: '.*', limit: 2 * CONTROL_LIMIT }, files);
  if (outcome.is !== 'passed') return `${test} ${outcome.is}: ${outcome.detail}`;

  const tests = [{ name: '', start: 0, triggers: new Set<string>() }];
  for (const line of readFileSync(log, 'utf8').split('\n').slice(0, -1)) {
    const entry = JSON.parse(line) as number | [string, number];
    if (typeof entry === 'number') tests.at(-1)!.triggers.add(mutants[entry]!.name);
    else tests.push({ name: entry[0], start: entry[1], triggers: new Set() });
  }
  return tests.map(({ name, start, triggers }, at) => ({
    name,
    milliseconds: Math.round((tests[at + 1]?.start ?? outcome.milliseconds) - start),
    triggers: [...triggers],
  }));
}
