// Tests notifications during bursts, retries and restarts, using a fake clock.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { NotificationSource } from '#src/apps/endpoints/notifications/events.js';
import type { ChatMessage } from '#src/apps/endpoints/notifications/formats.js';
import { chatText } from '#src/apps/endpoints/notifications/message.js';
import { Notifications } from '#src/apps/endpoints/notifications/notifications.js';
import { MAX_QUEUED, NotificationQueue } from '#src/apps/endpoints/notifications/queue.js';
import type { ChatWebhook } from '#src/apps/endpoints/notifications/receiver.js';
import type { WebhookAnswer } from '#src/apps/endpoints/webhooks/post.js';
import { RequestEnds } from '#src/signer/daemon/requests/ends.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { KEY } from '../../../support/storage/audit-logs.js';

function start(stored = new Map<string, unknown>(), events?: string[]) {
  const clock = new TestClock();
  const tableOf = (values: Map<string, unknown>) => ({
    has: (key: string) => values.has(key),
    getIfIntact: (key: string) => values.get(key),
    put: (key: string, value: unknown) => values.set(key, value),
    delete: (key: string) => values.delete(key),
    keys: () => [...values.keys()],
  });
  const state = {
    answer: (_: ChatMessage): Omit<WebhookAnswer, 'body'> => ({ status: 200 }),
    problems: [] as string[],
    exposed: [] as object[],
    limits: [] as string[],
    suspenders: [] as string[],
    suspended: [] as string[],
    suspendedAt: [] as string[],
    unfinished: new Map<string, object>(),
  };
  const [posts, warnings]: [(ChatMessage & { status: number; second: number })[], unknown[]] = [[], []];
  const source = {
    settings: { requestTimeoutMillis: 1e9, notifications: { events } },
    daemon: {
      initiator: { find() {} },
      participant: { find() {} },
      backups: { problems: () => state.problems },
      coverage: { exposed: () => state.exposed, missing: () => [] },
    },
    context: {
      ...{ self: 'alice', clock, signal: new AbortController().signal, backups: {} },
      journal: { table: (name: string) => tableOf(name === 'notifications' ? stored : new Map()) },
      store: { list: () => [], key() {} },
      isUp: () => true,
      synced: async () => {},
      audit: { unfinished: () => state.unfinished, begun: () => ({ endOf: () => 'signing' }) },
      decisions: {
        suspended: state.suspended,
        prohibitions: { unnamed: [], authorsOf: () => state.suspenders },
        reports: { peersWith: () => state.suspendedAt, unreached: [] },
      },
      limits: { problems: () => state.limits },
      policyApprovals: { file: {}, decides: () => false, waitsForPeople: () => false },
    },
  };
  const ends = new RequestEnds(source.context as never, source.daemon as never);
  Object.assign(source.daemon, { ends });
  const post: ChatWebhook['post'] = async (_, message) => {
    const answer = state.answer(message);
    posts.push({ ...message, status: answer.status, second: clock.millis() / 1_000 });
    return { ...answer, body: '' };
  };
  const logger = { ...console, warn: (fields: unknown) => warnings.push(fields) };
  const receiver = () => ({ post, [Symbol.dispose]() {} }) as unknown as ChatWebhook;
  const notifications = new Notifications(source as unknown as NotificationSource, logger, receiver());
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
  const reload = (): void => notifications.use(receiver());
  const accepted = () => posts.filter(({ status }) => status === 200).map(({ event, id }) => id ?? event);
  return { ends, reload, accepted, notifications, stored, state, posts, warnings, pass, wait, freeze };
}

test('the end of a payment is posted once, with its hash, unless the settings leave its event out', async () => {
  const paid = {
    ...{ id: '@channel', key: KEY, from: '0xa', chain: 1, asset: 'USDC', amount: '250.5', to: '0xb' },
    ...{ payee: 'Acme Ltd', party: 'bob', by: 'ann', since: '', hash: '0xc', fee: '0.1', feeAsset: 'ETH' },
    batch: 'a',
    state: 'paid',
  } as const;
  const ends = [
    paid,
    paid,
    { ...paid, state: 'failed', reason: 'reverted' },
    { ...paid, state: 'failed', reason: 'reverted', batch: 'b' },
    { ...paid, state: 'undecided' },
  ] as const;
  const [all, few] = [start(), start(undefined, ['payment-failed'])];
  for (const { notifications, pass } of [all, few]) {
    for (const payment of ends) notifications.onPaymentEnd(payment);
    await pass(4);
  }
  assert.deepEqual(
    [all, few].map(({ posts }) => posts.map(({ event }) => event)),
    [
      ['paid', 'payment-failed', 'payment-failed', 'payment-undecided'],
      ['payment-failed', 'payment-failed'],
    ],
  );
  assert.deepEqual(chatText(all.posts[0]!).split('\n'), [
    'Payment made at `alice`',
    'Payment: `250.5 USDC to 0xb (Acme Ltd) on Ethereum`',
    'Payment id: `＠channel`',
    'Transaction: `0xc`',
    'Fee: `0.1 ETH`',
    `Key: \`${KEY}\``,
    'Requested by: `bob`',
    'Asked for by (unverified): `ann`',
  ]);
  assert.match(chatText(few.posts[0]!), /^Payment failed at .*Transaction: `0xc`.*Reason: `reverted`/s);
});

test('a rejection that comes after a partial signature is posted as undecided, even as the first message', async () => {
  const { ends, state, posts, pass } = start();
  state.unfinished.set('a', { request: { from: 'bob', operation: 'sign' } });
  ends.reported('bob', 'a', { id: new Uint8Array(32), state: 'rejected', code: 'REJECTED', reason: '' });
  await pass(3);
  assert.deepEqual(
    posts.map(({ event }) => event),
    ['undecided'],
  );
});

test('a list of events gets no other end, except one that corrects a listed refusal', async () => {
  const { ends, state, posts, pass, wait } = start(undefined, ['waiting', 'denied']);
  for (const id of ['refused', 'approved']) {
    state.unfinished.set(id, { request: { from: 'bob', operation: 'sign' } });
    wait(id);
  }
  await pass(3);
  ends.recording({ event: 'decided', id: 'refused', decision: 'rejected', by: 'policy' });
  for (const id of ['refused', 'approved']) ends.recording({ event: 'done', id });
  await pass(5);
  assert.deepEqual(
    posts.slice(2).map(({ event, id, text }) => [event, id, text.split('\n')[0]]),
    [
      ['denied', 'refused', 'Request denied automatically at `alice` only'],
      ['done', 'refused', 'Request signed at `alice`'],
    ],
  );
});

test('a policy that is installed by hand, an unfreeze and the lifting of a suspension are posted', async () => {
  const { notifications, state, posts, pass } = start();
  notifications.onAuditRecord({ event: 'approval-policy', policy: 'ab', text: '', request: 'cd' });
  notifications.onAuditRecord({ event: 'approval-policy', policy: 'ef', text: '' });
  for (const [by, suspended, suspenders] of [
    ['bob', false, []],
    ['bob', true, ['bob', 'charlie']],
    ['bob', false, ['charlie']],
    ['charlie', false, []],
  ] as const) {
    state.suspenders = [...suspenders];
    notifications.onAuditRecord({ event: 'suspension', person: 'ann', by, suspended });
  }
  notifications.onAuditRecord({ event: 'unfreeze', key: KEY, by: 'people' });
  await pass(8);
  assert.deepEqual(
    posts.map(({ event, policy, reason }) => [event, policy ?? reason]),
    [
      ['policy-installed', 'ef'],
      ['suspended', undefined],
      ['suspension-lifted', 'ann is still suspended by charlie'],
      ['suspension-lifted', undefined],
      ['unfrozen', undefined],
    ],
  );
});

test('a lifting at one party says where the suspension still holds, even one from before the webhook', async () => {
  const { notifications, state, posts, pass, reload } = start();
  state.suspended.push('ann');
  reload();
  state.suspendedAt = ['bob', 'charlie'];
  notifications.onAuditRecord({ event: 'suspension', person: 'ann', by: 'alice', suspended: false });
  notifications.onAuditRecord({
    event: 'suspension',
    person: 'ann',
    by: 'bob',
    suspended: false,
    lifting: 'a',
  });
  await pass(3);
  assert.deepEqual(
    posts.map(({ event, reason }) => [event, reason]),
    [
      ['suspension-lifted', 'ann is still suspended at bob and charlie'],
      ['suspension-lifted', undefined],
    ],
  );
});

test('the summary of the events that did not fit into the queue survives restarts', async () => {
  const { freeze, stored } = start();
  for (let count = 0; count < MAX_QUEUED + 10; count += 1) freeze();
  start(stored);
  const { notifications, posts, pass } = start(stored);
  assert.match(notifications.problem!, new RegExp(`^${MAX_QUEUED + 10} notifications`));
  await pass(MAX_QUEUED + 5);
  assert.deepEqual([posts.length, posts.at(-1)!.omitted, stored.size], [MAX_QUEUED + 1, 10, 0]);
});

test('after an outage, nobody is asked to approve a request that has ended', async () => {
  const time = new Date(Date.now() - 3_600_000);
  const entry = (event: string, id: string, state?: string) => {
    const body = JSON.stringify({ text: event, party: 'alice', time, event, id, state });
    return [`${event} ${id}`, { event, at: time.getTime(), body }] as const;
  };
  const entries = [entry('waiting', 'a'), entry('waiting', 'b'), entry('done', 'a', 'done')];
  const { posts, pass } = start(new Map<string, unknown>(entries));
  await pass(4);
  assert.deepEqual(
    posts.map(({ event, id }) => `${event} ${id}`),
    ['waiting b', 'done a'],
  );
});

test('a burst of 10,000 requests produces a few messages and a summary, and does not delay a freeze notification', async () => {
  const { posts, pass, wait, freeze, stored } = start();
  for (let id = 0; id < 10_000; id += 1) wait(String(id));
  freeze();
  await pass(2);
  assert.deepEqual(
    posts.map(({ event }) => event),
    ['frozen', 'waiting'],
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

test('a failing webhook is retried for a day, and then the message is reported as lost for another', async () => {
  const { notifications, state, posts, warnings, pass, freeze, stored } = start();
  state.answer = () => ({ status: 404 });
  freeze();
  await pass(23, 3_600_000);
  assert.equal(notifications.problem, '1 notification is not delivered yet: status 404');
  await pass(5, 3_600_000);
  assert.match(notifications.problem!, /^1 notification was not delivered.*"frozen".*for a day \(status 404/);
  assert.deepEqual([posts.length, warnings.length, stored.size], [24, 2, 0]);
  await pass(24, 3_600_000);
  assert.equal(notifications.problem, undefined);
});

test('after an outage a freeze goes first, a late message shows its time, and a problem lasts until all are sent', async () => {
  const { notifications, state, posts, pass, wait, freeze, accepted } = start();
  state.answer = () => ({ status: 503 });
  for (const id of ['a', 'b']) wait(id);
  await pass(5);
  freeze();
  await pass(195);
  assert.deepEqual(
    posts.map(({ second }) => second),
    [1, 2, 4, 8, 16, 32, 64, 124, 184],
  );
  assert.equal(notifications.problem, '3 notifications are not delivered yet: status 503');
  state.answer = () => ({ status: 200 });
  await pass(42);
  wait('c');
  await pass(2);
  assert.deepEqual(
    [accepted(), notifications.problem],
    [['frozen'], '3 notifications are not delivered yet'],
  );
  await pass(3);
  assert.deepEqual([accepted(), notifications.problem], [['frozen', 'a', 'b', 'c'], undefined]);
  const { text, time } = posts.at(-4)!;
  assert.equal(
    text.split('\n')[1],
    `This message is late. It happened at: \`${time.slice(0, 10)} ${time.slice(11, 19)} UTC\``,
  );
  assert.doesNotMatch(posts.at(-1)!.text, /late/);
});

test('a freeze does not overtake an earlier unfreeze of its key', async () => {
  const [clock, sent]: [TestClock, string[]] = [new TestClock(), []];
  const queue = new NotificationQueue({
    clock,
    signal: new AbortController().signal,
    async post(id) {
      sent.push(id);
      return { status: 200, body: '' };
    },
    summary: () => assert.fail(),
    warn: assert.fail,
  });
  for (const id of ['paid a', 'unfrozen b', 'unfrozen a', 'frozen a']) {
    const [event, key] = id.split(' ');
    const message = () => ({}) as ChatMessage;
    queue.add({
      id,
      at: clock.now().getTime(),
      about: { event: event as 'frozen', key },
      message,
      done() {},
    });
  }
  for (let second = 0; second < 4; second += 1) {
    clock.pass(1_000);
    await setImmediate();
  }
  assert.deepEqual(sent, ['unfrozen a', 'frozen a', 'paid a', 'unfrozen b']);
});

test('a freeze also goes first after an outage with status 500', async () => {
  const { state, pass, wait, freeze, accepted } = start();
  state.answer = () => ({ status: 500 });
  freeze();
  await pass(40);
  state.answer = () => ({ status: 200 });
  wait('a');
  await pass(2);
  assert.deepEqual(accepted(), ['frozen', 'a']);
});

test('nothing is posted before Retry-After, not even a freeze, but the wait is at most an hour', async () => {
  for (const [asked, waited] of [
    [100, 100],
    [1e9, 3_600],
  ] as const) {
    const { state, posts, pass, wait, freeze } = start();
    state.answer = () => ({ status: 429, retryAfterMillis: asked * 1_000 });
    wait('a');
    await pass(1);
    freeze();
    await pass(10, waited * 100);
    assert.deepEqual(
      posts.map(({ event, second }) => [event, second]),
      [
        ['waiting', 1],
        ['frozen', 1 + waited],
      ],
    );
  }
});

test('a message that is refused for good is sent once, blocks nothing, and is reported until a reload', async () => {
  const { notifications, state, posts, pass, wait, freeze, accepted, reload, stored } = start();
  state.answer = ({ event }) => ({ status: event === 'frozen' ? 413 : 200 });
  freeze();
  wait('a');
  await pass(100);
  assert.deepEqual([posts.length, accepted(), [...stored.keys()]], [2, ['a'], ['user a']]);
  assert.match(notifications.problem!, /not be sent again: the webhook refused "frozen" with status 413/);
  reload();
  assert.equal(notifications.problem, undefined);
});

test('no message is lost while a webhook that is switched off answers 400', async () => {
  const { notifications, state, pass, wait, freeze, accepted, reload } = start();
  state.answer = () => ({ status: 400 });
  wait('a');
  freeze();
  await pass(100, 60_000);
  assert.equal(notifications.problem, '2 notifications are not delivered yet: status 400');
  state.answer = () => ({ status: 200 });
  reload();
  await pass(3);
  assert.deepEqual([accepted(), notifications.problem], [['frozen', 'a'], undefined]);
});

test('a message that always gets 400 lets the others pass, and is given up after a day', async () => {
  const { notifications, state, pass, wait, freeze, accepted } = start();
  state.answer = ({ event }) => ({ status: event === 'frozen' ? 400 : 200 });
  freeze();
  await pass(100);
  wait('a');
  await pass(5);
  assert.deepEqual(accepted(), ['a']);
  await pass(25, 3_600_000);
  assert.match(notifications.problem!, /^1 notification was not delivered.* for a day \(status 400\)$/);
});

test('messages that keep failing hold up only later messages about the same request', async () => {
  const { notifications, state, pass, wait, freeze, posts } = start();
  state.answer = ({ event, id }) => ({
    status: event === 'frozen' || (event === 'waiting' && id === 'a') ? 500 : 200,
  });
  freeze();
  for (const id of ['a', 'b']) {
    wait(id);
    const request = { id, from: 'bob', operation: 'sign', person: 'ann', decision: 'rejected' } as const;
    notifications.onAuditRecord({ event: 'rejection', ...request } as never);
  }
  const accepted = () =>
    posts.filter(({ status }) => status === 200).map(({ event, id = '' }) => `${event} ${id}`);
  await pass(30);
  assert.deepEqual(accepted(), ['waiting b', 'rejected b']);
  state.answer = () => ({ status: 200 });
  await pass(65);
  assert.deepEqual(accepted().slice(2), ['frozen ', 'waiting a', 'rejected a']);
});

test('the undelivered messages of release 0.4 are sent with their own text and fields', async () => {
  const time = new Date(Date.now() - 3_600_000);
  const entry = (event: string) => {
    const body = JSON.stringify({ text: `${event} at \`alice\``, party: 'alice', time, event, key: KEY });
    return [event, { event, at: time.getTime(), body }] as const;
  };
  const { posts, pass, stored } = start(new Map<string, unknown>(['backup-failed', 'frozen'].map(entry)));
  await pass(2);
  assert.deepEqual(
    [posts.map(({ event }) => event), posts[0]!.key, stored.size],
    [['frozen', 'backup-failed'], KEY, 0],
  );
  assert.match(posts[0]!.text, /^frozen at `alice`\nThis message is late/);
});

test('a recovery key that opens a whole key is reported once, and does not hide a later failure', async () => {
  const { state, posts, pass } = start();
  state.exposed = [{ fingerprint: 'ab', holders: ['alice', 'bob'], key: { terms: { name: 'treasury' } } }];
  await pass(200);
  state.problems = ['no folder'];
  await pass(100);
  assert.deepEqual(
    posts.map(({ event }) => event),
    ['backup-failed', 'backup-failed'],
  );
  assert.match(posts[0]!.reason!, /alice, bob.*treasury/);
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
