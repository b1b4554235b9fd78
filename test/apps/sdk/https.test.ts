// Tests the SDK's HTTPS transport with a mock server, which plays both the daemon and a proxy in front of it.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { after, before, test } from 'node:test';
import { MAX_UNREACHABLE_MILLIS } from '#src/apps/endpoints/poll.js';
import { connect, type HttpsAddress, type Key } from '#src/apps/sdk/connect.js';
import { freePort } from '../../signer/network/node.js';
import { TestAuthority } from '../../support/network/certs.js';

type Reply = (response: ServerResponse) => void;
const reply =
  (status: number, body: string, headers: Record<string, string> = {}): Reply =>
  (response) =>
    response.writeHead(status, headers).end(body);
const json = (status: number, value: unknown) => reply(status, JSON.stringify(value));
const page = (status: number) => reply(status, '<html>Sorry</html>', { 'content-type': 'text/html' });
const hangUp: Reply = (response) => response.destroy();
const cutOff: Reply = (response) =>
  response.writeHead(200, { 'content-length': '99' }).write('{"sig', () => response.destroy());

const facts = { keyId: '0'.repeat(32), curve: 'P-256', publicKey: `04${'11'.repeat(64)}`, pem: '', later: 1 };
const signed = json(200, {
  signatures: [{ r: '1'.padStart(64, '0'), s: '2'.padStart(64, '0'), recovery: 0 }],
});
const open = json(202, { request: 'abc', state: 'waiting' });

let server: Server;
let address: HttpsAddress;
/** The replies that the server will send, in order, and the paths that were requested from it. */
let replies: Reply[] = [];
let paths: string[] = [];

function serve(...next: Reply[]): void {
  [replies, paths] = [next, []];
}

before(async () => {
  const authority = await TestAuthority.create();
  server = createServer(await authority.issue([], { ips: ['127.0.0.1'] }), (request, response) => {
    paths.push(request.url!);
    request.resume().once('end', () => (replies.shift() ?? hangUp)(response));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  address = { url, accessKeyId: 'ID', secretAccessKey: 'secret', ca: authority.cert };
});
after(() => server.close().closeAllConnections());

async function keyAt(changes: Partial<HttpsAddress> = {}): Promise<Key> {
  return await (await connect({ ...address, ...changes })).key();
}

/** Signs a message against a server that sends these replies. */
async function signWith(next: readonly Reply[], signal?: AbortSignal): Promise<bigint> {
  serve(json(200, facts), ...next);
  return (await (await keyAt()).sign({ message: 'hello' }, { signal })).s;
}

test('keeps the path prefix of the URL', async () => {
  for (const [end, prefix] of [
    ['', ''],
    ['/', ''],
    ['/v1/', ''],
    ['/a/mpc', '/a/mpc'],
    ['/mpc/', '/mpc'],
  ]) {
    serve(json(200, facts), open, signed);
    await (await keyAt({ url: address.url + end })).sign({ message: 'hello' });
    const expected = ['/v1/public-key', '/v1/sign', '/v1/requests/abc?wait=30'];
    assert.deepEqual(
      paths,
      expected.map((path) => prefix + path),
    );
  }
});

test('throws an MpcError for a response that cannot come from a daemon', async () => {
  const cases: readonly (readonly [Reply, RegExp])[] = [
    [page(502), /status 502, text\/html/],
    [page(200), /status 200, text\/html/],
    [reply(200, ''), /status 200, no content type/],
    [reply(200, '{"signatures":['), /not that of a daemon/],
    [json(200, null), /not that of a daemon/],
    [json(200, { ok: true }), /not that of a daemon/],
    [json(200, { signatures: [] }), /not that of a daemon/],
    [json(200, { signatures: [{ r: 'x', s: 'y', recovery: 0 }] }), /not that of a daemon/],
    [json(202, { request: '../keys' }), /status 202/],
    [json(403, { message: 'Forbidden' }), /status 403/],
    [json(404, { code: 'NotFound', message: 'no route' }), /status 404/],
    [json(200, { ...facts, pem: 'x'.repeat(1024 * 1024) }), /not that of a daemon/],
    [reply(307, '', { location: '/login' }), /redirects to \/login/],
    [cutOff, /no answer from/],
    [hangUp, /no answer from/],
  ];
  for (const [strange, message] of cases) {
    const error = { name: 'MpcError', code: 'UNREACHABLE', message, hint: /./ };
    await assert.rejects(signWith([strange]), error);
    serve(strange);
    await assert.rejects(keyAt(), error);
  }
});

test("the daemon's own error keeps its code, hint and culprits, and ends the wait", async () => {
  const error = { code: 'UNREACHABLE', message: 'bob is away', hint: 'start it', culprits: ['bob'] };
  const failed = json(503, { ...error, state: 'failed' });
  await assert.rejects(signWith([open, failed, signed]), { name: 'MpcError', ...error });
  await assert.rejects(signWith([json(200, { event: 'result' })]), { code: 'UNDECIDED' });
});

test('waiting for approvals survives proxy failures, but only for a limited time', async (context) => {
  assert.equal(
    await signWith([open, page(504), cutOff, open, page(502), open, page(502), open, page(502), signed]),
    2n,
  );
  assert.equal(paths.at(-1), '/v1/requests/abc?wait=5');
  const tooLate: Reply = (response) => {
    const later = performance.now() + MAX_UNREACHABLE_MILLIS;
    context.mock.method(performance, 'now', () => later);
    page(502)(response);
  };
  await assert.rejects(signWith([open, page(502), tooLate, signed]), {
    code: 'UNREACHABLE',
    message: /request abc may still be signed: .*status 502/,
  });
});

test('waiting for a durable request survives a busy daemon, and stops when the request ends', async () => {
  const error = { code: 'UNREACHABLE', message: 'too many' };
  assert.equal(await signWith([open, json(503, error), signed]), 2n);
  await assert.rejects(signWith([open, json(503, { ...error, state: 'failed' }), signed]), error);
});

test('listing requests fetches all pages', async () => {
  const listed = (id: string) => ({ id, state: 'done', operation: 'sign', summary: '', since: '' });
  serve(json(200, { requests: [listed('a')], more: true }), json(200, { requests: [listed('b')] }));
  const requests = await (await connect(address)).requests();
  assert.deepEqual(
    requests.map(({ id }) => id),
    ['a', 'b'],
  );
});

test('retries on a new connection if the server has closed a keep-alive connection', async () => {
  assert.equal(await signWith([hangUp, signed]), 2n);
});

test('aborting the signal ends the wait with the abort reason', async () => {
  const controller = new AbortController();
  const reason = new Error('enough');
  await assert.rejects(signWith([open, () => controller.abort(reason)], controller.signal), reason);
});

test('a connection error names its cause, and contains no password', async () => {
  const url = `https://user:password@127.0.0.1:${await freePort()}`;
  await assert.rejects(keyAt({ url }), {
    code: 'UNREACHABLE',
    message: /^no answer from https:\/\/127.*ECONNREFUSED/,
  });
  await assert.rejects(keyAt({ ca: undefined }), { code: 'UNREACHABLE', message: /certificate/ });
});

test('refuses an invalid address immediately', async () => {
  const cases: readonly (readonly [unknown, RegExp])[] = [
    [undefined, /not an object/],
    ['control.sock', /not an object/],
    [{ sockett: 'control.sock' }, /url/],
    [{ socket: 5 }, /not a path/],
    [{ ...address, url: 'localhost:8443' }, /https:\/\//],
    [{ ...address, url: 'http://localhost' }, /https:\/\//],
    [{ ...address, url: 'http://127.0.0.1' }, /https:\/\//],
    [{ url: 'http://localhost', secret: 'ID.secret' }, /https:\/\//],
    [{ url: 'http://127.0.0.1' }, /^secret is missing/],
    [{ url: address.url, secret: undefined }, /^secret is missing/],
    [{ url: address.url, secret: 'without-its-id' }, /ID\.SECRET/],
    [{ ...address, accessKeyId: undefined }, /accessKeyId is missing/],
    [{ ...address, secretAccessKey: 'two\nlines' }, /^secretAccessKey is missing, or has invalid characters/],
  ];
  for (const [invalid, message] of cases)
    await assert.rejects(connect(invalid as never), { name: 'MpcError', code: 'USAGE', message });
});
