/**
 * Treasury jobs with smart accounts. They use EntryPoint 0.8 and the account contracts that its authors
 * publish.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as viem from 'viem';
import { getUserOperationTypedData, toPackedUserOperation } from 'viem/account-abstraction';
import { published } from '../support/chain/artifacts.js';
import { call } from '../support/chain/chain.js';
import {
  ACME,
  account,
  approved,
  CHAIN,
  chain,
  DORA,
  dollars,
  EMIL,
  own,
  permit,
  refused,
  send,
  THIEF,
  usdc,
} from './week.js';

test('job 34: pay with a user operation that also creates the account', async () => {
  const entryPoint = await chain.deploy(published('EntryPoint'));
  const factory = await chain.deploy(published('SimpleAccountFactory'), entryPoint.address);
  const sender = await chain.read<viem.Address>(factory, 'getAddress', own, 0n);
  await chain.node.fund(sender);
  await chain.send(call(usdc, 'mint', [sender, dollars('1000')]));
  await permit({
    contracts: [
      { address: entryPoint.address, name: 'EntryPoint' },
      {
        address: factory.address,
        name: 'Account factory',
        functions: ['function createAccount(address owner, uint256 salt)'],
      },
      { address: sender, name: 'Petty cash' },
    ],
    rules: [
      {
        allow: ['calls', 'delegations'],
        account: sender,
        contract: factory.address,
        arguments: { owner: own },
      },
      { allow: ['calls'], account: sender, asset: 'USDC', to: '@suppliers', amount: '500', fee: '0.02' },
    ],
  });
  const operation = (to: viem.Address, maxFeePerGas = viem.parseGwei('5')) => {
    const { data } = call(usdc, 'transfer', [to, dollars('320')]);
    return {
      ...{
        sender,
        nonce: 0n,
        factory: factory.address,
        factoryData: call(factory, 'createAccount', [own, 0n]).data,
      },
      callData: call({ ...published('SimpleAccount'), address: sender }, 'execute', [usdc.address, 0n, data])
        .data,
      ...{ callGasLimit: 200_000n, verificationGasLimit: 600_000n, preVerificationGas: 50_000n },
      ...{ maxFeePerGas, maxPriorityFeePerGas: 1n, signature: '0x' as const },
    };
  };
  const sign = (userOperation: ReturnType<typeof operation>) => () =>
    account.signTypedData(
      getUserOperationTypedData({ chainId: CHAIN, entryPointAddress: entryPoint.address, userOperation }),
    );
  await refused(sign(operation(THIEF)));
  await refused(sign(operation(ACME, viem.parseGwei('5000'))));
  const signature = await approved(
    sign(operation(ACME)),
    'Petty cash',
    'createAccount',
    '320 USDC',
    ACME,
    'Acme Ltd',
  );
  const bundle = call(entryPoint, 'handleOps', [
    [toPackedUserOperation({ ...operation(ACME), signature })],
    chain.stranger.address,
  ]);
  assert.equal(await chain.gain(ACME, usdc, () => chain.send(bundle)), dollars('320'));
});

// This must be the last job, because the key's address has contract code from here on.
test('job 35: delegate with EIP-7702, make two payments in that transaction, and end the delegation', async () => {
  const code = await chain.deploy(published('Simple7702Account'));
  const other = await chain.deploy(published('Simple7702Account'));
  await permit({
    contracts: [
      { address: code.address, name: 'Simple7702Account', delegate: true },
      { address: other.address, name: 'Another delegate', delegate: true },
      { address: own, name: 'Treasury' },
    ],
    rules: [
      { allow: ['delegations'], contract: [code.address, viem.zeroAddress] },
      { allow: ['calls', 'self-calls'], asset: 'USDC', function: 'transfer', to: '@staff', amount: '200' },
    ],
  });
  const wallet = chain.walletOf(account);
  const delegate = (address: viem.Address) => () => wallet.signAuthorization({ address, executor: 'self' });
  await refused(delegate(THIEF), /delegate/);
  await refused(delegate(other.address));
  const authorizationList = [await approved(delegate(code.address), 'Simple7702Account', code.address)];
  const pay = (second: viem.Address) => () => {
    const calls = [DORA, second].map((to) => [
      usdc.address,
      0n,
      call(usdc, 'transfer', [to, dollars('60')]).data,
    ]);
    return send({ ...call({ ...code, address: own }, 'executeBatch', [calls]), authorizationList });
  };
  await refused(pay(THIEF));
  assert.equal(
    await chain.gain(EMIL, usdc, () => approved(pay(EMIL), 'Simple7702Account', '60 USDC', 'Dora', 'Emil')),
    dollars('60'),
  );

  const end = await approved(() => wallet.signAuthorization({ address: viem.zeroAddress }), own);
  await chain.send({ to: ACME, authorizationList: [end] });
  assert.equal(await chain.client.getCode({ address: own }), undefined);
});
