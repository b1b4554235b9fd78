// Tests the test runner, scripts/test.js, in a small project whose test files have only a line or two each.
import assert from 'node:assert/strict';
import { cpSync, mkdirSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { type Ended, start } from '../support/processes/command.js';
import { REPOSITORY } from '../support/repository.js';
import { temporaryFolder } from '../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);
const root = realpathSync(folder);

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

const NPM = import.meta.resolve('../support/programs/npm.js');
for (const [name, code] of Object.entries({
  'a/crashes': 'process.exit(3)',
  'a/fails': "test('outer', (t) => t.test('inner', () => assert.fail('too  few'))); test('sound', () => {})",
  'a/good': "test('short', (t) => t.diagnostic('count: things 2'))",
  'scripts/package': "test('packs', () => {})",
  'interface/interface': `
    import { NPM_ENVIRONMENT } from '${NPM}';
    test('long', (t) => {
      assert.equal(process.env.NODE_EXTRA_CA_CERTS, undefined);
      assert.equal(NPM_ENVIRONMENT.NODE_EXTRA_CA_CERTS, '/dev/null');
      t.diagnostic('count: things 3');
    })`,
  'faults/kills': `test('survives', () => {})`,
})) {
  write(`test/${name}.test.ts`, '');
  write(
    `dist/test/${name}.test.js`,
    `import assert from 'node:assert'; import test from 'node:test'; ${code}`,
  );
}
const QUICK = '# A comment.\na/\n\ninterface/interface\n';
write('test/quick.txt', QUICK);
write('test/long.txt', 'faults/kills\n');
write('dist/test/support/processes/known-imports.js', '');
write('package.json', '{"type":"module"}');
cpSync(join(REPOSITORY, 'scripts/test.js'), join(root, 'scripts/test.js'));

function run(...parts: readonly string[]): Promise<Ended> {
  const env = { NODE_EXTRA_CA_CERTS: '/dev/null' };
  return start(process.execPath, ['scripts/test.js', ...parts], { cwd: root, env }).ended;
}

test('starts the longest files first, and finally prints the totals and the slowest files', async () => {
  const { status, stdout } = await run('good', 'interface');
  assert.equal(status, 0, stdout);
  assert.match(stdout, /long .*short /s);
  assert.match(
    stdout,
    /\nin all\n {2}things: 5\n\nslowest files, by \w+ time\n( +\d+\.\d s {2}test\/\S+\.test\.ts\n){2}$/,
  );
});

test('runs the quick files, the named ones, the slow ones, or in a torture run all', async () => {
  const long = start(process.execPath, ['scripts/test.js'], { cwd: root, env: { TORTURE: '1' } }).ended;
  const runs = await Promise.all([run(), run('package', 'kills'), run('--slow'), long]);
  assert.deepEqual(
    runs.map(({ stdout }) => [/packs/.test(stdout), /short/.test(stdout), /survives/.test(stdout)]),
    [
      [false, true, false],
      [true, false, true],
      [true, false, false],
      [true, true, true],
    ],
  );
});

test('fails if a line of the quick list matches no test', async (context) => {
  context.after(() => write('test/quick.txt', QUICK));
  write('test/quick.txt', `${QUICK}a/goo\nb/\n`);
  const { status, stderr } = await run('good');
  assert.equal(status, 1);
  assert.match(stderr, /do not exist: a\/goo, b\/\./);
});

test('ends its output with each failed test, its file and its error', async () => {
  const { status, stdout, stderr } = await run('crashes', 'fails', 'good');
  assert.equal(status, 1);
  assert.deepEqual(stderr.match(/\w+(?=\.test\.ts has failed)/g)?.sort(), ['crashes', 'fails']);
  assert.deepEqual(stdout.split('\n').slice(-4), [
    'failed',
    '  test/a/crashes.test.ts: the file as a whole: test failed',
    '  test/a/fails.test.ts: inner: too few',
    '',
  ]);
});

for (const [what, code] of Object.entries({
  'leaves a timer running': 'setInterval(() => {}, 1000)',
  'never yields': 'Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)',
}))
  test(`ends a file that ${what} at the time limit`, async (context) => {
    context.after(() => rmSync(join(root, 'test/hangs.test.ts')));
    write('test/hangs.test.ts', '');
    write('dist/test/hangs.test.js', `import test from 'node:test'; test('hangs', () => { ${code} })`);
    const options = { cwd: root, env: { TEST_MINUTES: '0.02' } };
    const { status, stdout } = await start(process.execPath, ['scripts/test.js', 'hangs'], options).ended;
    assert.equal(status, 1);
    assert.match(
      stdout,
      /\nfailed\n {2}test\/hangs\.test\.ts: the file has not ended within 0\.02 minutes\n/,
    );
  });
