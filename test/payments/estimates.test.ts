// Tests what a payment learns from its node about fees.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import { currentFees, estimateGas } from '#src/payments/fees.js';
import { dataFeeOf } from '#src/payments/funds.js';
import { NodeRefusal } from '#src/service/ethereum/chain-node.js';
import { DaemonsWithKey } from '../support/daemons/daemons.js';
import { ACME, PayingDaemons } from '../support/daemons/payments.js';
import { ETHER, GWEI, Ledger, TOKEN } from '../support/network/ledger.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const inGwei = (...tips: (number | undefined)[]) =>
  tips.map((tip) => (tip === undefined ? undefined : BigInt(tip) * GWEI));
const countOf = ({ calls }: Ledger, method: string): number => calls.filter((each) => each === method).length;

async function tipAt(ledger: Ledger): Promise<number> {
  const fees = await currentFees(ledger);
  return 'gasPrice' in fees ? assert.fail('no tip') : Number(fees.maxPriorityFeePerGas / GWEI);
}

test('a payment offers the tip of recent blocks if the node suggests less', async () => {
  const cluster = await PayingDaemons.start(shared);
  cluster.ledger.tips = inGwei(3, 3, 3, 3, 3);
  await cluster.pay('alice', 'invoice');
  await cluster.reaches('alice', 'invoice', 'paid');
  assert.deepEqual(
    cluster.ledger.mined.map(({ tip, maxFee }) => [tip, maxFee]),
    [[3n * GWEI, 23n * GWEI]],
  );
});

test('neither empty blocks nor a few outliers move the floor of the tip', async () => {
  const empty = Array<undefined>(15).fill(undefined);
  for (const [tips, expected] of [
    [inGwei(...empty, 4, 4, 4, 4, 4), 4],
    [inGwei(900, 0, 10, 900, 4, 9), 9],
    [inGwei(...empty, 900, 900, 900, 900), 1],
    [inGwei(0, 0, 0, 0, 0), 1],
  ] as const)
    assert.equal(await tipAt(Object.assign(new Ledger(), { tips })), expected);
});

test("the node's suggestion stands if it gives no usable history", async () => {
  for (const error of [new NodeRefusal(-32601, 'no such method', undefined), Ledger.DOWN]) {
    const ledger = new Ledger();
    ledger.fails = (method) => (method === 'eth_feeHistory' ? error : undefined);
    assert.equal(await tipAt(ledger), 1);
  }
  const ratios = { gasUsedRatio: [1, 1, 1, 1, 1] };
  for (const history of [null, ratios, { ...ratios, reward: Array(5).fill(['1e99']) }]) {
    const ledger = new Ledger();
    const other = Object.assign(new Ledger(), { answer: () => history });
    ledger.divert = (method) => (method === 'eth_feeHistory' ? other : undefined);
    assert.equal(await tipAt(ledger), 1);
  }
});

test('a burst reads the history once, and the floor follows the chain', async () => {
  const ledger = Object.assign(new Ledger(), { tips: inGwei(3, 3, 3, 3, 3) });
  await Promise.all([tipAt(ledger), tipAt(ledger)]);
  ledger.tips = inGwei(7, 7, 7, 7, 7);
  ledger.height += 4;
  assert.deepEqual([await tipAt(ledger), countOf(ledger, 'eth_feeHistory')], [3, 1]);
  ledger.height += 1;
  assert.equal(await tipAt(ledger), 7);
});

test('the estimate of a token payment takes one call', async () => {
  const ledger = new Ledger();
  await estimateGas(ledger, ACME, { to: TOKEN, value: 0n, data: '0xa9059cbb' });
  assert.deepEqual(ledger.calls, ['eth_estimateGas']);
});

test('the data fee covers an incompressible transaction and its gas', async () => {
  for (const [rollup, least] of [
    [{ perByte: 1n }, 2 * (50 + 68 + 68)],
    [{ perByte: 0n, perGas: 1n }, 65_999],
    [undefined, 0],
  ] as const) {
    const fee = await dataFeeOf(Object.assign(new Ledger(), { rollup }), true);
    assert.ok(fee >= least && fee <= 2 * least, `${fee}`);
  }
});

test("the check of funds includes a rollup's present data fee, also for open payments and a speed-up", async () => {
  const cluster = await PayingDaemons.start(shared);
  const { ledger } = cluster;
  const lacksFunds = { code: 'USAGE', message: /needs [\d.]+ ETH with the fees/ };
  // The data of a payment costs about 0.034 ETH.
  const rollup = { perByte: ETHER / 10_000n };
  Object.assign(ledger, { rollup, isAutomatic: false, funds: { coin: ETHER, token: 0n } });
  await assert.rejects(cluster.pay('alice', 'first', '0.99'), lacksFunds);
  await cluster.pay('alice', 'first', '0.9');
  await cluster.reaches('alice', 'first', 'sent');
  await assert.rejects(cluster.pay('alice', 'second', '0.05'), lacksFunds);
  ledger.rollup = { ...rollup, perGas: ETHER / 100_000n };
  await assert.rejects(cluster.run('alice', 'speed-up-payment', { id: 'first' }), lacksFunds);
  ledger.rollup = { perByte: 1n };
  await cluster.pay('alice', 'second', '0.05');
});

test('a chain without the oracle is asked for it only once', async () => {
  const cluster = await PayingDaemons.start(shared);
  for (const id of ['first', 'second']) await cluster.pay('alice', id);
  assert.equal(countOf(cluster.ledger, 'eth_call'), 1);
});
