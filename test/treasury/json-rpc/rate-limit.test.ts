// All calls to one node share its rate limit.
import assert from 'node:assert/strict';
import { subscribe } from 'node:diagnostics_channel';
import type { ClientRequest, ServerResponse } from 'node:http';
import { after, beforeEach, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { pause } from '#src/core/clock.js';
import { Quota } from '#src/signer/service/clients/quota.js';
import { MAX_TRIES, NODE_TIMEOUT_MILLIS } from '#src/treasury/nodes/node.js';
import { MAX_TURNS, type NodeGroup } from '#src/treasury/nodes/node-group.js';
import { Nodes } from '#src/treasury/nodes/nodes.js';
import { NodeRateLimit, RECOVERY_MILLIS } from '#src/treasury/nodes/rate-limit.js';
import { TestClock } from '../../support/daemons/clock.js';
import { TestNode } from '../../support/network/chain-node.js';

const node = await TestNode.start(1);
after(() => node.stop());
const { signal } = new AbortController();
let clock: TestClock;
let own: NodeGroup;

beforeEach(async () => {
  [clock, node.instead] = [new TestClock(), undefined];
  own = new Nodes([{ chain: 1, url: node.url }], { clock, signal }).of(1)!;
  await own.call('eth_gasPrice');
  node.calls.length = 0;
});

const forClient = (method: string) =>
  own.callRaw(method, '[]', { signal, place: new Quota({ count: 9, bytes: 1e6 }).take('client', 0) });
const error = (code: number) => JSON.stringify({ error: { code, message: 'too many' } });

/** Whether a pause is active, which is detected by trying to send a transaction. */
async function isPaused(): Promise<boolean> {
  node.instead = (method, response) => method !== 'eth_chainId' && response.end('{"result":"0x1"}');
  return await own.call('eth_sendRawTransaction').then(
    () => false,
    ({ message }) => /has asked for a pause/.test(message),
  );
}

const send = () => own.call('eth_sendRawTransaction');

async function meet(answer: (response: ServerResponse) => unknown, call = send) {
  node.instead = (method, response) => method !== 'eth_chainId' && answer(response);
  await assert.rejects(call());
}

/** Returns the result of `call`. Time passes while no call to the node is under way. */
async function passingTime<T>(call: Promise<T>): Promise<T> {
  let isOver = false;
  const end = (): void => {
    isOver = true;
  };
  call.then(end, end);
  while (!isOver) {
    for (const _ of [1, 2, 3, 4, 5]) await setImmediate();
    if (underWay === 0) clock.pass(10);
  }
  return await call;
}

let underWay = 0;
subscribe('http.client.request.start', (message) => {
  underWay += 1;
  (message as { request: ClientRequest }).request.once('close', () => {
    underWay -= 1;
  });
});

/** Makes the node refuse each call above `rate` in any second, without a body. Counts the refusals. */
function limitTo(rate: number): { refused: number } {
  const [count, served] = [{ refused: 0 }, [] as number[]];
  node.instead = (_, response) => {
    if ((served.at(-rate) ?? -1_000) <= clock.millis() - 1_000) {
      served.push(clock.millis());
      return response.end('{"result":"0x1"}');
    }
    count.refused += 1;
    return response.writeHead(429).end();
  };
  return count;
}

const many = <T>(count: number, call: () => Promise<T>) => Promise.all(Array.from({ length: count }, call));
async function sendInTurn(account: string): Promise<boolean> {
  using _turn = await own.turn(account);
  return await send().then(Boolean, () => false);
}

test('no call reaches a node before its Retry-After has passed', async () => {
  await meet((response) => response.writeHead(429, { 'retry-after': '50' }).end());
  node.instead = undefined;
  await assert.rejects(own.call('eth_gasPrice'), /has asked for a pause/);
  clock.pass(50_000 - NODE_TIMEOUT_MILLIS);
  const waiting = Promise.all([own.call('eth_gasPrice'), forClient('eth_call'), own.turn('polls')]);
  await setImmediate();
  clock.pass(NODE_TIMEOUT_MILLIS - 1);
  assert.deepEqual([await isPaused(), node.calls.length], [true, 1]);
  await passingTime(waiting);
  assert.equal(node.calls.length, 3);
});

test('every form of rate limit response starts a pause', async () => {
  const inTenSeconds = () => new Date(clock.now().getTime() + 10_000).toUTCString();
  const answers: [(response: ServerResponse) => unknown, number][] = [
    [(response) => response.writeHead(429).end(), 1_000],
    [(response) => response.writeHead(429, { 'retry-after': 'soon' }).end(), 1_000],
    [(response) => response.writeHead(503, { 'retry-after': inTenSeconds() }).end(), 10_000],
    [(response) => response.writeHead(429, { 'retry-after': '9999999' }).end(), 3_600_000],
    [(response) => response.end(error(429)), 1_000],
    [(response) => response.end(error(-32007)), 1_000],
    [(response) => response.writeHead(200, { 'retry-after': '7' }).end(error(-32005)), 7_000],
  ];
  for (const [answer, millis] of answers) {
    await meet(answer);
    clock.pass(millis - 1_000);
    assert.equal(await isPaused(), true, String(answer));
    clock.pass(1_000);
    assert.equal(await isPaused(), false, String(answer));
  }
});

test("an outage, or a client's query that is too large, starts no pause", async () => {
  await meet((response) => response.writeHead(503).end());
  await meet(
    (response) => response.end(error(-32005)),
    () => forClient('eth_getLogs'),
  );
  assert.equal(await isPaused(), false);
});

test('without Retry-After, the pause doubles up to a minute, and a successful call resets it', () => {
  const limit = new NodeRateLimit(clock);
  const seconds = () => {
    for (const _ of [1, 2]) limit.exceeded();
    let passed = 0;
    for (; limit.isPaused; passed += 1) clock.pass(1_000);
    return passed;
  };
  assert.deepEqual(Array.from({ length: 8 }, seconds), [1, 2, 4, 8, 16, 32, 60, 60]);
  limit.served();
  assert.equal(seconds(), 1);
});

test("the daemon's own read is repeated after each form of refusal, and no other call is", async () => {
  const answers: ((response: ServerResponse) => unknown)[] = [
    (response) => response.writeHead(429).end('<h1>slow down</h1>'),
    (response) => response.writeHead(429).end(error(-32007)),
    (response) => response.writeHead(503, { 'retry-after': '2' }).end(),
    (response) => response.end(error(-32005)),
  ];
  // The check of the chain is due again, and meets the first refusal.
  clock.pass(60_000);
  node.instead = (_, response) => answers.shift()?.(response) ?? false;
  assert.equal(await passingTime(own.call('eth_gasPrice')), '0x6b');
  for (const call of [send, () => forClient('eth_call')]) {
    node.calls.length = 0;
    await passingTime(meet((response) => response.writeHead(429).end(), call));
    assert.equal(node.calls.length, 1);
  }
});

test('a read fails within its time limit if the node serves nothing, and also if it serves only others', async () => {
  node.instead = (_, response) => response.writeHead(429).end();
  await assert.rejects(
    passingTime(own.call('eth_gasPrice')),
    /limits its calls, and answers with status 429/,
  );
  assert.ok(node.calls.length > 3 && clock.millis() <= NODE_TIMEOUT_MILLIS);
  clock.pass(RECOVERY_MILLIS);
  node.instead = (method, response) => method === 'eth_call' && response.end(error(-32005));
  const others = many(200, () => own.call('eth_gasPrice').then(() => own.call('eth_gasPrice')));
  await assert.rejects(passingTime(own.call('eth_call')), /limits its calls: too many/);
  await passingTime(others);
  assert.equal(node.calls.filter(({ method }) => method === 'eth_call').length, MAX_TRIES);
});

test('calls wait for no clock before the node has refused one, nor once it has recovered', async () => {
  const burst = () => many(100, () => sendInTurn('account').then(() => own.call('eth_gasPrice')));
  limitTo(1e6);
  await burst();
  await meet((response) => response.writeHead(429).end());
  limitTo(1e6);
  for (const millis of [1_000, RECOVERY_MILLIS]) clock.pass(millis);
  await burst();
});

for (const rate of [15, 25])
  test(`1,000 reads get through at nearly ${rate} calls a second, and delay no other kind of call`, async () => {
    const count = limitTo(rate);
    const bulk = many(1_000, () => own.call('eth_estimateGas'));
    await passingTime(pause(clock, 10_000, signal));
    const [start, refused] = [clock.millis(), count.refused];
    await passingTime(
      Promise.all([
        own.call('eth_getBalance'),
        forClient('eth_estimateGas'),
        own.turn('polls'),
        sendInTurn('a'),
      ]),
    );
    assert.ok(clock.millis() - start < 2_000);
    await passingTime(bulk);
    assert.ok(clock.millis() < 1_000_000 / (0.75 * rate), `${clock.millis()} ms`);
    assert.ok(count.refused - refused < 10, `${count.refused - refused} refusals`);
  });

test("1,000 transactions that take turns are rarely refused, and delay no other account's", async () => {
  const count = limitTo(25);
  const bulk = many(1_000, () => sendInTurn('payroll'));
  await passingTime(pause(clock, 5_000, signal));
  await passingTime(sendInTurn('other'));
  assert.ok(clock.millis() < 6_500);
  const taken = (await passingTime(bulk)).filter(Boolean).length;
  assert.ok(clock.millis() < 50_000 && count.refused < MAX_TURNS + 10, `${clock.millis()} ms`);
  assert.ok(taken > 1_000 - MAX_TURNS - 10, `${taken} are taken`);
  assert.ok(node.calls.length <= 1_001);
});
