// Tests durable requests on the command line: `--note`, `--idempotency-key`, `--detach`, and `requests` with
// `--wait`, `--lasting` and `cancel`. alice submits the requests, and bob's operator decides on them.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { Transaction } from 'ethers';
import { assertSigned, DaemonProcesses, errorIn, resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders, eventsIn } from '../../support/processes/cluster-folder.js';
import { type Ended, unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';

reuseProcesses();

/** A payment of 0.25 ETH. */
const PAYMENT =
  '0x02f00107843b9aca008506fc23ac008252089435353535353535353535353535353535353535358803782dace9d9000080c0';

const makeFolder = clusterFolders();
let daemons: DaemonProcesses;

const alice = (...args: readonly string[]): Promise<Ended> => daemons.run('alice', ...args);
const signing = (message: string): string[] => ['sign', '--key=notes', `--message=${message}`];

function assertFails(ended: Ended, status: number, message: RegExp): void {
  assert.equal(ended.status, status, ended.stdout + ended.stderr);
  assert.match(unfolded(ended), message);
}

/** Runs a command with `--detach`, and returns the id, which is all of its standard output. */
async function detached(...args: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await alice(...args, '--detach');
  assert.equal(status, 0, stderr);
  assert.match(stdout, /^[0-9a-f]{64}\n$/);
  return stdout.trim();
}

async function decide(id: string, decision: 'approve' | 'reject'): Promise<void> {
  await until(
    async () => (await daemons.requests('bob')).some((each) => each.id === id && each.state === 'waiting'),
    'the request waits at bob',
  );
  await daemons.call('bob', decision, { id });
}

const stateOf = async (id: string): Promise<string> =>
  JSON.parse((await alice('requests', id, '--json')).stdout).state;

before(async () => {
  const parties = ['alice', 'bob'];
  const { cwd } = await makeFolder('lasting', parties, { curve: 'secp256k1', multiplication: 'ot' });
  writeFileSync(join(cwd, 'notify'), '#!/bin/sh\ncat >> ../../notified\n', { mode: 0o700 });
  writeFileSync(join(cwd, 'notified'), '');
  daemons = await DaemonProcesses.prepare(cwd, parties, () => ({
    presignatures: 0,
    notify: ['../../notify'],
    audit: { facts: true },
  }));
});
after(() => daemons.stopAll());

test('without a daemon the flags are an error, and nothing is signed', async () => {
  for (const flag of ['--detach', '--idempotency-key=a', '--note=b'])
    assertFails(
      await alice(...signing('x'), flag),
      3,
      /no daemon of alice is running, and --[a-z-]+ needs one\nhint: /,
    );
  assertFails(await alice('requests', 'a'.repeat(64), '--wait'), 3, /no daemon of alice is running/);
  for (const state of ['canceled', 'in-progress'])
    assertFails(await alice('requests', '--state', state), 2, /is neither a request state nor a/);
  assertFails(
    await alice('requests', 'aaaa', '--wait', '--connect-timeout=1ms'),
    3,
    /no daemon of alice is running/,
  );
});

test('creates a key with --detach, and a repeated keygen reports the same key', async () => {
  await daemons.startAll();
  const keygen = ['keygen', '--name=notes', '--idempotency-key=first key'];
  const id = await detached(...keygen);
  assertFails(await alice('requests', id, '--wait', '--format=der'), 2, /keygen has no signature/);
  await decide(id, 'approve');
  const { keyId } = resultIn(await alice('requests', id, '--wait', '--json'));
  for (const args of [keygen, ['requests', id, '--wait']])
    assert.match((await alice(...args)).stdout, new RegExp(`Key ID: ${keyId}`));
  const other = await detached('keygen', '--name=treasury', '--kinds=ethereum');
  await decide(other, 'approve');
  resultIn(await alice('requests', other, '--wait', '--json'));
});

test('refuses invalid flags before any request is sent', async () => {
  const id = 'a'.repeat(64);
  for (const [args, message] of [
    [[...signing('x'), `--note=${'n'.repeat(501)}`], /--note has more than 500 characters/],
    [[...signing('x'), '--idempotency-key='], /--idempotency-key cannot be used/],
    [[...signing('x'), '--detach', '--out=sig'], /--detach ends before .*\nhint: .*--wait --out FILE/],
    [[...signing('x'), '--detach', '--format=signed'], /has no signed form/],
    [['requests', '--state=open'], /is neither a request state nor a/],
    [['requests', '--wait'], /--wait needs the id/],
    [['requests', id, '--out=sig'], /hint: add --wait/],
    [['requests', id, '--state=done'], /leave out the id/],
    [['requests', id], /no open request with that id, and no durable one/],
    [['requests', id, '--wait'], /that id/],
    [['requests', 'cancel', id], /that id/],
  ] as const)
    assertFails(await alice(...args), 2, message);
  assert.deepEqual(await daemons.requests('alice'), []);
});

test('keeps waiting when the daemon is killed and restarted, and then prints the signed transaction', async () => {
  const note = 'rent for "March"\n\u001b[2K';
  const paying = [
    'sign',
    '--key=treasury',
    '--derive=0/5',
    `--message=${PAYMENT}`,
    `--note=${note}`,
    '--idempotency-key=rent',
  ];
  const id = await detached(...paying);
  await daemons.waiting('bob');
  const shown = /\n {2}note \(unverified\): "rent for 'March'\\u\{a\}\\u\{1b\}\[2K"\n/;
  for (const args of [[], [id]]) assert.match((await daemons.run('bob', 'requests', ...args)).stdout, shown);
  await daemons.at('bob').prints(/"event":"request".*"note":"rent for/);
  const notified = (): string => readFileSync(join(daemons.cwd, 'notified'), 'utf8');
  await until(() => notified().includes(`"note":${JSON.stringify(note)}`), 'notify has got the note');
  assert.equal(await stateOf(id), 'waiting');

  assertFails(
    await alice('requests', id, '--wait', '--timeout=1ms'),
    3,
    /not ended within .*\nhint: the request goes on/,
  );
  const keyed = daemons.command('alice', ...signing('keyed'), '--idempotency-key=keyed', '--json');
  await keyed.prints(/"event":"lasting"/);
  const impatient = daemons.command(
    'alice',
    ...signing('keyed'),
    '--idempotency-key=keyed',
    '--connect-timeout=1ms',
  );
  await impatient.prints(/ lasts\n/);
  await daemons.kill('alice');
  assertFails(await impatient.ended, 3, /may still be signed: .*\nhint: the request goes on/);
  // With --connect-timeout, commands also wait for a daemon that is not running when they start.
  const patient = [['requests', id.slice(0, 16), '--wait'], paying].map((args) =>
    daemons.command('alice', ...args, '--format=signed', '--connect-timeout=5m'),
  );
  for (const each of patient) await until(() => each.stderr().includes('to come up'), 'the command waits');
  await daemons.start('alice');
  await decide(id, 'approve');
  await decide(/"lasting".*"id":"(\w+)"/.exec(keyed.stdout())![1]!, 'approve');
  assertSigned(resultIn(await keyed.ended), 'keyed');

  const { stdout, stderr } = await patient[0]!.ended;
  assert.equal((await patient[1]!.ended).stdout, stdout);
  assert.match(stdout, /^0x[0-9a-f]+\n$/, stderr);
  const { ethereum } = await daemons.call('alice', 'public-key', { key: 'treasury', path: '0/5' });
  const { from, unsignedSerialized } = Transaction.from(stdout.trim());
  assert.deepEqual([from, unsignedSerialized], [ethereum, PAYMENT]);
  // A repeated call with another --format is still the same request, although the command then sends the
  // message in another form.
  assert.equal((await alice(...paying, '--format=signed')).stdout, stdout);
  // The result can be fetched again.
  const again = await alice('requests', id, '--wait', '--format=signed', '--out=payment', '--json');
  assert.equal(resultIn(again).out, 'payment');
  assert.deepEqual(
    eventsIn(again.stdout).map(({ event }) => event),
    ['result'],
  );
  assert.equal(readFileSync(join(daemons.cwd, 'payment'), 'utf8').trim(), stdout.trim());
  assert.match(
    (await alice('requests', id)).stdout,
    /\n {2}done at 20.*, kept until 20.*\n {2}for the result: /,
  );
});

test('the same idempotency key gives the same signature, and is refused for another message', async () => {
  const repeat = (message: string): Promise<Ended> =>
    alice(...signing(message), '--idempotency-key=keyed', '--json');
  const [one, two] = [resultIn(await repeat('keyed')), resultIn(await repeat('keyed'))];
  assertSigned(one, 'keyed');
  assert.deepEqual(two, one);
  assert.equal(errorIn(await repeat('other')).code, 'DISAGREEMENT');
  const { stdout } = await alice(...signing('keyed'), '--idempotency-key=keyed', '--detach', '--json');
  const { event, id, state } = JSON.parse(stdout);
  assert.deepEqual([event, state], ['detached', 'done']);
  assert.deepEqual(resultIn(await alice('requests', id, '--wait', '--json')), one);
  assertFails(
    await alice('requests', id, '--wait', '--format=signed'),
    2,
    /no signed form.*\n.*stays as it is/,
  );
});

test('Ctrl-C leaves a durable request open, and shows how to cancel it', async () => {
  const running = daemons.command('alice', ...signing('left'), '--idempotency-key=left');
  await running.prints(/Request [0-9a-f]{64} lasts/);
  running.child.kill('SIGINT');
  const ended = await running.ended;
  assertFails(ended, 130, /interrupted\nhint: the request goes on: /);
  const [, id = ''] = /`ecdsa-mpc requests cancel (\w+) --self alice`/.exec(ended.stderr) ?? [];
  const digits = id.slice(0, 16);
  assert.match(
    (await alice('requests', digits)).stdout,
    new RegExp(`^${id}\\n.*\\n {2}to be signed by alice, bob`),
  );
  assert.equal(
    (await alice('requests', 'cancel', digits, '--reason=wrong amount')).stdout,
    `cancelled ${id}\n`,
  );
  assert.equal(await stateOf(id), 'cancelled');
  assertFails(await alice('requests', id, '--wait'), 130, /wrong amount\nhint: .*use a new idempotency key/);
  await daemons.atRest();
});

test('waiting for a rejected request exits like sign, and lists filter by state and key', async () => {
  const id = await detached(...signing('refused'));
  await decide(id, 'reject');
  assertFails(await alice('requests', id, '--wait'), 4, /bob refused the request/);
  assert.match((await alice('requests', id)).stdout, /\n {2}rejected at .*\n {2}REJECTED: bob refused/);
  const listed = async (...args: readonly string[]): Promise<string[]> =>
    JSON.parse((await alice('requests', '--json', ...args)).stdout).requests.map(
      ({ state }: { state: string }) => state,
    );
  assert.deepEqual(await listed('--lasting'), ['done', 'done', 'done', 'done', 'cancelled', 'rejected']);
  assert.deepEqual(await listed('--key=notes', '--state=cancelled'), ['cancelled']);
  assert.deepEqual(await listed(), []);
  const { stdout } = await alice('requests', '--state=cancelled');
  assert.match(
    stdout,
    /^\w{64}\n {2}alice has asked to sign .*\n {2}idempotency key: "left"\n {2}cancelled at .*\n$/,
  );
});

test('the result of a detached refresh says that earlier backups are superseded', async () => {
  const id = await detached('refresh', '--key=notes');
  await decide(id, 'approve');
  assert.match(
    (await alice('requests', id, '--wait')).stdout,
    /Key ID: \w+\n.*All earlier backups are now superseded/,
  );
});
