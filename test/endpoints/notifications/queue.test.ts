// Tests notifications during bursts, retries and restarts, using a fake clock.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { NotificationSource } from '#src/endpoints/notifications/events.js';
import { chatText, type Notification } from '#src/endpoints/notifications/message.js';
import { Notifications } from '#src/endpoints/notifications/notifications.js';
import { MAX_QUEUED } from '#src/endpoints/notifications/queue.js';
import type { ChatWebhook } from '#src/endpoints/notifications/receiver.js';
import { TestClock } from '../../support/daemons/clock.js';
import { KEY } from '../../support/storage/audit-logs.js';

function start(stored = new Map<string, unknown>(), events?: string[]) {
  const clock = new TestClock();
  const table = {
    has: (key: string) => stored.has(key),
    getIfIntact: (key: string) => stored.get(key),
    put: (key: string, value: unknown) => stored.set(key, value),
    delete: (key: string) => stored.delete(key),
    keys: () => [...stored.keys()],
  };
  const state = {
    failure: undefined as string | undefined,
    problems: [] as string[],
    limits: [] as string[],
  };
  const [posts, warnings]: [Notification[], unknown[]] = [[], []];
  const source = {
    settings: { requestTimeoutMillis: 1e9, notifications: { events } },
    daemon: {
      initiator: { find() {} },
      participant: { find() {} },
      backups: { problems: () => state.problems },
    },
    context: {
      ...{ self: 'alice', clock, signal: new AbortController().signal, backups: {} },
      journal: { table: () => table },
      store: { list: () => [] },
      audit: { unfinished: () => new Map() },
      statements: { prohibitions: {} },
      limits: { problems: () => state.limits },
      policyApprovals: { file: {}, decides: () => false, waitsForPeople: () => false },
    },
  };
  const post: ChatWebhook['post'] = async ({ body }) => {
    posts.push(JSON.parse(body));
    return state.failure;
  };
  const logger = { ...console, warn: (fields: unknown) => warnings.push(fields) };
  const notifications = new Notifications(source as unknown as NotificationSource, logger, {
    post,
  } as ChatWebhook);
  const pass = async (steps: number, millis = 1_000): Promise<void> => {
    for (let step = 0; step < steps; step += 1) {
      clock.pass(millis);
      await setImmediate();
    }
  };
  const wait = (id: string): AbortController => {
    const over = new AbortController();
    notifications.onRequestWaiting({ id, from: 'bob', operation: 'sign', summary: '', messages: [] }, over);
    return over;
  };
  const freeze = (): void => notifications.onAuditRecord({ event: 'freeze', key: KEY, by: 'operator' });
  return { notifications, stored, state, posts, warnings, pass, wait, freeze };
}

test('the end of a payment is posted once, with its hash, unless the settings leave its event out', async () => {
  const paid = {
    ...{ id: '@channel', key: KEY, from: '0xa', chain: 1, asset: 'USDC', amount: '250.5', to: '0xb' },
    ...{ payee: 'Acme Ltd', party: 'bob', by: 'ann', since: '', hash: '0xc', fee: '0.1', feeAsset: 'ETH' },
    state: 'paid',
  } as const;
  const ends = [
    paid,
    paid,
    { ...paid, state: 'failed', reason: 'reverted' },
    { ...paid, state: 'undecided' },
  ] as const;
  const [all, few] = [start(), start(undefined, ['payment-failed'])];
  for (const { notifications, pass } of [all, few]) {
    for (const payment of ends) notifications.onPaymentEnd(payment);
    await pass(3);
  }
  assert.deepEqual(
    [all, few].map(({ posts }) => posts.map(({ event }) => event)),
    [['paid', 'payment-failed', 'payment-undecided'], ['payment-failed']],
  );
  assert.deepEqual(chatText(all.posts[0]!).split('\n'), [
    'Payment made at `alice`',
    'Payment: `250.5 USDC to 0xb (Acme Ltd) on chain 1`',
    'Payment id: `＠channel`',
    'Transaction: `0xc`',
    'Fee: `0.1 ETH`',
    `Key: \`${KEY}\``,
    'Requested by: `bob`',
    'Asked for by (unverified): `ann`',
  ]);
  assert.match(chatText(few.posts[0]!), /^Payment failed at .*Transaction: `0xc`.*Reason: `reverted`/s);
});

test('a burst of 10,000 requests produces a few messages and a summary, and does not delay a freeze notification', async () => {
  const { posts, pass, wait, freeze, stored } = start();
  for (let id = 0; id < 10_000; id += 1) wait(String(id));
  freeze();
  await pass(1);
  assert.deepEqual(
    posts.map(({ event }) => event),
    ['waiting', 'frozen'],
  );
  await pass(200);
  assert.equal(posts.length, MAX_QUEUED + 2);
  assert.equal(posts.at(-1)!.omitted, 10_000 - MAX_QUEUED);

  const restarted = start(stored);
  for (let id = 0; id <= 10_000; id += 1) restarted.wait(String(id));
  await restarted.pass(5);
  assert.deepEqual(
    restarted.posts.map(({ id }) => id),
    ['10000'],
  );
});

test('a request is announced again after an approval has lapsed, and not once it has ended', async () => {
  const { notifications, posts, pass, wait } = start();
  wait('ended').abort();
  for (const isApproved of [false, true, false]) {
    const over = wait('a');
    await pass(3);
    over.abort();
    if (isApproved)
      notifications.onAuditRecord({ event: 'decided', id: 'a', decision: 'approved', by: 'user' });
  }
  assert.deepEqual(
    posts.map(({ id }) => id),
    ['a', 'a'],
  );
});

test('a failing webhook is retried with growing pauses for a day, and causes one warning', async () => {
  const { notifications, state, posts, warnings, pass, freeze, stored } = start();
  state.failure = 'status 429';
  freeze();
  await pass(26 * 60, 60_000);
  assert.ok(posts.length > 20 && posts.length < 40, String(posts.length));
  assert.match(notifications.problem!, /status 429/);
  assert.deepEqual([warnings.length, stored.size], [1, 0]);
});

test('failing backups are reported once, even across a restart, and again if they fail after recovering', async () => {
  const first = start();
  first.state.problems = ['no folder'];
  await first.pass(100);
  assert.deepEqual(
    first.posts.map(({ reason }) => reason),
    ['no folder'],
  );
  const { state, pass, posts } = start(first.stored);
  for (const [problems, seconds] of [
    [['no folder'], 20],
    [[], 20],
    [['late'], 2],
    [[], 20],
    [['full'], 20],
  ] as const) {
    state.problems = [...problems];
    await pass(seconds);
  }
  assert.deepEqual(
    posts.map(({ reason }) => reason),
    ['full'],
  );
});

test('a lasting problem with a limit is reported once', async () => {
  const { state, pass, posts } = start();
  state.limits = ['the figures differ'];
  await pass(100);
  assert.deepEqual(
    posts.map(({ event, reason }) => [event, reason]),
    [['limit-problem', 'the figures differ']],
  );
});

test('the `events` setting selects which events are posted', async () => {
  const { posts, pass, wait, freeze } = start(undefined, ['frozen']);
  wait('a');
  freeze();
  await pass(3);
  assert.deepEqual(
    posts.map(({ event }) => event),
    ['frozen'],
  );
});
