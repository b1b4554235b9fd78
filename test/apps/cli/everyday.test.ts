/**
 * Tests everyday commands against real daemons: the short output, `--verbose`, reports of what a request
 * waits for, and short ids.
 */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { FEW_KEYS, keysTable } from '#src/apps/cli/keys-table.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { until } from '../../support/until.js';

reuseProcesses();

const PARTIES = ['alice', 'bob', 'charlie'];
const clusterFolder = clusterFolders();
let daemons: DaemonProcesses;
let keyId: string;

async function printed(self: string, line: string): Promise<string> {
  const { status, stdout, stderr } = await daemons.run(self, ...line.split(' '));
  assert.equal(status, 0, stderr);
  return stdout;
}

/** Runs a command at alice, has her peers approve it, and returns its output. */
async function approved(line: string): Promise<string> {
  const [text] = await Promise.all([printed('alice', line), daemons.approve(['bob', 'charlie'])]);
  await daemons.atRest();
  return text;
}

before(async () => {
  const { cwd } = await clusterFolder('everyday', PARTIES, {
    multiplication: 'ot',
    policy: { threshold: 3, of: PARTIES },
  });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ approval: 'manual', presignatures: 0 }));
  await daemons.startAll();
  const text = await approved('keygen --name treasury');
  assert.match(
    text,
    /^\[alice\] Make a key named treasury on P-256, policy 3 of 3 \(alice, bob, charlie\), which/,
  );
  keyId = /^\[alice\] {3}Key ID: ([0-9a-f]{32})$/m.exec(text)![1]!;
});
after(() => daemons.stopAll());

test('sign reports whom it is waiting for, and the short request id works before and after the request finishes', async () => {
  const signing = daemons.command('alice', 'sign', '--message', 'hello');
  await signing.prints(/Waiting for the operators of bob, charlie to approve\n/);
  await daemons.waiting('bob');
  const short = /Request ([0-9a-f]{16}) /.exec(signing.stdout())![1]!;
  assert.match(
    await printed('bob', 'requests'),
    /alice asks to sign a message \(bytes\) with the key treasury\n/,
  );
  assert.match(
    await printed('bob', 'requests --verbose'),
    new RegExp(`the key ${keyId}\n.*\n  name of the key: treasury`),
  );
  assert.match(await printed('bob', `requests ${short}`), /waits for bob/);
  assert.equal((await daemons.run('bob', 'approve', short)).status, 2);
  const watching = daemons.command('alice', 'requests', short, '--wait');
  await watching.prints(/Waiting for the operators/);
  await daemons.approve(['bob']);
  await signing.prints(/Waiting for the operator of charlie to approve\n/);
  await daemons.approve(['charlie']);
  const { stdout } = await signing.ended;
  assert.match(
    stdout,
    /^\[alice\] Sign a message \(bytes\) with the key treasury, threshold 3 of 3 \(alice, bob, charlie\)\n/,
  );
  assert.match(stdout, /\n\[alice\] {3}Signature: 30[0-9a-f]+\n$/);
  assert.doesNotMatch(stdout, new RegExp(`epoch|Leaf|${keyId}`));
  assert.match((await watching.ended).stdout, /State: +done/);
  await daemons.atRest();
  for (const self of ['alice', 'bob'])
    for (const line of [
      'requests',
      'requests --wait',
      'history',
      'approvals explain',
      'audit show --request',
      'audit show',
    ])
      assert.match(await printed(self, `${line} ${short}`), /\bdone\b/, line);
});

test('waiting for a rejected request exits with the same status as the original command', async () => {
  const signing = daemons.run('alice', 'sign', '--message', 'no');
  const { id } = await daemons.waiting('bob');
  await daemons.call('bob', 'reject', { id });
  const { status } = await signing;
  await daemons.atRest();
  assert.equal((await daemons.run('alice', 'requests', id.slice(0, 16), '--wait')).status, status);
});

test('--request shows all requests whose ids begin with the given digits', async () => {
  const ids = new Set(
    daemons.records('alice').flatMap((record) => (record.event === 'requested' ? [record.id] : [])),
  );
  const { status, stdout, stderr } = await daemons.run('alice', 'audit', 'show', '--request=');
  assert.equal(status, 0, stderr);
  assert.ok(
    [...ids].slice(0, 3).every((id) => stdout.includes(id.slice(0, 8))),
    stdout,
  );
});

test('the default output shows no epoch or policy formula, and --verbose shows both', async () => {
  for (const [run, line] of [
    [approved, 'refresh'],
    [(each: string) => printed('alice', each), 'keys'],
  ] as const) {
    const text = await run(line);
    assert.match(text, /treasury.*3 of 3 \(alice, bob, charlie\)/s);
    assert.doesNotMatch(text, /epoch|Leaf/i);
    assert.match(await run(`${line} --verbose`), /(?=.*epoch)(?=.*Threshold\(3, Leaf\(alice\))/is);
  }
  assert.match(await printed('alice', 'status'), /\nKey: +treasury, 3 of 3 \(alice, bob, charlie\)\n/);
  assert.match(await printed('alice', 'status --verbose'), new RegExp(`\nKey: +${keyId}, epoch 2, `));
  assert.match(
    (await daemons.run('alice', 'sign', '--key', 'tresury', '--message', 'x')).stderr,
    /did you mean treasury\?/,
  );
});

test('the list of clients says if a client may sign all message types of the keys that it creates', async () => {
  await printed('alice', 'clients add free --may keygen,sign');
  await printed('alice', 'clients add bound --may keygen,sign --kinds text');
  assert.match(
    await printed('alice', 'clients list'),
    /^free .*, and all kinds of the keys that it makes\nbound .*kinds text\n$/,
  );
});

test('lists many keys in full for scripts, as a table for terminals, and as a count in `status`', async () => {
  for (let at = 1; at <= FEW_KEYS; at++) {
    await Promise.all([
      daemons.request('alice', 'keygen', { name: `key-${at}`, curve: 'Ed25519', kinds: ['text'] }),
      daemons.approve(['bob', 'charlie']),
    ]);
    await daemons.atRest();
  }
  await printed('alice', 'keys freeze key-7');
  assert.equal((await printed('alice', 'keys')).match(/Key ID: +[0-9a-f]{32}\n/g)?.length, FEW_KEYS + 1);
  const lines = keysTable((await daemons.call('alice', 'keys', {})).keys);
  assert.equal(lines.length, FEW_KEYS + 2);
  assert.match(
    lines[7]!,
    /^key-7 +[0-9a-f]{32} +Ed25519 +text +3 of 3 \(alice, bob, charlie\) +frozen, no backup$/,
  );
  assert.match(await printed('alice', 'status'), /\nKeys: +11: .*\nKey: +key-7, .*; frozen\nFrozen: +key-7/);
});

test("the daemon's output and the list of durable requests show keys by name", async () => {
  await daemons.stop('bob');
  const serving = daemons.command('bob', 'serve');
  await serving.prints(/Serving/);
  await until(async () => (await daemons.status('alice')).links.every(({ up }) => up), 'bob is back');
  const id = (await printed('alice', 'sign --key treasury --message later --detach')).trim();
  await serving.prints(/Request \w{16} of alice: sign a message \(bytes\) with the key treasury\n/);
  assert.match(await printed('alice', 'requests --lasting'), /with the key treasury\n/);
  await printed('alice', `requests cancel ${id}`);
  serving.child.kill('SIGTERM');
  await serving.ended;
});
