/** Tests payments that a rule allows without approvers, up to a daily limit. */
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { encodeFunctionData, erc20Abi, hexToBytes, serializeTransaction } from 'viem';
import { APPROVALS_FILE } from '#src/approvals/policy.js';
import { PAYEE, policyFile } from '../../support/approvals/approvals.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();

const TOKEN = '0xdAC17F958D2ee523a2206206994597C13D831ec7';
const file = {
  ...policyFile(),
  tokens: [{ chain: 1, address: TOKEN, symbol: 'USDC', decimals: 6 }],
  rules: [
    { name: 'new keys', operation: 'keygen', approvals: 0 },
    {
      name: 'small payments',
      operation: 'sign',
      chain: 1,
      asset: 'USDC',
      function: 'transfer',
      to: '@payees',
      perDay: '1000',
      fee: '0.01',
      approvals: 0,
    },
  ],
};

let nonce = 0;
const payment = (amount: bigint): Uint8Array =>
  hexToBytes(
    serializeTransaction({
      type: 'eip1559',
      chainId: 1,
      nonce: nonce++,
      to: TOKEN,
      data: encodeFunctionData({
        abi: erc20Abi,
        functionName: 'transfer',
        args: [PAYEE, amount * 1_000_000n],
      }),
      gas: 65_000n,
      maxFeePerGas: 30_000_000_000n,
      maxPriorityFeePerGas: 1_000_000_000n,
    }),
  );

test('a daily limit applies across requests, and survives a restart', async () => {
  const { cwd } = await makeFolder('limits', PARTIES, { curve: 'secp256k1', multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
    approval: 'policy',
    presignatures: 0,
  }));
  for (const self of PARTIES)
    writeFileSync(join(daemons.stateOf(self), APPROVALS_FILE), JSON.stringify(file), { mode: 0o600 });
  await daemons.startAll();
  await daemons.request('alice', 'keygen', { kinds: ['ethereum'] });
  const pay = (amount: bigint) =>
    daemons.request('alice', 'sign', { items: [{ kind: 'ethereum', message: payment(amount) }] });
  const refused = (amount: bigint, sum: number) =>
    assert.rejects(pay(amount), {
      code: 'REJECTED',
      message: new RegExp(
        `the amount ${amount} USDC would make ${sum} USDC in 24 hours, above the limit of 1000 USDC`,
      ),
    });

  assert.equal((await pay(600n)).signatures?.length, 1);
  await refused(600n, 1200);
  await daemons.stopAll();
  await daemons.startAll();
  await refused(401n, 1001);
  assert.equal((await pay(400n)).signatures?.length, 1);
  await refused(1n, 1001);
  await daemons.stopAll();
});
