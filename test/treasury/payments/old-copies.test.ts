// Tests that state folders that come back from snapshots pay nothing twice, and serve no client.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { cpSync, rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { inForce } from '#src/signer/party/sharings.js';
import { COINS } from '../../support/daemons/coins.js';
import { DaemonsWithKey, nobody, recordsOf, signContent } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons, paymentsPolicy } from '../../support/daemons/payments.js';
import { settled } from '../../support/settled.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const policy = paymentsPolicy([
  { name: 'limited', operation: 'sign', chain: 1, asset: 'ETH', perDay: '10', approvals: 0 },
  { name: 'keys', operation: 'keygen', approvals: 0 },
]);

async function pay(cluster: PayingDaemons, id: string, self = 'alice'): Promise<void> {
  await cluster.pay(self, id);
  await cluster.reaches(self, id, 'paid');
}

async function restart(
  cluster: PayingDaemons,
  selves: string[],
  act: (folder: string) => void = () => {},
): Promise<void> {
  for (const self of selves) await cluster.kill(self);
  for (const self of selves) act(cluster.daemons.homes.folderOf(self));
  for (const self of selves) await cluster.up(self);
}

const snapshot = (folder: string): void => cpSync(folder, `${folder}.old`, { recursive: true });

function restore(folder: string): void {
  rmSync(folder, { recursive: true });
  cpSync(`${folder}.old`, folder, { recursive: true });
}

test('payments wait once if all machines come back from snapshots that lack a payment', async () => {
  const cluster = await PayingDaemons.start(shared, { policy });
  await pay(cluster, 'first', 'bob');
  await restart(cluster, PARTIES, snapshot);
  await pay(cluster, 'second');
  await restart(cluster, PARTIES, restore);
  await cluster.pay('alice', 'second');
  await cluster.pass(15_000);
  assert.deepEqual(
    [(await cluster.get('alice', 'second')).cause, cluster.ledger.paid.length],
    ['lost-ids', 2],
  );
  await cluster.run('alice', 'cancel-payment', { id: 'second' });
  for (const self of PARTIES)
    assert.deepEqual((await cluster.run(self, 'confirm-payment-ids', {})).keys, [cluster.key]);
  await restart(cluster, ['alice']);
  await pay(cluster, 'third');
});

test('an account goes on paying after a transaction that only the peers have signed', async () => {
  const cluster = await PayingDaemons.start(shared, { policy });
  await pay(cluster, 'first');
  await cluster.kill('alice');
  await (await cluster.toolAt('bob'))({});
  await cluster.up('alice');
  await pay(cluster, 'second');
});

test("an account goes on paying if its last transaction is from before a party's records", async () => {
  const cluster = await PayingDaemons.start(shared, { policy });
  await pay(cluster, 'first', 'bob');
  cluster.ledger.mineForeign((await cluster.run('alice', 'balances', {})).address, ACME, 1n);
  // An upgrade from version 0.7 begins the records now.
  Object.assign(cluster.daemons.at('alice').context.keyUses, { since: cluster.clock.now().getTime() + 1 });
  await pay(cluster, 'second');
});

test("other transactions of many derived accounts say nothing of the key's own account", async () => {
  const { daemons, key } = await PayingDaemons.start(shared, { policy });
  const { keyUses } = daemons.at('alice').context;
  const plain = (): boolean[] => ['', '0/0', '0/99'].map((path) => keyUses.isPlain(key, path));
  for (let index = 0; index < 9; index += 1) keyUses.addPlain(key, `0/${index}`);
  assert.deepEqual(plain(), [false, true, true]);
  keyUses.addPlain(key, '');
  assert.deepEqual(plain(), [true, true, true]);
});

for (const isRestarted of [false, true])
  test(`an unknown first transaction of a new key ${isRestarted ? 'holds its payments after' : 'holds nothing without'} a restart`, async () => {
    const cluster = await PayingDaemons.start(shared, { policy });
    const requester = { ...nobody(), authorise: <T>(params: T): T => params };
    const params = { curve: 'secp256k1', name: 'new', kinds: ['ethereum'] };
    const key = (await (await cluster.at('alice').context.service.ask('keygen', params, requester)).outcome)
      .keyId;
    const { address } = await cluster.run('alice', 'balances', { key });
    cluster.ledger.mineForeign(address, ACME, 1n);
    if (isRestarted) await restart(cluster, PARTIES);
    await cluster.run('alice', 'pay', {
      key,
      payments: [{ id: 'first', amount: '1', asset: 'ETH', to: ACME }],
    });
    await cluster.pass(15_000);
    const { payment } = await cluster.run('alice', 'payment', { key, id: 'first' });
    assert.equal(payment.cause ?? payment.state, isRestarted ? 'lost-ids' : 'paid');
  });

test('an exposed old copy signs nothing for clients until its operator confirms', async () => {
  const cluster = await PayingDaemons.start(shared, { policy });
  await restart(cluster, ['alice'], snapshot);
  await pay(cluster, 'first');
  await restart(cluster, ['alice'], restore);
  await restart(cluster, ['alice']);
  const { daemon, context, keystore } = cluster.daemons.at('alice');
  assert.match(context.limits.problems().join(), /old copy.*clients resume --self alice/);
  const requester = { ...nobody(), client: 'shop', authorise: () => assert.fail('the client is served') };
  await assert.rejects(cluster.at('alice').context.service.ask('sign', {}, requester), {
    code: 'UNREACHABLE',
  });

  // This request stands for one that was accepted before the proof arrived.
  const { sharing } = inForce(keystore.key(fromHex(cluster.key)!)!);
  const items = [
    { kind: 'ethereum' as const, path: [], message: COINS.secp256k1.payment(sharing.keyId, '1') },
  ];
  let isSigned = false;
  const content = signContent(sharing, { client: 'shop', items });
  void daemon.ask(content, nobody()).then(() => {
    isSigned = true;
  });
  await settled();
  assert.equal(recordsOf(cluster.daemons, 'alice', 'signing').length, 0);
  assert.equal((await cluster.run('alice', 'resume-clients', {})).wasStopped, true);
  await cluster.passUntil(() => isSigned, 'the request is signed');
  assert.equal(recordsOf(cluster.daemons, 'alice', 'clients-resumed').length, 1);
  await restart(cluster, ['alice']);
  assert.deepEqual(cluster.daemons.at('alice').context.limits.problems(), []);
});
