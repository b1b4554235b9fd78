// Tests `excludeSender` with running daemons: at every party, on every path, and in the audit log.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import type { OrderParams } from '#src/signer/api/payment-schemas.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { Authenticator, PEOPLE, policyFile } from '../../support/approvals/approvals.js';
import { PaymentConsoles } from '../../support/approvals/payment-consoles.js';
import { assertAgreement, DaemonsWithKey, failure, recordsOf } from '../../support/daemons/daemons.js';
import { ACME, type PayingDaemons, paymentsPolicy, RULES } from '../../support/daemons/payments.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const ETHER = { ...RULES[2], excludeSender: true };
const TOKEN = { ...RULES[1], approvals: 2, excludeSender: true };
const DORA = { passkeys: [new Authenticator().passkey] };

const policyWith = (rules: readonly object[], more: object = {}): string =>
  JSON.stringify({ ...JSON.parse(paymentsPolicy(rules)), ...more });
const OF_THREE = policyWith([ETHER, TOKEN]);
const OF_FOUR = policyWith([ETHER, TOKEN], { people: { ...policyFile().people, dora: DORA } });

const start = (policy: string): Promise<PaymentConsoles> => PaymentConsoles.start(shared, { policy });
const row = (id: string, asset = 'ETH'): OrderParams => ({ id, amount: '2', asset, to: ACME });

const send = async (
  cluster: PayingDaemons,
  self: string,
  by: string | undefined,
  ...payments: OrderParams[]
) => (await cluster.run(self, 'pay', { payments }, by === undefined ? {} : { by })).payments;

/** Waits until `from` has a request for the payment, and returns whom each of `parties` awaits for it. */
async function awaited(
  cluster: PayingDaemons,
  from: string,
  id: string,
  parties = [from],
): Promise<string[]> {
  let request = '';
  const isAsked = async (): Promise<boolean> => {
    const payment = await cluster.get(from, id);
    request = payment.replacement?.request ?? payment.request ?? '';
    const { requests } = await cluster.run(from, 'requests', { from });
    return requests.some((each) => each.id === request);
  };
  await cluster.passUntil(isAsked, `a request of ${from}`, 5_000);
  await cluster.pass(5_000);
  const all = new Set<string>();
  for (const self of parties) all.add((await cluster.run(self, 'explain', { id: request })).people.join());
  return [...all];
}

test('the approval of the sender counts at no party, and the consoles, the chat and the ledger agree', async () => {
  const consoles = await start(OF_THREE);
  const { cluster } = consoles;
  const id = (await send(cluster, 'alice', 'ann', row('a')))[0]!.request!;
  await cluster.pass(5_000);
  cluster.approve(id);
  await cluster.pass(5_000);
  await consoles.restart('alice');
  await cluster.pass(10_000);
  for (const self of PARTIES) {
    const { decision, verdicts, given } = await cluster.run(self, 'explain', { id });
    assert.deepEqual([decision, given.length], ['waiting', 2]);
    assert.deepEqual(verdicts[0]!.reasons.at(-1), 'ann does not count: this approver sent the payment');
    const { requests, forMe } = await consoles.stateAt(self, 'ann');
    assert.deepEqual(
      [requests[0]!.excludedSenders, requests[0]!.progress[0]!.given, forMe],
      [['ann'], 1, []],
    );
  }
  const [atBob] = (await consoles.stateAt('bob', 'cleo')).requests[0]!.progress;
  assert.deepEqual(
    atBob!.elsewhere.map(({ party }) => party),
    ['alice', 'charlie'],
  );
  assert.deepEqual(consoles.posts.find(({ event }) => event === 'waiting')!.approvers, ['bea', 'cleo']);
  consoles.decide('charlie', 'cleo', id);
  assert.deepEqual((await cluster.reaches('alice', 'a', 'paid')).approvers, ['bea', 'cleo']);
  await assertAgreement(cluster.daemons, true);

  const log: AuditRecord[] = cluster.daemons.linesOf('alice').map((line) => JSON.parse(line));
  const checker = new RecordedApprovals();
  const forged = log.map((each) =>
    each.event === 'signing' ? { ...each, approvers: ['ann', 'bea'] } : each,
  );
  assert.match(forged.flatMap((each) => checker.problemOf(each) ?? []).join(), /ann does not count: .* sent/);
});

test('the sender can reject, and a retry inherits no sender', async () => {
  const { cluster } = await start(OF_THREE);
  cluster.reject((await send(cluster, 'alice', 'ann', row('a')))[0]!.request!);
  assert.equal((await cluster.reaches('alice', 'a', 'failed')).cause, 'rejected');
  const retry = (await cluster.get('bob', 'a')).batch;
  await cluster.run('bob', 'pay', { payments: [row('a')], retry }, { by: 'cleo' });
  assert.deepEqual(await awaited(cluster, 'bob', 'a'), ['ann,bea']);
});

test('a takeover excludes the first sender and the present one', async () => {
  const { cluster } = await start(OF_FOUR);
  for (const id of ['by bea', 'by the operator']) {
    await send(cluster, 'alice', 'ann', row(id));
    await send(cluster, 'bob', undefined, row(id));
  }
  await cluster.pass(5_000);
  await send(cluster, 'bob', 'bea', row('by bea'));
  await cluster.kill('alice');
  await cluster.pass(45_000);
  assert.deepEqual(await awaited(cluster, 'bob', 'by bea', ['bob', 'charlie']), ['cleo,dora']);
  assert.deepEqual(await awaited(cluster, 'bob', 'by the operator', ['bob', 'charlie']), ['bea,cleo,dora']);
  await assertAgreement(cluster.daemons, true);
});

test('a party that has missed the first sender learns of it from the holders', async () => {
  const consoles = await start(OF_FOUR);
  const { cluster } = consoles;
  await cluster.kill('charlie');
  await send(cluster, 'alice', 'ann', row('a'));
  await cluster.kill('alice');
  cluster.dropsFrom('charlie', 'claims-wanted');
  await consoles.up('charlie');
  await send(cluster, 'charlie', 'bea', row('a'));
  await cluster.pass(45_000);
  assert.deepEqual(await awaited(cluster, 'charlie', 'a', ['bob', 'charlie']), ['cleo,dora']);
});

test('batches of several senders that are taken over in one call keep their own senders', async () => {
  const { cluster } = await start(OF_THREE);
  const rows = [row('a'), row('b')];
  for (const [at, by] of ['ann', 'bea'].entries()) await send(cluster, 'alice', by, rows[at]!);
  await cluster.kill('alice');
  await send(cluster, 'bob', undefined, ...rows);
  await cluster.pass(45_000);
  assert.deepEqual(
    [await awaited(cluster, 'bob', 'a'), await awaited(cluster, 'bob', 'b')],
    [['bea,cleo'], ['ann,cleo']],
  );
});

test('the first sender stays excluded from the signings of a file that is taken over and loses a row', async () => {
  const consoles = await start(policyWith([{ ...ETHER, approvals: 1 }]));
  const { cluster } = consoles;
  await send(cluster, 'alice', 'ann', row('a'), row('b'));
  await cluster.kill('alice');
  await send(cluster, 'bob', undefined, row('a'), row('b'));
  await cluster.pass(45_000);
  assert.deepEqual(await awaited(cluster, 'bob', 'b'), ['bea,cleo']);
  const id = (await cluster.get('bob', 'b')).request!;
  await cluster.run('bob', 'cancel-payment', { id: 'a' });
  for (const person of ['ann', 'bea'] as const) consoles.decide('bob', person, id);
  await cluster.reaches('bob', 'b', 'paid');
  assert.deepEqual(JSON.parse(recordsOf(cluster.daemons, 'charlie', 'signing')[0]!).approvers, ['bea']);
});

test('a clerk who becomes an approver is excluded when the payment is asked for again', async () => {
  const { people } = policyFile();
  const viewers = { ann: { role: 'clerk', passkeys: [PEOPLE.ann.passkey] } };
  const before = { people: { ...people, ann: undefined }, groups: {}, viewers };
  const { cluster } = await start(policyWith([RULES[2]!], before));
  const [first] = await send(cluster, 'alice', 'ann', row('a'));
  for (const self of PARTIES) cluster.daemons.at(self).context.policyApprovals.install(OF_THREE);
  await cluster.pass(10_000);
  assert.deepEqual(await awaited(cluster, 'alice', 'a', PARTIES), ['bea,cleo']);
  assert.notEqual((await cluster.get('alice', 'a')).request, first!.request);
});

test('a replacement that needs approvers excludes the senders, and whoever asks for it', async () => {
  const consoles = await start(
    policyWith([{ ...ETHER, approvals: 1 }], { people: JSON.parse(OF_FOUR).people }),
  );
  const { cluster } = consoles;
  cluster.ledger.isAutomatic = false;
  const order = { ...row('a'), maxFee: '0.001' };
  await send(cluster, 'charlie', 'ann', order);
  await cluster.kill('charlie');
  await send(cluster, 'alice', 'dora', order);
  await cluster.pass(45_000);
  assert.deepEqual(await awaited(cluster, 'alice', 'a'), ['bea,cleo']);
  consoles.decide('bob', 'bea', (await cluster.get('alice', 'a')).request!);
  await cluster.reaches('alice', 'a', 'sent');
  const dear = { id: 'a', tip: '100', maxFee: '0.005' };
  await cluster.run('alice', 'speed-up-payment', dear, { by: 'bea' });
  assert.deepEqual(await awaited(cluster, 'alice', 'a', ['alice', 'bob']), ['cleo']);
  consoles.decide('bob', 'cleo', (await cluster.get('alice', 'a')).replacement!.request!);
  await cluster.pass(10_000);
  await cluster.run('alice', 'cancel-payment', { id: 'a' });
  assert.deepEqual(await awaited(cluster, 'alice', 'a', ['alice', 'bob']), ['bea,cleo']);
  consoles.decide('bob', 'cleo', (await cluster.get('alice', 'a')).replacement!.request!);
  await cluster.pass(10_000);
  assert.equal((await cluster.get('alice', 'a')).replacement!.state, 'sent');
  await assertAgreement(cluster.daemons, true);
});

test('a dry run and a file are refused if too few approvers remain, and use no id', async () => {
  const { cluster } = await start(policyWith([{ ...ETHER, of: ['ann', 'bea'] }]));
  const payments = [row('a'), row('b')];
  const verdictOf = async (params: object, user = {}) =>
    (await cluster.run('alice', 'pay-dry-run', { payments: [row('a')], ...params }, user)).requests[0]!
      .verdict;
  const why = /only 1 can be given, because ann sent the payment/;
  for (const { decision, summary } of [
    await verdictOf({}, { by: 'ann' }),
    await verdictOf({ sender: 'ann' }),
  ]) {
    assert.equal(decision, 'rejected');
    assert.match(summary, why);
  }
  assert.deepEqual((await verdictOf({ sender: 'cleo' })).people, ['ann', 'bea']);
  assert.match((await failure(verdictOf({ sender: 'anne' }))).message, /neither an approver nor a clerk/);
  cluster.daemons.at('alice').clients.add({ name: 'shop', keys: ['treasury'], may: ['sign'] });
  assert.equal((await failure(verdictOf({ sender: 'ann' }, { client: 'shop' }))).code, 'FORBIDDEN');
  assert.match((await failure(send(cluster, 'alice', 'ann', ...payments))).message, why);
  assert.deepEqual((await cluster.run('alice', 'payments', {})).payments, []);
});
