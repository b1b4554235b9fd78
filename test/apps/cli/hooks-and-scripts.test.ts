/**
 * Tests that approval hooks and scripts get a request's messages only as a list, and that a hook which may
 * expect something else never runs.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import type { ParamsOf } from '#src/signer/party/operations/table.js';
import { DaemonProcesses, errorIn, resultIn } from '#test/support/daemons/daemon-processes.js';
import { clusterFolders, eventsIn } from '#test/support/processes/cluster-folder.js';
import { reuseProcesses } from '#test/support/processes/reused-processes.js';
import { until } from '#test/support/until.js';
import '#test/support/shortcuts.js';
import '#test/support/backups/short-proofs.js';
import { either } from '#test/support/torture.js';

reuseProcesses();

/**
 * bob's approval hook, which rejects a forbidden word and saves its last input. At alice, the operator
 * decides.
 */
const PROGRAM = `#!/bin/sh
cat > input.json
exec "${process.execPath}" -e 'process.exit(+require("./input.json").messages.some(({ message }) => /mallory/.test(atob(message))))'
`;
const UNCONFIRMED = { command: ['../../approve'], timeout: '5m' };
const settingsOf = (self: string, hook: object = { ...UNCONFIRMED, input: 'messages' }): object => ({
  presignatures: either(0, undefined),
  approval: self === 'bob' ? hook : undefined,
});
const UNCONFIRMED_ERROR = { code: 'CONFIG', hint: /"input": "messages".*upgrading\.md#hooks-and-scripts/ };

const folders = clusterFolders();
let daemons: DaemonProcesses;
before(async () => {
  const parties = ['alice', 'bob'];
  const { cwd } = await folders('cluster', parties, { curve: 'secp256k1', multiplication: 'ot' });
  writeFileSync(join(cwd, 'approve'), PROGRAM, { mode: 0o700 });
  daemons = await DaemonProcesses.prepare(cwd, parties, settingsOf);
  await daemons.startAll();
  await daemons.request('alice', 'keygen', { name: 'main' });
  await daemons.request('alice', 'keygen', { name: 'other', kinds: ['text', 'ethereum-message'] });
});
after(() => daemons.stopAll());

type Item = ParamsOf<'sign'>['items'][number];
const item = (message: string, more: Partial<Item> = {}): Item => ({
  message: Buffer.from(message, 'latin1'),
  ...more,
});
const sign = (...items: Item[]) =>
  daemons.request('alice', 'sign', { key: items[0]?.kind === undefined ? 'main' : 'other', items });
const sha256 = (text: string): string => createHash('sha256').update(text, 'latin1').digest('hex');

/** The fields for a single message that `object` has. A check of these would miss a second message. */
const singleMessageFields = (object: object): string[] =>
  ['message', 'text', 'messageHash', 'messageBytes'].filter((field) => field in object);

async function answerTo(params: object): Promise<Record<string, unknown>[]> {
  const socket = connect(daemons.socketOf('alice'));
  socket.write(`${JSON.stringify({ key: 'main', ...params })}\n`);
  return (await readAll(socket))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

test('an approval hook gets even a single message only in `messages`', async () => {
  await sign(item('hi', { kind: 'text' }));
  const input = JSON.parse(readFileSync(join(daemons.stateOf('bob'), 'input.json'), 'utf8'));
  assert.equal(input.messages[0].message, 'aGk=');
  assert.deepEqual(singleMessageFields(input), []);
});

test('a hook that forbids a word finds it in every message', async () => {
  const bad = 'pay mallory';
  for (const items of [
    [item(bad)],
    [item('fine'), item(bad), item('fine')],
    [item('\xff'), item(bad)],
    [item('fine'), item(`\xe2${bad}\xff`)],
    [item(`${'x'.repeat(1_000_000)}${bad}`), item('fine')],
    [item(bad, { kind: 'ethereum-message' })],
    [item(bad, { path: '0/5' })],
  ])
    await assert.rejects(sign(...items), { code: 'REJECTED' });
});

test('the control socket refuses a single `message`, and names `items` and `signatures`', async () => {
  const items = [{ message: 'aGk=' }];
  for (const params of [{ message: 'aGk=' }, { message: 'aGk=', items }]) {
    const [error, ...more] = await answerTo({ do: 'sign', ...params });
    assert.deepEqual([error?.code, more], ['USAGE', []]);
    assert.match(String(error?.hint), /"items".*`signatures`/);
  }
  const events = await answerTo({ do: 'sign', items });
  assert.match(JSON.stringify(events.at(-2)?.signatures), /"der":"30[0-9a-f]+"/);
  assert.deepEqual(events.flatMap(singleMessageFields), []);
});

test('sign --json has the signature only in its result, and text output names the signers once', async () => {
  const ended = await daemons.run('alice', 'sign', '--key=main', '--message=hi', '--json');
  assert.match(String(resultIn(ended).signature), /^30[0-9a-f]+$/);
  assert.ok(eventsIn(ended.stdout).every(({ event }) => event !== 'signature'));
  const { stdout } = await daemons.run('alice', 'sign', '--key=main', '--message=hi');
  assert.equal(stdout.match(/Signed by alice and bob\n/g)?.length, 1);
});

test('requests --json lists the hashes of the messages, with an id it has the messages, and reject returns the id', async () => {
  const asked = assert.rejects(daemons.request('bob', 'sign', { key: 'main', items: [item('hi')] }), {
    code: 'REJECTED',
  });
  const { id } = await daemons.waiting('alice');
  const [listed] = JSON.parse((await daemons.run('alice', 'requests', '--json')).stdout).requests;
  const { request, messages } = JSON.parse((await daemons.run('alice', 'requests', id, '--json')).stdout);
  for (const described of [listed, request]) {
    assert.deepEqual(described.items, [`bytes ${sha256('hi')} 2`]);
    assert.deepEqual(singleMessageFields(described), []);
  }
  assert.equal(messages[0].message, 'aGk=');

  const isRejected = () => daemons.call('alice', 'reject', { id }).catch(() => undefined);
  const rejected = await until(isRejected, 'the request waits for a decision');
  assert.deepEqual(rejected, { event: 'rejected', party: 'alice', id, ids: [id] });
  await asked;
});

test('a hook whose input is not confirmed stops a reload, a start and an operation, and the state folder stays untouched', async () => {
  daemons.configure('bob', settingsOf('bob', UNCONFIRMED));
  await assert.rejects(daemons.call('bob', 'reload', {}), UNCONFIRMED_ERROR);
  await daemons.stop('bob');

  // The time of the folder itself also shows a lock file that came and went.
  const folder = daemons.stateOf('bob');
  const changeTimes = (): [string, number][] =>
    ['.', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })].map((name) => [
      name,
      statSync(join(folder, name)).mtimeMs,
    ]);
  const untouched = changeTimes();
  for (const args of [['serve'], ['sign', '--key=main', '--message=hi']]) {
    const { code, hint = '' } = errorIn(await daemons.run('bob', ...args, '--json'));
    assert.equal(code, UNCONFIRMED_ERROR.code);
    assert.match(hint, UNCONFIRMED_ERROR.hint);
    assert.deepEqual(changeTimes(), untouched);
  }

  daemons.configure('bob', settingsOf('bob'));
  await daemons.startAll();
  await assert.rejects(sign(item('pay mallory')), { code: 'REJECTED' });
});

test('refresh reports the backups that it has superseded, only once', async () => {
  await daemons.stop('alice');
  await daemons.run('alice', 'backup', 'keygen', '--type=p256');
  await daemons.run('alice', 'backup', 'create', '--key=main', '--to=recovery.pub.pem', '--out=alice.backup');
  await daemons.startAll();
  const { voided } = await daemons.request('alice', 'refresh', { key: 'main' });
  assert.match(voided?.join() ?? '', /^[^,]*alice\.backup$/);
  assert.deepEqual((await daemons.request('alice', 'refresh', { key: 'main' })).voided, []);
});
