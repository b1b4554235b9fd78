// Fuzzes the requests that a client can send to the JSON-RPC endpoint. Any body must result in calls with
// valid answers, and any parameters must be parsed or refused.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { errorAnswer, MAX_BATCH, parseCalls, resultAnswer } from '#src/apps/endpoints/http/ethereum/calls.js';
import {
  parseEthSign,
  parsePersonalSign,
  parseTransactionParams,
  parseTypedDataParams,
} from '#src/apps/endpoints/http/ethereum/parameters.js';
import { MpcError } from '#src/core/errors.js';
import { entriesIn, fieldsIn } from '#src/core/json-parts.js';
import { unsignedTransaction } from '#src/policy/content/ethereum/unsigned.js';
import { feesOf } from '#src/treasury/ethereum/fill.js';
import { anythingFor, cases } from '../support/input/fuzz.js';

const ADDRESS = `0x${'35'.repeat(20)}`;
const TRANSACTION = {
  from: ADDRESS,
  to: ADDRESS,
  value: '0x1',
  input: '0xab',
  type: '0x4',
  chainId: '0x1',
  nonce: '0x0',
  gas: '0x5208',
  maxFeePerGas: '0x9',
  maxPriorityFeePerGas: '0x1',
  accessList: [{ address: ADDRESS, storageKeys: [`0x${'01'.repeat(32)}`] }],
  authorizationList: [{ chainId: '0x1', address: ADDRESS, nonce: '0x1', yParity: '0x1', r: '0x1', s: '0x1' }],
};
const CALLS = [
  [TRANSACTION],
  ['0x6869', ADDRESS],
  [ADDRESS, { domain: { chainId: 1 }, message: { a: ']' } }],
].map((params, id) => ({ jsonrpc: '2.0', id, method: 'any', params }));
const encoded = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));

/** Passes the parameters to each parser, and returns how many parsers have accepted them. */
async function readers(params: readonly string[]): Promise<number> {
  const transaction = async () => {
    const { order } = parseTransactionParams(params, 1);
    await unsignedTransaction({
      ...order,
      nonce: order.nonce ?? 0n,
      gas: order.gas ?? 0n,
      fees: await feesOf(order, undefined),
    });
  };
  let taken = 0;
  for (const read of [transaction, parseEthSign, parsePersonalSign, () => parseTypedDataParams(params, 1)])
    try {
      await read(params);
      taken += 1;
    } catch (error) {
      assert.ok(error instanceof MpcError && error.code === 'USAGE', error as Error);
      assert.match(error.message, /^[ -~]{1,500}$/);
    }
  return taken;
}

async function check(body: Uint8Array): Promise<void> {
  const { calls } = parseCalls(body);
  assert.ok(calls.length >= 1 && calls.length <= MAX_BATCH);
  for (const call of calls) {
    const answer = 'fault' in call ? errorAnswer(call.id, call.fault) : resultAnswer(call.id ?? 'null', '1');
    assert.equal(JSON.parse(answer).jsonrpc, '2.0');
    if (!('fault' in call)) await readers(call.params);
  }
}

test('the valid sample calls are parsed', async () => {
  for (const call of parseCalls(encoded(CALLS)).calls)
    assert.ok('params' in call && (await readers(call.params)) > 0);
});

test('a mutated body results in calls whose parameters are parsed or refused', async () => {
  const honest = fc.constantFrom(...[CALLS, ...CALLS].map(encoded));
  await fc.assert(fc.property(anythingFor(honest), check), cases(500));
});

test('a transaction with any value in any field is parsed or refused', async () => {
  const hex = fc.bigInt(0n, 2n ** 260n).map((number) => `0x${number.toString(16)}`);
  const field = fc.constantFrom(...Object.keys(TRANSACTION), 'gasPrice', 'data', 'gasLimit', '__proto__');
  const changes = fc.array(fc.tuple(field, fc.oneof(hex, fc.jsonValue())), { minLength: 1, maxLength: 3 });
  await fc.assert(
    fc.property(changes, (changed) =>
      check(encoded({ ...CALLS[0], params: [{ ...TRANSACTION, ...Object.fromEntries(changed) }] })),
    ),
    cases(500),
  );
});

test('splitting any JSON array or object gives the texts of its values', async () => {
  await fc.assert(
    fc.property(fc.jsonValue(), fc.constantFrom('', ' ', '\r\n\t'), (generated, space) => {
      const text = space + JSON.stringify(generated, null, space) + space;
      const [value, entries, fields] = [JSON.parse(text), entriesIn(text), fieldsIn(text)];
      const whole = fields && Object.fromEntries([...fields].map(([name, part]) => [name, JSON.parse(part)]));
      assert.deepEqual(
        entries?.map((part) => JSON.parse(part)) ?? whole,
        typeof value === 'object' ? (value ?? undefined) : undefined,
      );
    }),
    cases(500),
  );
});

test('handles a body of the maximum size and depth', async () => {
  const deep = `${'['.repeat(350_000)}${']'.repeat(350_000)}`;
  await check(
    new TextEncoder().encode(`{"jsonrpc":"2.0","id":${deep},"method":"any","params":["${ADDRESS}",${deep}]}`),
  );
});
