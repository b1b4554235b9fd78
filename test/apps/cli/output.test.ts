// Tests how a command writes its output, including when nobody reads it or it cannot be written.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { isBeingConsumed, printResult } from '#src/apps/cli/ui.js';
import { HOST } from '../../signer/network/node.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { LAUNCHER, start } from '../../support/processes/command.js';
import { approved, forgedLines, opened, putLog } from '../../support/storage/audit-logs.js';
import { until } from '../../support/until.js';

const makeFolder = clusterFolders();

const run = (args: readonly string[], stdout: number | 'ignore' | 'pipe') =>
  spawn(process.execPath, [LAUNCHER, ...args], { stdio: ['ignore', stdout, 'pipe'], timeout: 120_000 });

test('a failing command exits even if its standard error is closed', async () => {
  const child = run(['keys', '--self=alice', '--config=/nowhere.json'], 'ignore');
  child.stderr!.destroy();
  assert.deepEqual(await once(child, 'exit'), [2, null]);
});

test('a slow consumer gets all of the output, and a closed pipe stops the command', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-output-'));
  const lines = forgedLines('alice', [opened('alice'), ...Array(1_000).fill(approved(1))]);
  const show = () => run(['audit', 'show', '--json', putLog(folder, lines)], 'pipe');
  const slow = show();
  // Start reading only when the buffer is full.
  await until(() => slow.stdout!.readableLength >= slow.stdout!.readableHighWaterMark, 'a full buffer');
  // A command that does not wait for its consumer would exit during this pause. A correct command passes
  // however long the pause is.
  await sleep(500);
  const parts: Buffer[] = [];
  slow.stdout!.on('data', (part) => parts.push(part));
  assert.deepEqual(await once(slow, 'close'), [0, null]);
  assert.equal(Buffer.concat(parts).toString().split('\n').length, lines.length + 1);

  const left = show();
  await once(left.stdout!, 'readable');
  left.stdout!.destroy();
  assert.deepEqual(await once(left, 'exit'), [2, null]);
  rmSync(folder, { recursive: true });
});

test('output that does not fit on the disk is an error', { skip: process.platform !== 'linux' }, async () => {
  const full = openSync('/dev/full', 'w');
  const child = run(['--help'], full);
  closeSync(full);
  let told = '';
  child.stderr!.setEncoding('utf8').on('data', (part) => {
    told += part;
  });
  assert.deepEqual(await once(child, 'close'), [2, null]);
  assert.match(told, /^ecdsa-mpc: standard output cannot be written: the disk is full\nhint: /);
});

test('a daemon buffers only a limited amount of output that nobody reads', () => {
  assert.ok(isBeingConsumed({ writableLength: 100_000 }));
  assert.ok(!isBeingConsumed({ writableLength: 2_000_000 }));
});

test('prints a result on standard error if standard output cannot be written', ({ mock }) => {
  const full = (_text: string, done?: (error?: Error) => void) => done?.(new Error('ENOSPC')) ?? true;
  mock.method(process.stdout, 'write', full as never);
  const told = mock.method(process.stderr, 'write', (() => true) as never);
  printResult({ party: 'alice', signature: '3045' }, ['  Signature: 3045'], {});
  printResult({ party: 'alice', signature: '3045' }, [], { json: true });
  mock.reset();
  assert.deepEqual(
    told.mock.calls.map((call) => call.arguments[0]),
    ['[alice]   Signature: 3045\n', '{"party":"alice","signature":"3045"}\n'],
  );
});

test("prefixes lines on standard error with a priority only if they go to systemd's journal", async () => {
  const { cwd, ports } = await makeFolder('journal', ['alice', 'bob']);
  const path = join(cwd, 'stderr');
  writeFileSync(path, '');
  const { dev, ino } = statSync(path);
  /**
   * Runs a party with JOURNAL_STREAM set to `stream`, makes an unauthenticated connection to it, and stops
   * it. Returns the lines of its standard error.
   */
  const tell = async (stream: string): Promise<string[]> => {
    truncateSync(path);
    const env = { ...process.env, JOURNAL_STREAM: stream };
    const args = ['-c', 'exec "$0" "$@" 2>>stderr', process.execPath, LAUNCHER, '--self=alice', '--json'];
    const party = start('/bin/sh', args, { cwd, env });
    await party.prints(/"event":"listening"/);
    connect(ports[0]!, HOST)
      .on('error', () => {})
      .end('not TLS');
    await until(() => statSync(path).size > 0, 'the stranger is logged');
    party.child.kill('SIGTERM');
    await party.ended;
    return readFileSync(path, 'utf8').trimEnd().split('\n');
  };
  const [logged = '', error] = await tell(`${dev}:${ino + 1}`);
  const { level, time, party, msg } = JSON.parse(logged);
  assert.deepEqual([level, party, msg], ['warn', 'alice', 'dropped a connection']);
  assert.equal(new Date(time).toISOString(), time);
  assert.equal(error, 'ecdsa-mpc: interrupted');
  const lines = await tell(`${dev}:${ino}`);
  assert.deepEqual([lines[0]!.slice(0, 17), lines[1]], ['<4>{"level":"warn', `<3>${error}`]);
});
