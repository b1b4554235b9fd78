import assert from 'node:assert/strict';
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  default as fs,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { takeLock } from '#src/signer/storage/keystore/lock.js';
import { settled } from '../../../support/settled.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';
import { either } from '../../../support/torture.js';
import { until } from '../../../support/until.js';
import type { Order, Report } from './lock-taker.js';

const { folder: root, remove } = temporaryFolder();
const children = new Set<ChildProcess>();
after(() => {
  for (const child of children) child.kill('SIGKILL');
  remove();
});

let count = 0;
function freshFolder(): string {
  const folder = join(root, String(count++));
  mkdirSync(folder, { mode: 0o700 });
  return folder;
}

const hasProc = process.platform === 'linux';
const statOf = (pid: number): string[] =>
  readFileSync(`/proc/${pid}/stat`, 'utf8')
    .replace(/^.*\) /s, '')
    .split(' ');
const boot = hasProc ? readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim() : undefined;

/** Writes lock.1 as if the process that `holder` describes held it. */
function lockOf(folder: string, holder: object | string): string {
  const path = join(folder, 'lock.1');
  writeFileSync(path, typeof holder === 'string' ? holder : JSON.stringify(holder), { mode: 0o600 });
  return path;
}

const locks = (folder: string): string[] => readdirSync(folder).sort();

async function startTaker(options: readonly string[] = []): Promise<ChildProcess> {
  const child = fork(new URL('./lock-taker.js', import.meta.url), { execArgv: [...options] });
  children.add(child);
  await once(child, 'message');
  return child;
}

async function order(child: ChildProcess, message: Order): Promise<Report> {
  const answer = once(child, 'message');
  child.send(message);
  return (await answer)[0] as Report;
}

async function end(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
  const ended = once(child, 'exit');
  child.kill(signal);
  await ended;
}

test('a lock is held until it is released', async () => {
  const folder = freshFolder();
  {
    using _lock = await takeLock(folder);
    await assert.rejects(takeLock(folder), {
      code: 'FILE',
      exitStatus: 2,
      message: `${folder} is in use by process ${process.pid}`,
    });
    assert.deepEqual(locks(folder), ['lock.1']);
  }
  {
    using _lock = await takeLock(folder);
    assert.deepEqual(locks(folder), ['lock.2']);
  }
  using _lock = await takeLock(folder);
  assert.deepEqual(locks(folder), ['lock.3']);
});

test('the error names the process that holds the lock, and killing that process frees it', async () => {
  const folder = freshFolder();
  const child = await startTaker();
  assert.equal((await order(child, { take: folder, at: 0 })).taken, 1);
  await assert.rejects(takeLock(folder), { message: `${folder} is in use by process ${child.pid}` });
  await end(child);
  (await takeLock(folder))[Symbol.dispose]();
  assert.deepEqual(locks(folder), ['lock.2']);
});

test('a zombie process does not hold the lock', {
  skip: !hasProc,
}, async () => {
  const folder = freshFolder();
  // The shell replaces itself with `sleep`, which never reaps the shell's child.
  const parent = spawn('sh', ['-c', 'sleep 60 & echo $!; exec sleep 60']);
  children.add(parent);
  const pid = Number(String((await once(parent.stdout, 'data'))[0]));
  await until(() => readFileSync(`/proc/${parent.pid}/comm`, 'utf8') === 'sleep\n', 'the end of the shell');
  process.kill(pid, 'SIGKILL');
  await until(() => statOf(pid)[0] === 'Z', 'the end of the child');
  lockOf(folder, { pid, host: hostname(), boot, start: statOf(pid)[19] });
  (await takeLock(folder))[Symbol.dispose]();
  await end(parent);
});

test('a reused process id is not mistaken for the holder', { skip: !hasProc }, async () => {
  const here = { pid: process.pid, host: hostname(), boot, start: statOf(process.pid)[19] };
  const held = freshFolder();
  lockOf(held, here);
  await assert.rejects(takeLock(held), { code: 'FILE' });
  for (const gone of [
    { ...here, start: '1' },
    { ...here, pid: 2 ** 22 + 1 },
  ]) {
    const folder = freshFolder();
    lockOf(folder, gone);
    (await takeLock(folder))[Symbol.dispose]();
    assert.deepEqual(locks(folder), ['lock.2']);
  }
});

test('a holder without a recorded start time counts as running while its process id is in use', async () => {
  const folder = freshFolder();
  lockOf(folder, { pid: process.pid, host: hostname() });
  await assert.rejects(takeLock(folder), { code: 'FILE' });
});

/** Writes the lock of a holder on another machine, and renews it `times` times at short intervals. */
function lockElsewhere(folder: string, times: number): string {
  const path = lockOf(folder, { version: 2, pid: 1, host: 'pod-abc12', boot: 'another' });
  const renew = (left: number): void => {
    if (left === 0) return;
    utimesSync(path, new Date(), new Date(left));
    setTimeout(renew, 50, left - 1);
  };
  renew(times);
  return path;
}

test('takes a lock with the same host name and another boot id only after seeing that it is not renewed', async ({
  mock,
}) => {
  const folder = freshFolder();
  const path = lockOf(folder, { version: 2, pid: 1, host: hostname(), boot: 'another' });
  const taking = takeLock(folder, 20);
  utimesSync(path, 1, 1);
  await assert.rejects(taking, { message: /is in use by process 1 on/ });
  const open = fs.openSync;
  mock.method(fs, 'openSync', (...given: Parameters<typeof open>) => {
    if (given[0] === path && given[1] === 'r') throw Object.assign(new Error('stale'), { code: 'ESTALE' });
    return open(...given);
  });
  syncBuiltinESMExports();
  await assert.rejects(takeLock(folder, 20), { message: /ESTALE/ });
  mock.restoreAll();
  syncBuiltinESMExports();
  (await takeLock(folder, 20))[Symbol.dispose]();
});

test('a holder in another container keeps its lock while it renews it', async () => {
  const folder = freshFolder();
  const path = lockElsewhere(folder, 40);
  await assert.rejects(takeLock(folder, 1000), {
    code: 'FILE',
    message: `${folder} is in use by process 1 on pod-abc12`,
    hint: `end that process; if it no longer runs, delete ${path}`,
  });
  assert.deepEqual(locks(folder), ['lock.1']);
});

test('a holder in another container that was killed loses its lock', async () => {
  const folder = freshFolder();
  lockElsewhere(folder, 0);
  using lock = await takeLock(folder, 200);
  assert.deepEqual(locks(folder), ['lock.2']);
  lock.check();
});

test('takes a lock at once if its holder releases it during the wait for a renewal', async () => {
  const folder = freshFolder();
  const path = lockElsewhere(folder, 0);
  const taking = takeLock(folder, 60_000);
  await settled();
  truncateSync(path);
  using _lock = await taking;
  assert.deepEqual(locks(folder), ['lock.2']);
});

test('a lock is renewed as long as it is held', async () => {
  const folder = freshFolder();
  using _lock = await takeLock(folder);
  const path = join(folder, 'lock.1');
  const changedAt = (): number => statSync(path).mtimeMs;
  const before = changedAt();
  await until(() => changedAt() > before, 'the renewal');
});

test('a lock without a version is treated like any other, and its host is printed safely', async () => {
  const folder = freshFolder();
  const path = lockOf(folder, { pid: 1, host: 'elsewhere\u001b[2J' });
  const taking = takeLock(folder, 20);
  utimesSync(path, 1, 1);
  await assert.rejects(taking, {
    code: 'FILE',
    message: `${folder} is in use by process 1 on elsewhere?[2J`,
  });
  (await takeLock(folder, 20))[Symbol.dispose]();
  assert.deepEqual(locks(folder), ['lock.2']);
});

test('refuses a lock file that is invalid, is a symbolic link, or is accessible to other users', async () => {
  const cases: readonly ((folder: string) => void)[] = [
    (folder) => lockOf(folder, 'nonsense'),
    (folder) => lockOf(folder, '\0'.repeat(80)),
    (folder) => lockOf(folder, { pid: 0, host: 'x' }),
    (folder) => lockOf(folder, { pid: 1, host: 'x', more: 1 }),
    (folder) => lockOf(folder, { version: 3, pid: 1, host: 'x', more: 1 }),
    (folder) => lockOf(folder, `{"pid":1,"host":"${'x'.repeat(2000)}"}`),
    (folder) => symlinkSync('/dev/null', join(folder, 'lock.1')),
    (folder) => mkdirSync(join(folder, 'lock.1')),
    (folder) => chmodSync(lockOf(folder, ''), 0o644),
  ];
  for (const make of cases) {
    const folder = freshFolder();
    make(folder);
    const before = locks(folder);
    await assert.rejects(takeLock(folder), { code: 'FILE' }, String(make));
    assert.deepEqual(locks(folder), before);
  }
});

test('ignores file names that only resemble those of locks', async () => {
  const folder = freshFolder();
  for (const name of ['lock.', 'lock.0', 'lock.01', 'lock.1x', 'lock.-1', 'xlock.1', 'lock'])
    writeFileSync(join(folder, name), 'x');
  using _lock = await takeLock(folder);
  assert.ok(locks(folder).includes('lock.1'));
});

const FILE_SYSTEMS: readonly (readonly [where: string, options: readonly string[]])[] = [
  ['with hard links', []],
  [
    'without hard links',
    ['--import', new URL('../../../support/storage/no-hard-links.js', import.meta.url).href],
  ],
];

for (const [where, options] of FILE_SYSTEMS)
  test(`exactly one of several processes that race for a stale or free lock gets it, ${where}`, async () => {
    const takers = await Promise.all([1, 2, 3].map(() => startTaker(options)));
    const rounds = either(30, 150);
    const stale = { pid: 2 ** 22 + 1, host: hostname() };
    const refusals = new Set<string>();
    for (let round = 0; round < rounds; round++) {
      const folder = freshFolder();
      if (round % 3 > 0) lockOf(folder, round % 3 === 1 ? stale : '');
      const at = Date.now() + 2;
      const reports = await Promise.all(takers.map((child) => order(child, { take: folder, at })));
      assert.deepEqual(reports.map(({ taken }) => taken).sort(), [0, 0, 1], JSON.stringify(reports));
      for (const { errors } of reports)
        for (const error of errors) refusals.add(error.replace(folder, 'F').replace(/\d+/g, 'N'));
    }
    assert.deepEqual([...refusals], ['F is in use by process N']);
    await Promise.all(takers.map((child) => end(child)));
  });

for (const [where, options] of FILE_SYSTEMS)
  test(`processes that repeatedly take and release a lock never hold it at the same time, ${where}`, async () => {
    const folder = freshFolder();
    const takers = await Promise.all([1, 2, 3].map(() => startTaker(options)));
    const times = either(30, 500);
    const reports = await Promise.all(takers.map((child) => order(child, { churn: folder, times })));
    for (const { clashes, errors } of reports) {
      assert.equal(clashes, 0);
      assert.deepEqual(
        errors.filter((error) => !/is in use by process N$/.test(error)),
        [],
      );
    }
    await Promise.all(takers.map((child) => end(child)));
  });
