// Tests the total that approvers see for a request with several payments.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseEther } from 'viem';
import { decodeMessage, type MessageTypeName } from '#src/policy/content/content.js';
import type { DecodedFields, InnerCall } from '#src/policy/content/message-type.js';
import { totalOf } from '#src/policy/content/total.js';
import { BITCOIN, psbt } from '../../support/corpus/bitcoin.js';
import {
  callOf,
  OWN,
  PAYEE,
  SAFE,
  STRANGER,
  TOKENS,
  transaction,
  USDC,
} from '../../support/corpus/ethereum.js';
import { keyFor, type Message } from '../../support/corpus/message.js';

const catalog = { tokens: TOKENS, chains: [{ chain: 777, name: 'Our chain', coin: 'OUR' }] };

const total = async (...messages: Message[]): Promise<string | undefined> =>
  totalOf(
    await Promise.all(
      messages.map(({ kind, message }) =>
        decodeMessage(kind as MessageTypeName, message, { ...catalog, key: keyFor(kind) }),
      ),
    ),
    catalog,
  );

const coin = (amount: string, chainId = 1) => transaction({ to: PAYEE, value: parseEther(amount), chainId });
const usdc = (name: 'transfer' | 'approve', units: bigint) =>
  transaction({ to: USDC, data: callOf(name, PAYEE, units) });

test('each asset is added up exactly, and on each chain separately', async () => {
  assert.equal(await total(coin('0.1'), coin('0.2'), coin('90')), '90.3 ETH');
  assert.equal(
    await total(usdc('transfer', 1n), coin('1'), usdc('transfer', 2_000_000n)),
    '2.000001 USDC and 1 ETH',
  );
  assert.equal(
    await total(coin('1'), coin('2', 8453), coin('3', 777), coin('4', 5)),
    '1 ETH on Ethereum and 2 ETH on Base and 3 OUR on Our chain and 4 of the coin of chain 5 on chain 5',
  );
});

test('one payment or none has no total, and an allowance is no payment', async () => {
  assert.equal(await total(coin('1')), undefined);
  assert.equal(await total(usdc('approve', 1n), usdc('approve', 2n)), undefined);
  assert.equal(
    await total(usdc('approve', 9n), usdc('transfer', 1_000_000n)),
    '1 USDC, besides 1 other action',
  );
});

test('Bitcoin payments are added up without their change, also within one transaction', async () => {
  assert.equal(await total(psbt()), undefined);
  assert.equal(await total(psbt(), psbt()), '0.002 BTC');
  assert.equal(await total(BITCOIN['a PSBT with two payees']!), '0.00100546 BTC');
});

const withCalls = (...calls: (DecodedFields & { purse?: number })[]) => ({
  facts: {},
  signer: OWN,
  calls: calls.map(
    ({ purse, ...facts }): InnerCall => ({ facts: { chain: 1, ...facts }, riskFlags: [], purse }),
  ),
});
const pays = (amount: string, to: string, more: DecodedFields = {}): DecodedFields => ({
  ...{ function: 'transfer', asset: 'USDC', amount, to: [to] },
  ...more,
});

test('inner calls are added up, and count attached coin and funds that pass through an account once', () => {
  const swap = { function: 'swap', value: '1', purse: 0 };
  assert.equal(totalOf([withCalls(swap, swap, { ...swap, purse: 1 })], {}), '2 ETH, besides 3 other actions');
  assert.equal(totalOf([withCalls(pays('5', SAFE), pays('7', PAYEE, { account: SAFE }))], {}), '7 USDC');
  assert.equal(totalOf([withCalls(pays('5', SAFE), pays('7', STRANGER))], {}), '12 USDC');
  const solana = withCalls(
    pays('1', 'a', { chain: 'solana' }),
    pays('2', 'b', { chain: 'solana', asset: 'SOL' }),
  );
  assert.equal(totalOf([solana, solana], {}), '2 USDC and 4 SOL');
});

test('the total of many assets is bounded', () => {
  const calls = Array.from({ length: 900 }, (_, at) => pays('1', PAYEE, { asset: `T${at}` }));
  assert.match(totalOf([withCalls(...calls)], {})!, /^1 T0 and .* and 1 T19 and 880 more assets$/);
});
