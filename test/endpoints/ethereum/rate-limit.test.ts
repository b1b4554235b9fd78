// All calls to one node share its rate limit.
import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { after, beforeEach, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { NODE_TIMEOUT_MILLIS } from '#src/endpoints/http/ethereum/node.js';
import type { NodeGroup } from '#src/endpoints/http/ethereum/node-group.js';
import { Nodes } from '#src/endpoints/http/ethereum/nodes.js';
import { NodeRateLimit, POLL_MILLIS } from '#src/endpoints/http/ethereum/rate-limit.js';
import { Quota } from '#src/service/clients/quota.js';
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

async function meet(answer: (response: ServerResponse) => unknown, call = () => own.call('eth_gasPrice')) {
  node.instead = (method, response) => method !== 'eth_chainId' && answer(response);
  await assert.rejects(call());
}

test('no call reaches a node before its Retry-After has passed', async () => {
  await meet((response) => response.writeHead(429, { 'retry-after': '50' }).end());
  node.instead = undefined;
  const early = assert.rejects(own.call('eth_gasPrice'), /has asked for a pause/);
  await setImmediate();
  clock.pass(NODE_TIMEOUT_MILLIS);
  await early;
  const waiting = [own.call('eth_gasPrice'), forClient('eth_call'), own.turnToPoll()];
  await setImmediate();
  clock.pass(50_000 - NODE_TIMEOUT_MILLIS - 1);
  assert.deepEqual([await isPaused(), node.calls.length], [true, 1]);
  clock.pass(1);
  await Promise.all(waiting);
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

test('accounts poll in turn, each call delays the next turn, and other calls do not wait', async () => {
  const turns: number[] = [];
  const first = await own.turnToPoll();
  for (const _ of [1, 2]) void own.turnToPoll().then(() => turns.push(clock.millis() / POLL_MILLIS));
  for (const _ of [1, 2, 3]) await first.call('eth_gasPrice');
  await own.call('eth_gasPrice');
  for (let step = 0; step < 9; step += 1) {
    clock.pass(POLL_MILLIS);
    await setImmediate();
  }
  assert.deepEqual(turns, [4, 5]);
});
