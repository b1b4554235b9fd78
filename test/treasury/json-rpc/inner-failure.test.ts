// Tests that a payment that fails inside a real Safe or EntryPoint is reported as `reverted`, although its
// transaction has status 1.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import * as viem from 'viem';
import { getUserOperationHash, toPackedUserOperation } from 'viem/account-abstraction';
import { hasInnerFailure } from '#src/treasury/ethereum/inner-failure.js';
import { published } from '../../support/chain/artifacts.js';
import { type Call, Chain, type Contract, call, newAddress } from '../../support/chain/chain.js';
import { CHAIN, JsonRpcEndpoint } from '../../support/daemons/json-rpc.js';
import { installed } from '../../support/programs/installed.js';
import { until } from '../../support/until.js';

const [endpoint, chain] = await Promise.all([JsonRpcEndpoint.open(), Chain.start(CHAIN)]);
after(() => chain.node.stop());
const { node, pair } = endpoint;
node.instead = (method, response) =>
  chain.node.call(method, ...JSON.parse(node.calls.at(-1)!.text).params).then(
    (result) => response.end(JSON.stringify({ result })),
    ({ message }) => response.end(JSON.stringify({ error: { code: -32000, message } })),
  );
const account = await endpoint.newAccount();
const own = account.from as viem.Address;
await chain.node.fund(own);

const contracts: object[] = [];
for (const { context } of [pair.alice, pair.bob])
  Object.defineProperty(context.policyApprovals, 'catalog', { get: () => ({ contracts: [...contracts] }) });
function listed(contract: Contract, delegate = false): Contract {
  contracts.push({
    chain: CHAIN,
    address: contract.address,
    name: `contract ${contracts.length}`,
    delegate,
    functions: [],
  });
  return contract;
}

/** Sends a transaction that is mined with status 1, and returns the state that the outbox gives it. */
async function stateAfter({ to, data }: Call): Promise<string> {
  const hash = await endpoint.result(
    'eth_sendTransaction',
    [{ from: own, to, data, gas: 2_000_000 }],
    account,
  );
  await chain.mined(hash as viem.Hex);
  const { id } = [...pair.alice.daemon.durable.after()].at(-1)!;
  return await until(async () => {
    const { state } = (await pair.stateOf(id)).transaction!;
    return state === 'sent' ? undefined : state;
  }, 'the outcome');
}

const NONE = viem.zeroAddress;
const [singleton, factory] = [
  await chain.deploy(published('Safe')),
  await chain.deploy(published('SafeProxyFactory')),
];
const payment = (value: bigint, to = newAddress()): Call => ({ to, value, data: '0x' });
const [FUNDS, TOO_MUCH] = [1000n, 1001n];

async function newSafe(owner: viem.Address): Promise<Contract> {
  const setup = call(singleton, 'setup', [[owner], 1n, NONE, '0x', NONE, NONE, 0n, NONE]);
  const salt = BigInt(contracts.length);
  const { logs } = await chain.send(
    call(factory, 'createProxyWithNonce', [singleton.address, setup.data, salt]),
  );
  const address = viem.getAddress(logs[0]!.address);
  await chain.node.fund(address, FUNDS);
  return listed({ abi: singleton.abi, address });
}

/**
 * Builds an `execTransaction` call. An owner that sends the call itself needs no signature. A non-zero
 * `safeTxGas` makes the Safe catch a failure.
 */
const execution = (safe: Contract, owner: viem.Address, { to, value, data }: Call, operation = 0): Call =>
  call(safe, 'execTransaction', [
    ...[to, value, data, operation, 500_000n, 0n, 0n, NONE, NONE],
    viem.concat([viem.pad(owner), viem.zeroHash, '0x01']),
  ]);

test('a payment that fails in a Safe is reported as reverted, whether an owner or a module sent it', async () => {
  const safe = await newSafe(own);
  assert.equal(await stateAfter(execution(safe, own, payment(TOO_MUCH))), 'reverted');
  assert.equal(await stateAfter(execution(safe, own, payment(1n))), 'mined');
  assert.equal(await stateAfter(execution(safe, own, call(safe, 'enableModule', [own]))), 'mined');
  for (const name of ['execTransactionFromModule', 'execTransactionFromModuleReturnData']) {
    assert.equal(await stateAfter(call(safe, name, [newAddress(), TOO_MUCH, '0x', 0])), 'reverted');
    assert.equal(await stateAfter(call(safe, name, [newAddress(), 1n, '0x', 0])), 'mined');
  }
});

test("a payment that fails in a Safe inside another Safe's batch is reported as reverted", async () => {
  const outer = await newSafe(own);
  const [inner, multiSend] = [
    await newSafe(outer.address),
    listed(await chain.deploy(published('MultiSendCallOnly')), true),
  ];
  const batch = (...values: bigint[]): Call => {
    const packed = values
      .map((value) => execution(inner, outer.address, payment(value)))
      .map(({ to, data }) =>
        viem.encodePacked(
          ['uint8', 'address', 'uint256', 'uint256', 'bytes'],
          [0, to, 0n, BigInt(viem.size(data)), data],
        ),
      );
    return execution(outer, own, call(multiSend, 'multiSend', [viem.concat(packed)]), 1);
  };
  assert.deepEqual(
    [await stateAfter(batch(1n, TOO_MUCH)), await stateAfter(batch(1n, 2n))],
    ['reverted', 'mined'],
  );
});

const topicOf = (abi: viem.Abi, eventName: string) =>
  viem.encodeEventTopics({ abi, eventName })[0] as viem.Hex;

test('a recipient cannot fake a failure by emitting the failure event', async () => {
  const [safe, payee] = [await newSafe(own), newAddress()];
  // This code emits the event, with 64 zero bytes as its data.
  await chain.node.call(
    'anvil_setCode',
    payee,
    viem.concat(['0x7f', topicOf(safe.abi, 'ExecutionFailure'), '0x60406000a100']),
  );
  assert.equal(await stateAfter(execution(safe, own, payment(1n, payee))), 'mined');
  assert.equal(await stateAfter(payment(0n, payee)), 'mined');
});

test('recognises the events of each Safe version, and counts only those about the payment', async () => {
  const safe = { abi: singleton.abi, address: newAddress() };
  const fields = { chainId: CHAIN, gas: 1n, maxFeePerGas: 1n, ...execution(safe, own, payment(1n)) };
  const signed = await chain.stranger.signTransaction(fields);
  const hasFailed = (abi: viem.Abi, names: string[], address: string = safe.address) =>
    hasInnerFailure(
      signed,
      names.map((name) => ({ address: address.toLowerCase(), topics: [topicOf(abi, name)], data: '0x' })),
      CHAIN,
    );
  const assets = join(installed('contracts'), 'node_modules/@safe-global/safe-deployments/dist/assets');
  for (const file of ['1.0.0', '1.1.1', '1.2.0', '1.3.0', '1.4.1', '1.5.0']) {
    const { abi } = JSON.parse(
      readFileSync(join(assets, `v${file}/${file < '1.4' ? 'gnosis_' : ''}safe.json`), 'utf8'),
    );
    const failure = file === '1.0.0' ? 'ExecutionFailed' : 'ExecutionFailure';
    assert.deepEqual(
      [await hasFailed(abi, [failure]), await hasFailed(abi, [failure], own)],
      [true, false],
      file,
    );
  }
  // The recipient has made the Safe execute another transaction, and only that one has failed.
  assert.equal(await hasFailed(safe.abi, ['ExecutionFailure', 'ExecutionSuccess']), false);
  assert.equal(await hasFailed(safe.abi, ['ExecutionFromModuleFailure']), false);
});

test('a failed user operation is reported as reverted', async () => {
  const entryPoint = listed(await chain.deploy(published('EntryPoint')));
  const accounts = await chain.deploy(published('SimpleAccountFactory'), entryPoint.address);
  // Only the EntryPoint's helper may create accounts.
  const creator = await chain.read<viem.Address>(entryPoint, 'senderCreator');
  await chain.node.fund(creator);
  await chain.node.call('anvil_impersonateAccount', creator);
  const { to, data } = call(accounts, 'createAccount', [chain.stranger.address, 0n]);
  await chain.mined(await chain.node.call('eth_sendTransaction', { from: creator, to, data }));
  const address = await chain.read<viem.Address>(accounts, 'getAddress', chain.stranger.address, 0n);
  const sender = listed({ abi: published('SimpleAccount').abi, address });
  await chain.node.fund(address, viem.parseEther('1'));
  const bundle = async (nonce: bigint, value: bigint): Promise<Call> => {
    const userOperation = {
      ...{ sender: address, nonce, callData: call(sender, 'execute', [newAddress(), value, '0x']).data },
      ...{ callGasLimit: 200_000n, verificationGasLimit: 300_000n, preVerificationGas: 50_000n },
      ...{ maxFeePerGas: 1n, maxPriorityFeePerGas: 1n, signature: '0x' as const },
    };
    const at = { chainId: CHAIN, entryPointAddress: entryPoint.address, entryPointVersion: '0.8' } as const;
    const signature = await chain.stranger.sign({ hash: getUserOperationHash({ ...at, userOperation }) });
    return call(entryPoint, 'handleOps', [[toPackedUserOperation({ ...userOperation, signature })], own]);
  };
  assert.equal(await stateAfter(await bundle(0n, viem.parseEther('2'))), 'reverted');
  assert.equal(await stateAfter(await bundle(1n, 1n)), 'mined');
});
