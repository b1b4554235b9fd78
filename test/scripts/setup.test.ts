import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { start } from '../support/processes/command.js';
import { REPOSITORY } from '../support/repository.js';

const cwd = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-setup-'));
after(() => rmSync(cwd, { recursive: true }));
const lock = join(cwd, '.setup.lock');

/** Runs Node.js code under the lock of scripts/alone.js. */
const alone = (code: string) =>
  start(process.execPath, [join(REPOSITORY, 'scripts', 'alone.js'), process.execPath, '-e', code], { cwd });

test('runs commands one after the other, and passes on their exit status', async () => {
  const log = join(cwd, 'log');
  const note = (text: string) => `require('node:fs').appendFileSync(${JSON.stringify(log)}, '${text}')`;
  const code = (name: string, status: number) =>
    `${note(`<${name}`)}; setTimeout(() => { ${note(`${name}>`)}; process.exit(${status}); }, 100)`;
  const [a, b] = await Promise.all([alone(code('a', 0)).ended, alone(code('b', 3)).ended]);
  assert.deepEqual([a.status, b.status], [0, 3]);
  assert.ok(['<aa><bb>', '<bb><aa>'].includes(readFileSync(log, 'utf8')));
  assert.equal(existsSync(lock), false);
});

test('takes over the lock of a process that has exited', async () => {
  const { child, ended } = start(process.execPath, ['-e', '']);
  await ended;
  writeFileSync(lock, String(child.pid));
  assert.equal((await alone('').ended).status, 0);
  assert.equal(existsSync(lock), false);
});

test('passes a signal on to the command, and removes the lock', async () => {
  const running = alone(
    `process.on('SIGTERM', () => process.exit(7)); setInterval(() => {}, 1000); console.log('on')`,
  );
  await running.prints(/on/);
  running.child.kill('SIGTERM');
  assert.equal((await running.ended).status, 7);
  assert.equal(existsSync(lock), false);
});

test('a nested call does not wait for its own lock, and does not release it', async () => {
  const again = JSON.stringify([join(REPOSITORY, 'scripts', 'alone.js'), 'true']);
  const { status, stdout } = await alone(
    `child_process.execFileSync(process.execPath, ${again}, { timeout: 60_000 }); console.log(fs.existsSync('.setup.lock'))`,
  ).ended;
  assert.deepEqual([status, stdout], [0, 'true\n']);
});

test('reports an error if the command cannot be started', async () => {
  const { status, stderr } = await start(
    process.execPath,
    [join(REPOSITORY, 'scripts', 'alone.js'), 'no-such-command'],
    { cwd },
  ).ended;
  assert.equal(status, 2);
  assert.match(stderr, /^ecdsa-mpc: cannot run no-such-command: /);
});

/** Runs make without its setup step, and replaces ecdsa-mpc with a command that prints its arguments. */
const make = (args: readonly string[], env: Readonly<Record<string, string>> = {}) => {
  // Remove the environment variables that an outer make has set.
  const {
    MESSAGE: _message,
    CONFIG: _config,
    POLICY: _policy,
    MAKEFLAGS: _flags,
    MFLAGS: _older,
    MAKELEVEL: _level,
    ...outer
  } = process.env;
  const print = `PROGRAM=printf '%s\\n'`;
  return start('make', ['ALONE=:', print, ...args], {
    cwd: REPOSITORY,
    env: { ...outer, ...env },
  }).ended;
};

test('make passes a message and a path on unchanged, whatever characters they contain', async () => {
  const message = `it's $5 $(HOME) "q" \\ #1`;
  const expected = `--self=alice\n--config=a b.json\n--message=${message}\n`;
  const given = await make(['run-alice', `MESSAGE=${message}`, 'CONFIG=a b.json']);
  assert.deepEqual(given, { status: 0, stdout: expected, stderr: '' });
  assert.equal((await make(['run-alice'], { MESSAGE: message, CONFIG: 'a b.json' })).stdout, expected);
});

test('make passes a signing policy on unchanged', async () => {
  const policy = '{"threshold": 2, "of": ["alice", "bob", "charlie"]}';
  const { stdout } = await make(['demo', `POLICY=${policy}`]);
  assert.equal(stdout, `demo\n--config=cluster.json\n--policy=${policy}\n`);
});

test('`make clean` deletes what was built, and no key, certificate or backup', async () => {
  const built = ['dist/main.js', 'coverage/index.html', 'ecdsa-mpc-0.8.0.tgz'];
  // There is no state folder here, because it may be anywhere.
  const kept = [
    ...['rootCA.pem', 'rootCA-key.pem', 'bob-key.pem', 'bob-key.pem.new', 'bob.csr'].map(
      (name) => `certs/${name}`,
    ),
    ...['backups/bob/bob.backup', 'backup-bob.hex', 'backup-bob.key.pem', 'recovery-bob.key.pem'],
  ];
  for (const path of [...built, ...kept]) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), '');
  }
  const { status, stderr } = await make(['-C', cwd, '-f', join(REPOSITORY, 'Makefile'), 'clean']);
  assert.equal(status, 0, stderr);
  assert.deepEqual(
    [...built, ...kept].filter((path) => existsSync(join(cwd, path))),
    kept,
  );
});

test('make starts ecdsa-mpc with the given arguments, and otherwise with its defaults', async () => {
  assert.equal((await make(['run-dave'])).stdout, '--self=dave\n--config=cluster.json\n');
  const { stdout } = await make(['demo', 'ARGS=--quorum alice,bob --json']);
  assert.equal(stdout, 'demo\n--config=cluster.json\n--quorum\nalice,bob\n--json\n');
  assert.equal((await make(['certs'])).stdout, '');
});
