// Tests that unauthenticated clients and other websites can neither use nor disrupt a daemon's console.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { type IncomingMessage, request } from 'node:http';
import { get } from 'node:https';
import { connect } from 'node:net';
import { join } from 'node:path';
import { before, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { freePort, HOST } from '../../../signer/network/node.js';
import { DaemonProcesses } from '../../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../../support/processes/cluster-folder.js';
import { until } from '../../../support/until.js';

const makeFolder = clusterFolders();
let daemons: DaemonProcesses;
let port: number;

before(async () => {
  const { cwd } = await makeFolder('console', ['alice', 'bob']);
  port = await freePort();
  daemons = await DaemonProcesses.prepare(cwd, ['alice', 'bob'], () => ({
    console: { address: `${HOST}:${port}` },
  }));
  await daemons.start('alice');
});

interface HttpRequestOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: object | string;
}

interface HttpResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly body: string;
}

/** Sends an HTTP request as the console's page would. `headers` adds or overrides headers. */
function ask(
  path: string,
  { method = 'GET', headers, body }: HttpRequestOptions = {},
): Promise<HttpResponse> {
  const options = { host: HOST, port, path, method, headers: { host: `localhost:${port}`, ...headers } };
  return new Promise((resolve, reject) => {
    request(options, async (response) => {
      const text = (await response.toArray()).join('');
      resolve({ status: response.statusCode!, headers: response.headers, body: text });
    })
      .on('error', reject)
      .end(typeof body === 'object' ? JSON.stringify(body) : body);
  });
}

/** Creates a sign-in link, and returns its secret. */
async function newLink(): Promise<string> {
  const { link } = await daemons.call('alice', 'console', {});
  const [, origin, secret] = /^(.+)\/#([\w-]{43})$/.exec(link)!;
  assert.equal(origin, `http://localhost:${port}`);
  return secret!;
}

const signIn = (link: string) => ask('/session', { method: 'POST', body: { link } });

async function newSession(): Promise<Readonly<Record<string, string>>> {
  const { body } = await signIn(await newLink());
  return { authorization: `Bearer ${JSON.parse(body).session}` };
}

test("the daemon's state needs a session, and a session alone cannot run commands", async () => {
  for (const headers of [{}, { authorization: 'Bearer' }, { authorization: `Bearer ${'A'.repeat(43)}` }])
    assert.equal((await ask('/state?seen=0', { headers })).status, 403);
  const headers = await newSession();
  const { status, body } = await ask('/state?seen=0&unknown=1', { headers });
  assert.match(body, /"keygen":"make a key"/);
  assert.equal(status, 200);
  assert.equal(JSON.parse(body).state.status.party, 'alice');
  for (const command of ['sign', 'keygen', 'approve', 'reject', 'add-client', 'console', 'session2'])
    assert.match((await ask(`/${command}`, { method: 'POST', headers, body: {} })).body, /no such command/);
});

test('searching the history requires a session', async () => {
  for (const path of ['/history', `/history/${'0'.repeat(64)}`])
    assert.equal((await ask(path, {})).status, 403);
  const headers = await newSession();
  const { body } = await ask('/history?state=expired&limit=5', { headers });
  assert.deepEqual(JSON.parse(body), {
    event: 'history',
    party: 'alice',
    requests: [],
    more: false,
    warnings: [],
  });
  assert.match((await ask('/history?since=soon', { headers })).body, /which is no time/);
  assert.match((await ask(`/history/${'0'.repeat(64)}`, { headers })).body, /does not keep the messages/);
});

test('sign-in with a passkey is refused unless the settings enable it', async () => {
  assert.equal((await ask('/sign-in')).body, '{"signIn":false}');
  for (const path of ['/sign-in-challenge', '/sign-in']) {
    const { status, body } = await ask(path, { method: 'POST', body: { person: 'ann' } });
    assert.deepEqual([status, /lets nobody sign in/.test(body)], [403, true]);
  }
});

test('rejects a body with a duplicate field', async () => {
  const { status, body } = await ask('/session', { method: 'POST', body: '{"link":"a","link":"b"}' });
  assert.deepEqual([status, JSON.parse(body).message], [400, 'the body: the field link appears twice']);
});

test('a link opens one session, which ends when the link is used again', async () => {
  const link = await newLink();
  const { session } = JSON.parse((await signIn(link)).body);
  const headers = { authorization: `Bearer ${session}` };
  assert.equal((await ask('/state?seen=0', { headers })).status, 200);
  const again = await signIn(link);
  assert.equal(again.status, 403);
  assert.match(again.body, /has used this link before/);
  assert.equal((await ask('/state?seen=0', { headers })).status, 403);
  assert.equal((await signIn('A'.repeat(43))).status, 403);
});

test('rejects a wrong Host header (DNS rebinding), even for the static page', async () => {
  const session = await newSession();
  for (const host of [`rebound.example:${port}`, `${HOST}:${port}`, 'localhost', `localhost:${port + 1}`])
    for (const path of ['/', '/page/main.js', '/state?seen=0']) {
      const { status, body } = await ask(path, { headers: { ...session, host } });
      assert.equal(status, 403, `${host}${path}`);
      assert.match(body, /the console is at http:\/\/localhost:/);
    }
});

test('rejects calls from another origin, including another port of this machine', async () => {
  const session = await newSession();
  const link = await newLink();
  for (const origin of ['https://example.com', `http://localhost:${port + 1}`, 'null']) {
    const headers = { ...session, origin };
    assert.equal((await ask('/state?seen=0', { headers })).status, 403, origin);
    assert.equal((await ask('/session', { method: 'POST', headers, body: { link } })).status, 403, origin);
    // The CORS preflight that a browser sends before a call with an `Authorization` header.
    const preflight = await ask('/state', { method: 'OPTIONS', headers: { origin } });
    assert.equal(preflight.status, 403);
    assert.ok(!Object.keys(preflight.headers).some((name) => name.startsWith('access-control-')));
  }
  assert.equal((await signIn(link)).status, 200, 'the link was not used up');
});

test('no response sets a cookie, and every response has a strict content security policy', async () => {
  const headers = await newSession();
  for (const path of ['/', '/style.css', '/page/main.js', '/state?seen=0', '/nothing']) {
    const answer = await ask(path, { headers });
    assert.equal(answer.headers['set-cookie'], undefined, path);
    const policy = String(answer.headers['content-security-policy']);
    assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self';/, path);
    assert.match(policy, /frame-ancestors 'none'.*require-trusted-types-for 'script'/, path);
    assert.doesNotMatch(policy, /unsafe|\*|https?:/);
  }
});

test('rejects an oversized body before reading it', async () => {
  const body = { link: 'A'.repeat(100_000) };
  assert.match((await ask('/session', { method: 'POST', body })).body, /too long/);
});

test('thousands of slow connections do not lock users out', async () => {
  const headers = await newSession();
  const sockets = Array.from({ length: 3_000 }, () => connect(port, HOST));
  const closed = sockets.map(
    (socket) =>
      new Promise((resolve) =>
        socket
          .resume()
          .on('error', () => {})
          .once('close', resolve),
      ),
  );
  // No connection ever completes its HTTP headers.
  for (const socket of sockets) socket.write('GET / HTTP/1.1\r\nHost: ');
  assert.equal((await daemons.status('alice')).party, 'alice', 'the daemon goes on');
  assert.equal((await ask('/state?seen=0', { headers })).status, 200, 'a person sees the console');
  await Promise.all(closed);
});

test('serves HTTPS, and reloads the certificate on SIGHUP', async () => {
  const { cwd } = daemons;
  const securePort = await freePort();
  const state = daemons.stateOf('bob');
  /** Gives the console the certificate of `party`. */
  const certify = (party: string): string => {
    for (const [file, mode] of [
      ['cert', 0o644],
      ['key', 0o600],
    ] as const) {
      const pem = readFileSync(join(cwd, 'certs', `${party}-${file}.pem`));
      writeFileSync(join(state, `console-${file}.pem`), pem, { mode });
    }
    return new X509Certificate(readFileSync(join(cwd, 'certs', `${party}-cert.pem`))).fingerprint256;
  };
  const first = certify('alice');
  const console = { address: `${HOST}:${securePort}`, cert: 'console-cert.pem', key: 'console-key.pem' };
  daemons.configure('bob', { console });
  chmodSync(join(state, 'console-key.pem'), 0o644);
  assert.match((await daemons.run('bob', 'serve')).stderr, /console-key.pem is open to other users/);
  chmodSync(join(state, 'console-key.pem'), 0o600);
  await daemons.start('bob');
  const { link } = await daemons.call('bob', 'console', {});
  assert.ok(link.startsWith(`https://localhost:${securePort}/#`));

  const ca = readFileSync(join(cwd, 'certs', 'rootCA.pem'));
  const certificate = async (): Promise<string> => {
    const request = get({ host: 'localhost', port: securePort, path: '/', ca, agent: false });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    response.resume();
    assert.equal(response.statusCode, 200);
    return (response.socket as TLSSocket).getPeerCertificate().fingerprint256;
  };
  assert.equal(await certificate(), first);
  const second = certify('bob');
  daemons.at('bob').child.kill('SIGHUP');
  await until(async () => (await certificate()) === second, 'the new certificate is in use');

  // A certificate that does not match the key makes the whole reload fail, so the approval mode is not
  // changed either.
  writeFileSync(join(state, 'console-cert.pem'), readFileSync(join(cwd, 'certs', 'alice-cert.pem')));
  daemons.configure('bob', { console, approval: 'auto' });
  daemons.at('bob').child.kill('SIGHUP');
  await daemons.at('bob').prints(/"event":"reloaded".*"reason":".*are not a certificate and its key/);
  assert.equal((await daemons.status('bob')).approval, 'manual');
  assert.equal(await certificate(), second);
});

test('closing a page during a long poll is not logged as an error', async () => {
  const headers = await newSession();
  const { change } = JSON.parse((await ask('/state?seen=0', { headers })).body);
  const options = { host: HOST, port, path: `/state?seen=${change}`, agent: false };
  const waiting = request({ ...options, headers: { host: `localhost:${port}`, ...headers } }).end();
  waiting.on('error', () => {});
  await once(waiting, 'finish');
  // Once a later HTTP request is answered, the daemon must also have handled the events before it.
  await ask('/state?seen=0', { headers });
  waiting.destroy();
  await ask('/state?seen=0', { headers });
  const { stderr } = await daemons.stop('alice');
  assert.doesNotMatch(stderr, /"msg":"console"/);
});
