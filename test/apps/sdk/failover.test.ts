// Tests which calls of the SDK move to another party, and what `pay` makes of each answer. Mock servers play
// the parties.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { json as bodyOf } from 'node:stream/consumers';
import { after, beforeEach, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect, Key, type Payment } from '#src/apps/sdk/connect.js';
import { FailoverEndpoint } from '#src/apps/sdk/failover.js';
import { HttpsEndpoint } from '#src/apps/sdk/https.js';
import type { MpcError } from '#src/core/errors.js';
import { freePort } from '../../signer/network/node.js';

type Reply = (response: ServerResponse) => void;
const json =
  (status: number, value: object): Reply =>
  (response) =>
    response.writeHead(status).end(JSON.stringify(value));
const hang: Reply = () => {};
const stopping = json(503, {
  code: 'INTERRUPTED',
  message: 'the daemon of alice is stopping',
  state: 'failed',
});
const unknown = json(404, { code: 'USAGE', message: 'there is no payment "a"' });

const facts = { keyId: '0'.repeat(32), curve: 'secp256k1', publicKey: `04${'11'.repeat(64)}`, pem: '' };
const signed = json(200, {
  signatures: [{ r: '1'.padStart(64, '0'), s: '2'.padStart(64, '0'), recovery: 0 }],
});
const BATCH = 'b'.repeat(32);
const order = { id: 'a', amount: '1', asset: 'ETH', to: 'Acme' };
const payment = (state: string) => ({
  ...order,
  batch: BATCH,
  state,
  key: '',
  from: '',
  chain: 1,
  party: '',
  since: '',
  later: 1,
});
const fromParty =
  (value: object): Reply =>
  (response) =>
    json(200, { party: response.req.headers.host, ...value })(response);
const submitted = (...states: string[]): Reply => fromParty({ payments: states.map(payment) });
const found = (state: string): Reply => fromParty({ payment: payment(state) });

async function party(name: string) {
  const mock = { replies: [] as Reply[], calls: [] as string[], body: {}, probe: json(200, { keys: [] }) };
  const server = createServer(async (request, response) => {
    const body = request.method === 'GET' ? {} : ((await bodyOf(request)) as object);
    assert.equal(request.headers.authorization, `Bearer ${name}.secret`);
    if (request.url === '/v1/keys') return mock.probe(response);
    mock.body = body;
    mock.calls.push(request.url!.slice('/v1/'.length));
    (mock.replies.shift() ?? json(500, { code: 'BUG', message: 'unexpected call' }))(response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  after(() => server.close().closeAllConnections());
  beforeEach(() => void Object.assign(mock, { replies: [], calls: [], probe: json(200, { keys: [] }) }));
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return Object.assign(mock, { address: { url, secret: `${name}.secret` } });
}

const [alice, bob] = [await party('alice'), await party('bob')];
const gone = { url: `http://127.0.0.1:${await freePort()}`, secret: 'gone.secret' };

function keyAt(
  addresses = [alice.address, bob.address],
  times = { intervalMillis: 60_000, answerMillis: 60_000 },
): Key {
  const parties = addresses.map((address) => ({ name: address.url, endpoint: new HttpsEndpoint(address) }));
  return new Key(new FailoverEndpoint(parties, times), facts);
}

test('reads, signatures and payments move past a party that is down, and stay with the next', async () => {
  alice.replies = [json(200, facts), stopping];
  bob.replies = [signed, submitted('paid')];
  const key = await (await connect([gone, alice.address, bob.address])).key();
  assert.equal((await key.sign({ message: 'hello' })).s, 2n);
  assert.equal((await key.pay(order)).state, 'paid');
  assert.deepEqual(
    [alice.calls, bob.calls],
    [
      ['public-key', 'sign'],
      ['sign', 'pay'],
    ],
  );
  await assert.rejects(keyAt([gone, gone]).pay(order), {
    code: 'UNREACHABLE',
    message: /none of the 2 parties.*ECONNREFUSED/,
    hint: /repeat the call with the same id/,
  });
  await assert.rejects(connect([]), { code: 'USAGE' });
});

test('a call moves on from a party that hangs, but not from one that only takes long', async () => {
  [alice.replies, bob.replies] = [[hang], [signed]];
  const times = { intervalMillis: 10, answerMillis: 50 };
  alice.probe = hang;
  // Only alice may time out, however busy this machine is: bob's probes never end.
  const patient = Object.assign(new HttpsEndpoint(bob.address), { keys: () => new Promise<never>(() => {}) });
  const both = [new HttpsEndpoint(alice.address), patient].map((endpoint) => ({ name: '', endpoint }));
  assert.equal((await new Key(new FailoverEndpoint(both, times), facts).sign({ message: 'hello' })).s, 2n);

  let probes = 0;
  alice.replies = [
    (call) => {
      alice.probe = (response) => {
        json(503, { code: 'UNREACHABLE', message: 'too many calls' })(response);
        if (++probes === 3) signed(call);
      };
    },
  ];
  alice.probe = json(200, { keys: [] });
  const key = keyAt(undefined, { ...times, answerMillis: 60_000 });
  assert.equal((await key.sign({ message: 'hello' })).s, 2n);
  assert.deepEqual(bob.calls, ['sign']);
});

test('a call with an idempotency key or a request id never moves to another party', async () => {
  bob.replies = [json(200, facts)];
  const service = await connect([gone, bob.address]);
  const key = await service.key();
  const id = '0'.repeat(64);
  for (const call of [
    () => key.sign({ message: 'hello' }, { idempotencyKey: 'a' }),
    () => key.sign({ message: 'hello' }, { detach: true }),
    () => service.wait(id),
    () => service.requests(),
    () => service.cancel(id),
  ])
    await assert.rejects(call(), { code: 'UNREACHABLE', message: /does not fail over/ });
  assert.deepEqual(bob.calls, ['public-key']);
});

test('a signature that was rejected, was cancelled or has expired is not requested elsewhere', async () => {
  for (const [status, code, state] of [
    [403, 'REJECTED', 'rejected'],
    [409, 'INTERRUPTED', 'cancelled'],
    [503, 'TIMEOUT', 'expired'],
  ] as const) {
    alice.replies = [json(status, { code, message: 'no', state })];
    await assert.rejects(keyAt().sign({ message: 'hello' }), { code });
  }
  assert.deepEqual(bob.calls, []);
});

test('a payment is followed at the next party, and submitted again if that does not know it', async () => {
  alice.replies = [submitted('waiting'), stopping];
  bob.replies = [unknown, submitted('sent'), found('paid')];
  const seen: string[] = [];
  await keyAt().pay(order, { onChange: ({ state }) => seen.push(state) });
  assert.deepEqual(seen, ['waiting', 'sent', 'paid']);
  assert.deepEqual(bob.calls, ['payment', 'pay', 'payment']);
});

test('a payment that the next party knows is submitted there too, so that this party finishes it', async () => {
  alice.replies = [submitted('waiting'), stopping];
  bob.replies = [found('waiting'), submitted('waiting'), found('sent'), found('paid')];
  await keyAt().pay(order);
  assert.deepEqual(bob.calls, ['payment', 'pay', 'payment', 'payment']);
});

const stuck = { ...payment('waiting'), nodeIsDown: true };
const [foundStuck, submittedStuck] = [fromParty({ payment: stuck }), fromParty({ payments: [stuck] })];
const balances = (balance: object): Reply =>
  json(200, { balances: [{ chain: 1, chainName: 'Ethereum', asset: 'ETH', ...balance }] });

test('payments and balances move on from a party whose node is down', async () => {
  [alice.replies, bob.replies] = [[submittedStuck], [submitted('paid')]];
  await keyAt().pay(order);
  [alice.replies, bob.replies] = [[foundStuck], [found('paid')]];
  await keyAt().waitForPayment('a');
  [alice.replies, bob.replies] = [[balances({ problem: 'down' })], [balances({ amount: '5' })]];
  assert.equal((await keyAt().balances())[0]!.amount, '5');
  assert.deepEqual(bob.calls, ['pay', 'payment', 'balances']);
});

test('a payment whose node goes down is submitted at the next party', async () => {
  for (const looks of [[found('waiting')], [unknown, unknown]]) {
    alice.replies = [submitted('waiting'), foundStuck];
    [bob.replies, bob.calls] = [[...looks, submitted('sent'), found('paid')], []];
    await keyAt().pay(order);
    assert.deepEqual(bob.calls, [...looks.map(() => 'payment'), 'pay', 'payment']);
  }
});

test('the first answer counts if no party has a node, and a replacement is not repeated', async () => {
  const frozen = json(403, { code: 'REJECTED', message: 'the key is frozen' });
  for (const reply of [submittedStuck, frozen, stopping]) {
    [alice.replies, bob.replies] = [
      [submittedStuck, foundStuck, found('paid')],
      [reply, foundStuck],
    ];
    bob.calls = [];
    await keyAt().pay(order);
    assert.deepEqual(bob.calls, ['pay', 'payment']);
  }
  [alice.replies, bob.replies] = [[balances({ problem: 'down' })], [json(200, { balances: [] })]];
  assert.equal((await keyAt().balances())[0]!.problem, 'down');
  [alice.replies, bob.calls] = [[foundStuck, foundStuck], []];
  await keyAt().speedUpPayment('a');
  await keyAt().cancelPayment('a');
  assert.deepEqual(bob.calls, []);
});

test('a refusal is not the outcome of a payment that an earlier party may have taken', async () => {
  const frozen = json(403, { code: 'REJECTED', message: 'the key is frozen' });
  [alice.replies, bob.replies] = [[stopping, frozen], [frozen]];
  await assert.rejects(keyAt().pay(order), { code: 'UNREACHABLE', message: /the key is frozen/ });
  await assert.rejects(keyAt().pay(order), { code: 'REJECTED' });
});

test('`pay` does not take another payment under its id for its own', async () => {
  alice.replies = [submitted('waiting'), fromParty({ payment: { ...payment('paid'), amount: '2' } })];
  await assert.rejects(keyAt().pay(order), { code: 'DISAGREEMENT', message: /payment of 2 ETH/ });
});

test('a denial and a conflict are errors without a payment, and go to no other party', async () => {
  for (const [status, code] of [
    [403, 'REJECTED'],
    [409, 'DISAGREEMENT'],
  ] as const) {
    alice.replies = [json(status, { code, message: 'no' })];
    await assert.rejects(
      keyAt().pay(order),
      (error: MpcError) => error.code === code && !('payment' in error),
    );
  }
  assert.deepEqual(bob.calls, []);
});

test('the next party gets the same `retry`, even if the caller has changed its list', async () => {
  const retry = [BATCH];
  alice.replies = [submitted('waiting'), stopping];
  bob.replies = [unknown, submitted('paid')];
  await keyAt().pay(order, { retry, onChange: () => retry.push('c'.repeat(32)) });
  assert.deepEqual(bob.body, { key: facts.keyId, payments: [order], retry: [BATCH] });
});

test('a list has each attempt of an id once, also if two pages overlap', async () => {
  const [retry, first] = [{ ...payment('paid'), batch: 'c'.repeat(32) }, payment('failed')];
  alice.replies = [json(200, { payments: [retry], next: 'x' }), json(200, { payments: [retry, first] })];
  assert.deepEqual(await keyAt().payments(), [retry, first]);
});

test('the hint of a failure names the batches to retry, without a row that was cancelled by its id', async () => {
  const cancelled = { ...payment('failed'), cause: 'cancelled', batch: 'c'.repeat(32) };
  for (const [payments, hint] of [
    [[cancelled], /`retry`: "c{32}"$/],
    [[cancelled, payment('failed')], /`retry`: "b{32}"$/],
    [[cancelled, payment('paid')], /retry it by itself$/],
  ] as const) {
    alice.replies = [fromParty({ payments })];
    await assert.rejects(keyAt().payAll(payments.map(() => order)), { hint });
  }
});

test('`pay` resolves only for a paid payment, and an open one never looks failed', async () => {
  const refusal = json(403, { code: 'REJECTED', message: 'the key is frozen' });
  for (const [replies, code, state, exitStatus] of [
    [[submitted('failed')], 'REJECTED', 'failed', 4],
    [[submitted('sent'), found('undecided')], 'UNDECIDED', 'undecided', 6],
    [[submitted('waiting'), unknown, refusal], 'UNREACHABLE', 'waiting', 3],
  ] as const) {
    alice.replies = [...replies];
    await assert.rejects(keyAt().pay(order), { code, exitStatus, payment: payment(state) });
  }
  alice.replies = [submitted('paid', 'failed')];
  const payments = [payment('paid'), payment('failed')] as Payment[];
  await assert.rejects(keyAt().payAll([order, order]), { code: 'REJECTED', payments });
  alice.replies = [submitted('waiting')];
  assert.equal((await keyAt().pay(order, { detach: true })).state, 'waiting');
});

test('the example reports missing arguments and an unknown key in one line', async () => {
  const env = { ...process.env, ECDSA_MPC_URL: alice.address.url, ECDSA_MPC_SECRET: alice.address.secret };
  const example = fileURLToPath(new URL('../../../../examples/pay.mjs', import.meta.url));
  const run = (...args: string[]) => promisify(execFile)(process.execPath, [example, ...args], { env });
  await assert.rejects(run(), { code: 2, stderr: /^Usage: .*\n$/ });
  alice.replies = [json(404, { code: 'USAGE', message: 'there is no key "x"' })];
  await assert.rejects(run('x', 'Acme', '1', 'ETH', 'a'), { code: 2, stderr: 'there is no key "x"\n' });
});

test('aborting `pay` throws the reason, and tries no other party', async () => {
  const [controller, reason] = [new AbortController(), new Error('enough')];
  alice.replies = [submitted('sent'), () => controller.abort(reason)];
  await assert.rejects(keyAt().pay(order, { signal: controller.signal }), reason);
  assert.deepEqual(bob.calls, []);
});

test('`pay` refuses a number as amount, and fields or options that would have no effect', async () => {
  for (const [given, options, message] of [
    [{ ...order, amount: 1.1 }, {}, /^payment "a": the field amount must be a string/],
    [{ ...order, id: undefined }, {}, /the field id is missing/],
    [{ ...order, dryRun: true }, {}, /has no field "dryRun"/],
    [order, { dryRun: true }, /no option "dryRun"/],
  ] as const)
    await assert.rejects(keyAt().pay(given as never, options as never), { code: 'USAGE', message });
  assert.deepEqual(alice.calls, []);
});

test('a Solana message does not move, because the next party would give it another signature', async () => {
  const parties = [gone, bob.address].map((address) => ({ name: '', endpoint: new HttpsEndpoint(address) }));
  const key = new Key(new FailoverEndpoint(parties), { ...facts, solana: 'address' });
  for (const kind of ['solana', undefined])
    await assert.rejects(key.sign({ kind, message: 'a' }), /does not fail over.*Solana/);
  bob.replies = [signed];
  await key.sign({ kind: 'text', message: 'a' });
});
