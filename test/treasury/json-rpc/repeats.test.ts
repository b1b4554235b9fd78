// Tests how retries are distinguished from new payments, which nonces the daemon suggests to tools, and which
// nonces tools may choose.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { beforeEach, test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { EARLIER_MILLIS } from '#src/treasury/ethereum/nonces.js';
import { PROMPT_MILLIS, RetryDetector } from '#src/treasury/ethereum/retries.js';
import { TransactionStore } from '#src/treasury/ethereum/transaction-store.js';
import { APPROVED } from '../../support/daemons/durable.js';
import {
  type Answer,
  type EndpointCallOptions,
  JsonRpcEndpoint,
  PAYEE,
  REJECTED,
} from '../../support/daemons/json-rpc.js';
import { until } from '../../support/until.js';

const endpoint = await JsonRpcEndpoint.open();
const { node, pair } = endpoint;
const other = pair.alice.clients.add({ name: 'other', keys: ['treasury'], may: ['sign'] });
let account: { readonly from: string; readonly at: string };

const { clock } = pair.alice.context;
const { after } = clock;
clock.after = (millis, act) => after(millis === EARLIER_MILLIS ? 0 : millis, act);
endpoint.holdTime();

beforeEach(async () => {
  [endpoint.decision, node.instead, pair.ahead] = [APPROVED, undefined, 0];
  account = await endpoint.newAccount();
});

const fieldsOf = (value: number, fields: object = {}) => ({
  from: account.from,
  to: PAYEE,
  value,
  ...fields,
});
const pay = (value: number, fields?: object, way: EndpointCallOptions = {}) =>
  endpoint.call('eth_sendTransaction', [fieldsOf(value, fields)], { at: account.at, ...way });
const paid = () => node.of(account.from).map(({ nonce, value }) => `${nonce}: ${value}`);
const pendingNonce = async (way?: EndpointCallOptions) =>
  Number(await endpoint.result('eth_getTransactionCount', [account.from, 'pending'], way));

/** Makes a call, advances the clock by `millis`, and then lets bob approve the request. */
async function approvedAfter<T>(millis: number, call: () => Promise<T>): Promise<T> {
  endpoint.decision = undefined;
  const answer = call();
  const [id] = await endpoint.open(1);
  pair.ahead += millis;
  endpoint.decision = APPROVED;
  endpoint.decide(id);
  return await answer;
}
const payLate = async (value: number, fields?: object) =>
  (await approvedAfter(PROMPT_MILLIS + 1, () => pay(value, fields))).result!;

function assertUndecided({ error }: Answer, hash: string): void {
  assert.deepEqual([error?.code, error?.data?.code], [-32000, 'UNDECIDED']);
  assert.match(error!.message, new RegExp(`${hash}.*eth_getTransactionReceipt`));
}

test('after a response within five seconds, an equal call is a new payment', async () => {
  await approvedAfter(PROMPT_MILLIS, () => pay(1));
  await pay(1);
  assert.deepEqual(paid(), ['0: 1', '1: 1']);
});

function failToUseDisk(): never {
  throw new MpcError('FILE', 'disk cannot be used (EIO)');
}

test('a disk that fails just after the request is stored gives UNDECIDED, and the retry pays once', async ({
  mock,
}) => {
  mock.method(TransactionStore.prototype, 'change', failToUseDisk, { times: 1 });
  endpoint.decision = undefined;
  const { error } = await pay(1);
  const [id] = await endpoint.open(1);
  assert.deepEqual([error?.data?.code, error?.data?.request], ['UNDECIDED', id]);
  endpoint.decision = APPROVED;
  endpoint.decide(id);
  await endpoint.restart();
  assert.ok((await pay(1)).result);
  assert.deepEqual(paid(), ['0: 1']);
});

test('a retry with other gas gets UNDECIDED, too, if the disk fails', async ({ mock }) => {
  endpoint.decision = undefined;
  const first = pay(1);
  const [id] = await endpoint.open(1);
  pair.ahead += PROMPT_MILLIS + 1;
  const evaluate = mock.method(RetryDetector.prototype, 'evaluate');
  const retry = pay(1, { gas: 30_000 });
  await until(() => evaluate.mock.callCount() === 1, 'the retry');
  mock.method(TransactionStore.prototype, 'bodyOf', failToUseDisk);
  endpoint.decide(id);
  for (const { error } of [await first, await retry])
    assert.deepEqual([error?.data?.code, error?.data?.request], ['UNDECIDED', id]);
  assert.deepEqual(paid(), ['0: 1']);
});

test('after a late response, equal calls get UNDECIDED for an hour, even after a restart', async () => {
  const hash = await payLate(1);
  assertUndecided(await pay(1), hash);
  await endpoint.restart();
  pair.ahead += 55 * 60_000;
  assertUndecided(await pay(1), hash);
  await Promise.all([pay(2), pay(1, {}, { client: other })]);
  assert.equal(paid().length, 3);
  pair.ahead += 5 * 60_000;
  await pay(1);
  assert.equal(paid().at(-1), '3: 1');
});

for (const method of ['eth_getTransactionByHash', 'eth_getTransactionReceipt'])
  test(`a late response counts as received once the client calls ${method} with its hash`, async () => {
    const hash = await payLate(1);
    await endpoint.call(method, [hash], { client: other });
    await endpoint.call(method, [`0x${'00'.repeat(32)}`]);
    assertUndecided(await pay(1), hash);
    await endpoint.call(method, [`0x${hash.slice(2).toUpperCase()}`]);
    await endpoint.restart();
    await pay(1);
    assert.deepEqual(paid(), ['0: 1', '1: 1']);
  });

test('a late response counts as received if a retry gets the same hash promptly', async () => {
  endpoint.decision = undefined;
  const first = pay(1);
  const [id] = await endpoint.open(1);
  pair.ahead += 60_000;
  const retry = endpoint.arrival(() => pay(1));
  await retry.arrived;
  endpoint.decision = APPROVED;
  endpoint.decide(id);
  assert.equal((await first).error?.data?.code, 'UNDECIDED');
  assert.equal((await retry.answer).result, node.of(account.from)[0]?.hash);
  await pay(1);
  assert.deepEqual(paid(), ['0: 1', '1: 1']);
});

test("a speed-up that gets the hash of its mined original does not count as the original's response", async () => {
  const hash = await payLate(1);
  await until(() => paid().length === 1, 'the payment is made');
  assert.equal((await pay(1, { nonce: 0, maxFeePerGas: 10 ** 12 })).result, hash);
  assertUndecided(await pay(1), hash);
});

test('a hash does not count as received if the caller disconnected before the daemon read its call', async () => {
  const hangUp = async () => {
    const { answered } = endpoint;
    await assert.rejects(pay(1, {}, { hangsUp: true }));
    await until(() => endpoint.answered > answered, 'the endpoint has seen the caller leave');
  };
  await hangUp();
  await until(async () => paid().length === 1 && (await pendingNonce()) === 1, 'the payment is made');
  for (const _ of [1, 2]) await hangUp().then(() => pendingNonce());
  assert.deepEqual([(await pay(1)).result, paid()], [node.of(account.from)[0]?.hash, ['0: 1']]);
});

test("a payment's response counts as late if the response to its batch is late", async () => {
  const batch = [1, 2].map((id) => ({
    jsonrpc: '2.0',
    id,
    method: 'eth_sendTransaction',
    params: [fieldsOf(id)],
  }));
  endpoint.decision = undefined;
  const answer = endpoint.post(JSON.stringify(batch), account);
  const [first, second] = await endpoint.open(2);
  endpoint.decide(first);
  await until(() => paid().length === 1, 'the first payment is made');
  pair.ahead += 60_000;
  endpoint.decide(second);
  for (const { id, result } of JSON.parse((await answer).text)) assertUndecided(await pay(id), result);
});

test('a retry with new gas and fee estimates is not a new payment', async () => {
  const estimates = (n: number) => ({ gas: 30_000 + n, gasPrice: 200 + n });
  const hash = await payLate(1, estimates(0));
  assertUndecided(await pay(1, estimates(1)), hash);

  endpoint.decision = undefined;
  const caller = new AbortController();
  const first = assert.rejects(pay(2, estimates(0), { signal: caller.signal }));
  const [id] = await endpoint.open(1);
  pair.ahead += 60_000;
  assert.equal((await pay(2, estimates(1), { at: `${account.at}&wait=1s` })).error?.data?.request, id);
  const { answered } = endpoint;
  caller.abort();
  await first;
  await until(() => endpoint.answered > answered, 'the endpoint has seen the caller leave');
  endpoint.decide(id);
  await until(() => paid().length === 2, 'the payment is made');
  endpoint.decision = APPROVED;
  assert.equal((await pay(2, estimates(2))).result, node.of(account.from)[1]?.hash);
  assert.deepEqual(paid(), ['0: 1', '1: 2']);
});

test('concurrent calls with different gas are two payments', async () => {
  await Promise.all([30_000, 30_001].map((gas) => pay(1, { gas })));
  assert.deepEqual(paid().sort(), ['0: 1', '1: 1']);
});

test('a call with different gas is a second payment even if the first one in its batch was already sent', async () => {
  const batch = [fieldsOf(1, { gas: 30_000 }), fieldsOf(2), fieldsOf(1, { gas: 30_001 })].map(
    (fields, id) => ({
      jsonrpc: '2.0',
      id,
      method: 'eth_sendTransaction',
      params: [fields],
    }),
  );
  const { after } = clock;
  using _restore = { [Symbol.dispose]: () => void Object.assign(clock, { after }) };
  // Lengthen the head start, so that the second call waits until the first is sent, and the third waits
  // behind the second.
  clock.after = (millis, act) => after(millis <= EARLIER_MILLIS && millis > 1_000 ? 60_000 : millis, act);
  await endpoint.post(JSON.stringify(batch), account);
  assert.deepEqual(paid().sort(), ['0: 1', '1: 2', '2: 1']);
});

test('after a late response, a rerun with the same nonce gets the hash, and one with the next nonce pays again', async () => {
  const hash = await payLate(1, { nonce: 0, gasPrice: 200 });
  assert.equal((await pay(1, { nonce: 0, gasPrice: 201 })).result, hash);
  await payLate(1, { nonce: 1 });
  await pay(1);
  assert.deepEqual(paid(), ['0: 1', '1: 1', '2: 1']);
});

test('the pending nonce skips nonces that the daemon assigned or is sending, but not unsigned ones from a caller', async () => {
  endpoint.decision = undefined;
  const calls = [pay(1)];
  await endpoint.open(1);
  assert.deepEqual([await pendingNonce(), await pendingNonce({ client: other })], [1, 1]);
  assert.equal(await endpoint.result('eth_getTransactionCount', [account.from, 'latest']), '0x0');
  calls.push(pay(2, { nonce: 1 }));
  const [chosen, given] = await endpoint.open(2);
  assert.equal(await pendingNonce(), 1);
  endpoint.decide(given);
  await calls[1];
  assert.equal(await pendingNonce(), 2);
  endpoint.decide(chosen);
  await Promise.all(calls);
});

test('a rerun does not pay again with a lower nonce that has become free', async () => {
  endpoint.decision = undefined;
  const first = pay(1, { nonce: 1 });
  const [id] = await endpoint.open(1);
  pair.ahead += 60_000;
  const { error } = await pay(1, { nonce: 0 }, { at: `${account.at}&wait=1s` });
  assert.deepEqual([error?.data?.code, error?.data?.request], ['UNDECIDED', id]);
  endpoint.decide(id);
  await first;
});

test("a rerun does not pay again with the next nonce when another payment shares the original's nonce", async () => {
  endpoint.decision = undefined;
  const calls = [pay(2)];
  const [chosen] = await endpoint.open(1);
  calls.push(pay(1, { nonce: 0 }));
  const given = (await endpoint.open(2)).find((id) => id !== chosen);
  const { error } = await pay(1, { nonce: await pendingNonce() }, { at: `${account.at}&wait=1s` });
  assert.deepEqual([error?.data?.code, error?.data?.request], ['UNDECIDED', given]);
  for (const id of [given, chosen]) await endpoint.post('', { withdraws: id! });
  await Promise.all(calls);
});

test('an equal call that waits with a higher nonce blocks neither a cancellation nor a retry', async () => {
  endpoint.decision = REJECTED;
  await pay(1, { nonce: 0 });
  endpoint.decision = undefined;
  const cancel = (nonce: number) => pay(0, { to: account.from, nonce });
  const calls = [pay(1, { nonce: 1 }), cancel(3)];
  const waiting = await endpoint.open(2);
  pair.ahead += 60_000;
  endpoint.decision = APPROVED;
  assert.deepEqual([(await pay(1, { nonce: 0 })).error, (await cancel(2)).error], [undefined, undefined]);
  for (const id of waiting) endpoint.decide(id);
  await Promise.all(calls);
});

test('a rejection is not a definite failure while an equal call with the same nonce is still open', async () => {
  endpoint.decision = undefined;
  const first = pay(1, { nonce: 0, gas: 30_000 });
  const [id] = await endpoint.open(1);
  const retry = pay(1, { nonce: 0, gas: 30_001 });
  endpoint.decide(
    (await endpoint.open(2)).find((each) => each !== id),
    REJECTED,
  );
  const { error } = await retry;
  assert.deepEqual([error?.code, error?.data?.code, error?.data?.request], [-32000, 'UNDECIDED', id]);
  endpoint.decide(id);
  await first;
});

test("an explicit nonce can replace another client's payment only as a speed-up or a cancellation", async () => {
  endpoint.decision = undefined;
  const calls = [pay(1)];
  await endpoint.open(1);
  const theirs = (value: number, fields: object = {}) =>
    pay(value, { nonce: 0, ...fields }, { client: other, at: `${account.at}&wait=1s` });
  const { error } = await theirs(2);
  assert.match(`${error?.code} ${error?.message}`, /^-32602 another payment has the nonce 0/);
  assert.equal((await theirs(1)).error?.code, -32005);
  assert.equal((await theirs(0, { to: account.from })).error?.code, -32005);
  for (const id of await endpoint.open(3)) await endpoint.post('', { withdraws: id, client: other });
  endpoint.decide((await endpoint.open(1))[0]);
  await Promise.all(calls);
});

test('the gas margin is limited by each cap that the estimate itself does not exceed', async () => {
  const gasFor = async (estimate: number, gasLimit: number) => {
    const hex = (number: number) => `0x${number.toString(16)}`;
    const results: Record<string, unknown> = {
      eth_estimateGas: hex(estimate),
      eth_getBlockByNumber: { gasLimit: hex(gasLimit) },
    };
    node.instead = (method, response) =>
      method in results && response.end(JSON.stringify({ result: results[method] }));
    await pay(1);
    return Number(node.of(account.from).at(-1)!.gasLimit);
  };
  assert.equal(await gasFor(13e6, 60e6), 15.6e6);
  assert.equal(await gasFor(15e6, 60e6), 2 ** 24);
  assert.equal(await gasFor(7e6, 8e6), 8e6);
  assert.equal(await gasFor(20e6, 60e6), 24e6);
  assert.equal(await gasFor(28e6, 30e6), 30e6);
});
