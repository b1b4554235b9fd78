// The verdicts of `make mutate`, on a program of three lines.
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Mutant } from './mutant.js';
import { Sandbox, type Verdict } from './sandbox.js';
import { staleMutants } from './stale.js';

const PROGRAM = `export const loaded = 1;
export const accepts = (x) => x > 0 &&
  x < 10;`;
const TESTS = `import assert from 'node:assert';
import { test } from 'node:test';
import { accepts } from '../program.js';
test('refuses (zero)', () => assert(!accepts(0)));
test('is wrong', () => assert(accepts(0)));
test('waits', () => new Promise((done) => (accepts(0) ? setInterval(() => {}, 1000) : done())));`;

const repository = mkdtempSync(join(tmpdir(), 'program-'));
mkdirSync(join(repository, 'dist/test'), { recursive: true });
writeFileSync(join(repository, 'package.json'), '{"type":"module"}');
writeFileSync(join(repository, 'dist/program.js'), PROGRAM);
writeFileSync(join(repository, 'dist/test/program.test.js'), TESTS);
writeFileSync(join(repository, 'cluster.json'), '{}');
const sandbox = new Sandbox(repository, new Map());
after(() => {
  sandbox[Symbol.dispose]();
  rmSync(repository, { recursive: true });
});

const killed: Mutant = {
  name: '',
  file: 'program',
  edits: [['x > 0 && x', 'x']],
  test: 'program',
  named: 're…(zero)',
};
const cases: readonly (readonly [what: string, change: Partial<Mutant>, verdict: Verdict['is']])[] = [
  ['fails the named test', {}, 'killed'],
  [
    'has the length of the program',
    {
      edits: [
        ['x > 0', 'x > -1'],
        ['x < 10', 'x < 9'],
      ],
    },
    'killed',
  ],
  ['hangs, as its entry says', { named: 'waits', hangs: true }, 'killed'],
  ['passes the named test', { edits: [['x < 10', 'true']] }, 'survived'],
  ['has a text that is missing', { edits: [['x > 1', 'true']] }, 'not applied'],
  ['has a text that occurs twice', { edits: [['export', '']] }, 'not applied'],
  ['has no file', { file: 'other' }, 'not applied'],
  ['has a syntax error', { edits: [['x > 0', '(']] }, 'broken'],
  ['throws as it loads', { edits: [['= 1', '= null.x']] }, 'broken'],
  ['uses an undefined name', { edits: [['x > 0', 'y > 0']] }, 'broken'],
  ['names a test that fails anyway', { named: 'is wrong' }, 'broken'],
  ['names no test', { named: 'absent' }, 'broken'],
];
for (const [what, change, verdict] of cases) {
  test(`a mutant that ${what}: ${verdict}`, async () => {
    const { is, why } = await sandbox.judge({ ...killed, ...change });
    assert.equal(is, verdict, why);
    assert.equal(readFileSync(join(repository, 'dist/program.js'), 'utf8'), PROGRAM);
  });
}

test("a write to a file of the sandbox leaves the repository's file alone", () => {
  writeFileSync(join(sandbox.pathOf('program'), '../../cluster.json'), 'changed');
  assert.equal(readFileSync(join(repository, 'cluster.json'), 'utf8'), '{}');
});

test('all stale entries are reported at once', () => {
  for (const folder of ['src', 'test']) mkdirSync(join(repository, folder));
  writeFileSync(join(repository, 'src/program.ts'), PROGRAM);
  writeFileSync(join(repository, 'test/program.test.ts'), TESTS);
  const changes: readonly Partial<Mutant>[] = [
    { name: 'a' },
    { name: 'a' },
    { name: 'b', file: 'other' },
    { name: 'c', edits: [['x > 1', 'true']] },
    { name: 'd', test: 'other' },
    { name: 'e', named: 're…absent' },
  ];
  const mutants = changes.map((change) => ({ ...killed, ...change }));
  assert.deepEqual(staleMutants(repository, mutants), [
    'a: another mutant has this name',
    'b: there is no src/other.ts',
    'c: in dist/program.js, `x > 1` occurs 0 times',
    'd: there is no test/other.test.ts',
    'e: test/program.test.ts has no "re…absent"',
  ]);
});
