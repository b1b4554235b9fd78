// Pays with the real code of USDC 2.2 on anvil: behind its proxy, with its blocklist and its pause.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Address, Hex } from 'viem';
import { generatePrivateKey, privateKeyToAccount } from 'viem/accounts';
import type { Payment } from '#src/signer/public-types/payment.js';
import { policyFile } from '../support/approvals/approvals.js';
import { published } from '../support/chain/artifacts.js';
import { Chain, call, newAddress } from '../support/chain/chain.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { until } from '../support/until.js';

const NAMES = ['alice', 'bob'];
const UNIT = 10n ** 6n;

const chain = await Chain.start(1);
after(() => chain.node.stop());
const checker = await chain.deploy(published('SignatureChecker'));
const { abi, bytecode } = published('FiatTokenV2_2');
const linked = bytecode.replaceAll(/__\$\w+\$__/g, checker.address.slice(2)) as Hex;
const proxy = await chain.deploy(
  published('FiatTokenProxy'),
  (await chain.deploy({ abi, bytecode: linked })).address,
);
const usdc = { abi, address: proxy.address };
// The proxy does not forward the calls of its admin, who has deployed it.
const issuer = privateKeyToAccount(generatePrivateKey());
await chain.node.fund(issuer.address);
const asIssuer = (name: string, ...args: unknown[]) => chain.send(call(usdc, name, args), issuer);
await asIssuer('initialize', 'USD Coin', 'USDC', 'USD', 6, ...Array(4).fill(issuer.address));
await asIssuer('initializeV2', 'USD Coin');
await asIssuer('initializeV2_1', issuer.address);
await asIssuer('initializeV2_2', [], 'USDC');
await asIssuer('configureMinter', issuer.address, 10n ** 15n);

const tokens = [{ chain: 1, address: usdc.address, symbol: 'USDC', decimals: 6 }];
const { cwd } = await clusterFolders()('usdc', NAMES, { multiplication: 'ot' });
const nodes = [{ chain: 1, url: chain.node.url }];
const daemons = await DaemonProcesses.prepare(cwd, NAMES, () => ({
  approval: 'policy',
  presignatures: 0,
  nodes,
}));
await daemons.startAll();
const rules = [
  { name: 'pay', operation: 'sign', chain: 1, asset: 'USDC', function: 'transfer', fee: '0.1', approvals: 0 },
  { name: 'keygen', operation: 'keygen', approvals: 0 },
];
const text = JSON.stringify({ ...policyFile(), tokens, rules });
for (const self of NAMES) await daemons.call(self, 'install-approvals', { text });
await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
const account = (await daemons.call('alice', 'public-key', {})).ethereum as Address;
await chain.node.fund(account);
await asIssuer('mint', account, 1_000n * UNIT);

const pay = (id: string, to: Address, amount = '12.5') =>
  daemons.call('alice', 'pay', { payments: [{ id, to, amount, asset: 'USDC' }] });

const reaches = (id: string, ...states: string[]): Promise<Payment> =>
  until(async () => {
    const { payment } = await daemons.call('alice', 'payment', { id });
    return states.includes(payment.state) ? payment : undefined;
  }, `${id} is ${states}`);

test('a payment arrives, and the balance shows it', async () => {
  const to = newAddress();
  await pay('first', to);
  await reaches('first', 'paid');
  assert.equal(await chain.balance(to, usdc), 12_500_000n);
  const { balances } = await daemons.call('bob', 'balances', {});
  assert.equal(balances.find(({ asset }) => asset === 'USDC')!.amount, '987.5');
});

test("the token's refusals are verdicts, with its own words", async () => {
  const blocked = newAddress();
  await asIssuer('blacklist', blocked);
  await assert.rejects(pay('blocked', blocked), { code: 'USAGE', message: /would fail.*is blacklisted/ });
  await asIssuer('pause');
  await assert.rejects(pay('paused', newAddress()), { code: 'USAGE', message: /would fail.*paused/ });
  await asIssuer('unpause');
});

test('a payment has enough gas if its recipient empties the address first', async () => {
  const deposit = privateKeyToAccount(generatePrivateKey());
  await chain.node.fund(deposit.address);
  await asIssuer('mint', deposit.address, UNIT);
  await chain.node.call('evm_setAutomine', false);
  await pay('emptied', deposit.address);
  const { hash } = await reaches('emptied', 'sent');
  await until(() => chain.node.call('eth_getTransactionByHash', hash), 'the node has the payment');
  // The higher tip puts the sweep first in the block.
  const fees = { gas: 100_000n, maxFeePerGas: 10n ** 12n, maxPriorityFeePerGas: 10n ** 12n };
  await chain
    .walletOf(deposit)
    .sendTransaction({ ...call(usdc, 'transfer', [issuer.address, UNIT]), ...fees });
  await chain.node.call('evm_mine');
  assert.equal((await chain.mined(hash as Hex)).transactionIndex, 1);
  await reaches('emptied', 'paid');
});
