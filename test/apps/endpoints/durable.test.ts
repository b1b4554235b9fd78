// Tests durable requests over HTTPS: their ids, states, lists and cancellation, and what each client can see
// of them.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { request } from 'node:https';
import { after, test } from 'node:test';
import { Sha256 } from '@smithy/core/checksum';
import { SignatureV4 } from '@smithy/signature-v4';
import { serveApplications } from '#src/apps/endpoints/http/server.js';
import { MpcError } from '#src/core/errors.js';
import { endedSchema } from '#src/signer/daemon/requests/durable/store.js';
import { type Client, secretText } from '#src/signer/service/clients/clients.js';
import { ClientSession } from '#src/signer/service/clients/session.js';
import { freePort, HOST } from '../../signer/network/node.js';
import { DaemonsWithKey, hasRequests, nobody } from '../../support/daemons/daemons.js';
import { APPROVED, DurablePair, paramsOf } from '../../support/daemons/durable.js';
import { TestAuthority } from '../../support/network/certs.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());
const authority = await TestAuthority.create();
const identity = await authority.issue(['localhost']);

interface Answer {
  readonly status: number;
  readonly request?: string;
  readonly state?: string;
  readonly code?: string;
  readonly requests?: readonly { readonly id: string }[];
  readonly [field: string]: unknown;
}

/** Makes an API call. `line` is the method and the path, such as `GET /v1/keys`. */
type Call = (line: string, body?: object, headers?: Readonly<Record<string, string>>) => Promise<Answer>;

/** Starts an HTTPS endpoint for alice's current daemon. It must be called again after a restart. */
async function serve(
  { context }: DurablePair,
  failed: (error: Error) => void = assert.fail,
): Promise<(client: Client) => Call> {
  const port = await freePort();
  const server = await serveApplications({
    address: { host: HOST, port, address: `${HOST}:${port}`, tls: true },
    ...{ identity, context, version: '0.0.0' },
    log: () => {},
    failed,
  });
  after(() => server.close());
  return (client) => (line, body, more) =>
    new Promise((resolve, reject) => {
      const [method, path] = line.split(' ');
      const headers = {
        authorization: `Bearer ${client.accessKeyId}.${secretText(client.secret!)}`,
        ...more,
      };
      const options = {
        method,
        path,
        headers,
        port,
        host: HOST,
        servername: 'localhost',
        ca: authority.cert,
      };
      request(options, async (response) =>
        resolve({ ...JSON.parse((await response.toArray()).join('')), status: response.statusCode! }),
      )
        .on('error', reject)
        .end(body && JSON.stringify(body));
    });
}

const brief = ({ status, state, code }: Answer): string => [status, state, code].filter(Boolean).join(' ');

test('a request that got status 202 survives a restart, and only its own client can see it', async () => {
  const pair = await DurablePair.of(shared);
  const [shop, bank] = [pair.addClient('shop'), pair.addClient('bank')];
  pair.isImpatient = true;
  const { request: id, ...first } = await (await serve(pair))(shop)('POST /v1/sign', paramsOf('pay'));
  assert.deepEqual(first, { status: 202, state: 'waiting' });
  pair.isImpatient = false;
  await pair.restart();
  const as = await serve(pair);
  assert.equal(brief(await as(shop)(`GET /v1/requests/${id}`)), '202 waiting');
  for (const method of ['GET', 'DELETE'])
    assert.equal((await as(bank)(`${method} /v1/requests/${id}`)).status, 404);
  for (const command of ['request-state', 'cancel'])
    assert.deepEqual(
      await as(bank)(`POST /v1/${command}`, { id }),
      await as(bank)(`POST /v1/${command}`, { id: 'f'.repeat(64) }),
    );
  assert.equal((await as(bank)(`GET /v1/requests?after=${id}`)).status, 400);
  for (const query of ['status=done', 'state=done&state=failed'])
    assert.equal((await as(shop)(`GET /v1/requests?${query}`)).status, 400, query);
  assert.equal((await as(shop)(`DELETE /v1/requests/${id}?reason=a`)).status, 400);
  assert.equal(
    (await as(shop)('POST /v1/sign?idempotency_key=a', paramsOf('pay', { detach: true }))).status,
    400,
  );
  assert.equal(brief(await as(shop)(`GET /v1/requests/${id}?wait=0`)), '202 waiting');
  pair.decide(APPROVED);
  const { status, ...result } = await as(shop)(`GET /v1/requests/${id}?wait=30`);
  assert.deepEqual([status, result.event], [200, 'result']);
  const told = await as(shop)('POST /v1/request-state', { id, messages: true });
  assert.deepEqual([told.state, told.result, told.items], ['done', result, undefined]);
  assert.equal(brief(await as(shop)(`DELETE /v1/requests/${id}`)), '409 done USAGE');
});

test('the Idempotency-Key header identifies a request, and reusing it with other content is a conflict', async () => {
  const pair = await DurablePair.of(shared);
  pair.decide(APPROVED);
  const call = (await serve(pair))(pair.addClient('shop'));
  const sign = (params: object, key: string) => call('POST /v1/sign', params, { 'Idempotency-Key': key });
  const [first, second] = await Promise.all([sign(paramsOf('pay'), 'a'), sign(paramsOf('pay'), '"a"')]);
  assert.deepEqual([first.status, second], [200, first]);
  assert.deepEqual(await call('POST /v1/sign', paramsOf('pay', { idempotencyKey: 'a' })), first);
  assert.equal(brief(await sign(paramsOf('pay', { detach: true }), 'a')), '202 done');
  assert.equal(brief(await sign(paramsOf('more'), 'a')), '409 DISAGREEMENT');
  for (const key of ['', 'b'])
    assert.equal(brief(await sign(paramsOf('pay', { idempotencyKey: 'a' }), key)), '400 USAGE');
  assert.equal(pair.made, 1);
  assert.notDeepEqual((await sign(paramsOf('pay'), 'b')).signatures, first.signatures);
});

test('a request signature must cover the Idempotency-Key header', async () => {
  const pair = await DurablePair.of(shared);
  const shop = pair.addClient('shop');
  const call = (await serve(pair))(shop);
  const credentials = { accessKeyId: shop.accessKeyId, secretAccessKey: secretText(shop.secret!) };
  const signer = new SignatureV4({ credentials, region: 'x', service: 'kms', sha256: Sha256 });
  const params = paramsOf('pay', { detach: true });
  const signed = async (more: Record<string, string>) => {
    const message = {
      method: 'POST',
      protocol: 'https:',
      hostname: 'localhost',
      path: '/v1/sign',
      body: JSON.stringify(params),
    };
    return (await signer.sign({ ...message, headers: { host: 'localhost', ...more } })).headers;
  };
  const key = { 'idempotency-key': 'a' };
  assert.equal((await call('POST /v1/sign', params, { ...(await signed({})), ...key })).status, 401);
  assert.equal((await call('POST /v1/sign', params, await signed(key))).status, 202);
});

test('parses the unit of wait, and rejects a query that would be misinterpreted', async ({ mock }) => {
  const pair = await DurablePair.of(shared);
  const call = (await serve(pair))(pair.addClient('shop'));
  const { request: id } = await call('POST /v1/sign', paramsOf('1', { detach: true }));
  const waiting = mock.method(ClientSession.prototype, 'answerTo', async () => undefined);
  const seconds = {
    '1m': 60,
    '2h': 60,
    '0m30s': 30,
    '500ms': 0.5,
    '1.5': 1.5,
    '7s': 7,
    '0s': 0,
    '0m': 0,
    '': 0,
  };
  for (const [wait, expected] of Object.entries(seconds)) {
    assert.equal((await call(`GET /v1/requests/${id}?wait=${wait}`)).status, 202, wait);
    assert.equal(waiting.mock.calls.at(-1)!.arguments[1], 1000 * expected, wait);
  }
  for (const [line, why] of [
    [`GET /v1/requests/${id}?wait=5x`, /wait cannot be "5x"/],
    [`GET /v1/requests/${id}?wait=undefined`, /wait cannot be "undefined"/],
    [`GET /v1/requests/${id}?wait=-1`, /wait cannot be "-1"/],
    [`GET /v1/requests/${id}?wait=5&_=123`, /cannot have "_"/],
    [`GET /v1/keys/${pair.key}?path=`, /not the path of a derived key/],
    [`GET /v1/keys/${pair.key}/jwks?fresh=1`, /cannot have "fresh"/],
    ['POST /v1/sign?trace=1', /cannot have "trace"/],
    [`GET /v1/requests/${id}?wait=1&wait=2`, /wait twice/],
    [`GET /v1/keys/${pair.key}?paht=0/5`, /cannot have "paht": this route takes path/],
    [`GET /v1/keys/${pair.key}/jwks?path=0/5&path=0/6`, /path twice/],
    ['GET /v1/keys?After=00', /cannot have "After"/],
    ['POST /v1/public-key?path=0/5', /cannot have "path"/],
    ['POST /v1/messages?path=0/5', /cannot have "path"/],
  ] as const) {
    const { status, code, message } = await call(line, line.startsWith('POST') ? {} : undefined);
    assert.deepEqual([status, code], [400, 'USAGE'], line);
    assert.match(String(message), why);
  }
});

test("a client can cancel its request, and each error includes the request's state", async () => {
  const pair = await DurablePair.of(shared);
  const call = (await serve(pair))(pair.addClient('shop'));
  const other = (await serve(pair))(pair.addClient('bank'));
  const { request: id } = await call('POST /v1/sign', paramsOf('1', { detach: true }));
  const waiting = call(`GET /v1/requests/${id}?wait=30`);
  for (const _ of ['once', 'again'])
    assert.equal(brief(await call(`DELETE /v1/requests/${id}`)), '200 cancelled');
  assert.equal(brief(await waiting), '409 cancelled INTERRUPTED');
  await hasRequests(pair.bob, 0);

  const plain = call('POST /v1/sign', paramsOf('2'));
  await hasRequests(pair.bob, 1);
  const open = pair.alice.daemon.initiator.list()[0]?.request.id;
  assert.equal((await other('POST /v1/cancel', { id: open })).status, 400);
  assert.equal(brief(await call('POST /v1/cancel', { id: open, reason: 'twice' })), '200 cancelled');
  assert.match(String((await plain).message), /the client shop has withdrawn it: twice/);

  assert.equal(
    brief(await call('POST /v1/sign', paramsOf('3', { idempotencyKey: 'a', timeout: 1 }))),
    '503 expired TIMEOUT',
  );
  pair.decide({
    decision: 'rejected',
    by: 'policy',
    reason: 'no rule allows it',
  });
  for (const more of [{}, { idempotencyKey: 'b' }]) {
    const refused = await call('POST /v1/sign', paramsOf('4', more));
    assert.equal(brief(refused), '403 rejected REJECTED');
    assert.deepEqual(await call(`GET /v1/requests/${refused.request}`), refused);
  }
});

test('a client gets the text of an error that is stored for clients', async () => {
  const pair = await DurablePair.of(shared);
  const call = (await serve(pair))(pair.addClient('shop'));
  pair.decide({ decision: 'rejected', by: 'policy', reason: 'the key spare is not treasury' });
  const { request } = await call('POST /v1/sign', paramsOf('4', { idempotencyKey: 'a' }));
  const results = pair.alice.context.journal.table('lasting-ended', endedSchema);
  const key = results.keys().find((each) => each.startsWith(String(request)))!;
  const { facts, end } = results.get(key)!;
  results.put(key, { facts, end: { ...end, error: { ...end.error!, forClients: 'no rule allows it' } } });
  assert.equal((await call(`GET /v1/requests/${request}`)).message, 'no rule allows it');
});

test('repeated calls share one request, even if they are concurrent or differ in their wait options', async () => {
  const pair = await DurablePair.of(shared);
  const call = (await serve(pair))(pair.addClient('shop'));
  pair.decide(APPROVED);
  const signed = async (params: object): Promise<unknown> => {
    const answer = await call('POST /v1/sign', params);
    const { signatures } =
      answer.status === 202 ? await call(`GET /v1/requests/${answer.request}?wait=30`) : answer;
    assert.ok(signatures);
    return signatures;
  };
  for (const more of [{ detach: true }, { timeout: 60_000, connectTimeout: 9_000, note: '' }])
    for (const [one, other] of [
      [{}, more],
      [more, {}],
    ]) {
      const text = JSON.stringify([one, other]);
      assert.deepEqual(await signed(paramsOf(text, one)), await signed(paramsOf(text, other)), text);
      const [first, second] = await Promise.all(
        [one, other].map((each) => signed(paramsOf(`${text}!`, each))),
      );
      assert.deepEqual(first, second, text);
    }
  const session = new ClientSession(pair.context, pair.addClient('bank'));
  const twins = await Promise.all(
    [true, false, true].map((detach) => session.ask('sign', { items: [{ message: 'aGk=' }], detach })),
  );
  assert.equal(new Set(twins.map(({ id }) => id)).size, 1);
  const params = paramsOf('pay', { note: 'rent' });
  const first = await signed(params);
  assert.deepEqual(await signed(Object.fromEntries(Object.entries(params).reverse())), first);
  assert.notDeepEqual(await signed({ ...params, note: 'tax' }), first);
});

test('setting the clock forward does not turn a repeated call into a new request', async ({ mock }) => {
  const pair = await DurablePair.of(shared);
  const session = new ClientSession(pair.context, pair.addClient('shop'));
  pair.decide(APPROVED);
  const params = { items: [{ message: 'aGk=' }], detach: true };
  const { id, outcome } = await session.ask('sign', params);
  await outcome;
  mock.method(session.clock, 'now', () => new Date(Date.now() + 3_600_000));
  assert.equal((await session.ask('sign', params)).id, id);
});

test('repeating a call with detach makes the open request durable', async () => {
  const pair = await DurablePair.of(shared);
  const call = (await serve(pair))(pair.addClient('shop'));
  const plain = call('POST /v1/sign', paramsOf('pay'));
  await hasRequests(pair.bob, 1);
  const { request: id } = await call('POST /v1/sign', paramsOf('pay', { detach: true }));
  assert.ok(pair.alice.daemon.durable.isOpen(id!));
  await call(`DELETE /v1/requests/${id}`);
  assert.equal((await plain).code, 'INTERRUPTED');
});

test('a client learns that an internal error ended its request, but gets no details', async () => {
  const pair = await DurablePair.of(shared);
  const faults: Error[] = [];
  const call = (await serve(pair, (error) => faults.push(error)))(pair.addClient('shop'));
  const { request: id = '' } = await call('POST /v1/sign', paramsOf('1', { detach: true }));
  pair.alice.daemon.initiator.giveUp(id, new MpcError('BUG', '/home/alice/secret'), 'failed');
  const answers = [
    await call(`GET /v1/requests/${id}?wait=30`),
    await call('POST /v1/request-state', { id }),
  ];
  assert.deepEqual([...answers.map(brief), faults.length], ['500 failed BUG', '200 failed', 1]);
  assert.doesNotMatch(JSON.stringify(answers), /home/);
});

test('stopping the daemon does not report a durable request as failed', async () => {
  const pair = await DurablePair.of(shared);
  const call = (await serve(pair))(pair.addClient('shop'));
  const waiting = [{}, { idempotencyKey: 'a' }].map((more) => call('POST /v1/sign', paramsOf('kept', more)));
  const plain = call('POST /v1/sign', paramsOf('plain'));
  const operator = await pair.ask(paramsOf('1', { idempotencyKey: 'a' }));
  await hasRequests(pair.bob, 4);
  const { daemon, end } = pair.alice;
  const isKept = (message: Uint8Array): boolean => Buffer.from(message).toString() === 'kept';
  const kept = daemon.initiator
    .list()
    .find(({ isDurable, request }) => !isDurable && isKept(request.messages[0]!.message));
  assert.equal((await call(`GET /v1/requests/${kept?.request.id}`)).status, 202);
  daemon.stop();
  assert.equal(brief(await plain), '503 failed INTERRUPTED');
  end.abort(new MpcError('INTERRUPTED', 'the daemon has stopped'));
  assert.deepEqual((await Promise.all(waiting)).map(brief), ['202 waiting', '202 waiting']);
  await assert.rejects(operator.outcome, {
    code: 'UNREACHABLE',
    message: /goes on/,
    hint: new RegExp(operator.id),
  });
});

test('a client lists its own durable requests, filtered by state and key, one page at a time', async () => {
  const pair = await DurablePair.of(shared);
  const [shop, bank] = [pair.addClient('shop', ['sign', 'keygen']), pair.addClient('bank')];
  const detach = async (client: Client, n: number): Promise<string> =>
    (await pair.sessionOf(client).ask('sign', paramsOf(`${n}`, { detach: true }))).id;
  const foreign = await detach(bank, 0);
  await Promise.all(Array.from({ length: 101 }, (_, n) => detach(shop, n)));
  const keygen = await pair.sessionOf(shop).ask('keygen', { idempotencyKey: 'a', note: 'spare' });
  const as = await serve(pair);
  const list = (query: string) => as(shop)(`GET /v1/requests?${query}`);
  const idsOf = ({ requests = [] }: Answer): string[] => requests.map(({ id }) => id);
  const first = await list('state=&key=&after=');
  const second = await list(`after=${idsOf(first).at(-1)}`);
  assert.deepEqual([first.more, second.more, idsOf(second).length], [true, undefined, 2]);
  const all = new Set([...idsOf(first), ...idsOf(second)]);
  assert.deepEqual([all.size, all.has(foreign)], [102, false]);
  const { since: _, summary: _summary, ...last } = second.requests!.at(-1) as Record<string, unknown>;
  assert.deepEqual(last, {
    id: keygen.id,
    state: 'waiting',
    operation: 'keygen',
    client: 'shop',
    note: 'spare',
    idempotencyKey: 'a',
  });
  const [one] = idsOf(first);
  for (const id of [one, keygen.id]) await as(shop)(`DELETE /v1/requests/${id}`);
  assert.deepEqual(idsOf(await list('state=cancelled')), [one, keygen.id]);
  assert.deepEqual(idsOf(await list(`state=cancelled&key=${pair.key}`)), [one]);
  for (const query of ['state=lost', 'key=other', 'after=1'])
    assert.equal((await list(query)).status, 400, query);
  const { requests } = await pair.run('lasting-requests', { key: pair.key.slice(0, 8) }, nobody());
  assert.equal(requests[0]?.id, foreign);
});
