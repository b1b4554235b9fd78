// Tests the warnings of duplicates and of repeated ids, and the wait for a final block, with daemons in
// memory.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { HashIndex } from '#src/core/hash-index.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { EarlierRequests } from '#src/signer/daemon/history/earlier-requests.js';
import { claimsOf } from '#src/treasury/claims/claims.js';
import { OTHER, PARTIES } from '../../support/daemons/batches.js';
import { DaemonsWithKey } from '../../support/daemons/daemons.js';
import { ACME, PayingDaemons, paymentsPolicy, RULES } from '../../support/daemons/payments.js';
import { writerIn } from '../../support/storage/history.js';

const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

test('with `final`, the command `payment` waits for a final block', async () => {
  const cluster = await PayingDaemons.start(shared);
  await cluster.pay('alice', 'a');
  await cluster.reaches('alice', 'a', 'paid');
  cluster.clock.after(10_000, () => cluster.ledger.finalise());
  const wait = (final: boolean) => cluster.run('alice', 'payment', { id: 'a', wait: 50_000, final });
  assert.equal((await wait(false)).payment.final, undefined);
  assert.equal((await wait(true)).payment.final, true);
});

const DAY = 86_400_000;
const row = (id: string, amount: string, asset = 'ETH') => ({ id, amount, asset, to: ACME });

/** Returns the duplicates that a dry run finds, as `ID: SAME OTHER`. */
async function duplicates(cluster: PayingDaemons, self: string, payments: object[], client?: string) {
  const { requests } = await cluster.run(self, 'pay-dry-run', { payments }, client ? { client } : {});
  return requests
    .flatMap((each) => each.payments)
    .flatMap(({ id, duplicateOf: other }) => (other ? `${id}: ${other.same} ${other.id}` : []));
}

const warningsAt = async (cluster: PayingDaemons, self: string, id: string | undefined) =>
  (await cluster.run(self, 'request', { id })).request.paymentWarnings?.join('\n') ?? '';

async function waiting(cluster: PayingDaemons, id: string, amount: string): Promise<string> {
  await cluster.pay('alice', id, amount);
  await cluster.pass(5_000);
  return (await cluster.get('alice', id)).request!;
}

test('a payment is a likely duplicate by its content for 30 days', async () => {
  const cluster = await PayingDaemons.start(shared);
  assert.equal((await cluster.pay('alice', 'inv-1', '0.5')).duplicateOf, undefined);
  await cluster.reaches('alice', 'inv-1', 'paid');
  await cluster.kill('bob');
  await cluster.up('bob');
  const rows = [
    row('a', '0.50'),
    { ...row('INV-1', '0.1'), to: OTHER },
    row('b', '0.2'),
    row('c', '0.2'),
    { ...row('B', '0.5', 'USDC'), to: OTHER },
  ];
  const lasting = ['c: content b'];
  cluster.clock.pass(29 * DAY);
  assert.deepEqual((await duplicates(cluster, 'bob', rows)).sort(), [...lasting, 'a: content inv-1'].sort());
  cluster.clock.pass(2 * DAY);
  assert.deepEqual((await duplicates(cluster, 'bob', rows)).sort(), lasting);
  const { payments } = await cluster.run('bob', 'pay', { payments: rows.slice(1, 4) });
  assert.deepEqual(
    payments.map(({ duplicateOf }) => duplicateOf?.id),
    [undefined, undefined, 'b'],
  );
});

test('a client is not told of a duplicate in an account that it may not see', async () => {
  const cluster = await PayingDaemons.start(shared);
  await cluster.pay('alice', 'secret', '0.5');
  const { clients } = cluster.daemons.at('alice');
  clients.add({ name: 'all', keys: ['treasury'], may: ['sign', 'read'] });
  clients.add({ name: 'shop', keys: ['treasury'], may: ['sign', 'read'], path: ['0/*'] });
  const params = { path: '0/1', payments: [row('order', '0.5')] };
  const seenBy = async (client: string) => [
    (await cluster.run('alice', 'pay-dry-run', params, { client })).requests[0]?.payments[0]?.duplicateOf?.id,
    (await cluster.run('alice', 'pay', params, { client })).payments[0]!.duplicateOf?.id,
  ];
  assert.deepEqual(await seenBy('shop'), [undefined, undefined]);
  assert.equal((await seenBy('all'))[1], 'secret');
});

test('approvers at each party are warned of a duplicate, but not of a retry', async () => {
  const cluster = await PayingDaemons.start(shared);
  await waiting(cluster, 'a', '2');
  await cluster.run('alice', 'cancel-payment', { id: 'a' });
  const retry = (await cluster.retry('alice', [row('a', '2')]))[0]!.request;
  await cluster.pass(5_000);
  for (const self of ['alice', 'bob']) assert.equal(await warningsAt(cluster, self, retry), '');
  const again = await waiting(cluster, 'b', '2');
  for (const self of ['alice', 'bob'])
    assert.match(
      await warningsAt(cluster, self, again),
      /^the payment "b" may be a duplicate of "a" [^\n]*amount$/,
    );
  assert.equal((await cluster.run('bob', 'explain', { id: again })).paymentWarnings?.length, 1);
});

test('approvers are warned of a payment id that was in an earlier request, also without its claim', async () => {
  const cluster = await PayingDaemons.start(shared);
  const first = await waiting(cluster, 'a', '2');
  assert.equal(await warningsAt(cluster, 'bob', first), '');
  cluster.approve(first);
  await cluster.reaches('alice', 'a', 'paid');
  await cluster.pass(20_000);
  for (const self of ['alice', 'bob', 'charlie']) {
    const { store } = claimsOf(cluster.daemons.at(self).daemon);
    store.delete(store.get(store.names()[0]!)!);
  }
  const second = await waiting(cluster, 'a', '3');
  const warning = new RegExp(
    `^the payment id "a" is also in the request ${first.slice(0, 16)}: it was signed[^\n]*$`,
  );
  assert.match(await warningsAt(cluster, 'bob', second), warning);
  const folder = cluster.daemons.homes.folderOf('bob');
  const afterRestart = async (): Promise<string> => {
    await cluster.kill('bob');
    await cluster.up('bob');
    await cluster.pass(5_000);
    return await warningsAt(cluster, 'bob', second);
  };
  assert.match(await afterRestart(), warning);
  await writerIn(folder).close();
  assert.match(await afterRestart(), warning);
  mkdirSync(join(folder, 'history', '2001-01.jsonl'));
  assert.match(await afterRestart(), /bob has not read all earlier payments/);
});

test('a row counts as dropped only in the named folder, after a final end, and while signed rows are kept', async () => {
  const cluster = await PayingDaemons.start(shared);
  const { audit, record, rowStates } = cluster.daemons.at('bob').context;
  const real = await waiting(cluster, 'a', '2');
  const { request } = audit.unfinished().get(real)!;
  const stateOf = (id: string): string => rowStates.of(id, [{ key: cluster.key, path: '', id: 'a' }])[0]!.is;
  const ended = (digit: string, state?: 'cancelled', folders = request.paymentRequest!.folders): string => {
    const id = digit.repeat(64);
    record({ ...request, event: 'requested', id, paymentRequest: { folders, without: [] } });
    record({ event: 'failed', id, code: 'INTERRUPTED', reason: 'ended', state });
    return id;
  };
  const [final, lost] = [ended('1', 'cancelled'), '0'.repeat(16)];
  assert.deepEqual([final, real, ended('3', 'cancelled', [lost, lost]), ended('2')].map(stateOf), [
    'dropped',
    'unsigned',
    'unsigned',
    'unsigned',
  ]);
  rowStates.noteReplaced('2'.repeat(64), 'charlie');
  assert.equal(stateOf('2'.repeat(64)), 'unsigned', 'only its own requester replaces a request');
  cluster.clock.pass(50 * DAY);
  assert.equal(stateOf(final), 'unsigned');
});

test('the rejection of a payment is shown when it comes back in a file, until people approve it', async () => {
  const cluster = await PayingDaemons.start(shared);
  const first = await waiting(cluster, 'a', '2');
  cluster.reject(first);
  await cluster.reaches('alice', 'a', 'failed');
  await cluster.retry('alice', [row('b', '3'), row('a', '2')]);
  await cluster.pass(5_000);
  const { request } = await cluster.run('bob', 'request', { id: (await cluster.get('alice', 'b')).request });
  assert.equal(request.earlierRejections?.[0]?.id, first);
  cluster.approve(request.id);
  await cluster.reaches('alice', 'a', 'paid');
  const id = await waiting(cluster, 'next month', '2');
  for (const self of ['alice', 'bob', 'charlie'])
    assert.equal((await cluster.run(self, 'request', { id })).request.earlierRejections, undefined, self);
});

/** Submits the rows at alice, and returns their request. */
async function waitingFile(cluster: PayingDaemons, ...payments: { readonly id: string }[]): Promise<string> {
  await cluster.run('alice', 'pay', { payments });
  await cluster.pass(5_000);
  return (await cluster.get('alice', payments[0]!.id)).request!;
}

test('a cancelled row keeps its rejection when the rest of its file is approved', async () => {
  const cluster = await PayingDaemons.start(shared);
  const first = await waiting(cluster, 'a', '2');
  cluster.reject(first);
  await cluster.reaches('alice', 'a', 'failed');
  const file = (await cluster.retry('alice', [row('b', '3'), row('a', '2')]))[0]!.request!;
  await cluster.run('alice', 'cancel-payment', { id: 'a' });
  cluster.approve(file);
  await cluster.reaches('alice', 'b', 'paid');
  const id = await waiting(cluster, 'again', '2');
  for (const self of ['alice', 'bob', 'charlie'])
    assert.equal(
      (await cluster.run(self, 'request', { id })).request.earlierRejections?.[0]?.id,
      first,
      self,
    );
});

test('a request whose rules need nobody erases no rejection', async () => {
  const cluster = await PayingDaemons.start(shared);
  const first = await waiting(cluster, 'a', '2');
  cluster.reject(first);
  await cluster.reaches('alice', 'a', 'failed');
  for (const self of ['bob', 'charlie', 'alice'])
    cluster.daemons
      .at(self)
      .context.policyApprovals.install(paymentsPolicy([{ ...RULES[0], amount: '2' }, RULES[2]!]));
  // A party without rules makes a payment request even for a payment that needs nobody.
  cluster.daemons.at('alice').context.policyApprovals.isInForce = false;
  await cluster.pay('alice', 'b', '2');
  await cluster.reaches('alice', 'b', 'paid');
  const id = await waitingFile(cluster, row('c', '2'), row('d', '4'));
  assert.equal((await cluster.run('bob', 'request', { id })).request.earlierRejections?.[0]?.id, first);
});

test('a rejection that comes too late for a row is shown when that row comes back', async () => {
  const cluster = await PayingDaemons.start(shared, {
    policy: paymentsPolicy([{ ...RULES[1], approvals: 2 }]),
  });
  const stuck = { ...row('b', '900', 'USDC'), maxFee: '0.00001' };
  const first = await waitingFile(cluster, row('a', '1', 'USDC'), stuck);
  await cluster.pass(5_000);
  cluster.approve(first);
  await cluster.reaches('alice', 'a', 'paid');
  cluster.reject(first);
  await cluster.reaches('alice', 'b', 'failed');
  const id = await waitingFile(cluster, row('c', '1', 'USDC'));
  assert.equal((await cluster.run('bob', 'request', { id })).request.earlierRejections?.[0]?.id, first);
});

const WITH_LEAVER = JSON.stringify({ ...JSON.parse(paymentsPolicy()), lists: { payees: [ACME, OTHER] } });
const listedOnly = (policy: string): string =>
  JSON.stringify({ ...JSON.parse(policy), rules: RULES.map((rule) => ({ ...rule, to: '@payees' })) });

test('a denied request that is replaced gives no warning at its signers, and cannot come back', async () => {
  const cluster = await PayingDaemons.start(shared, { policy: listedOnly(WITH_LEAVER) });
  const leaver = { ...row('b', '3'), to: OTHER };
  const first = await waitingFile(cluster, row('a', '2'), leaver);
  const { content } = cluster.daemons.at('alice').daemon.initiator.find(first)!.request;
  const install = async (policy: string): Promise<void> => {
    for (const self of ['bob', 'charlie', 'alice'])
      cluster.daemons.at(self).context.policyApprovals.install(policy);
    await cluster.pass(10_000);
  };
  await install(listedOnly(paymentsPolicy()));
  await cluster.reaches('alice', 'b', 'failed');
  const { request: second } = await cluster.get('alice', 'a');
  assert.notEqual(second, first);
  for (const self of ['alice', 'bob']) assert.equal(await warningsAt(cluster, self, second), '', self);

  await install(listedOnly(WITH_LEAVER));
  const { participant } = cluster.daemons.at('bob').daemon;
  await participant.request('alice', { content, lasts: true });
  assert.equal(participant.find(first), undefined);
});

test('a request that only one signer has denied cannot come back there once it is replaced', async () => {
  const cluster = await PayingDaemons.start(shared);
  const leaver = { ...row('b', '3'), to: `0x${'36'.repeat(20)}` };
  const first = await waitingFile(cluster, row('a', '2'), leaver);
  const { content, facts } = cluster.daemons.at('alice').daemon.initiator.find(first)!.request;
  const { daemon, context } = cluster.daemons.at(facts.quorum!.find((name) => name !== 'alice')!);
  for (const rules of [RULES.map((rule) => ({ ...rule, to: [ACME] })), RULES]) {
    context.policyApprovals.install(paymentsPolicy(rules));
    await cluster.pass(10_000);
  }
  assert.notEqual((await cluster.get('alice', 'a')).request, first);
  await daemon.participant.request('alice', { content, lasts: true });
  assert.equal(daemon.participant.find(first), undefined);
});

test('replacements, signings of a payment request, and other accounts share no payment id', () => {
  const [first, second] = ['1'.repeat(64), '1'.repeat(32) + '2'.repeat(32)];
  const plain = { key: 'k', items: ['ethereum 00 1'], payments: [{ id: 'a' }] };
  const count = (earlier: object, later: object): number => {
    const unfinished = new Map([[first, { request: earlier }]]);
    return new EarlierRequests('none', unfinished, AbortSignal.abort()).of(second, later).shared.size;
  };
  assert.equal(count(plain, plain), 1);
  for (const change of [
    { payments: [{ id: 'a', replaces: first }] },
    { payments: [{ id: 'a', request: first }] },
    { items: ['ethereum 00 1 0/1'] },
    { key: 'other' },
  ])
    assert.deepEqual([count(plain, { ...plain, ...change }), count({ ...plain, ...change }, plain)], [0, 0]);
});

test('the index finds the numbers of each text, the last added first', () => {
  const index = new HashIndex(2);
  for (let at = 0; at < 20_000; at += 1) index.add(String(at % 10_000), [at, 2 ** 32 - 1]);
  for (let at = 0; at < 10_000; at += 1)
    assert.deepEqual([...index.find(String(at))].join(' '), `${at + 10_000},4294967295 ${at},4294967295`);
  assert.deepEqual([...index.find('other')], []);
});
