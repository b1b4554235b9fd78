// Tests that ecdsa-mpc ignores SIGUSR1, which normally makes Node.js open its debugger to every user of the
// machine.
import assert from 'node:assert/strict';
import { type ChildProcess, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { startCommand } from '../../support/processes/command.js';
import { REPOSITORY } from '../../support/repository.js';
import { until } from '../../support/until.js';

const makeFolder = clusterFolders();

/** Let the debugger choose any free port, so that it cannot fail because its port is in use. */
const env = { ...process.env, NODE_OPTIONS: '--inspect-port=0' };
const DEBUGGER = /Debugger listening on/;
/** The time to wait for the debugger. Plain Node.js opens it within a few milliseconds. */
const WAIT_MILLIS = 700;

/**
 * Sends SIGUSR1. Returns a function that gives everything the process has written to standard error since.
 */
function signalled(child: ChildProcess): () => string {
  let text = '';
  child.stderr!.setEncoding('utf8').on('data', (part) => {
    text += part;
  });
  child.kill('SIGUSR1');
  return () => text;
}

/**
 * Sends SIGUSR1, pauses, and returns the standard error. A fixed pause is needed because an ignored signal
 * causes no event. It cannot make the test flaky, because a correct process passes after any pause.
 */
async function afterSignal(child: ChildProcess): Promise<string> {
  const text = signalled(child);
  await sleep(WAIT_MILLIS);
  return text();
}

test('plain Node.js opens its debugger', async () => {
  const child = spawn(process.execPath, ['-e', 'console.log("up"); setInterval(() => {}, 1000)'], { env });
  try {
    await once(child.stdout, 'data');
    const text = signalled(child);
    await until(() => DEBUGGER.test(text()), 'the debugger');
  } finally {
    child.kill('SIGKILL');
  }
});

test('a party does not open the debugger, and keeps running', async () => {
  const { cwd } = await makeFolder('signalled', ['alice', 'bob']);
  const party = startCommand(['--self=alice', '--json'], { cwd, env });
  try {
    await party.prints(/"listening"/);
    assert.doesNotMatch(await afterSignal(party.child), DEBUGGER);
    party.child.kill('SIGINT');
    assert.equal((await party.ended).status, 130);
  } finally {
    party.child.kill('SIGKILL');
  }
});

test('the process that creates a recovery key does not open the debugger', async () => {
  const maker = fork(join(REPOSITORY, 'dist/signer/party/backups/recovery-key-process.js'), ['p256'], {
    ...{ env, execArgv: [], stdio: ['ignore', 'ignore', 'pipe', 'ipc'] },
  });
  try {
    await once(maker, 'message');
    assert.doesNotMatch(await afterSignal(maker), DEBUGGER);
    assert.equal(maker.exitCode ?? maker.signalCode, null);
  } finally {
    maker.kill('SIGKILL');
  }
});
