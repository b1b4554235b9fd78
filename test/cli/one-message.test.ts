/**
 * Tests compatibility with approval hooks and tools that expect one message per request, like those written
 * for version 0.1.0. They must still work, and must not approve more than they did then.
 */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import type { ParamsOf } from '#src/party/operations/table.js';
import { DaemonProcesses, resultIn } from '#test/support/daemons/daemon-processes.js';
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
exec "${process.execPath}" -e 'process.exit(+/mallory/.test(require("./input.json").text))'
`;

const folders = clusterFolders();
let daemons: DaemonProcesses;
before(async () => {
  const parties = ['alice', 'bob'];
  const { cwd } = await folders('cluster', parties, { curve: 'secp256k1', multiplication: 'ot' });
  writeFileSync(join(cwd, 'approve'), PROGRAM, { mode: 0o700 });
  daemons = await DaemonProcesses.prepare(cwd, parties, (self) => ({
    presignatures: either(0, undefined),
    approval: self === 'bob' ? { command: ['../../approve'], timeout: '5m' } : undefined,
  }));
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

function input(): object {
  const { message, messageHash, text } = JSON.parse(
    readFileSync(join(daemons.stateOf('bob'), 'input.json'), 'utf8'),
  );
  return { message, messageHash, text };
}

async function answerTo(params: object): Promise<Record<string, unknown>[]> {
  const socket = connect(daemons.socketOf('alice'));
  socket.write(`${JSON.stringify({ key: 'main', ...params })}\n`);
  return (await readAll(socket))
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

test('an approval hook gets the message, hash and text of a plain request', async () => {
  for (const kind of [undefined, 'text'] as const) {
    await sign(item('hi', { kind }));
    assert.deepEqual(input(), { message: 'aGk=', messageHash: sha256('hi'), text: 'hi' });
  }
  // A binary message has no `text`. A hook that approves only texts relies on this.
  await sign(item('\xff'));
  assert.deepEqual(input(), { message: '/w==', messageHash: sha256('\xff'), text: undefined });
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

test('a hook that allows one message does not match it in a request with more messages, a path or another type', async () => {
  const framed = (text: string) => ({
    message: undefined,
    messageHash: undefined,
    text: `[messages]\n${text}\n[end]`,
  });
  await sign(item('pay 1'), item('pay 2'));
  assert.deepEqual(input(), framed('pay 1\npay 2'));
  for (const more of [{ path: '0/5' }, { kind: 'ethereum-message' }] as const) {
    await sign(item('pay 1', more));
    assert.deepEqual(input(), framed('pay 1'));
  }
});

test('the control socket still signs a single `message`, and omits the old events and fields for `items`', async () => {
  const events = await answerTo({ do: 'sign', message: 'aGk=' });
  const [signature, result, end] = events.slice(-3);
  assert.match(String(result?.signature), /^30[0-9a-f]+$/);
  assert.deepEqual([result?.event, end], ['result', { event: 'end' }]);
  const signed = { party: 'alice', epoch: 0, quorum: ['alice', 'bob'], receivers: ['alice'] };
  assert.deepEqual(signature, { event: 'signature', ...signed, der: result?.signature });
  const [command, request] = events;
  assert.deepEqual(
    [command?.messageHash, request?.messageHash, request?.messageBytes],
    [sha256('hi'), sha256('hi'), 2],
  );

  const items = [{ message: 'aGk=' }];
  const others = await answerTo({ do: 'sign', items });
  assert.equal(others.at(-2)?.event, 'result');
  assert.ok(others.every((each) => each.event !== 'signature' && !('signature' in each)));
  const [derived] = await answerTo({ do: 'sign', items: [{ message: 'aGk=', path: '1' }] });
  assert.deepEqual([derived?.event, derived?.messageHash], ['command', undefined]);
  for (const faulty of [{ message: 'aGk=', items }, { message: 5 }])
    assert.equal((await answerTo({ do: 'sign', ...faulty })).at(-1)?.code, 'USAGE');
});

test('sign --json prints a `signature` event before the result, and text output reports the signature once', async () => {
  const ended = await daemons.run('alice', 'sign', '--key=main', '--message=hi', '--json');
  const event = eventsIn(ended.stdout).at(-2);
  assert.equal(event?.event === 'signature' && event.der, resultIn(ended).signature);
  const { stdout } = await daemons.run('alice', 'sign', '--key=main', '--message=hi');
  assert.equal(stdout.match(/Signed by alice and bob\n/g)?.length, 1);
});

test("requests --json includes messages that did not fit into the daemon's list, and reject returns the id", async () => {
  const texts = ['hi', ...['a', 'b', 'c'].map((letter) => letter.repeat(900_000))];
  const asked: Promise<void>[] = [];
  for (const text of texts) {
    asked.push(
      assert.rejects(daemons.request('bob', 'sign', { key: 'main', items: [item(text)] }), {
        code: 'REJECTED',
      }),
    );
    await until(async () => (await daemons.status('alice')).waitingHere === asked.length, 'the request');
  }
  const listed = await daemons.requests('alice');
  const { items, message, messageHash, messageBytes, text } = listed[0]!;
  assert.deepEqual(
    [items, message, messageHash, messageBytes, text],
    [[`bytes ${sha256('hi')} 2`], 'aGk=', sha256('hi'), 2, 'hi'],
  );
  assert.deepEqual([listed[3]?.shortened, listed[3]?.text], [true, undefined]);
  const { requests } = JSON.parse((await daemons.run('alice', 'requests', '--json')).stdout);
  assert.ok(texts.every((each, at) => requests[at].text === each));

  for (const { id } of listed) {
    const isRejected = () => daemons.call('alice', 'reject', { id }).catch(() => undefined);
    const rejected = await until(isRejected, 'the request waits for a decision');
    assert.deepEqual(rejected, { event: 'rejected', party: 'alice', id, ids: [id] });
  }
  await Promise.all(asked);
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
