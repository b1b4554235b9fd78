// Tests that one approval pays a file whose total is above its rule's `amount`, and within `perFile`.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { DaemonsWithKey } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons, paymentsPolicy, RULES } from '../../support/daemons/payments.js';
import { GWEI } from '../../support/network/ledger.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

/** A signing has room for two rows, and a file for five. */
const RULE = { ...RULES[2], amount: '2', perFile: '5', perDay: '5', fee: '0.02', feesPerFile: '0.1' };
const IDS = ['row-1', 'row-2', 'row-3', 'row-4', 'row-5'];

const start = (more: object = {}): Promise<PayingDaemons> =>
  PayingDaemons.start(shared, { policy: paymentsPolicy([{ ...RULE, ...more }]), facts: true });

async function submitAndApprove(cluster: PayingDaemons, asset = 'ETH'): Promise<void> {
  const payments = IDS.map((id) => ({ id, amount: '1', asset, to: ACME, maxFee: '0.004' }));
  const answer = await cluster.run('alice', 'pay', { payments });
  const requests = new Set(answer.payments.map(({ request }) => request!));
  assert.equal(requests.size, 1);
  cluster.approve([...requests][0]!);
}

async function assertPaidAndAudited(cluster: PayingDaemons): Promise<void> {
  for (const id of IDS) await cluster.reaches('alice', id, 'paid');
  assert.equal(cluster.ledger.paid.length, IDS.length);
  const { homes } = cluster.daemons;
  const logs = homes.parties.map((self) => `${homes.folderOf(self)}/audit.log`);
  assert.deepEqual((await verifyLogs(logs, { peopleChecker: () => new RecordedApprovals() })).faults, []);
}

test('one approval pays a whole file above `amount` or `value`, and the audit logs verify', async () => {
  for (const rule of [
    { asset: 'ETH' },
    { asset: 'USDC' },
    { asset: 'ETH', amount: undefined, value: '2', allow: [] },
  ]) {
    const cluster = await start(rule);
    await submitAndApprove(cluster, rule.asset);
    await assertPaidAndAudited(cluster);
  }
});

test('all rows of such a file are sped up with one further approval', async () => {
  const cluster = await start({ fee: '0.1' });
  const { ledger } = cluster;
  ledger.isAutomatic = false;
  await submitAndApprove(cluster);
  for (const id of IDS) await cluster.reaches('alice', id, 'sent');
  ledger.baseFee = 300n * GWEI;
  await cluster.run('alice', 'speed-up-payment', { id: 'row-1' });
  await cluster.pass(5_000);
  const { waiting } = cluster.daemons.at('bob').context.policyApprovals;
  assert.equal(waiting.length, 1);
  cluster.approve(waiting[0]!);
  const areMinable = (): boolean => ledger.pool.every(({ maxFee }) => maxFee >= ledger.baseFee);
  await cluster.passUntil(areMinable, 'the replacements', 5_000);
  ledger.mine();
  ledger.finalise();
  await assertPaidAndAudited(cluster);
});
