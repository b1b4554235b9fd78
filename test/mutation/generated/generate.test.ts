// The generator, the survey and the judge of `make mutate-sample`.
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { Sandbox } from '../sandbox.js';
import { generate, mutate, sample } from './generate.js';
import { judge } from './judge.js';
import { survey } from './survey.js';

const namesOf = (text: string): string[] => generate('file', text).map(({ name }) => name);

const CASES: Readonly<Record<string, readonly string[]>> = {
  'if (a || !b) throw e;': ['always false a', 'always true b'],
  'if (a && (b || c)) run.fail();': ['always false a && (b || c)', 'always false b', 'always false c'],
  'if (a) return;': ['always false a'],
  'if (a && b) return x; throw e;': ['always true a', 'always true b'],
  'if (a) count++;': [],
  'invariant(a && b, c);': ['always true a', 'always true b'],
  'await run.check(name, (peer) => a);': ['always true a'],
  'await checkAll(a);': ['ignores failure of await checkAll(a);'],
  'return a ? x : undefined;': ['always true a'],
  'return a && b > 0;': ['always true a', 'always true b > 0'],
  'z.int().max(Math.max(1, 2)).refine((n) => a);': ['always true a', 'schema without .max(Math.max(1, 2))'],
  'const l = [b]; hash(t, [a, ...l]);': [
    'hash with constant t',
    'hash without a',
    'hash without all of l',
    'hash without b',
  ],
  'const g = (a) => sha256(a); g(b);': ['hash with constant a', 'hash with constant b'],
  'bindingFactors(a, a);': ['hash with constant a', 'hash with constant a #2'],
};
for (const [code, expected] of Object.entries(CASES))
  test(`the mutants of ${code}`, () => {
    const text = `async function f() { ${code} }`;
    assert.deepEqual(
      namesOf(text),
      expected.map((name) => `file f: ${name}`),
    );
    for (const mutant of generate('file', text))
      assert.doesNotThrow(() => new Function(mutate(text, mutant)));
  });

test('a name does not depend on other functions, or on white space', () => {
  const edited = 'function g() { if (a > 1) return; }\nfunction f() { b(); if (a >\n 1) return; }';
  assert.deepEqual(namesOf(edited).slice(1), namesOf('function f() { if (a > 1) return; }'));
});

test('a sample depends on its seed, and not on the mutants outside it', () => {
  const all = generate('file', `function f() { ${'if (a) return;'.repeat(100)} }`);
  const chosen = sample(all, '1', 20);
  assert.notDeepEqual(sample(all, '2', 20), chosen);
  assert.deepEqual(
    sample(
      all.filter((mutant, at) => at % 2 === 0 || chosen.includes(mutant)),
      '1',
      20,
    ),
    chosen,
  );
});

test('only a test that passes without the mutant kills it', async (t) => {
  const program = `export function f(x) { if (x < 0 || x > 9 || x === 5) throw new Error(); }
    export const g = (run) => run.check(() => Promise.resolve(false));`;
  const tests = `import assert from 'node:assert';
    import { test } from 'node:test';
    import { f, g } from '../program.js';
    test('refuses (-1)', () => assert.throws(() => f(-1)));
    test('checks nothing', () => { try { f(10); } catch {} });
    test('refuses later', async () => assert.equal(await g({ check: (verify) => verify() }), false));`;
  const repository = mkdtempSync(join(tmpdir(), 'program-'));
  t.after(() => rmSync(repository, { recursive: true }));
  mkdirSync(join(repository, 'dist/test'), { recursive: true });
  writeFileSync(join(repository, 'package.json'), '{"type":"module"}');
  writeFileSync(join(repository, 'dist/program.js'), program);
  writeFileSync(join(repository, 'dist/test/good.test.js'), tests);
  writeFileSync(join(repository, 'dist/test/bad.test.js'), tests.replace('f(-1)', 'f(1)'));
  using sandbox = new Sandbox(repository, new Map());
  const mutants = generate('program', program);
  const surveyed = await survey(sandbox, mutants, 'good');
  if (typeof surveyed === 'string') assert.fail(surveyed);
  const verdictOf = (at: number, file = 'good', change = {}) =>
    judge(sandbox, { ...mutants[at]!, ...change }, new Map([[file, surveyed]]), 1);

  assert.deepEqual(await verdictOf(0), { is: 'killed', why: 'good: refuses (-1)' });
  assert.deepEqual(await verdictOf(1), { is: 'survived', why: 'good passed' });
  assert.deepEqual(await verdictOf(2), { is: 'survived', why: 'no test triggers it' });
  assert.deepEqual(await verdictOf(3), { is: 'killed', why: 'good: refuses later' });
  assert.equal((await verdictOf(0, 'bad')).is, 'broken');
  assert.match((await verdictOf(0, 'good', { start: 0 })).why, /does not load/);
});
