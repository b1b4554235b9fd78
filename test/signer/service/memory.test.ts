// Tests that the memory that clients can occupy in a daemon is limited by count and by bytes, and that a
// message is freed when its request ends.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { LineSplitter } from '#src/apps/endpoints/control/lines.js';
import { MpcError } from '#src/core/errors.js';
import type { OperationResult } from '#src/signer/api/schemas.js';
import { Quota } from '#src/signer/service/clients/quota.js';
import { Announcements, ClientRequests, callFingerprint } from '#src/signer/service/clients/requests.js';
import { TestClock } from '../../support/daemons/clock.js';
import { countHeld, heapBytes } from '../../support/secrets/collected.js';

const FULL = { code: 'UNREACHABLE' };
const MEGABYTE = 1024 * 1024;

/** A signing result with a size of about `bytes` bytes. */
const signed = (bytes = 0) => ({ signatures: [{ der: 'a'.repeat(bytes) }] }) as OperationResult;

/** Makes a request with this id on behalf of `client`. `act` produces its result. */
const ask = (
  requests: ClientRequests,
  client: string,
  id: string,
  act: () => Promise<OperationResult>,
  params = {},
) => requests.ask(client, callFingerprint({ id, order: params }), async () => ({ id, outcome: act() }));

test('an ended request keeps its answer in memory, but nothing of its call', async () => {
  const requests = new ClientRequests(new TestClock());
  const askWith = async (id: string, end: (params: object) => OperationResult): Promise<WeakRef<object>> => {
    const params = { message: id };
    await ask(requests, 'shop', id, async () => end(params), params);
    return new WeakRef(params);
  };
  const orders = [
    await askWith('signed', () => signed(2)),
    await askWith('rejected', (cause) => {
      throw new MpcError('REJECTED', 'no', { hint: 'ask bob', culprits: ['bob'], cause });
    }),
  ];
  assert.equal(await countHeld(orders), 0);
  assert.deepEqual(await requests.find('shop', 'signed')?.outcome, signed(2));
  await assert.rejects(requests.find('shop', 'rejected')!.outcome, {
    code: 'REJECTED',
    message: 'no',
    hint: 'ask bob',
    culprits: ['bob'],
  });
});

for (const [by, limits, bytes] of [
  ['count', { count: 8, bytes: MEGABYTE }, 0],
  ['bytes', { count: 1_000, bytes: 8_800 }, 1_000],
] as const)
  test(`limits remembered answers by ${by}, and evicts the oldest answer of the client that has the most`, async () => {
    const requests = new ClientRequests(new TestClock(), limits);
    const idsOf = (client: string, count: number) => Array.from({ length: count }, (_, i) => `${client}${i}`);
    const kept = (client: string) => idsOf(client, 10).filter((id) => requests.find(client, id));
    const fill = async (client: string, count: number): Promise<void> => {
      for (const id of idsOf(client, count)) {
        await ask(requests, client, id, async () => signed(bytes));
        await turn();
      }
    };
    await fill('a', 1);
    await fill('b', 10);
    assert.deepEqual(kept('b'), ['b6', 'b7', 'b8', 'b9']);
    await fill('c', 3);
    await fill('d', 1);
    assert.deepEqual(['a', 'b', 'c', 'd'].map(kept), [
      ['a0'],
      ['b7', 'b8', 'b9'],
      ['c0', 'c1', 'c2'],
      ['d0'],
    ]);
  });

test('polling an open request repeatedly does not leak memory', async () => {
  const clock = new TestClock();
  let end = (_result: OperationResult): void => {};
  const request = await ask(
    new ClientRequests(clock),
    'shop',
    '1',
    () => new Promise((done) => (end = done)),
  );
  const before = await heapBytes();
  for (let i = 0; i < 20_000; i += 1) {
    const answer = request.within(clock, 0);
    clock.pass(0);
    assert.equal(await answer, undefined);
  }
  assert.ok((await heapBytes()) - before < 2 * MEGABYTE);
  const answer = request.within(clock, 1);
  end(signed());
  assert.deepEqual(await answer, signed());
});

test('all clients share one quota, and each leaves capacity for the next', () => {
  for (const limits of [
    { count: 16, bytes: 1_000 },
    { count: 1_000, bytes: 16 },
  ]) {
    const quota = new Quota(limits);
    const fill = (client: string, count: number) => {
      const slots = Array.from({ length: count }, () => quota.take(client, 1));
      assert.throws(() => quota.take(client, 1), FULL);
      return slots;
    };
    const first = fill('a', 8);
    fill('b', 4);
    fill('c', 2);
    for (const slot of first) slot[Symbol.dispose]();
    fill('a', 5);
  }
});

test('a message that is announced again is stored only once', async () => {
  const announcements = new Announcements(new TestClock(), { count: 4, bytes: MEGABYTE });
  const items = Array.from({ length: 10 }, () => {
    const item = { message: 'eA==' };
    announcements.add('shop', 'key', 'digest', { item, index: 0 });
    return new WeakRef(item);
  });
  assert.equal(await countHeld(items), 1);
  assert.ok(announcements.find('shop', 'key', 'digest'));
});

test('a line that arrives byte by byte takes no more memory than one that arrives in one piece', async () => {
  const lines = new LineSplitter(MEGABYTE);
  const before = await heapBytes();
  for (let i = 0; i < 100_000; i += 1) lines.push(Uint8Array.of(0x61));
  assert.ok((await heapBytes()) - before < 2 * MEGABYTE);
  assert.deepEqual(lines.push(Uint8Array.of(0x0a)), ['a'.repeat(100_000)]);
});
