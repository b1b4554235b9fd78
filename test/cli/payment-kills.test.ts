// Pays in the coin and in a token through real daemons and anvil, while daemons are killed and one machine is
// lost. Each id is submitted at two parties. The long form makes 300 payments.
import '../support/shortcuts.js';
import '../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomInt } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Address } from 'viem';
import { asMpcError } from '#src/core/errors.js';
import { hasEnded, type Payment } from '#src/core/payment.js';
import { standIn } from '../support/chain/artifacts.js';
import { Chain, call, newAddress } from '../support/chain/chain.js';
import { DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { openKeystore } from '../support/storage/stored-keys.js';
import { either } from '../support/torture.js';

reuseProcesses();

const NAMES = ['alice', 'bob', 'charlie'];
const [ROUNDS, PER_ROUND] = either([3, 4], [15, 20]);

const chain = await Chain.start(1);
after(() => chain.node.stop());
const usdc = await chain.deploy(standIn('Usdc'));
const tokens = [{ chain: 1, address: usdc.address, symbol: 'USDC', decimals: 6 }];
const policy = { threshold: 2, of: NAMES };
const { cwd } = await clusterFolders()('kills', NAMES, { multiplication: 'ot', policy, tokens });
const safe = generateKeyPairSync('ec', { namedCurve: 'P-256' });
writeFileSync(join(cwd, 'safe.key'), safe.privateKey.export({ type: 'pkcs8', format: 'pem' }), {
  mode: 0o600,
});
writeFileSync(join(cwd, 'safe.pem'), safe.publicKey.export({ type: 'spki', format: 'pem' }));
const SETTINGS = {
  approval: 'auto',
  backup: { to: join(cwd, 'safe.pem') },
  nodes: [{ chain: 1, url: chain.node.url }],
};
const daemons = await DaemonProcesses.prepare(cwd, NAMES, () => SETTINGS);

interface Order {
  readonly id: string;
  readonly asset: 'ETH' | 'USDC';
  readonly amount: string;
  readonly to: Address;
}

/** Repeats a payment at random parties until it has ended. A daemon that is killed gives no answer. */
async function payUntilEnded(order: Order): Promise<Payment> {
  for (;;) {
    const self = NAMES[randomInt(NAMES.length)]!;
    try {
      await daemons.call(self, 'pay', { payments: [order] });
      const { payment } = await daemons.call(self, 'payment', { id: order.id, wait: 5_000 });
      if (hasEnded(payment.state)) return payment;
    } catch (cause) {
      if (['BUG', 'DISAGREEMENT'].includes(asMpcError(cause).code)) throw cause;
      await sleep(500);
    }
  }
}

async function run(self: string, ...args: readonly string[]): Promise<void> {
  const { status, stderr } = await daemons.run(self, ...args);
  assert.equal(status, 0, stderr);
}

async function replaceMachine(self: string): Promise<void> {
  rmSync(daemons.stateOf(self), { recursive: true });
  (await openKeystore(daemons.stateOf(self), { party: self }))[Symbol.dispose]();
  daemons.configure(self, SETTINGS);
  await run(self, 'backup', 'recover', 'share.backup', '--recovery-key=safe.key');
}

test('each id is paid once, although it is repeated at other parties, daemons are killed, and a machine is lost', async () => {
  await daemons.startAll();
  await daemons.request('alice', 'keygen', { name: 'treasury', curve: 'secp256k1', kinds: ['ethereum'] });
  await run('bob', 'backup', 'create', '--to=safe.pem', '--out=share.backup');
  const account = (await daemons.call('alice', 'public-key', {})).ethereum!;
  await chain.node.fund(account, 10n ** 21n);
  await chain.send(call(usdc, 'mint', [account, 10n ** 12n]));

  const calls = new Map<Order, Promise<Payment[]>>();
  for (let round = 0; round < ROUNDS; round += 1) {
    for (let at = 0; at < PER_ROUND; at += 1) {
      const order: Order = {
        id: `invoice-${round}-${at}`,
        asset: at % 2 ? 'ETH' : 'USDC',
        amount: '1',
        to: newAddress(),
      };
      calls.set(order, Promise.all([payUntilEnded(order), payUntilEnded(order)]));
      await sleep(randomInt(200));
    }
    await sleep(randomInt(1_000));
    const victim = NAMES[round % NAMES.length]!;
    await daemons.kill(victim);
    if (round === 1) await replaceMachine(victim);
    await daemons.start(victim);
  }

  // A payment that loses a contest for its nonce fails only in a final block, so the chain must keep growing.
  const mining = setInterval(
    () => void chain.node.call('anvil_mine', '0x42').catch(() => {}),
    20_000,
  ).unref();
  let paid = 0;
  for (const [{ id, asset, to }, ended] of calls) {
    const [first, second] = await ended;
    const state = first!.reason === 'another transaction has used its nonce' ? 'failed' : 'paid';
    assert.deepEqual([first!.state, second!.state, first!.hash], [state, state, second!.hash], first!.reason);
    const units = state === 'failed' ? 0n : asset === 'USDC' ? 10n ** 6n : 10n ** 18n;
    assert.equal(await chain.balance(to, asset === 'USDC' ? usdc : undefined), units, id);
    if (state === 'paid') paid += 1;
  }
  clearInterval(mining);
  await daemons.stopAll();
  assert.ok(paid >= calls.size - 3, `only ${paid} are paid`);
  assert.equal(await chain.client.getTransactionCount({ address: account as Address }), paid);
});
