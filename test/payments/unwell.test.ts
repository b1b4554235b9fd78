// Tests payments while a party is connected, but is recovering or behind on the approval policy.
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/crypto/curve/curve.js';
import { recoveryStateOf } from '#src/party/backups/losses.js';
import { decisionAt } from '../support/approvals/people.js';
import { assertAgreement, DaemonsWithKey, recordsOf } from '../support/daemons/daemons.js';
import { PayingDaemons, paymentsPolicy } from '../support/daemons/payments.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const holdAtBob = (cluster: PayingDaemons, isHeld: boolean): void =>
  recoveryStateOf(cluster.daemons.at('bob').keystore).setStage(cluster.key, isHeld ? 'agreed' : undefined);

test('an approved payment waits for a named signer that is recovering, and others pass it', async () => {
  const cluster = await PayingDaemons.start(shared, { facts: true });
  const { request } = await cluster.pay('alice', 'named', '5');
  holdAtBob(cluster, true);
  await cluster.pass(5_000);
  // The second approval is given at the console of the party that is recovering.
  cluster.approve(request!);
  const later = await cluster.pay('alice', 'later', '4');
  cluster.approve(later.request!, 'charlie');
  await cluster.reaches('alice', 'later', 'paid');
  await cluster.pass(120_000);
  assert.equal(
    (await cluster.get('alice', 'named')).reason,
    'waits for its signers, because bob is still recovering the key: speed it up to ask again with other signers',
  );
  assert.deepEqual(recordsOf(cluster.daemons, 'bob', 'signing'), []);
  holdAtBob(cluster, false);
  assert.equal((await cluster.reaches('alice', 'named', 'paid')).request, request);
  await assertAgreement(cluster.daemons, true);
});

test('a party that is behind shows a request, but takes no approval under its old policy', async () => {
  const cluster = await PayingDaemons.start(shared);
  const { request: id } = await cluster.pay('alice', 'large', '5');
  const { daemons } = cluster;
  const previous = daemons.at('bob').context.policyApprovals.file.policy!.hash;
  const text = JSON.stringify({ ...JSON.parse(paymentsPolicy()), previous });
  cluster.dropsFrom('alice', 'no-policy-change');
  for (const self of ['alice', 'charlie']) daemons.at(self).context.policyApprovals.install(text);
  await cluster.pass(65_000);
  const approval = decisionAt(daemons.at('bob'), 'bea', id!);
  await assert.rejects(cluster.run('bob', 'give-approval', { id, approval }), {
    code: 'FORBIDDEN',
    message: 'bob has not caught up with the approval policy of alice',
  });
  assert.ok((await cluster.run('bob', 'requests', {})).requests.some((each) => each.id === id));
  assert.match((await cluster.get('alice', 'large')).reason!, /bob is catching up with the approval policy/);
  daemons.at('bob').context.policyApprovals.install(text);
  await cluster.pass(5_000);
  cluster.approve(id!);
  await cluster.reaches('alice', 'large', 'paid');
});
