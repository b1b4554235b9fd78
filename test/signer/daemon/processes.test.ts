// Runs three daemon processes over TLS, and drives them with CLI commands. Requests that are made at one party
// are approved or rejected at the others, cancelled, or interrupted. Also tests commands that run without a
// daemon.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { before, describe, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { requestOperation } from '#src/apps/endpoints/control/operations.js';
import { exitStatus, type PartyName } from '#src/core/errors.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { assertSigned, DaemonProcesses, errorIn, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders, eventsIn, type PrintedResult } from '../../support/processes/cluster-folder.js';
import { type Running, unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';
import { freePort } from '../network/node.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const makeFolder = clusterFolders();
reuseProcesses();

let daemons: DaemonProcesses;
/**
 * The addresses of two monitoring endpoints: `monitor` is alice's, for local access, and `remoteMonitor` is
 * bob's, for remote access.
 */
let monitor: string;
let remoteMonitor: string;

before(async () => {
  const { cwd } = await makeFolder('daemons', PARTIES, {
    ...{ multiplication: 'ot', policy: { threshold: 3, of: PARTIES } },
  });
  monitor = `127.0.0.1:${await freePort()}`;
  remoteMonitor = `127.0.0.1:${await freePort()}`;
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, (self) => ({
    ...{ presignatures: 0, requestTimeout: '10m', stopTimeout: '5m' },
    ...(self === 'alice' && { monitor }),
    ...(self === 'bob' && { monitor: { address: remoteMonitor, token: 'monitor.token' } }),
  }));
  setToken('first');
});

/** Returns a token for bob's monitoring endpoint. */
const tokenOf = (name: string): string => name.padEnd(16, '0');
const setToken = (name: string): void =>
  writeFileSync(join(daemons.stateOf('bob'), 'monitor.token'), `${tokenOf(name)}\n`, { mode: 0o600 });

/**
 * Fetches bob's metrics with this token. Resolves with the HTTP status, the body, and the fingerprint of his
 * certificate.
 */
const scrape = (token?: string) =>
  new Promise<{ status: number; metrics: string; fingerprint: string }>((resolve, reject) => {
    const ca = readFileSync(join(daemons.cwd, 'certs', 'rootCA.pem'));
    const headers = token === undefined ? {} : { authorization: `Bearer ${tokenOf(token)}` };
    get(`https://${remoteMonitor}/metrics`, { ca, headers, agent: false }, async (response) => {
      const { fingerprint256 } = (response.socket as TLSSocket).getPeerCertificate();
      const metrics = (await response.toArray()).join('');
      resolve({ status: response.statusCode!, metrics, fingerprint: fingerprint256 });
    }).on('error', reject);
  });

type Signing = Pick<Running, 'ended'>;

/** Starts the command `sign` at the party `self`. */
const sign = (self: PartyName, message: string, ...args: readonly string[]): Signing => ({
  ended: daemons.run(self, 'sign', '--json', `--message=${message}`, ...args),
});

const clusterHash = (): string =>
  createHash('sha256')
    .update(readFileSync(join(daemons.cwd, 'cluster.json')))
    .digest('hex');

const ends = (self: PartyName) => daemons.records(self).at(-1)!;

/** Returns the event names of all audit records that `self` has for the request `id`. */
const lifeOf = (self: PartyName, id: string) =>
  daemons
    .records(self)
    .filter((record) => 'id' in record && record.id === id)
    .map(({ event }) => event);

/** Returns the id of the last request in the audit log of `self`. */
function lastAsked(self: PartyName): string {
  const last = daemons.records(self).findLast(({ event }) => event === 'requested');
  assert.ok(last?.event === 'requested');
  return last.id;
}

describe('without daemons', () => {
  test('running `keygen` at all parties creates a key', async () => {
    const ended = await Promise.all(PARTIES.map((self) => daemons.run(self, 'keygen', '--json')));
    const [first, ...others] = ended.map(resultIn);
    for (const { keyId } of others) assert.equal(keyId, first!.keyId);
  });

  test('`status` reports that no daemon is running, and `requests` says how to start one', async () => {
    const found = await daemons.run('alice', 'status', '--json');
    const { event, running } = JSON.parse(found.stdout);
    assert.deepEqual([event, running, found.status], ['status', false, exitStatus('UNREACHABLE')]);
    assert.equal(JSON.parse(found.stdout).clusterHash, clusterHash());
    const { status, stderr } = await daemons.run('alice', 'requests');
    assert.equal(status, exitStatus('UNREACHABLE'));
    assert.match(
      stderr,
      /no daemon of alice is running\nhint: start the daemon: ecdsa-mpc serve --self alice\n$/,
    );
  });
});

describe('requests', () => {
  before(() => daemons.startAll());

  test('`status` shows the hash of the cluster file, and a share that is damaged while the daemon runs', async () => {
    const status = async (...args: string[]) => (await daemons.run('bob', 'status', ...args)).stdout;
    assert.match(await status(), new RegExp(`^Cluster: +SHA-256 ${clusterHash()}$`, 'm'));
    assert.equal(JSON.parse(await status('--json')).clusterHash, clusterHash());
    const name = readdirSync(daemons.stateOf('bob')).find((each) => each.endsWith('.share'))!;
    const path = join(daemons.stateOf('bob'), name);
    const intact = readFileSync(path);
    writeFileSync(path, intact.subarray(0, -1));
    const [damaged, { metrics }] = [await status(), await scrape('first')];
    const { stdout: listed } = await daemons.run('bob', 'keys', '--json');
    writeFileSync(path, intact);
    assert.equal(JSON.parse(listed).damagedKeys, undefined, '`keys` lists the key once');
    assert.match(damaged, new RegExp(`^Damaged: .*${name} is damaged`, 'm'));
    assert.match(metrics, /^ecdsa_mpc_keys{state="damaged"} 1$/m);
    assert.doesNotMatch(await status(), /Damaged/);
  });

  test('are shown to the participants, wait for them, and complete when all have approved', async () => {
    const signing = sign('alice', 'first of March', '--out=sig.der');
    const { id } = await daemons.waiting('bob');
    const { stdout } = await daemons.run('bob', 'requests', '--json');
    const [request] = JSON.parse(stdout).requests;
    const { from, contents, quorum, receivers, state, waitingFor } = request;
    assert.deepEqual(
      { from, contents, quorum, receivers, state, waitingFor },
      {
        ...{ from: 'alice', contents: ['14 bytes: "first of March"'], quorum: PARTIES, receivers: ['alice'] },
        ...{ state: 'waiting', waitingFor: ['bob'] },
      },
    );
    const shown = (await daemons.run('bob', 'requests')).stdout;
    assert.match(shown, new RegExp(`^${id}\n  alice asks to sign a message .*\n(  .*\n)*  waits for bob, `));
    assert.match(shown, /"first of March"/);

    const approved = await daemons.run('bob', 'approve', id);
    assert.equal(approved.status, 0);
    assert.match(approved.stdout, new RegExp(`^approved ${id}\n  alice asks to sign a message .*\n`));
    assert.match(approved.stdout, /\n {2}- 14 bytes: "first of March"\n$/);
    await until(
      async () => (await daemons.requests('alice'))[0]?.waitingFor.join() === 'charlie',
      'alice waits for charlie alone',
    );
    await daemons.approve(['charlie']);
    const result = resultIn(await signing.ended);
    assertSigned(result, 'first of March');
    assert.equal(result.out, 'sig.der');
    await daemons.atRest();
    assert.deepEqual(lifeOf('alice', id), ['requested', 'decided', 'signing', 'done']);
    assert.deepEqual(lifeOf('charlie', id), lifeOf('alice', id));
    const again = await daemons.run('bob', 'approve', id);
    assert.equal(again.status, exitStatus('USAGE'));
    assert.match(again.stderr, /no request "[0-9a-f]+.*" waits for a decision here/);
  });

  test('end when one party rejects them, and the caller learns who rejected and why', async () => {
    const signing = sign('alice', 'no');
    await daemons.waiting('charlie');
    const { id } = await daemons.waiting('bob');
    const { status } = await daemons.run('bob', 'reject', id, '--reason=not on a Sunday');
    assert.equal(status, 0);
    const ended = await signing.ended;
    assert.equal(ended.status, exitStatus('REJECTED'));
    const { culprits, message } = errorIn(ended);
    assert.deepEqual(culprits, ['bob']);
    assert.equal(message, 'bob refused the request: not on a Sunday');
    await daemons.atRest();
    assert.deepEqual(lifeOf('bob', id), ['requested', 'decided']);
    assert.deepEqual(lifeOf('charlie', id), ['requested', 'failed']);
  });

  test('can be approved without an id only if just one is waiting and the user confirms', async () => {
    const approve = (...args: string[]) => daemons.run('bob', 'approve', ...args);
    assert.equal((await approve()).stdout, 'nothing waits for bob\n');
    const signings = [sign('alice', 'one')];
    await daemons.waiting('bob');
    const unanswered = await approve();
    assert.match(
      unanswered.stdout,
      /"one"(.*\n)+nothing was decided; to refuse the request, use `reject`\n$/,
    );
    assert.match((await approve('--json')).stderr, /needs the id of a request/);
    signings.push(sign('alice', 'two'));
    await until(async () => (await daemons.requests('bob')).length === 2, 'bob has two requests');
    assert.match((await approve()).stderr, /2 requests wait for bob\n/);
    await daemons.run('bob', 'reject', '--from=alice');
    for (const { ended } of signings) assert.equal((await ended).status, exitStatus('REJECTED'));
    await daemons.atRest();
  });

  test('print their signature even if the output file cannot be written', async () => {
    const signing = sign('alice', 'no room', '--out=taken.der');
    await daemons.waiting('bob');
    writeFileSync(join(daemons.cwd, 'taken.der'), '');
    await daemons.approve(['bob', 'charlie']);
    const ended = await signing.ended;
    assert.equal(ended.status, exitStatus('FILE'));
    const result = eventsIn(ended.stdout).find(({ event }) => event === 'result');
    assertSigned(result as PrintedResult, 'no room');
    await daemons.atRest();
  });

  test('end after the --timeout of their caller', async () => {
    const ended = await sign('alice', 'late', '--timeout=2s', '--connect-timeout=1s').ended;
    assert.equal(ended.status, exitStatus('TIMEOUT'));
    assert.match(errorIn(ended).message, /^the request was not done within 2\.0s: bob, charlie did not/);
    await daemons.atRest();
  });

  test('are withdrawn everywhere when their caller is interrupted', async () => {
    const signing = daemons.command('bob', 'sign', '--json', '--message=never mind');
    const { id } = await daemons.waiting('alice');
    signing.child.kill('SIGINT');
    assert.equal((await signing.ended).status, exitStatus('INTERRUPTED'));
    await daemons.atRest();
    assert.equal(ends('bob').event, 'failed');
    assert.deepEqual(lifeOf('alice', id).at(-1), 'failed');
  });

  test('for a refresh complete when all holders of the key have approved', async () => {
    const refreshing = daemons.run('charlie', 'refresh', '--json');
    await daemons.approve(['alice', 'bob']);
    assert.equal(resultIn(await refreshing).epoch, 1);
    await daemons.atRest();
    for (const self of PARTIES) assert.equal((await daemons.status(self)).keys[0]?.epoch, 1);
    const { stdout } = await daemons.run('bob', 'keys', '--json');
    assert.equal(JSON.parse(stdout).keys[0].epoch, 1);
  });
});

describe('a running daemon', () => {
  test('has exclusive use of the state folder and the control socket', async () => {
    const second = await daemons.run('alice', 'serve');
    assert.equal(second.status, exitStatus('FILE'));
    assert.match(second.stderr, /state\/alice is in use by process \d+/);
    // A command whose settings name another socket still finds the daemon through the state folder.
    writeFileSync(join(daemons.cwd, 'other.json'), '{"control":"other.sock"}', { mode: 0o600 });
    const beside = await daemons.run('alice', 'keys', '--settings=other.json');
    assert.equal(beside.status, 0, beside.stderr);
  });

  test('serves its health and metrics to a local monitor', async () => {
    const health = await fetch(`http://${monitor}/healthz`);
    assert.equal(health.status, 200);
    const { status, party, missing } = (await health.json()) as Record<string, unknown>;
    assert.deepEqual({ status, party, missing }, { status: 'ok', party: 'alice', missing: [] });
    const metrics = await (await fetch(`http://${monitor}/metrics`)).text();
    assert.match(metrics, /^ecdsa_mpc_/m);
    assert.equal((await fetch(`http://${monitor}/`)).status, 404);
  });

  test('serves its metrics over TLS to a remote monitor that presents the current token', async () => {
    for (const token of [undefined, 'second']) {
      const { status, metrics } = await scrape(token);
      assert.deepEqual([status, metrics], [401, 'show the token of the monitor\n']);
    }
    const { status, metrics } = await scrape('first');
    assert.equal(status, 200);
    assert.match(metrics, /^ecdsa_mpc_/m);
    setToken('second');
    const { child, prints } = daemons.at('bob');
    child.kill('SIGHUP');
    await prints(/"event":"reloaded"/);
    assert.equal((await scrape('first')).status, 401);
    assert.equal((await scrape('second')).status, 200);
  });

  test('uses a renewed certificate without a restart', async () => {
    const { fingerprint } = await scrape();
    const before = (await daemons.status('bob')).certificateExpires;
    const { pid } = daemons.at('bob').child;
    for (const args of [
      ['request', '--new-key'],
      ['sign', 'certs/bob.csr', '--days=10', '--out=renewed.pem'],
      ['install', 'renewed.pem'],
    ]) {
      const { status, stderr } = await daemons.run('bob', 'certs', ...args);
      assert.equal(status, 0, stderr);
    }
    // The status makes bob replace all its connections. A request in that moment must not fail.
    const { certificateExpires } = await daemons.status('bob');
    const signing = requestOperation({ socket: join(daemons.stateOf('bob'), 'control.sock') }, 'sign', {
      items: [{ message: new TextEncoder().encode('under another certificate') }],
    });
    await Promise.race([signing, daemons.approve(['alice', 'charlie'])]);
    assert.equal((await signing).signatures?.length, 1);
    assert.ok(certificateExpires < before);
    const seen = async () =>
      (await daemons.status('alice')).links.find(({ peer }) => peer === 'bob')?.certificateExpires;
    await until(async () => (await seen()) === certificateExpires, 'alice sees the renewed certificate');
    assert.notEqual((await scrape()).fingerprint, fingerprint);
    await daemons.linked();
    assert.equal(daemons.at('bob').child.pid, pid);
    const { stdout } = await daemons.run('bob', 'status');
    assert.equal(stdout.match(/^Peer: +\w+ is connected, version \d+\.\d+/gm)?.length, 2);
    await daemons.atRest();
  });
});

test('SIGHUP reloads the settings and fingerprints, and invalid files change nothing', async () => {
  const { child, prints } = daemons.at('charlie');
  const reload = async (file: object, told: RegExp) => {
    daemons.configure('charlie', { presignatures: 0, stopTimeout: '5m', ...file });
    child.kill('SIGHUP');
    await prints(told);
  };
  await reload({ approval: 'auto' }, /"event":"reloaded","party":"charlie","approval":"auto"}/);
  assert.equal((await daemons.status('charlie')).approval, 'auto');
  await reload({ approval: 'never' }, /"approval":"auto","reason":".*is not an approval mode/);
  await reload({ approval: 'auto', monitor: '127.0.0.1:9' }, /"reason":".*monitor.*restart the daemon/);
  await reload({ approval: 'auto' }, /("reloaded"[^}]*"approval":"auto"}.*){2}/s);

  const signing = sign('alice', 'by another rule');
  await daemons.approve(['bob']);
  assertSigned(resultIn(await signing.ended), 'by another rule');
  await daemons.atRest();

  // Pin a fingerprint that does not match alice's certificate.
  const cluster = join(daemons.cwd, 'cluster.json');
  const before = readFileSync(cluster, 'utf8');
  const file = JSON.parse(before);
  file.parties[0].fingerprint = '0'.repeat(64);
  writeFileSync(cluster, JSON.stringify(file));
  child.kill('SIGHUP');
  const link = async () => (await daemons.status('charlie')).links.find(({ peer }) => peer === 'alice')!;
  await until(async () => /fingerprint/.test((await link()).problem ?? ''), 'charlie refuses alice');
  writeFileSync(cluster, before);
  child.kill('SIGHUP');
  await until(async () => (await link()).up, 'charlie accepts alice');
  await daemons.linked();
  await reload({ approval: 'manual' }, /"event":"reloaded","party":"charlie","approval":"manual"}/);
});

// bob's output stays closed until the last test, which checks his exit status.
test('a daemon keeps running when nobody reads its output', async () => {
  const { child } = daemons.at('bob');
  child.stdout!.destroy();
  child.stderr!.destroy();
  const signing = sign('alice', 'unread');
  await daemons.approve(['bob', 'charlie']);
  assertSigned(resultIn(await signing.ended), 'unread');
  await daemons.atRest();
});

/**
 * Starts a signing request at alice, and suspends bob's process after his approval. Resolves when the
 * session is running and is waiting for bob.
 */
async function signingUnderWay(message: string): Promise<Signing> {
  const signing = sign('alice', message);
  await daemons.approve(['bob']);
  await until(
    async () => !(await daemons.requests('alice'))[0]?.waitingFor.includes('bob'),
    'alice knows that bob has approved',
  );
  daemons.at('bob').child.kill('SIGSTOP');
  await daemons.approve(['charlie']);
  for (const self of ['alice', 'charlie'])
    await until(async () => (await daemons.status(self)).operations.length > 0, `${self} signs`);
  return signing;
}

const isStopping = (self: PartyName): Promise<void> => daemons.at(self).prints(/"event":"stopping"/);

describe('stopping a daemon', () => {
  test('SIGTERM lets running operations finish first', async () => {
    const signing = await signingUnderWay('last order');
    const { child, ended } = daemons.at('charlie');
    child.kill('SIGTERM');
    await isStopping('charlie');
    daemons.at('bob').child.kill('SIGCONT');
    assertSigned(resultIn(await signing.ended), 'last order');
    const { status, stdout, stderr } = await ended;
    assert.equal(status, 0, stderr);
    const stopping = eventsIn(stdout).find(({ event }) => event === 'stopping') as
      | Extract<PartyEvent, { event: 'stopping' }>
      | undefined;
    assert.equal(stopping?.operations, 1);
    assert.equal(ends('charlie').event, 'closed');
    assert.deepEqual(lifeOf('charlie', lastAsked('charlie')), ['requested', 'decided', 'signing', 'done']);
  });

  test('a command at a party without a daemon fails immediately if the other parties run daemons', async () => {
    const { status, stderr } = await daemons.run('charlie', 'sign', '--message=x', '--connect-timeout=2m');
    assert.equal(status, exitStatus('PEER_ABORTED'), stderr);
    assert.match(unfolded({ stderr }), /runs as a daemon, which takes part in requests of other/);
  });

  test('a waiting request fails at all parties when its initiator stops', async () => {
    await daemons.startAll();
    const signing = sign('charlie', 'too late');
    await daemons.waiting('bob');
    const { id } = await daemons.waiting('alice');
    assert.equal((await daemons.stop('charlie')).status, 0);
    const ended = await signing.ended;
    assert.notEqual(ended.status, 0);
    assert.match(errorIn(ended).message, /stopping/);
    await daemons.atRest();
    for (const self of PARTIES) assert.equal(lifeOf(self, id).at(-1), 'failed');
    assert.equal(ends('charlie').event, 'closed');
  });

  test('a second SIGTERM exits immediately, and the next start records the interrupted request as failed', async () => {
    await daemons.startAll();
    const signing = await signingUnderWay('cut short');
    const { child, ended } = daemons.at('alice');
    child.kill('SIGTERM');
    await isStopping('alice');
    child.kill('SIGTERM');
    assert.equal((await ended).status, exitStatus('INTERRUPTED'));
    assert.equal((await signing.ended).status, exitStatus('UNREACHABLE'));
    daemons.at('bob').child.kill('SIGCONT');
    const id = lastAsked('alice');
    assert.deepEqual(lifeOf('alice', id), ['requested', 'decided']);
    await daemons.startAll();
    assert.deepEqual(lifeOf('alice', id), ['requested', 'decided', 'failed']);
    await daemons.atRest();
  });

  test('the key still signs after all these tests', async () => {
    const signing = sign('charlie', 'the end');
    await daemons.approve(['alice', 'bob']);
    assertSigned(resultIn(await signing.ended), 'the end');
    await daemons.atRest();
  });

  test('no output is lost when two signals arrive together', async () => {
    const { child, ended } = daemons.at('alice');
    for (const signal of ['SIGSTOP', 'SIGINT', 'SIGTERM', 'SIGCONT'] as const) child.kill(signal);
    assert.match((await ended).stdout, /"event":"stopping"/);
  });

  test('the other daemons exit cleanly, and the audit logs agree', async () => {
    for (const { status, stderr } of await daemons.stopAll()) assert.equal(status, 0, stderr);
    const logs = PARTIES.map((self) => join('state', self, 'audit.log'));
    const { status, stdout } = await daemons.run('alice', 'audit', 'verify', ...logs);
    assert.equal(status, 0, stdout);
    assert.match(stdout, /✓ The logs are valid and consistent\n$/);
  });
});
