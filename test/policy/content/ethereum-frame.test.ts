// Tests the parts of a transaction outside its call: the fee, gas prices, type and access list.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { getContractAddress, keccak256, zeroHash } from 'viem';
import {
  BOB,
  CONTEXT,
  ETHER,
  ether,
  fieldOf,
  KEY,
  readSent,
  STRANGER,
  swap,
  usdc,
} from '../../support/input/wrapped-calls.js';

test('transactions that differ only in gas settings, type or access list have different display fields', async () => {
  const legacy = { maxFeePerGas: undefined, maxPriorityFeePerGas: undefined, gasPrice: 10n ** 10n };
  const frames = [
    {},
    { gas: 200_000n, maxFeePerGas: 5n * 10n ** 9n },
    { maxPriorityFeePerGas: 2n },
    { maxPriorityFeePerGas: 10n ** 10n },
    { ...legacy, type: 'legacy' },
    { ...legacy, type: 'eip2930' },
    ...[BOB, STRANGER].flatMap((address) =>
      [zeroHash, keccak256('0x')].map((key) => ({ accessList: [{ address, storageKeys: [key] }] })),
    ),
  ];
  const decodings = await Promise.all(frames.map((frame) => readSent(ether(1n), CONTEXT, frame)));
  assert.ok(decodings.every(({ facts }) => facts.fee === '0.001'));
  assert.equal(new Set(decodings.map(({ fields }) => JSON.stringify(fields))).size, frames.length);
});

test('points out the additional data fee on chains that charge one', async () => {
  for (const chainId of [1, 10, 8453, 42161]) {
    const { fields } = await readSent(ether(1n), CONTEXT, { chainId });
    assert.equal(
      fields.some(({ name }) => name === 'data fee'),
      chainId === 10 || chainId === 8453,
    );
  }
});

test('the summary begins with a warning if the fee is out of proportion', async () => {
  const cases = [
    [ether(1n), 900n * ETHER, `WARNING: a fee of up to 900 ETH for a payment of 1 ETH to ${BOB} on Ethereum`],
    [ether(1_000_000n), 900n * ETHER, 'WARNING: a fee of up to 900 ETH for'],
    [usdc(1n), ETHER / 10n, 'WARNING: a fee of up to 0.1 ETH for'],
    [{ to: BOB, value: 1n }, ETHER / 100n, 'WARNING: a fee of up to 0.01 ETH for'],
    [{ to: BOB, value: 1n }, ETHER / 1000n, 'a payment of'],
    [usdc(1n), ETHER / 20n, 'a payment of'],
  ] as const;
  for (const [sent, fee, start] of cases) {
    const { summary, fields } = await readSent(sent, CONTEXT, { maxFeePerGas: fee / 100_000n });
    assert.equal(summary.slice(0, start.length), start);
    assert.equal(
      fields.find(({ name }) => name === 'warning')?.value,
      /a fee of up to \S+ ETH/.exec(start)?.[0],
    );
  }
});

test('what counts as a high fee depends on the coin of the chain', async () => {
  for (const [chainId, high] of [
    [8453, ETHER / 10n],
    [100, ETHER],
    [137, 10n * ETHER],
    [43114, ETHER],
  ] as const)
    for (const fee of [high, high - 100_000n]) {
      const { fields } = await readSent(ether(1_000n), CONTEXT, { chainId, maxFeePerGas: fee / 100_000n });
      assert.equal(
        fields.some(({ name }) => name === 'warning'),
        fee === high,
      );
    }
});

test('rules without allow do not see the contract, value and arguments of a payment', async () => {
  const { basicFacts, signer, calls } = await readSent(usdc(2n));
  assert.deepEqual(basicFacts, {
    chain: 1,
    fee: '0.001',
    asset: 'USDC',
    function: 'transfer',
    to: [BOB],
    amount: '2',
  });
  assert.deepEqual([signer, calls], [KEY, undefined]);
  assert.deepEqual((await readSent(swap())).riskFlags, ['calls']);
});

test('a transaction without a recipient is a deployment', async () => {
  const decoded = await readSent({ data: '0x6000', value: ETHER });
  assert.deepEqual(decoded.facts, { chain: 1, fee: '0.001', codeHash: keccak256('0x6000'), value: '1' });
  assert.deepEqual(decoded.riskFlags, ['deployments']);
  assert.equal(fieldOf(decoded, 'new contract'), getContractAddress({ from: KEY, nonce: 3n }));
});
