// Tests the HTTPS endpoint: the resources that clients and unauthenticated connections can use, and the
// handling of replayed requests.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, request } from 'node:https';
import { connect as connectTcp } from 'node:net';
import { after, before, test } from 'node:test';
import { connect } from 'node:tls';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import { type ApiLimits, serveApplications } from '#src/apps/endpoints/http/server.js';
import { connect as connectSdk } from '#src/apps/sdk/connect.js';
import { assembleService } from '#src/apps/serve/assemble-service.js';
import { toHex } from '#src/core/bytes.js';
import { OPERATION_NAMES } from '#src/policy/operations.js';
import { COMMANDS, type Status } from '#src/signer/api/schemas.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { type Client, Clients, secretText } from '#src/signer/service/clients/clients.js';
import { isForClients } from '#src/signer/service/clients/permissions.js';
import { freePort, HOST } from '../../signer/network/node.js';
import {
  always,
  DaemonsWithKey,
  hasRequests,
  type TestDaemon,
  undecided,
} from '../../support/daemons/daemons.js';
import { type Credentials, TestAuthority } from '../../support/network/certs.js';
import { AUDIENCE, CLAIMS, MockIssuer } from '../../support/network/oidc-issuer.js';
import { mismatchOf } from '../../support/network/openapi.js';

const TIMEOUT = { timeout: 60_000 };
const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());
let alice: TestDaemon;
let bob: TestDaemon;
let ca: string;
let identity: Credentials;
/** Bob leaves all requests from the client `patient` undecided, and approves all requests from `shop`. */
let patient: Client;
let shop: Client;

before(async () => {
  const { daemons, sharing } = await shared.make();
  bob = await daemons.start('bob', {
    approval: (asked, signal) => (asked.client === 'patient' ? undecided : always)(asked, signal),
  });
  alice = await daemons.start('alice', { resumes: true });
  const keys = [toHex(sharing.keyId)];
  patient = alice.clients.add({ name: 'patient', keys, may: ['sign'] });
  shop = alice.clients.add({ name: 'shop', keys, may: ['sign', 'refresh'] });
  const authority = await TestAuthority.create();
  ca = authority.cert;
  identity = await authority.issue(['localhost']);
});

/** Starts alice's HTTPS endpoint and returns its port. */
async function serve(limits: Partial<ApiLimits> = {}): Promise<number> {
  const port = await freePort();
  const server = await serveApplications({
    address: { host: HOST, port, address: `${HOST}:${port}`, tls: true },
    identity,
    context: assembleService({
      ...alice,
      approvals: new ManualApprovals(),
      status: async () => ({ event: 'status', party: 'alice' }) as Status,
    }),
    version: '0.0.0',
    log: () => {},
    failed: (error) => assert.fail(error),
    limits,
  });
  after(() => server.close());
  return port;
}

interface Answer {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
}

interface Sent {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** An array is sent in chunks, without a Content-Length header. */
  readonly body?: string | readonly string[];
}

const call = (port: number, path: string, { method = 'POST', headers = {}, body = '' }: Sent) =>
  new Promise<Answer>((resolve, reject) => {
    const options = { method, ca, host: HOST, servername: 'localhost', port, path, headers, agent: false };
    const asking = request(options, async (response) => {
      const text = (await response.toArray()).join('');
      resolve({ status: response.statusCode!, body: JSON.parse(text) });
    }).on('error', reject);
    if (typeof body === 'string') asking.end(body);
    else {
      for (const part of body) asking.write(part);
      asking.end();
    }
  });

const bearer = (client: Client) => ({
  authorization: `Bearer ${client.accessKeyId}.${secretText(client.secret!)}`,
});

const callKms = (port: number, client: Client, command: string, params: object) =>
  call(port, '/', {
    headers: { ...bearer(client), 'x-amz-target': `TrentService.${command}` },
    body: JSON.stringify(params),
  });

const paramsOf = (message: string): string =>
  JSON.stringify({ items: [{ message: Buffer.from(message).toString('base64') }] });

test('rejects an unauthenticated request before its body arrives', TIMEOUT, async () => {
  const port = await serve();
  const wrong = { authorization: `Bearer ${shop.accessKeyId}.${'x'.repeat(40)}` };
  for (const headers of [{}, wrong]) {
    const socket = connect({ host: HOST, port, ca, servername: 'localhost' });
    const lines = Object.entries({ host: 'localhost', 'content-length': '1000000', ...headers });
    socket.write(`POST /v1/sign HTTP/1.1\r\n${lines.map((line) => `${line.join(': ')}\r\n`).join('')}\r\n`);
    const [answer] = await once(socket, 'data');
    assert.match(String(answer), /^HTTP\/1.1 401 /);
    socket.destroy();
  }
});

test('closes idle connections, which cannot lock out a client', TIMEOUT, async () => {
  const port = await serve({ unauthenticated: 4, unauthenticatedMillis: 1_000 });
  const ends = Array.from({ length: 20 }, async (_, i) => {
    const socket =
      i % 2 === 0 ? connectTcp(port, HOST) : connect({ host: HOST, port, ca, servername: 'localhost' });
    socket.on('error', () => {});
    await once(socket, 'close');
  });
  const { status } = await call(port, '/v1/keys', { method: 'GET', headers: bearer(shop) });
  assert.equal(status, 200);
  await Promise.all(ends);
});

test('a client with many waiting requests does not block other clients', TIMEOUT, async () => {
  const port = await serve({ ofClient: 2 });
  const headers = bearer(patient);
  const { Keys } = (await callKms(port, patient, 'ListKeys', {})).body as { Keys: [{ KeyId: string }] };
  const params = { ...Keys[0], Message: 'eA==', SigningAlgorithm: 'ECDSA_SHA_256' };
  const waiting = [
    call(port, '/v1/sign', { headers, body: paramsOf('1') }),
    callKms(port, patient, 'Sign', params),
  ];
  await hasRequests(bob, 2);
  assert.equal((await call(port, '/v1/sign', { headers, body: paramsOf('3') })).status, 503);
  const signed = await call(port, '/v1/sign', { headers: bearer(shop), body: paramsOf('4') });
  assert.equal(signed.status, 200);
  // AWS clients retry after this error, and then get the result of the same request.
  const [own, kms] = await Promise.all(waiting);
  assert.deepEqual([own?.status, kms?.status, kms?.body.__type], [202, 503, 'DependencyTimeoutException']);
  // The client's quota is free again.
  assert.equal((await call(port, '/v1/keys', { method: 'GET', headers })).status, 200);
});

test('removing a client ends its requests', TIMEOUT, async () => {
  const port = await serve();
  const keys = patient.keys.map(toHex);
  alice.clients.remove('patient');
  await hasRequests(bob, 0);
  patient = alice.clients.add({ name: 'patient', keys, may: ['sign'] });
  const waiting = call(port, '/v1/sign', { headers: bearer(patient), body: paramsOf('5') });
  await hasRequests(bob, 1);
  alice.clients.remove('patient');
  assert.equal((await waiting).status, 403);
  await hasRequests(bob, 0);
});

test('a body may arrive in chunks of any size, up to a total limit', TIMEOUT, async () => {
  const port = await serve();
  const headers = bearer(shop);
  const signed = await call(port, '/v1/sign', { headers, body: [...paramsOf('hello')] });
  assert.equal(signed.status, 200);
  const long = Array.from({ length: 20 }, () => 'x'.repeat(100_000));
  assert.equal((await call(port, '/v1/sign', { headers, body: long })).status, 413);
  // A signed request has a lower limit, because its sender is not authenticated until the whole body has been
  // read.
  const claimed = { authorization: `AWS4-HMAC-SHA256 Credential=${shop.accessKeyId}/` };
  assert.equal((await call(port, '/v1/sign', { headers: claimed, body: long.slice(0, 2) })).status, 413);
  const deep = `{"items":[],"x":${'['.repeat(700_000)}${']'.repeat(700_000)}}`;
  assert.equal((await call(port, '/v1/sign', { headers, body: deep })).status, 400);
});

test("limits the total size of a client's bodies in progress", TIMEOUT, async () => {
  const port = await serve({ bytes: 2_000 });
  const listKeys = async (bytes: number) =>
    (await call(port, '/v1/keys', { headers: bearer(shop), body: '{}'.padEnd(bytes) })).status;
  assert.deepEqual([await listKeys(1_001), await listKeys(1_000), await listKeys(1_000)], [503, 200, 200]);
});

test('rejects a body with a duplicate field', TIMEOUT, async () => {
  const port = await serve();
  const body = '{"items":[{"message":"eA==","message":"eQ=="}]}';
  const message = 'the body: the field items[0].message appears twice';
  const own = await call(port, '/v1/sign', { headers: bearer(shop), body });
  assert.deepEqual([own.status, own.body.message], [400, message]);
  const headers = { ...bearer(shop), 'x-amz-target': 'TrentService.ListKeys' };
  const kms = await call(port, '/', { headers, body });
  assert.deepEqual([kms.status, kms.body.__type], [400, 'ValidationException']);
  assert.ok(String(kms.body.message).startsWith(message));
});

test('an old secret works in every way of authentication, until its time is over', TIMEOUT, async () => {
  const port = await serve();
  const { clients, context } = alice;
  const client = clients.add({ name: 'rotated', keys: [], may: ['keygen'] });
  const { accessKeyId } = client;
  const secrets = [secretText(client.secret!)];
  const HOUR = 3_600_000;
  /** Rotates the secret as if that had happened `ago` milliseconds earlier. */
  const rotate = (keep: number, ago = 0) =>
    secrets.push(
      secretText(clients.rotate('rotated', new Date(context.clock.now().getTime() - ago), keep).secret!),
    );
  async function isAccepted(secretAccessKey: string): Promise<boolean> {
    const signer = new SignatureV4({
      credentials: { accessKeyId, secretAccessKey },
      region: 'x',
      service: 'kms',
      sha256: Sha256,
    });
    const headers = { host: `localhost:${port}` };
    const signed = await signer.sign({
      method: 'GET',
      protocol: 'https:',
      hostname: 'localhost',
      path: '/v1/keys',
      headers,
    });
    const answers = await Promise.all([
      call(port, '/v1/keys', { method: 'GET', headers: signed.headers }),
      call(port, '/v1/keys', {
        method: 'GET',
        headers: { authorization: `Bearer ${accessKeyId}.${secretAccessKey}` },
      }),
      call(port, '/v1/ethereum/1', { headers: { authorization: `Basic ${btoa(`x:${secretAccessKey}`)}` } }),
    ]);
    const [first, ...others] = answers.map(({ status }) => status !== 401);
    assert.deepEqual(others, [first, first]);
    return first!;
  }
  const accepted = () => Promise.all(secrets.map(isAccepted));

  // The first secret has expired, and the second rotation, made while it was valid, has not extended it.
  rotate(HOUR, 2 * HOUR);
  rotate(3 * HOUR, 1.5 * HOUR);
  assert.deepEqual(await accepted(), [false, true, true]);
  rotate(HOUR);
  assert.deepEqual(await accepted(), [false, true, true, true]);
  using restarted = new Clients(context.store);
  assert.equal(restarted.withSecret(secrets[1]!, context.clock.now())?.name, 'rotated');
  assert.ok(restarted.describe(context.clock.now()).at(-1)!.oldSecretUntil);
  rotate(0);
  assert.deepEqual(await accepted(), [false, false, false, false, true]);
  secrets.splice(0, 4);
  for (const _ of [1, 2, 3, 4]) rotate(HOUR);
  assert.throws(() => rotate(HOUR), { code: 'USAGE', hint: /finish-rotation/ });
  clients.finishRotation('rotated');
  assert.deepEqual(await accepted(), [false, false, false, false, true]);
});

test('a signed request is executed only once', TIMEOUT, async () => {
  const port = await serve();
  const credentials = { accessKeyId: shop.accessKeyId, secretAccessKey: secretText(shop.secret!) };
  const signer = new SignatureV4({ credentials, region: 'x', service: 'kms', sha256: Sha256 });
  const signed = async (path: string, body: string, signingDate = new Date()) => {
    const headers = { host: `localhost:${port}` };
    const message = { method: 'POST', protocol: 'https:', hostname: 'localhost', path, headers, body };
    return { headers: (await signer.sign(message, { signingDate })).headers, body };
  };
  const before = await signed('/v1/refresh', '{}', new Date(Date.now() - 60_000));
  assert.equal((await call(port, '/v1/refresh', before)).status, 401);
  const refresh = await signed('/v1/refresh', '{}', new Date(Date.now() + 1_000));
  const refreshed = await call(port, '/v1/refresh', refresh);
  assert.equal(refreshed.body.epoch, 1, JSON.stringify(refreshed));
  assert.equal((await call(port, '/v1/refresh', refresh)).status, 401);
  assert.equal((await call(port, '//', refresh)).status, 401);
  // A replayed signing request is not signed again. It gets the first response.
  const sign = await signed('/v1/sign', paramsOf('once'));
  const first = await call(port, '/v1/sign', sign);
  assert.equal(first.status, 200);
  assert.deepEqual(await call(port, '/v1/sign', sign), first);
});

test('a permission error says whether a client can be granted that permission', TIMEOUT, async () => {
  const port = await serve();
  for (const [name, hint] of [
    ['backup', /`ecdsa-mpc clients add .* --may backup`/],
    ['delete', /^only the operator/],
    ['suspend', /^only the operator/],
    ['ignore-totals', /^only the operator/],
    ['lock-key', /^only the operator/],
    ['nonsense', /lists the commands/],
  ] as const) {
    const { status, body: error } = await call(port, `/v1/${name}`, { headers: bearer(shop), body: '{}' });
    assert.deepEqual([status, error.code], [403, 'FORBIDDEN']);
    assert.match(String(error.hint), hint);
  }
});

test('permission to refresh a key does not include permission to back up its share', TIMEOUT, async () => {
  const port = await serve();
  const body = JSON.stringify({ backup: { to: 'a key', file: '/tmp/share' } });
  const { status, body: error } = await call(port, '/v1/refresh', { headers: bearer(shop), body });
  assert.deepEqual([status, error.message], [403, 'the client shop lacks the permission backup']);
});

/** Sends a request without a body, and returns the response with its text. */
const respond = (port: number, method: string, path: string, headers = {}, agent: Agent | false = false) =>
  new Promise<{ response: IncomingMessage; text: string; isReused: boolean }>((resolve, reject) => {
    const options = { method, ca, host: HOST, servername: 'localhost', port, path, headers, agent };
    const asking = request(options, async (response) => {
      resolve({ response, text: (await response.toArray()).join(''), isReused: asking.reusedSocket });
    });
    asking.on('error', reject).end();
  });

test('the Bearer scheme is case-insensitive, and a 401 response names the scheme', TIMEOUT, async () => {
  const port = await serve();
  const token = `${shop.accessKeyId}.${secretText(shop.secret!)}`;
  for (const [authorization, status, challenge] of [
    [`bearer ${token}`, 200, undefined],
    [`BEARER  ${token}`, 200, undefined],
    [`bearer ${token.toLowerCase()}`, 401, 'Bearer realm="ecdsa-mpc", error="invalid_token"'],
    [`bEARER ${token}x`, 401, 'Bearer realm="ecdsa-mpc", error="invalid_token"'],
    ['', 401, 'Bearer realm="ecdsa-mpc"'],
  ] as const) {
    const { response } = await respond(port, 'GET', '/v1/keys', { authorization });
    assert.deepEqual([response.statusCode, response.headers['www-authenticate']], [status, challenge]);
  }
});

test('a wrong method gets status 405 with the allowed methods, and HEAD gets no body', TIMEOUT, async () => {
  const port = await serve();
  for (const [method, path, status, allow] of [
    ['GET', '/v1/sign', 405, 'POST'],
    ['GET', '/', 405, 'POST'],
    ['PUT', '/v1/messages', 405, 'POST'],
    ['DELETE', '/v1/keys', 405, 'GET, HEAD, POST'],
    ['DELETE', '/v1/keys/any', 405, 'GET, HEAD'],
    ['POST', '/v1/requests/any', 405, 'GET, HEAD, DELETE'],
    ['DELETE', '/v1/requests', 405, 'GET, HEAD, POST'],
    ['POST', '/v1/openapi.json', 405, 'GET, HEAD'],
    ['GET', '/v1/nonsense', 404, undefined],
    ['HEAD', '/v1/keys', 200, undefined],
  ] as const) {
    const { response, text } = await respond(port, method, path, bearer(shop));
    assert.deepEqual([response.statusCode, response.headers.allow], [status, allow], `${method} ${path}`);
    assert.equal(response.headers['content-type'], 'application/json');
    assert.equal(text && JSON.parse(text).code, method === 'HEAD' ? '' : 'USAGE');
  }
});

test('a key name that is already taken gets status 409 and a suitable hint', TIMEOUT, async () => {
  const port = await serve();
  const maker = alice.clients.add({ name: 'maker', keys: shop.keys.map(toHex), may: ['keygen'] });
  const make = () => call(port, '/v1/keygen', { headers: bearer(maker), body: '{"name":"mine"}' });
  await make();
  await hasRequests(alice, 0);
  const { status, body } = await make();
  assert.deepEqual([status, body.code, body.hint], [409, 'DISAGREEMENT', 'choose another name']);
});

test('the OpenAPI document says that every POST needs a body', TIMEOUT, async () => {
  const { text } = await respond(await serve(), 'GET', '/v1/openapi.json');
  const paths: { post?: { requestBody: { required?: boolean } } }[] = Object.values(JSON.parse(text).paths);
  const required = paths.flatMap(({ post }) => (post === undefined ? [] : [post.requestBody.required]));
  assert.deepEqual(new Set(required), new Set([true]));
});

test(
  'the OpenAPI document has every client command, and a unique id for each operation',
  TIMEOUT,
  async () => {
    const { paths } = JSON.parse((await respond(await serve(), 'GET', '/v1/openapi.json')).text);
    for (const name of [...OPERATION_NAMES, ...Object.keys(COMMANDS)].filter(isForClients))
      assert.ok(paths[`/v1/${name}`]?.post, name);
    const ids = Object.values<object>(paths)
      .flatMap(Object.values)
      .map(({ operationId }) => operationId);
    for (const id of ids) assert.match(id, /^[a-z][A-Za-z]+$/);
    assert.equal(new Set(ids).size, ids.length);
  },
);

test("the tests' response check detects responses that the OpenAPI document does not allow", async () => {
  for (const [path, status, body, why] of [
    ['/v1/keys/any/jwks', 200, { keys: [{ kty: 'RSA' }] }, /keys\[0\]\.kty/],
    ['/v1/keys/any/jwks', 200, { keys: [], more: true }, /"more"/],
    ['/v1/requests/any', 202, { request: 'any', state: 'lost' }, /state/],
    ['/v1/keys', 202, { code: 'USAGE', message: '' }, /not described/],
    ['/v1/nonsense', 200, {}, /not described/],
    ['/v1/nonsense', 404, { code: 'USAGE' }, /message/],
  ] as const)
    assert.match((await mismatchOf('GET', path, Response.json(body, { status })))!, why);
});

test('responses about Ed25519 and BIP-340 keys match the OpenAPI document', TIMEOUT, async () => {
  const port = await serve();
  const headers = bearer(alice.clients.add({ name: 'schnorr', keys: [], may: ['keygen'] }));
  for (const [name, curve, ofJwks] of [
    ['edwards', 'Ed25519', 200],
    ['taproot', 'BIP-340', 400],
  ] as const) {
    await call(port, '/v1/keygen', { headers, body: JSON.stringify({ name, curve }) });
    await hasRequests(alice, 0);
    for (const [path, status] of [
      ['', 200],
      [`/${name}`, 200],
      [`/${name}/jwks`, ofJwks],
    ])
      assert.equal((await call(port, `/v1/keys${path}`, { method: 'GET', headers })).status, status);
  }
});

test(
  'an idle connection outlives load balancer timeouts and a flood of unauthenticated connections',
  TIMEOUT,
  async () => {
    const port = await serve({ unauthenticated: 4, unauthenticatedMillis: 2_000 });
    const [own, anonymous] = [new Agent({ keepAlive: true }), new Agent({ keepAlive: true })];
    const { response } = await respond(port, 'GET', '/v1/keys', bearer(shop), own);
    assert.equal(response.headers['keep-alive'], 'timeout=620');
    await respond(port, 'GET', '/v1/keys', {}, anonymous);
    const stranger = () =>
      new Promise((closed) => connectTcp(port, HOST).on('error', closed).on('close', closed));
    // Wait until a new connection times out, so that the time limit for new connections has passed.
    await stranger();
    assert.ok((await respond(port, 'GET', '/v1/keys', {}, anonymous)).isReused);
    await Promise.race(Array.from({ length: 20 }, stranger));
    assert.ok((await respond(port, 'GET', '/v1/keys', bearer(shop), own)).isReused);
  },
);

test('an expired secret opens no endpoint, and a rotation does not bring it back', TIMEOUT, async () => {
  const port = await serve();
  const { clients, context } = alice;
  const now = context.clock.now();
  const params = {
    name: 'expiring',
    keys: shop.keys.map(toHex),
    may: ['sign' as const],
    lifetime: 3_600_000,
  };
  const client = clients.add(params, new Date(now.getTime() - params.lifetime));
  const headers = bearer(client);
  const refused = await call(port, '/v1/keys', { method: 'GET', headers });
  assert.deepEqual([refused.status, refused.body.code], [401, 'FORBIDDEN']);
  assert.match(String(refused.body.message), /the secret of the client expiring expired at /);
  assert.equal((await call(port, '/v1/ethereum/1', { headers })).status, 401);
  assert.match(String((await callKms(port, client, 'ListKeys', {})).body.message), /expired/);

  clients.rotate('expiring', now, 60_000);
  assert.deepEqual(client.expiry, { until: now.getTime() + params.lifetime, lifetime: params.lifetime });
  assert.equal((await call(port, '/v1/keys', { method: 'GET', headers: bearer(client) })).status, 200);
  assert.equal((await call(port, '/v1/keys', { method: 'GET', headers })).status, 401);
  assert.equal(clients.rotate('expiring', now, 0, null).expiry, null);
});

test('an OIDC token signs, a bad one gets 401, and the SDK fetches the next one', TIMEOUT, async () => {
  const port = await serve();
  using issuer = await MockIssuer.start();
  const identity = { issuer: issuer.url, audience: AUDIENCE, claims: CLAIMS, jwks: issuer.jwks };
  const client = alice.clients.add({ name: 'ci', keys: shop.keys.map(toHex), may: ['sign'], identity });
  const statusOf = async (token: string): Promise<number> =>
    (await call(port, '/v1/keys', { method: 'GET', headers: { authorization: `Bearer ${token}` } })).status;
  const expired = await issuer.token({ exp: 1 });
  const huge = await issuer.token({ more: 'x'.repeat(50_000) });
  for (const token of [expired, huge, await issuer.token({ aud: 'x' }), `${client.accessKeyId}.`, '..'])
    assert.equal(await statusOf(token), 401);
  assert.throws(() => alice.clients.rotate('ci', new Date(), 0), { message: /no secret/ });

  const tokens = [expired, await issuer.token()];
  const url = `https://localhost:${port}`;
  const key = await (await connectSdk({ url, ca, token: async () => tokens.shift()! })).key();
  await key.sign({ message: Buffer.from('a release') });
  await assert.rejects((await connectSdk({ url, ca, secret: undefined, token: expired })).key(), {
    message: /expired/,
  });

  await issuer.addKey();
  assert.equal(await statusOf(await issuer.token()), 401);
  alice.clients.replaceIssuerKeys('ci', issuer.jwks);
  assert.equal(await statusOf(await issuer.token()), 200);
  alice.clients.remove('ci');
  assert.equal(await statusOf(await issuer.token()), 401);
});

test('an old copy of a state folder answers no client', TIMEOUT, async (t) => {
  t.mock.getter(alice.context.limits, 'holdsClients', () => true);
  const service = await connectSdk({
    url: `https://localhost:${await serve()}`,
    secret: `${shop.accessKeyId}.${secretText(shop.secret!)}`,
    ca,
  });
  await assert.rejects(service.key(), { code: 'UNREACHABLE', hint: /clients resume/ });
});
