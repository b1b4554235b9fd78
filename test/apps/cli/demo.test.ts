import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import type { DoneEvent } from '#src/apps/cli/narrator.js';
import { STEPS } from '#src/signer/party/events.js';
import { HOST } from '../../signer/network/node.js';
import { SHORT_PROOFS } from '../../support/backups/short-proofs.js';
import { clusterFolders, eventsIn } from '../../support/processes/cluster-folder.js';
import { command, LAUNCHER, start, startCommand, unfolded } from '../../support/processes/command.js';
import { OPEN_TRANSFERS } from '../../support/processes/open-transfers-env.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { isSigned } from '../../support/protocol/signatures.js';
import { either } from '../../support/torture.js';
import { until } from '../../support/until.js';

reuseProcesses();

const makeCluster = clusterFolders();

/**
 * Creates a cluster whose parties do not search for primes while they wait. Only the long test run
 * (`TORTURE=1`) uses Paillier.
 */
const makeIdleCluster = (name: string) =>
  makeCluster(name, ['alice', 'bob'], { multiplication: either('ot', 'paillier') });

/** Waits until nobody listens on the ports. */
async function abandoned(ports: readonly number[]): Promise<void> {
  for (const port of ports) await until(() => isRefused(port), `port ${port} is free`);
}

async function isRefused(port: number): Promise<boolean> {
  const socket = connect(port, HOST);
  try {
    await once(socket, 'connect');
    return false;
  } catch {
    return true;
  } finally {
    socket.destroy();
  }
}

test('a demo goes through every step with every party, and saves their backups', async () => {
  const { cwd } = await makeCluster('whole', ['alice', 'bob', 'charlie'], {
    curve: 'secp256k1',
    multiplication: either('ot', 'paillier'),
    policy: { threshold: 2, of: ['alice', 'bob', 'charlie'] },
  });
  const message = `it's "this" — $5\n`;
  const NODE_OPTIONS = [OPEN_TRANSFERS.NODE_OPTIONS, SHORT_PROOFS].join(' ');
  const demo = ['demo', '--json', '--timeout=10m', ...either(['--arithmetic=openssl'], [])];
  const { status, stdout, stderr } = await command(
    [...demo, `--message=${message}`, '--quorum=charlie,bob', '--receiver=all'],
    { cwd, env: { ...process.env, NODE_OPTIONS, SAVE_BACKUP: '1' } },
  );
  assert.deepEqual([status, stderr], [0, '']);
  const all = eventsIn(stdout);
  const refreshed = all.filter(({ event }) => event === 'refreshed');
  assert.deepEqual(
    refreshed.map((event) => 'backedUp' in event),
    [false, false, false],
    'nobody is told to make the backup that the last step makes',
  );
  const done = all.filter((event): event is DoneEvent => event.event === 'done');
  const [{ publicKey }] = done as [DoneEvent, ...DoneEvent[]];
  assert.deepEqual(done.map(({ party }) => party).sort(), ['alice', 'bob', 'charlie']);
  for (const result of done) {
    const { party } = result;
    const steps = all.flatMap((event) =>
      event.event === 'step-done' && event.party === party ? event.step : [],
    );
    assert.deepEqual(steps, [...STEPS]);
    assert.equal(result.publicKey, publicKey);
    assert.equal(result.policy, 'Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))');
    assert.equal(result.messageHash, createHash('sha256').update(message).digest('hex'));
    assert.deepEqual([result.epoch, result.refreshed], [1, true]);
    assert.deepEqual([result.backup.verified, result.backup.recovered], [true, true]);
    const signatures = party === 'alice' ? [] : [0, 1];
    assert.deepEqual(
      result.signatures.map(({ epoch }) => epoch),
      signatures,
    );
    for (const { der } of result.signatures) assert.ok(isSigned(result, message, der));
    assert.equal(result.signature, result.signatures[0]?.der);
    const absent = all.filter((event) => event.event === 'not-in-quorum' && event.party === party);
    assert.equal(absent.length, party === 'alice' ? 2 : 0);
  }

  assert.deepEqual(
    readdirSync(cwd)
      .filter((name) => name.startsWith('backup-'))
      .sort(),
    ['alice', 'bob', 'charlie'].flatMap((name) => [`backup-${name}.hex`, `backup-${name}.key.pem`]),
  );
});

test('a party that fails stops the demo, which names the party and exits with its status', async (t) => {
  const { cwd, ports } = await makeIdleCluster('port');
  const squatter = createServer().listen(ports[1], HOST);
  t.after(() => squatter.close());
  await once(squatter, 'listening');
  const { status, stdout, stderr } = await command(['demo'], { cwd });
  assert.equal(status, 2);
  assert.match(stdout, /(^|\n)\[bob\] ✗ .*127\.0\.0\.1/);
  assert.match(stderr, /^ecdsa-mpc: bob: .*127\.0\.0\.1.*\nhint: .*\n$/);

  // Repeat with standard output pretending to be a terminal.
  const terminal = 'data:text/javascript,process.stdout.isTTY=true';
  const drawn = await start(process.execPath, ['--import', terminal, LAUNCHER, 'demo'], { cwd }).ended;
  assert.equal(drawn.status, 2);
  assert.match(drawn.stdout, /alice .*\n.*bob .*127\.0\.0\.1/);
  assert.match(drawn.stderr, /(^|\n)ecdsa-mpc: bob: .*127\.0\.0\.1/);
  squatter.close();
  await abandoned(ports);
});

test('detects problems that would make every party fail before it starts any party', async () => {
  const { cwd } = await makeCluster('faulty', ['alice', 'bob']);
  rmSync(join(cwd, 'certs', 'bob-key.pem'));
  const missing = await command(['demo'], { cwd });
  assert.deepEqual([missing.status, missing.stdout], [2, '']);
  assert.match(missing.stderr, /^ecdsa-mpc: certs\/bob-key\.pem does not exist\n/);
  const quorum = await command(['demo', '--quorum=alice'], { cwd });
  assert.deepEqual([quorum.status, quorum.stdout], [2, '']);
});

test('an interrupted demo stops all of its parties', async () => {
  const { cwd, ports } = await makeCluster('interrupted', ['alice', 'bob']);
  const running = startCommand(['demo'], { cwd });
  await running.prints(/\[bob\] mTLS transport established/);
  running.child.kill('SIGINT');
  const { status, stderr } = await running.ended;
  assert.equal(status, 130);
  assert.match(stderr, /(^|\n)ecdsa-mpc: interrupted\n$/);
  await abandoned(ports);
});

test('a party that is killed ends the demo, which says so', async () => {
  const { cwd, ports } = await makeIdleCluster('murder');
  const suicide = `if (process.argv.includes('--self=bob')) process.kill(process.pid, 'SIGKILL')`;
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(suicide)}`;
  const { status, stderr } = await command(['demo', '--json'], {
    cwd,
    env: { ...process.env, NODE_OPTIONS },
  });
  assert.equal(status, 3);
  assert.match(stderr, /(^|\n)ecdsa-mpc: bob: was killed by SIGKILL\nhint: .*--self bob.*\n$/);
  await abandoned(ports);
});

test('the parties exit when the demo process is killed', async () => {
  const { cwd, ports } = await makeIdleCluster('killed');
  const running = startCommand(['demo'], { cwd });
  await running.prints(/\[bob\] mTLS transport established/);
  running.child.kill('SIGKILL');
  await running.ended;
  await abandoned(ports);
});

test('a party alone waits for the others until it is interrupted', async () => {
  const { cwd, ports } = await makeIdleCluster('alone');
  const running = startCommand(['--self', 'alice', '--json'], { cwd });
  await running.prints(/"listening"/);
  running.child.kill('SIGTERM');
  const { status, stdout, stderr } = await running.ended;
  assert.deepEqual([status, stderr], [130, 'ecdsa-mpc: interrupted\n']);
  const last = eventsIn(stdout).at(-1);
  assert.deepEqual([last?.event, last?.party], ['error', 'alice']);
  await abandoned(ports);
});

test('a party whose peer never connects exits with status 3 and names the peer', async () => {
  const { cwd } = await makeIdleCluster('unreachable');
  const { status, stdout, stderr } = await command(['--self=alice', '--connect-timeout=500ms', '--json'], {
    cwd,
  });
  assert.equal(status, 3);
  assert.match(unfolded({ stderr }), /^ecdsa-mpc: no connection to bob \(.*\) within 500ms\nhint: .*\n$/);
  const last = eventsIn(stdout).at(-1);
  assert.ok(last?.event === 'error');
  assert.deepEqual([last.code, last.exit, last.culprits], ['UNREACHABLE', 3, ['bob']]);
});
