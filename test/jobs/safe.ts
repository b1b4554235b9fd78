/**
 * Treasury jobs in which the key is one of two owners of a Safe 1.4.1. Safe's own protocol-kit creates the
 * transactions.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import * as viem from 'viem';
import { published } from '../support/chain/artifacts.js';
import { type Call, type Contract, call } from '../support/chain/chain.js';
import { installed } from '../support/programs/installed.js';
import {
  ACME,
  approved,
  CHAIN,
  chain,
  DORA,
  dollars,
  EMIL,
  endpoint,
  entryOf,
  ether,
  own,
  permit,
  refused,
  send,
  shared,
  THIEF,
  usdc,
} from './week.js';

/**
 * The types of protocol-kit that these jobs use. They are declared here because the tests install that
 * package separately, so the compiler cannot see it.
 */
interface SafeTransaction {
  readonly data: object;
}
interface Kit {
  createTransaction(order: { transactions: object[]; options?: object }): Promise<SafeTransaction>;
  createAddOwnerTx(order: { ownerAddress: string; threshold: number }): Promise<SafeTransaction>;
  createRejectionTransaction(nonce: number): Promise<SafeTransaction>;
  signTransaction(transaction: SafeTransaction): Promise<SafeTransaction>;
  executeTransaction(transaction: SafeTransaction): Promise<{ hash: viem.Hex }>;
  getNonce(): Promise<number>;
}

/**
 * An EIP-1193 request function for the JSON-RPC endpoint. If protocol-kit got a URL instead,
 * NODE_EXTRA_CA_CERTS would have to be set before this process starts.
 */
async function askEndpoint(asked: { method: string; params?: unknown }): Promise<unknown> {
  const sent = request(endpoint.url, { method: 'POST', ca: readFileSync(endpoint.ca), agent: false });
  sent.setHeader('content-type', 'application/json').end(JSON.stringify({ jsonrpc: '2.0', id: 1, ...asked }));
  const [response] = await once(sent, 'response');
  const { result, error } = (await json(response)) as { result?: unknown; error?: { message: string } };
  if (error !== undefined) throw Object.assign(new Error(error.message), error);
  return result;
}

const contracts = shared(async () => {
  const singleton = await chain.deploy(published('Safe'));
  const factory = await chain.deploy(published('SafeProxyFactory'));
  const multiSend = await chain.deploy(published('MultiSendCallOnly'));
  await permit({
    contracts: [
      await entryOf('Safe', singleton, 'Safe 1.4.1'),
      await entryOf('SafeProxyFactory', factory, 'Safe factory'),
      { address: multiSend.address, name: 'MultiSend', delegate: true },
    ],
  });
  return { singleton, factory, multiSend };
});

/** Returns the call that creates a Safe which needs the signatures of both owners. */
async function creation(other: viem.Address, salt: bigint, singletonAddress?: viem.Address): Promise<Call> {
  const { singleton, factory } = await contracts();
  const none = viem.zeroAddress;
  const setup = call(singleton, 'setup', [[own, other], 2n, none, '0x', none, none, 0n, none]);
  return call(factory, 'createProxyWithNonce', [singletonAddress ?? singleton.address, setup.data, salt]);
}

const safeIn = ({ logs }: viem.TransactionReceipt): Contract => ({
  abi: published('Safe').abi,
  address: viem.getAddress(logs[0]!.address),
});

/**
 * A funded Safe, with a rule that allows payments from it. `ours` signs through the JSON-RPC endpoint, and
 * `theirs` is the other owner.
 */
const funded = shared(async () => {
  const safe = safeIn(await chain.send(await creation(chain.stranger.address, 1n)));
  await chain.node.fund(safe.address);
  await chain.send(call(usdc, 'mint', [safe.address, dollars('100000')]));
  await permit({
    contracts: [{ address: safe.address, name: 'Reserve Safe' }],
    rules: [
      {
        allow: ['calls'],
        account: safe.address,
        asset: 'USDC',
        function: 'transfer',
        to: '@suppliers',
        amount: '20000',
      },
    ],
  });
  const { address } = (await contracts()).multiSend;
  const contractNetworks = { [CHAIN]: { multiSendAddress: address, multiSendCallOnlyAddress: address } };
  const { default: Safe } = createRequire(join(installed('contracts'), 'package.json'))(
    '@safe-global/protocol-kit',
  );
  const kit = (provider: string | object, signer: string): Promise<Kit> =>
    Safe.init({ provider, signer, safeAddress: safe.address, contractNetworks });
  const [ours, theirs] = [
    await kit({ request: askEndpoint }, own),
    await kit(chain.node.url, chain.strangerKey),
  ];
  const propose = (calls: Call[], options = {}): Promise<SafeTransaction> =>
    theirs.createTransaction({
      transactions: calls.map((each) => ({ ...each, value: `${each.value}` })),
      options,
    });
  const execute = async (transaction: SafeTransaction) =>
    chain.mined((await theirs.executeTransaction(transaction)).hash);
  return { safe, ours, theirs, propose, execute };
});

const payment = (to: viem.Address, amount: string): Call => call(usdc, 'transfer', [to, dollars(amount)]);

test('job 21: create a Safe', async () => {
  const { singleton, factory } = await contracts();
  const limits = { _singleton: singleton.address };
  await permit({
    rules: [
      {
        allow: ['calls', 'unread-bytes'],
        contract: factory.address,
        function: 'createProxyWithNonce',
        arguments: limits,
      },
    ],
  });
  await refused(async () => send({ ...(await creation(DORA, 2n, usdc.address)), gas: 500_000n }));
  const safe = safeIn(
    await approved(
      async () => send(await creation(DORA, 2n)),
      'createProxyWithNonce',
      own,
      DORA,
      /threshold: 2/,
    ),
  );
  assert.deepEqual(await chain.read(safe, 'getOwners'), [own, DORA]);
});

test('job 22: sign a payment from a Safe as an owner', async () => {
  const { ours, propose, execute } = await funded();
  const sign =
    (calls: Call[], options = {}) =>
    async () =>
      ours.signTransaction(await propose(calls, options));
  await refused(sign([payment(THIEF, '12000')]));
  // The allowed payment must be refused as a delegatecall, and also with a gas refund that would empty the
  // Safe.
  await refused(sign([{ ...payment(ACME, '12000'), operation: 1 } as Call]));
  await refused(
    sign([payment(ACME, '12000')], {
      gasPrice: '1000000000000',
      safeTxGas: '100000',
      baseGas: '0',
      refundReceiver: THIEF,
    }),
  );
  const signed = await approved(
    sign([payment(ACME, '12000')]),
    'Reserve Safe',
    '12000 USDC',
    ACME,
    'Acme Ltd',
  );
  assert.equal(await chain.gain(ACME, usdc, () => execute(signed)), dollars('12000'));
});

test('job 23: execute a payment from a Safe that the other owner has signed', async () => {
  const { ours, theirs, propose } = await funded();
  const execute = (amount: string) => async () => {
    const signed = await theirs.signTransaction(await propose([payment(ACME, amount)]));
    await chain.mined((await ours.executeTransaction(signed)).hash);
  };
  await refused(execute('20001'));
  const words = ['Reserve Safe', '8000 USDC', ACME, 'Acme Ltd'];
  assert.equal(await chain.gain(ACME, usdc, () => approved(execute('8000'), ...words)), dollars('8000'));
});

test('job 24: sign a Safe batch whose payments match different rules', async () => {
  const { safe, ours, propose, execute } = await funded();
  const usual = {
    allow: ['calls', 'delegatecalls'],
    account: safe.address,
    function: 'transfer',
    to: '@staff',
  };
  await permit({
    rules: [
      { ...usual, asset: 'USDC', amount: '5000' },
      { ...usual, asset: 'ETH', amount: '1' },
    ],
  });
  const batch: Call[] = [
    payment(DORA, '2100'),
    payment(EMIL, '2800'),
    { to: EMIL, value: ether('0.25'), data: '0x' },
  ];
  const sign = (calls: Call[]) => async () => ours.signTransaction(await propose(calls));
  await refused(sign([...batch, payment(THIEF, '1')]));
  await refused(sign([...batch, payment(DORA, '101')]));
  const signed = await approved(sign(batch), 'Dora', '2100 USDC', 'Emil', '2800 USDC', '0.25 ETH');
  const coin = await chain.balance(EMIL);
  assert.equal(await chain.gain(DORA, usdc, () => execute(signed)), dollars('2100'));
  assert.equal(await chain.balance(EMIL), coin + ether('0.25'));
});

test('job 25: add an owner to a Safe', async () => {
  const { safe, ours, execute } = await funded();
  const add = (ownerAddress: string, threshold: number) => async () =>
    ours.signTransaction(await ours.createAddOwnerTx({ ownerAddress, threshold }));
  await refused(add(DORA, 2));
  const limits = { owner: '@staff', threshold: { min: '2' } };
  await permit({
    rules: [
      {
        allow: ['calls', 'self-calls'],
        account: safe.address,
        function: 'addOwnerWithThreshold',
        arguments: limits,
      },
    ],
  });
  await refused(add(THIEF, 2));
  await refused(add(DORA, 1));
  await execute(await approved(add(DORA, 2), 'addOwnerWithThreshold', DORA, 'Dora', /threshold: 2/));
  assert.equal(await chain.read(safe, 'isOwner', DORA), true);
});

test('job 26: reject a transaction of a Safe', async () => {
  const { safe, ours, execute } = await funded();
  await permit({
    rules: [{ allow: ['self-calls'], account: safe.address, asset: 'ETH', to: safe.address, amount: '0' }],
  });
  const nonce = await ours.getNonce();
  const reject = async () => ours.signTransaction(await ours.createRejectionTransaction(nonce));
  await execute(await approved(reject, /^.*uses up/, 'Reserve Safe', new RegExp(`nonce: ${nonce}\\b`, 'i')));
  assert.equal(await ours.getNonce(), nonce + 1);
});
