import assert from 'node:assert/strict';
import { test } from 'node:test';
import { secp256k1 } from '@noble/curves/secp256k1.js';
import * as fc from 'fast-check';
import {
  type Address,
  concatHex,
  encodeFunctionData,
  erc20Abi,
  type Hex,
  hexToBytes,
  keccak256,
  recoverTransactionAddress,
  serializeTransaction,
  type TransactionSerializable,
  toRlp,
} from 'viem';
import { privateKeyToAddress } from 'viem/accounts';
import * as chains from 'viem/chains';
import { toHex } from '#src/core/bytes.js';
import { tokenList } from '#src/policy/catalog/token-list.js';
import { decodeMessage, describe } from '#src/policy/content/content.js';
import { chainText, coinOf } from '#src/policy/content/ethereum/assets.js';
import { keyOn, refused } from '../../support/input/content.js';

const SECRET = 7n;
const secretHex: Hex = `0x${SECRET.toString(16).padStart(64, '0')}`;
const from = privateKeyToAddress(secretHex);

const USDC = '0xA0b86991c6218b36c1d19D4a2e9Eb0cE3606eB48';
const bob = '0x3535353535353535353535353535353535353535';
const carol = '0xdAC17F958D2ee523a2206206994597C13D831ec7';
const context = {
  key: keyOn('secp256k1', SECRET),
  tokens: [{ chain: 1, address: USDC.toLowerCase(), symbol: 'USDC', decimals: 6 }],
};

const encoded = (transaction: TransactionSerializable): Uint8Array =>
  hexToBytes(serializeTransaction(transaction));
const read = (transaction: TransactionSerializable) =>
  decodeMessage('ethereum', encoded(transaction), context);

const fees = { maxFeePerGas: 30_000_000_000n, maxPriorityFeePerGas: 1_000_000_000n, gas: 21_000n };
const payment = { type: 'eip1559', chainId: 1, nonce: 3, to: bob, value: 15n * 10n ** 17n, ...fees } as const;

test('decodes and hashes the example from EIP-155', async () => {
  const message = hexToBytes(
    '0xec098504a817c800825208943535353535353535353535353535353535353535880de0b6b3a764000080018080',
  );
  const decoded = await decodeMessage('ethereum', message, context);
  assert.equal(
    toHex(decoded.digests[0]!.digest),
    'daf5a779ae972f972197303d7b574746c7ef83eadac0f2791ad23db92e4c8e53',
  );
  assert.deepEqual(describe(decoded), [
    `a payment of 1 ETH to ${bob} on Ethereum`,
    `  from:   ${from}`,
    `  to:     ${bob}`,
    '  amount: 1 ETH',
    '  chain:  Ethereum (chain 1)',
    '  gas:    at most 0.00042 ETH',
    '  nonce:  9',
    '  price:  21000 gas for 20 gwei (legacy)',
  ]);
  assert.deepEqual(decoded.facts, {
    chain: 1,
    asset: 'ETH',
    function: 'transfer',
    to: [bob],
    amount: '1',
    value: '1',
    fee: '0.00042',
  });
});

test('signing the digest gives a transaction from which viem recovers the right sender', async () => {
  const accessList = [{ address: carol, storageKeys: [`0x${'11'.repeat(32)}`] }] as const;
  const transactions: readonly TransactionSerializable[] = [
    payment,
    { ...payment, accessList },
    { type: 'eip2930', chainId: 10, to: bob, value: 1n, gas: 30_000n, gasPrice: 5n, accessList },
    { type: 'legacy', chainId: 137, to: bob, value: 0n, gas: 21_000n, gasPrice: 0n },
  ];
  for (const transaction of transactions) {
    const { digests, fields } = await read(transaction);
    const { digest } = digests[0]!;
    assert.equal(`0x${toHex(digest)}`, keccak256(serializeTransaction(transaction)));
    const bytes = secp256k1.sign(digest, hexToBytes(secretHex), { prehash: false, format: 'recovered' });
    const signature = {
      r: `0x${toHex(bytes.subarray(1, 33))}`,
      s: `0x${toHex(bytes.subarray(33))}`,
      v: 27n + BigInt(bytes[0]!),
      yParity: bytes[0]!,
    } as const;
    const serializedTransaction = serializeTransaction(transaction, signature) as `0x02${string}`;
    assert.equal(await recoverTransactionAddress({ serializedTransaction }), from);
    assert.equal(fields[0]?.value, from);
  }
});

const call = (functionName: 'transfer' | 'approve' | 'transferFrom', args: readonly unknown[]): Hex =>
  encodeFunctionData({ abi: erc20Abi, functionName, args } as Parameters<typeof encodeFunctionData>[0]);
const token = { ...payment, to: USDC, value: 0n, gas: 65_000n } as const;

test('decodes calls of listed tokens with the symbol and decimals from the catalog', async () => {
  const transfer = await read({ ...token, data: call('transfer', [bob, 250_000_500_000n]) });
  assert.deepEqual(describe(transfer, 100).slice(0, 6), [
    `a payment of 250000.5 USDC to ${bob} on Ethereum`,
    `  from:   ${from}`,
    `  to:     ${bob}`,
    '  amount: 250000.5 USDC',
    `  token:  USDC (${USDC.toLowerCase()})`,
    '  chain:  Ethereum (chain 1)',
  ]);
  const facts = { chain: 1, asset: 'USDC', fee: '0.00195', contract: USDC, value: '0' };
  assert.deepEqual(transfer.facts, {
    ...facts,
    function: 'transfer',
    to: [bob],
    amount: '250000.5',
    arguments: { to: [bob], amount: ['250000500000'] },
  });

  const approve = await read({ ...token, data: call('approve', [carol, 2n ** 256n - 1n]) });
  assert.equal(approve.summary, `a permission for ${carol} to take all USDC on Ethereum`);
  assert.equal(approve.facts.function, 'approve');
  assert.match(approve.facts.amount ?? '', /^1157920892373161954\d+\.\d{6}$/);

  const others = await read({ ...token, data: call('transferFrom', [carol, bob, 5n]) });
  assert.equal(others.summary, `a payment of 0.000005 USDC to ${bob} out of ${carol} on Ethereum`);
  assert.deepEqual(others.facts, {
    ...facts,
    function: 'transferFrom',
    account: carol,
    to: [bob],
    amount: '0.000005',
    arguments: { from: [carol], to: [bob], amount: ['5'] },
  });
});

test('points out that native coin is sent to a token contract', async () => {
  const decoded = await read({ ...payment, to: USDC });
  assert.match(decoded.summary, /^a payment of 1.5 ETH to 0xA0b8\w+, the contract of USDC on/);
});

test('rejects calls that are unlisted or malformed, or that would lose funds', async () => {
  const transfer = call('transfer', [bob, 1n]);
  const cases: readonly (readonly [transaction: TransactionSerializable, why: RegExp])[] = [
    [{ ...token, value: 1n, data: transfer }, /call of USDC attaches 0\.000000000000000001 ETH/],
    [{ ...token, chainId: 10, data: transfer }, /the contract .* on OP Mainnet .* not in the list/],
    [{ ...token, to: carol, data: transfer }, /not in the list of tokens/],
    [{ ...payment, data: '0x00' }, /not in the list of tokens/],
    [{ ...token, data: '0xa9059c' }, /3 bytes, too few/],
    [{ ...token, data: '0xa9059cbb' }, /ends before/],
    [{ ...token, data: transfer.slice(0, -2) as Hex }, /ends before/],
    [{ ...token, data: `0x39509351${transfer.slice(10)}` }, /function 0x39509351 of USDC .* is not listed/],
    // A non-zero bit in the padding before the address, which some contracts ignore.
    [{ ...token, data: `${transfer.slice(0, 10)}8${transfer.slice(11)}` as Hex }, /does not fit its type/],
    [{ ...token, data: call('transfer', [USDC, 1n]) }, /its own contract/],
    [{ ...payment, to: null }, /creates a contract without code/],
  ];
  for (const [transaction, why] of cases) await refused('ethereum', encoded(transaction), context, why);
});

test('accepts only a canonically encoded, unsigned transaction with a chain id', async () => {
  const message = encoded(payment);
  const hex = toHex(message);
  const signature = { r: `0x${'11'.repeat(32)}`, s: `0x${'22'.repeat(32)}`, v: 28n, yParity: 1 } as const;
  const legacy = { type: 'legacy', to: bob as Address, gas: 21_000n, gasPrice: 1n } as const;
  const authorization = { address: bob, chainId: 1, nonce: 0, ...signature } as const;
  const cases: readonly (readonly [message: Uint8Array | Hex, why: RegExp])[] = [
    [hexToBytes(keccak256(message)), /not an Ethereum transaction/],
    [new Uint8Array(), /not an Ethereum transaction/],
    [`0x${hex}00`, /not an Ethereum transaction/],
    [`0x${hex.slice(0, -2)}`, /not an Ethereum transaction/],
    [serializeTransaction(payment, signature), /signed already/],
    [serializeTransaction({ ...legacy, chainId: 1 }, signature), /signed already/],
    [serializeTransaction(legacy), /no chain id/],
    [
      serializeTransaction({ ...payment, type: 'eip7702', authorizationList: [authorization] }),
      /authorization 1 of the transaction has no valid signature/,
    ],
    // An EIP-7702 authorization, which is signed separately and is not a transaction.
    [concatHex(['0x05', toRlp(['0x01', bob, '0x'])]), /not an Ethereum transaction/],
    // The nonce 3 in the non-canonical encodings 0x8103 and 0x820003, and then a chain id of 2^64.
    [`0x${hex.replace('02f00103', '02f1018103')}`, /not an Ethereum transaction/],
    [`0x${hex.replace('02f00103', '02f201820003')}`, /not an Ethereum transaction/],
    [toRlp(['0x', '0x01', '0x5208', bob, '0x', '0x', '0x010000000000000000', '0x', '0x']), /no chain id/],
  ];
  assert.ok(hex.startsWith('02f00103'), hex);
  for (const [bytes, why] of cases)
    await refused('ethereum', typeof bytes === 'string' ? hexToBytes(bytes) : bytes, context, why);
  await refused('ethereum', message, { key: keyOn('P-256') }, /no key on P-256 signs ethereum/);
  await refused('ethereum', message, { ...context, path: [0, 5] }, /no derived key 0\/5/);
});

test('amounts of any size are exact', async () => {
  await fc.assert(
    fc.property(fc.bigInt({ min: 0n, max: 2n ** 256n - 1n }), async (value) => {
      const { amount = '' } = (await read({ ...payment, value })).facts;
      const [whole = '', fraction = ''] = amount.split('.');
      assert.match(amount, /^(0|[1-9]\d*)(\.\d*[1-9])?$/);
      assert.equal(BigInt(whole + fraction.padEnd(18, '0')), value);
    }),
    { numRuns: 50 },
  );
});

test('the built-in chains agree with viem on their coins, and on which are test networks', () => {
  const known = Object.values(chains).filter(({ id }) => coinOf(id) !== undefined);
  assert.ok(known.length >= 10);
  for (const { id, nativeCurrency, testnet, name } of known) {
    assert.equal(coinOf(id), nativeCurrency.symbol.toUpperCase(), name);
    assert.equal(nativeCurrency.decimals, 18);
    assert.equal(chainText(id).includes('test network'), testnet === true, name);
  }
});

test('rejects a token list with duplicate or invalid entries', () => {
  const usdc = { chain: 1, address: USDC, symbol: 'USDC', decimals: 6 };
  const accepts = (...list: readonly unknown[]) => tokenList.safeParse(list).success;
  assert.ok(accepts(usdc, { ...usdc, chain: 10 }, { ...usdc, address: bob, symbol: 'USDC.e' }));
  const refusedLists: readonly (readonly unknown[])[] = [
    [usdc, { ...usdc, symbol: 'USDT' }],
    [usdc, { ...usdc, address: bob, symbol: 'usdc' }],
    [{ ...usdc, symbol: 'ETH' }],
    [{ ...usdc, symbol: 'USD\u0421' }],
    [{ ...usdc, symbol: '' }],
    [{ ...usdc, address: USDC.slice(2) }],
    [{ ...usdc, decimals: 6.5 }],
    [{ ...usdc, name: 'USD Coin' }],
  ];
  for (const list of refusedLists) assert.ok(!accepts(...list), JSON.stringify(list));
});
