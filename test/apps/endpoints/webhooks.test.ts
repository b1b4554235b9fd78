// Tests webhooks with local receivers, and verifies their signatures with the Standard Webhooks library.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type RequestListener, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { Webhook as Verifier } from 'standardwebhooks';
import { z } from 'zod';
import { ATTEMPT_MILLIS, post } from '#src/apps/endpoints/webhooks/post.js';
import { postPaymentEnd } from '#src/apps/endpoints/webhooks/start-webhooks.js';
import { Webhooks } from '#src/apps/endpoints/webhooks/webhooks.js';
import { Secret } from '#src/core/bytes.js';
import type { Clock } from '#src/core/clock.js';
import type { Payment } from '#src/signer/public-types/payment.js';
import { type Client, Clients } from '#src/signer/service/clients/clients.js';
import { newWebhook, webhookSecretText } from '#src/signer/service/clients/webhook.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { HOST } from '../../signer/network/node.js';
import { openJournal } from '../../signer/storage/journal/journals.js';
import { TestClock } from '../../support/daemons/clock.js';
import { type Credentials, TestAuthority } from '../../support/network/certs.js';
import { assertNotPooled } from '../../support/secrets/buffer-pool.js';
import { settled } from '../../support/settled.js';
import { FolderInMemory } from '../../support/storage/growing-folder.js';
import { until } from '../../support/until.js';

interface Post {
  readonly path: string | undefined;
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly response: ServerResponse;
}

/** Starts a receiver that records each post and responds through `answer`. */
async function newReceiver(
  answer: (post: Post) => unknown = ({ response }) => response.end(),
  tls?: Credentials,
) {
  const posts: Post[] = [];
  const listener: RequestListener = async (request, response) => {
    const body = Buffer.concat(await request.toArray()).toString();
    posts.push({ path: request.url, headers: request.headers as Post['headers'], body, response });
    answer(posts.at(-1)!);
  };
  const server = (tls ? createTlsServer(tls, listener) : createServer(listener)).listen(0, HOST);
  await once(server, 'listening');
  after(() => server.close().closeAllConnections());
  return {
    url: `${tls ? 'https' : 'http'}://${HOST}:${(server.address() as AddressInfo).port}/signed?token=hush`,
    posts,
    got: (count: number) => until(() => posts.length === count, `${count} posts`),
  };
}

const answers = (status: number) => (post: Post) => post.response.writeHead(status).end();
const never = (): void => {};

/** Creates the webhook part of a daemon. It runs on a fake clock that records each scheduled pause. */
function newDaemon() {
  const store = Keystore.inMemory('alice');
  after(() => store[Symbol.dispose]());
  const [disk, time] = [new FolderInMemory(), new TestClock()];
  const pauses: number[] = [];
  let attempts = 0;
  const clock: Clock = {
    now: () => time.now(),
    millis: () => time.millis(),
    after(millis, act) {
      if (millis === ATTEMPT_MILLIS) attempts += 1;
      else pauses.push(millis);
      return time.after(millis, act);
    },
  };
  const ends = new Set<string>();
  const warnings: string[] = [];
  const start = (synced = async (): Promise<void> => {}) => {
    const journal = openJournal(disk.on({ write: (change) => change(), later: () => turn() }));
    journal.onChange = () => journal.sync();
    const [end, clients] = [new AbortController(), new Clients(store)];
    const webhooks = new Webhooks({
      context: { journal, synced, clock, signal: end.signal },
      clients,
      find: (id) => (ends.has(id) ? JSON.stringify({ id, note: 'Zoë 💸' }) : undefined),
      warn: (client, reason) => warnings.push(`${client}: ${reason}`),
    });
    const kill = (): void => {
      end.abort();
      journal[Symbol.dispose]();
    };
    after(kill);
    return {
      clients,
      kill,
      webhooks,
      add: (name: string, webhook?: string) => clients.add({ name, keys: [], may: ['keygen'], webhook }),
      end({ accessKeyId }: Client, id: string): void {
        ends.add(id);
        webhooks.enqueue(accessKeyId, id, undefined);
      },
      owed: (): number => journal.table('webhooks', z.null()).keys().length,
    };
  };
  return { start, time, pauses, ends, warnings, attempts: () => attempts };
}

const verified = ({ webhook }: Client, { body, headers }: Post): unknown =>
  new Verifier(webhookSecretText(webhook!)).verify(body, headers);

test("a result is posted only once it is on disk, with a signature that only the client's own secret verifies", async () => {
  let store = (): void => {};
  const { start, attempts } = newDaemon();
  const daemon = start(() => new Promise((resolve) => (store = resolve)));
  const { url, posts, got } = await newReceiver();
  const [shop, other] = [daemon.add('shop', url), daemon.add('other', url)];
  daemon.end(daemon.add('without'), 'none');
  for (const _ of [1, 2]) daemon.end(shop, 'one');
  await settled();
  assert.deepEqual([attempts(), daemon.owed()], [0, 1]);
  store();
  await got(1);
  const [first] = posts as [Post];
  assert.deepEqual(verified(shop, first), { id: 'one', note: 'Zoë 💸' });
  assert.throws(() => verified(other, first), /No matching signature/);
  assert.deepEqual([first.path, first.headers['content-type']], ['/signed?token=hush', 'application/json']);
  await until(() => daemon.owed() === 0, 'the end of the delivery');
});

test('the old secret of a webhook signs too, until its time is over', async () => {
  const { start, time } = newDaemon();
  const { url, posts, got } = await newReceiver();
  const first = start();
  const shop = first.add('shop', url);
  first.end(shop, 'before');
  await got(1);
  await until(() => first.owed() === 0, 'the end of the delivery');
  const old = shop.webhook!;
  const secrets = [old, first.clients.rotateWebhook('shop', time.now(), 60_000)].map(webhookSecretText);
  const signers = ({ body, headers }: Post): boolean[] =>
    secrets.map((secret) => {
      const date = new Date(1_000 * Number(headers['webhook-timestamp']));
      const expected = new Verifier(secret).sign(headers['webhook-id']!, date, body);
      return headers['webhook-signature']!.split(' ').includes(expected);
    });
  first.end(shop, 'during');
  await got(2);
  assert.ok(new Verifier(secrets[0]!).verify(posts[1]!.body, posts[1]!.headers));
  await until(() => first.owed() === 0, 'the end of the delivery');
  first.kill();
  const second = start();
  second.end(shop, 'after a restart');
  await got(3);
  await until(() => second.owed() === 0, 'the end of the delivery');
  time.pass(60_000);
  second.end(shop, 'later');
  await got(4);
  assert.deepEqual(posts.map(signers), [
    [true, false],
    [true, true],
    [true, true],
    [false, true],
  ]);
  first.clients.finishRotation('shop');
  assert.deepEqual([old.secret.disposed, shop.webhook!.secret.disposed], [true, false]);
});

test("a payment's end survives a restart, and only the same attempt has the same id", async () => {
  const { start, time } = newDaemon();
  const { url, posts, got } = await newReceiver();
  const first = start(() => new Promise(never));
  const shop = first.add('shop', url);
  const payment = { id: 'invoice 1', from: '0xa', batch: 'a', state: 'paid', hash: '0xc' } as Payment;
  const context = { self: 'alice', clock: time, settings: { keepResultsMillis: 1e14 } };
  const report = ({ webhooks }: typeof first, ended: Payment): void =>
    postPaymentEnd(webhooks, context as never, ended, shop.accessKeyId);
  report(first, payment);
  first.kill();
  const second = start();
  await got(1);
  assert.deepEqual(verified(shop, posts[0]!), { event: 'payment', party: 'alice', payment });
  await until(() => second.owed() === 0, 'the end of the delivery');
  for (const ended of [payment, { ...payment, from: '0xb' }, { ...payment, batch: 'b' }])
    report(second, ended);
  await got(4);
  assert.equal(new Set(posts.map(({ headers }) => headers['webhook-id'])).size, 3);
});

test('a result is retried with growing pauses and the same id until it is accepted, even after a restart', async () => {
  const { start, time, pauses, warnings } = newDaemon();
  let status = 500;
  const { url, posts, got } = await newReceiver((post) => answers(status)(post));
  const first = start();
  const shop = first.add('shop', url);
  first.end(shop, 'one');
  for (let count = 1; count <= 3; count += 1) {
    await until(() => pauses.length === count, 'a pause');
    if (count < 3) time.pass(pauses.at(-1)!);
  }
  first.kill();
  time.pass(5_000);
  const second = start();
  await until(() => pauses.length === 4, 'a pause after the restart');
  assert.deepEqual(pauses, [1_000, 2_000, 4_000, 1_000]);
  assert.deepEqual(second.webhooks.problems, [
    '1 result is not delivered to the client shop yet: status 500',
  ]);
  status = 204;
  time.pass(1_000);
  await got(5);
  await until(() => second.owed() === 0, 'the end of the delivery');
  assert.deepEqual(second.webhooks.problems, []);
  for (const each of posts)
    assert.deepEqual([each.headers['webhook-id'], verified(shop, each)], ['one', verified(shop, posts[0]!)]);
  assert.equal(new Set(posts.map(({ headers }) => headers['webhook-timestamp'])).size, 5);
  assert.deepEqual(warnings, Array(2).fill('shop: status 500: the daemon tries again'));
});

test('results that a receiver refuses are kept, and do not delay the others', async () => {
  const { start } = newDaemon();
  const daemon = start();
  const { url, posts, got } = await newReceiver((post) =>
    answers(Number(post.headers['webhook-id']!.slice(0, 3)))(post),
  );
  const shop = daemon.add('shop', url);
  for (const [index, id] of ['500', '200-a', '400-a', '404-b', '400-c', '204-b'].entries()) {
    daemon.end(shop, id);
    await got(index + 1);
    await settled();
  }
  await until(() => daemon.owed() === 4, 'both deliveries');
  assert.equal(posts.length, 6);
});

test('delivery is abandoned after status 410, or when the result has expired', async () => {
  const { start, time, pauses, ends, warnings } = newDaemon();
  const daemon = start();
  daemon.end(daemon.add('gone', (await newReceiver(answers(410))).url), 'one');
  const down = await newReceiver(answers(503));
  daemon.end(daemon.add('down', down.url), 'two');
  await until(() => pauses.length === 1 && daemon.owed() === 1, 'both answers');
  ends.clear();
  time.pass(60_000);
  await until(() => daemon.owed() === 0, 'the end of the delivery');
  assert.equal(down.posts.length, 1);
  assert.ok(warnings.includes('gone: the end of one is given up: status 410'));
  assert.equal(warnings.at(-1), 'down: the end of two is given up: it has expired');
});

test('receivers that never respond get few connections, time out, and do not delay other clients', async () => {
  const { start, time, warnings } = newDaemon();
  const daemon = start();
  const [slow, quick] = [await newReceiver(never), await newReceiver()];
  for (let client = 0; client < 18; client += 1) {
    const added = daemon.add(`slow-${client}`, slow.url);
    for (let count = 0; count < 5; count += 1) daemon.end(added, `${client}-${count}`);
  }
  await slow.got(16 * 4 + 2);
  const shop = daemon.add('shop', quick.url);
  for (let count = 0; count < 10; count += 1) daemon.end(shop, `quick-${count}`);
  // Wait for the answers too. An attempt that is still under way would time out with the slow ones.
  await until(() => daemon.owed() === 18 * 5, 'the deliveries to the quick receiver');
  assert.deepEqual([quick.posts.length, slow.posts.length], [10, 66]);
  time.pass(ATTEMPT_MILLIS);
  await until(
    () => slow.posts.slice(0, 66).every(({ response }) => response.destroyed),
    'closed connections',
  );
  await until(() => warnings.length === 18, 'a failure at each client');
  await settled();
  time.pass(1_000);
  await slow.got(66 + 18);
});

test('a receiver that is down gets one attempt for each pause, and none before its Retry-After', async () => {
  const { start, time, pauses } = newDaemon();
  const daemon = start();
  let [status, headers]: [number, Record<string, string>] = [503, {}];
  const { url, posts, got } = await newReceiver(({ response }) => response.writeHead(status, headers).end());
  const shop = daemon.add('shop', url);
  for (let count = 0; count < 30; count += 1) daemon.end(shop, `end-${count}`);
  await until(() => pauses.length === 4, 'the answers to the first attempts');
  for (let round = 1; round <= 8; round += 1) {
    if (round === 8) [status, headers] = [429, { 'retry-after': '90' }];
    time.pass(pauses.at(-1)!);
    await until(() => pauses.length === 4 + round, 'a pause');
    assert.equal(posts.length, 4 + round);
  }
  assert.deepEqual(
    pauses.slice(3).map((millis) => millis / 1_000),
    [1, 2, 4, 8, 16, 32, 60, 60, 90],
  );
  status = 200;
  time.pass(89_000);
  daemon.end(shop, 'new');
  assert.equal(pauses.at(-1), 1_000);
  time.pass(1_000);
  await got(12 + 31);
});

test('nothing is posted for a removed client, not even to a later client with the same name', async () => {
  const { start, time, pauses, attempts } = newDaemon();
  const { url, posts, got } = await newReceiver((post) => posts.length === 1 && answers(500)(post));
  const first = start();
  const shop = first.add('shop', url);
  first.end(shop, 'repeated');
  await until(() => pauses.length === 1, 'a pause');
  first.end(shop, 'running');
  await got(2);
  first.clients.remove('shop');
  first.end(shop, 'late');
  first.add('shop', url);
  await until(() => posts[1]!.response.destroyed, 'a closed connection');
  time.pass(3_600_000);
  await settled();
  first.kill();
  assert.deepEqual([start().owed(), attempts(), posts.length], [0, 2, 2]);
});

const resultOf = (url: string, ca?: string) =>
  post(newWebhook(url, ca)!, { id: 'one', body: '{}' }, new TestClock(), new AbortController().signal);
const postTo = (url: string, ca?: string) =>
  resultOf(url, ca).then((result) => (typeof result === 'string' ? result : result.status));

test("Retry-After is read as seconds or as a date, and so is Discord's retry_after", async () => {
  const date = 'Sun, 06 Nov 1994 08:49:07 GMT';
  const cases: [string | undefined, string, number | undefined][] = [
    ['120', '', 120_000],
    ['Sun, 06 Nov 1994 08:49:37 GMT', '', 30_000],
    ['Sunday, 06-Nov-94 08:49:37 GMT', '', 30_000],
    ['Sun Nov  6 08:49:37 1994', '', 30_000],
    ['Sun, 06 Nov 1994 08:00:00 GMT', '', undefined],
    ['soon', 'null', undefined],
    [undefined, '{"retry_after": 6.5}', 6_500],
    ['1500', '{"retry_after": 1.5}', 1_500],
    [undefined, '{"retry_after": 1, "retry_after": 2}', undefined],
  ];
  const { url, posts } = await newReceiver(({ response }) => {
    const [header, body] = cases[posts.length - 1]!;
    response.writeHead(429, { date, ...(header && { 'retry-after': header }) }).end(body);
  });
  for (const [, body, retryAfterMillis] of cases)
    assert.deepEqual(await resultOf(url), { status: 429, retryAfterMillis, body });
});

test('does not follow a redirect, and cuts off an endless response', async () => {
  const elsewhere = await newReceiver();
  const moved = await newReceiver(({ response }) =>
    response.writeHead(307, { location: elsewhere.url }).end(),
  );
  assert.deepEqual([await postTo(moved.url), elsewhere.posts.length], [307, 0]);
  const endless = await newReceiver(({ response }) => response.write(Buffer.alloc(100_000)));
  assert.equal(await postTo(endless.url), 200);
  const interim = await newReceiver(({ response }) =>
    response.socket!.end('HTTP/1.1 102 Processing\r\n\r\n'.repeat(10_000)),
  );
  assert.equal(await postTo(interim.url), 'too long an answer');
  const upgrading = await newReceiver(({ response }) =>
    response.socket!.write('HTTP/1.1 101 Switching\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n'),
  );
  assert.notEqual(await postTo(upgrading.url), 200);
});

test('the answer after an interim status 100 counts', async () => {
  const { url } = await newReceiver(({ response }) => {
    response.writeContinue();
    response.writeHead(204).end();
  });
  assert.equal(await postTo(url), 204);
});

test("showing a webhook's secret leaves no copy in Node's shared buffer pool", () => {
  const webhook = newWebhook('https://shop.test/hook', undefined)!;
  using secret = webhook.secret;
  assertNotPooled(secret.bytes, () => webhookSecretText(webhook));
});

test("a webhook's secret is reloaded from the store, and wiped when its client is removed or the daemon stops", () => {
  using store = Keystore.inMemory('alice');
  const live = Secret.live;
  {
    using clients = new Clients(store);
    const add = (name: string) =>
      clients.add({ name, keys: [], may: ['keygen'], webhook: `http://${HOST}/` });
    const [shop, other] = [add('shop'), add('other')];
    clients.remove('other');
    assert.ok(other.webhook!.secret.disposed);
    using again = new Clients(store);
    assert.equal(
      webhookSecretText(again.withId(shop.accessKeyId)!.webhook!),
      webhookSecretText(shop.webhook!),
    );
  }
  assert.equal(Secret.live, live);
});

test('a TLS receiver needs a certificate for its host name from a trusted or configured CA', async () => {
  const [authority, other] = [await TestAuthority.create(), await TestAuthority.create()];
  const identity = await authority.issue(['localhost'], { ips: [HOST] });
  const { url, posts } = await newReceiver(undefined, identity);
  const misnamed = await newReceiver(undefined, await authority.issue(['shop.example']));
  for (const ca of [undefined, other.cert]) assert.match(String(await postTo(url, ca)), /UNABLE_TO|CERT/);
  assert.equal(await postTo(misnamed.url, authority.cert), 'ERR_TLS_CERT_ALTNAME_INVALID');
  assert.equal(posts.length, 0);
  assert.equal(await postTo(url, identity.cert + identity.key + authority.cert), 200);
  assert.doesNotMatch(newWebhook(url, identity.key + authority.cert)!.ca!, /PRIVATE/);
});

test('a webhook URL must use https, or http to a loopback address', () => {
  for (const url of [
    'https://shop.example/a?b',
    'http://localhost:1/',
    'http://127.0.0.2/',
    'http://[::1]:1/',
  ])
    assert.equal(newWebhook(url, undefined)!.url, url);
  for (const [url, ca, message] of [
    ['http://shop.example/', undefined, /without TLS/],
    ['http://127.0.0.1.shop.example/', undefined, /without TLS/],
    ['http://localhost@shop.example/', undefined, /without TLS/],
    ['https://shop:hush@shop.example/', undefined, /a user or a password/],
    ['shop.example/signed', undefined, /not a URL/],
    ['ftp://shop.example/', undefined, /not a URL/],
    ['', undefined, /not a URL/],
    ['https://shop.example/', 'a text', /not a certificate/],
    ['http://localhost/', 'a text', /no https URL/],
    [undefined, 'a text', /no https URL/],
  ] as const)
    assert.throws(() => newWebhook(url, ca), { code: 'USAGE', message });
});
