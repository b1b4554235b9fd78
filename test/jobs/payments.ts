/** Treasury jobs: payments in ether and tokens with each client library, and a payment on another chain. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';
import * as ethers from 'ethers';
import * as viem from 'viem';
import { standIn } from '../support/chain/artifacts.js';
import { Chain, call } from '../support/chain/chain.js';
import { foundryProgram } from '../support/programs/installed.js';
import {
  ACME,
  account,
  allowDollars,
  approved,
  CHAIN,
  chain,
  DORA,
  dollars,
  EMIL,
  endpoint,
  ether,
  own,
  permit,
  refused,
  send,
  signer,
  THIEF,
  usdc,
} from './week.js';

test('job 1: pay a supplier in ether within the daily limit', async () => {
  await permit({
    rules: [{ asset: 'ETH', function: 'transfer', to: '@suppliers', amount: '2', perDay: '3', fee: '0.01' }],
  });
  const pay = (to: viem.Address) => () => send({ to, value: ether('1.75') });
  await refused(pay(THIEF));
  assert.equal(
    await chain.gain(ACME, undefined, () => approved(pay(ACME), ACME, 'Acme Ltd', '1.75 ETH')),
    ether('1.75'),
  );
  await refused(pay(ACME));
});

test('job 2: pay a supplier in USDC, with ethers', async () => {
  await permit({ rules: [{ asset: 'USDC', function: 'transfer', to: '@suppliers', amount: '5000' }] });
  const transfer = new ethers.Contract(usdc.address, JSON.stringify(usdc.abi), signer).getFunction(
    'transfer',
  );
  const pay = (amount: string) => async () => (await transfer(ACME, dollars(amount))).wait();
  await refused(pay('5000.000001'));
  const paid = await chain.gain(ACME, usdc, () => approved(pay('1250.5'), ACME, 'Acme Ltd', '1250.5 USDC'));
  assert.equal(paid, dollars('1250.5'));
});

test('job 3: pay with the invoice number as a reference', async () => {
  await permit({
    rules: [{ allow: ['calls', 'unread-bytes'], asset: 'ETH', function: 'transfer', to: DORA, amount: '1' }],
  });
  const data = viem.toHex('Invoice 2026-0417');
  const pay = (to: viem.Address) => () => send({ to, value: ether('0.4'), data });
  await refused(pay(THIEF));
  const { transactionHash: hash } = await approved(pay(DORA), DORA, '0.4 ETH', 'Invoice 2026-0417');
  const { input, value } = await chain.client.getTransaction({ hash });
  assert.deepEqual([input, value], [data, ether('0.4')]);
});

test('job 4: pay with `cast send --unlocked`', async () => {
  await permit({
    rules: [{ from: 'alice', client: 'tools', asset: 'USDC', function: 'transfer', to: EMIL, amount: '50' }],
  });
  const env = { ...process.env, ETH_RPC_URL: endpoint.url, SSL_CERT_FILE: endpoint.ca };
  const pay = (amount: string) => () => {
    const transfer = [usdc.address, 'transfer(address,uint256)', EMIL, `${dollars(amount)}`];
    return promisify(execFile)(foundryProgram('cast'), ['send', '--unlocked', `--from=${own}`, ...transfer], {
      env,
    });
  };
  await refused(pay('51'));
  assert.equal(
    await chain.gain(EMIL, usdc, () => approved(pay('42'), EMIL, 'Emil', '42 USDC')),
    dollars('42'),
  );
});

test('job 5: grant an allowance, and revoke it', async () => {
  await allowDollars(EMIL, '300');
  assert.equal(await chain.read(usdc, 'allowance', own, EMIL), dollars('300'));
  await refused(() => send(call(usdc, 'approve', [EMIL, viem.maxUint256])));
  await approved(() => send(call(usdc, 'approve', [EMIL, 0n])), EMIL, 'Emil', 'USDC');
  assert.equal(await chain.read(usdc, 'allowance', own, EMIL), 0n);
});

test('job 6: pay all salaries with one call', async () => {
  const disperse = await chain.deploy(standIn('Disperse'));
  const abi = 'function disperseToken(address token, address[] recipients, uint256[] values)';
  await permit({
    contracts: [
      {
        address: disperse.address,
        name: 'Disperse',
        functions: [{ abi, asset: 'token', amount: 'values', to: 'recipients' }],
      },
    ],
    rules: [
      {
        allow: ['calls'],
        contract: disperse.address,
        arguments: { token: usdc.address },
        asset: 'USDC',
        to: '@staff',
        amount: '9000',
      },
    ],
  });
  await allowDollars(disperse.address, '20000');
  const pay = (second: viem.Address, amount: string) => () =>
    send(call(disperse, 'disperseToken', [usdc.address, [DORA, second], [dollars('4200'), dollars(amount)]]));
  await refused(pay(THIEF, '3900.25'));
  await refused(pay(EMIL, '4801'));
  const words = ['disperseToken', DORA, 'Dora', '4200 USDC', EMIL, 'Emil', '3900.25 USDC'];
  assert.equal(
    await chain.gain(EMIL, usdc, () => approved(pay(EMIL, '3900.25'), ...words)),
    dollars('3900.25'),
  );
});

test('job 36: pay in the native coin of a chain that is not built in, within the daily fee limit', async (context) => {
  const flare = await Chain.start(14);
  context.after(() => flare.node.stop());
  await flare.node.fund(own);
  await permit({
    chains: [{ chain: 14, name: 'Flare', coin: 'FLR' }],
    rules: [{ chain: 14, asset: 'FLR', to: '@suppliers', amount: '50', feesPerDay: '0.003' }],
  });
  // Each payment can cost up to 0.0021 FLR in fees, so a second one would exceed the daily fee limit.
  const payment = { to: ACME, value: ether('12.5'), gas: 21_000n, maxFeePerGas: viem.parseGwei('100') };
  await approved(() => flare.send(payment, account), ACME, '12.5 FLR', 'Flare', '0.0021 FLR');
  assert.equal(await flare.balance(ACME), ether('12.5'));
  await refused(() => flare.send(payment, account));
});

test('job 48, out of scope: a transaction with blobs is refused', async () => {
  const blobVersionedHashes = [`0x01${'00'.repeat(31)}` as const];
  const fees = { maxFeePerGas: 1n, maxFeePerBlobGas: 1n };
  await refused(
    () => account.signTransaction({ chainId: CHAIN, to: ACME, blobVersionedHashes, ...fees }),
    /blob/,
  );
});
