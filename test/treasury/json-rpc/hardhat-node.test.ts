// Tests that the error messages of Hardhat's own node are classified correctly.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { keccak256, type TransactionRequest, Wallet } from 'ethers';
import { systemClock } from '#src/core/clock.js';
import { isDefinite, send } from '#src/treasury/ethereum/chain-queries.js';
import { HttpNode } from '#src/treasury/nodes/node.js';
import { freePort } from '../../signer/network/node.js';
import { installed } from '../../support/programs/installed.js';
import { TORTURE } from '../../support/torture.js';
import { until } from '../../support/until.js';

const LONG_ONLY = !TORTURE && 'only in the long form';
const CHAIN = 31337;
const GWEI = 10n ** 9n;

for (const [version, cli, config] of [
  ['hardhat2', 'internal/cli/cli.js', 'module.exports = { networks: {} };'],
  ['hardhat', 'dist/src/cli.js', 'export default {};'],
] as const)
  test(`the responses of ${version} are classified as refused, accepted or unknown`, {
    skip: LONG_ONLY,
  }, async (t) => {
    const [cwd, port] = [mkdtempSync(join(tmpdir(), 'hardhat-')), await freePort()];
    const program = join(installed('hardhat'), 'node_modules', version);
    const isThree = version === 'hardhat';
    mkdirSync(join(cwd, 'node_modules'));
    symlinkSync(program, join(cwd, 'node_modules/hardhat'));
    writeFileSync(join(cwd, 'package.json'), isThree ? '{"type": "module"}' : '{}');
    writeFileSync(join(cwd, 'hardhat.config.js'), config);
    const words = ['node', '--hostname', '127.0.0.1', '--port', String(port)];
    const child = spawn(process.execPath, [join(program, cli), ...words], {
      cwd,
      env: { HOME: cwd, CI: '1' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    t.after(() => {
      child.kill('SIGKILL');
      rmSync(cwd, { recursive: true, force: true, maxRetries: 5 });
    });
    const address = { chain: CHAIN, url: `http://127.0.0.1:${port}` };
    const node = new HttpNode(address, { clock: systemClock, signal: t.signal });
    await until(
      () => child.exitCode !== null || node.call('eth_blockNumber').catch(() => {}),
      'Hardhat listens',
      200,
    );

    const wallet = Wallet.createRandom();
    await node.call('hardhat_setBalance', wallet.address, `0x${(10n ** 20n).toString(16)}`);
    const usual = { chainId: CHAIN, to: wallet.address, nonce: 0, gasLimit: 21_000 };
    const outcomeOf = async (fields: TransactionRequest, fee = 5n * GWEI) => {
      const signed = await wallet.signTransaction({
        ...usual,
        maxFeePerGas: fee,
        maxPriorityFeePerGas: fee,
        ...fields,
      });
      const { isTaken, error } = await send(node, signed, keccak256(signed));
      return isTaken ? 'taken' : `${isDefinite(error) ? 'refused' : 'unknown'}: ${error.message}`;
    };
    for (const fields of [
      { value: 10n ** 21n },
      { gasLimit: 20_000 },
      { gasLimit: 21_000 + 16 * 1000, data: `0x${'01'.repeat(1000)}` },
      { gasLimit: 2 ** 24 + 1 },
      { gasLimit: 1e9 },
      { chainId: 5 },
      { to: null, gasLimit: 9e6, data: `0x${'00'.repeat(50_000)}` },
    ])
      assert.match(await outcomeOf(fields), /^refused/);
    assert.match(await outcomeOf({}, 1n), /^refused/);
    assert.match(await outcomeOf({ nonce: 5 }), /^unknown/);
    // Hardhat mines a transaction that reverts, but still returns an error.
    assert.equal(await outcomeOf({ to: null, gasLimit: 99_000, data: '0x60006000fd' }), 'taken');
    assert.match(await outcomeOf({}), /^unknown/);
    await node.call('evm_setAutomine', false);
    for (const _ of [1, 2]) assert.equal(await outcomeOf({ nonce: 1 }), 'taken');
    assert.match(await outcomeOf({ nonce: 1, value: 1 }), /^refused: Replacement transaction underpriced/);
  });
