// Tests the monitoring endpoint on a loopback address: which requests it answers, and its limit on idle
// connections. Monitoring over TLS is covered by the tests that run daemons as processes.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import type { HttpServer } from '#src/apps/endpoints/http/http-server.js';
import { type MonitorOptions, serveMonitor } from '#src/apps/endpoints/http/monitor.js';
import { hasToken, readToken } from '#src/apps/endpoints/http/token.js';
import { freePort, HOST } from '../../signer/network/node.js';

const pages: MonitorOptions['pages'] = {
  '/healthz': () => ({ status: 503, contentType: 'application/json', body: '{"ü":1}' }),
  '/metrics': async () => ({ status: 200, contentType: 'text/plain; version=0.0.4', body: 'up 1\n' }),
  '/faulty': async () => {
    throw new Error('a secret');
  },
};
const failures: Error[] = [];
let port: number;
let server: HttpServer;

const serve = () =>
  serveMonitor({
    address: { host: HOST, port, address: `${HOST}:${port}` },
    token: () => undefined,
    pages,
    failed: (error) => void failures.push(error),
  });

before(async () => {
  port = await freePort();
  server = await serve();
});
after(() => server.close());

interface Answer {
  readonly status: number;
  readonly type: string | undefined;
  readonly body: string;
}

const ask = (path: string, host = 'localhost', method = 'GET') =>
  new Promise<Answer>((resolve, reject) => {
    request({ host: HOST, port, path, method, headers: { host }, agent: false }, async (response) => {
      const body = (await response.toArray()).join('');
      resolve({ status: response.statusCode!, type: response.headers['content-type'], body });
    })
      .on('error', reject)
      .end();
  });

test("returns a page's status, content type and body unchanged", async () => {
  assert.deepEqual(await ask('/healthz'), { status: 503, type: 'application/json', body: '{"ü":1}' });
  const metrics = { status: 200, type: 'text/plain; version=0.0.4', body: 'up 1\n' };
  assert.deepEqual(await ask('/metrics?x=1'), metrics);
});

test('rejects a request whose Host header is not this machine', async () => {
  for (const host of ['localhost', 'LOCALHOST:1', '127.0.0.1:9464', '[::1]', '[::1]:65535'])
    assert.equal((await ask('/metrics', host)).status, 200, host);
  for (const host of ['evil.example', 'localhost.evil.example', 'evil.example:127', '127.0.0.2'])
    assert.equal((await ask('/metrics', host)).status, 403, host);
});

test('responds with 404 to any other path or method', async () => {
  for (const path of ['/', '/metrics/', '/constructor', '/__proto__'])
    assert.equal((await ask(path)).status, 404, path);
  for (const method of ['POST', 'PUT', 'DELETE'])
    assert.equal((await ask('/metrics', undefined, method)).status, 404, method);
});

test('the reason why a page failed goes only to the log', async () => {
  const { status, body } = await ask('/faulty');
  assert.deepEqual([status, body], [500, 'the monitor has failed; the log of the daemon says more\n']);
  assert.deepEqual(failures, [new Error('a secret')]);
});

test('an address in use is an error that names the setting', async () => {
  await assert.rejects(serve(), { code: 'PORT', message: /EADDRINUSE/, hint: /`monitor`/ });
});

test('idle connections evict each other, and do not lock out a monitor', async () => {
  const idle = Array.from({ length: 80 }, () => connect(port, HOST).on('error', () => {}));
  await Promise.race(idle.map((socket) => once(socket, 'close')));
  assert.equal((await ask('/metrics')).status, 200);
  for (const socket of idle) socket.destroy();
});

test('a token must be long, and must be in a file that no other user can read', (context) => {
  const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-token-'));
  context.after(() => rmSync(folder, { recursive: true }));
  const path = join(folder, 'token');
  const hint = /openssl rand -hex 32 > /;
  assert.throws(() => readToken(path), { code: 'FILE', message: /does not exist$/, hint });
  for (const text of ['', '\n', 'x'.repeat(15), `${'x'.repeat(16)} y`, `${'x'.repeat(16)}\ny`]) {
    writeFileSync(path, text, { mode: 0o600 });
    assert.throws(() => readToken(path), { code: 'FILE', message: /does not hold a token/, hint }, text);
  }
  const text = 'abcDEF0123456789-._~+/==';
  writeFileSync(path, `${text}\n`);
  const token = readToken(path);
  for (const scheme of ['Bearer', 'bearer'])
    assert.ok(hasToken({ authorization: `${scheme} ${text}` }, token));
  for (const authorization of [undefined, '', 'Bearer', 'Bearer ', text, `Bearer ${text}=`, `Basic ${text}`])
    assert.ok(!hasToken({ ...(authorization !== undefined && { authorization }) }, token), authorization);
  chmodSync(path, 0o640);
  assert.throws(() => readToken(path), { code: 'FILE', message: /is open to other users$/ });
});
