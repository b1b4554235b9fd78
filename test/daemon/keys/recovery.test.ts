// A party that has lost its machine gets terms, sums, suspensions and freezes back, and nothing on the word of one peer that allows more.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { hexToBytes, parseEther, serializeTransaction } from 'viem';
import { MAX_SUSPENDED } from '#src/approvals/people.js';
import type { ClusterConfig } from '#src/config/cluster.js';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/crypto/access/policy.js';
import { curveByName } from '#src/crypto/curve/curve.js';
import { agreementOf, type Held } from '#src/daemon/keys/agreed-terms.js';
import { lossesOf } from '#src/party/backups/losses.js';
import { storeRecovered } from '#src/party/backups/stored-backup.js';
import { type OrderOf, operationOf } from '#src/party/operations/table.js';
import { sharesSince } from '#src/party/share-age.js';
import { keyAt } from '#src/party/signing/scheme.js';
import { printId } from '#src/protocol/key-share.js';
import { DEFAULT_TERMS, type KeyTerms } from '#src/storage/keystore/terms.js';
import { PAYEE } from '../../support/approvals/approvals.js';
import { freezeAt, isFrozen } from '../../support/approvals/freezes.js';
import { policyWith } from '../../support/approvals/people.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  type DaemonSettings,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  refreshContent,
  settled,
  signContent,
} from '../../support/daemons/daemons.js';
import { solanaTransfer } from '../../support/input/solana.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const TREASURY: KeyTerms = { ...DEFAULT_TERMS, name: 'treasury', kinds: ['ethereum'], number: 3 };

async function start(terms: KeyTerms = TREASURY, settings: DaemonSettings = {}, from = shared) {
  const { daemons, sharing } = await from.make();
  const { keyId } = sharing;
  await daemons.startAll(settings);
  for (const self of PARTIES) daemons.at(self).keystore.changeTerms(keyId, terms);
  /** The machine of `self` is lost, and its share is recovered into an empty folder. */
  const replace = async (self: PartyName, { isHeld = true, trust = [] as string[] } = {}): Promise<void> => {
    const { keystore, context } = daemons.at(self);
    const cluster: ClusterConfig = context.cluster;
    using share = keystore.loadShare(keyId, sharing.shid);
    daemons.kill(self);
    await daemons.lose(self);
    rmSync(daemons.homes.folderOf(self), { recursive: true });
    using store = await daemons.homes.open(self);
    storeRecovered(store, cluster, { ...sharing, party: self, label: 'backup' }, share.x, isHeld);
    lossesOf(store).trust(trust);
  };
  const termsAt = (self: PartyName): KeyTerms => daemons.at(self).keystore.key(keyId)!.terms;
  const key = printId(keyId);
  const isBack = (self: PartyName): boolean => !lossesOf(daemons.at(self).keystore).lacksTerms(key);
  return { daemons, sharing, key, replace, termsAt, isBack };
}

test('a recovered key gets all its terms and its age back, and the log says on whose word', async () => {
  const terms: KeyTerms = { ...TREASURY, state: 'disabled' };
  const { daemons, replace, termsAt, isBack } = await start(terms);
  await replace('alice');
  const { keystore, daemon } = await daemons.start('alice');
  await until(() => isBack('alice'), 'the terms');
  assert.deepEqual(termsAt('alice'), terms);
  assert.match(
    recordsOf(daemons, 'alice', 'terms').join(),
    /"name":"treasury".*"parties":\["bob","charlie"\]/,
  );
  const times = ['bob', 'charlie']
    .map((self) => daemons.at(self).keystore)
    .map((store) => +sharesSince(store, store.list()[0]!));
  assert.equal(+sharesSince(keystore, keystore.list()[0]!), Math.min(...times));
  assert.deepEqual(daemon.recovery.problems(), []);
  await assertAgreement(daemons);
});

test('the word of one peer brings no terms, and the key neither signs nor goes to others meanwhile', async () => {
  const { daemons, sharing, key, replace, termsAt, isBack } = await start();
  await replace('alice');
  daemons.kill('charlie');
  const bob = daemons.at('bob');
  bob.keystore.changeTerms(sharing.keyId, { ...TREASURY, kinds: ['bytes'] });
  const { daemon } = await daemons.start('alice');
  await settled();
  assert.match(daemon.recovery.problems()[0]!, /lacks name and kinds of 1 key .*no answer from charlie/);
  assert.match((await failure(ask(daemons, 'bob', sharing))).message, /waits until its other holders agree/);
  const order = { key, lost: ['charlie'], policy: { and: ['alice', 'bob'] } };
  const resharing = operationOf('reshare').requestOf(order, { ...bob.context, client: undefined });
  assert.match(
    (await failure(bob.daemon.ask(resharing, nobody()))).message,
    /waits until its other holders agree/,
  );

  await daemons.start('charlie');
  await until(
    () => /too few holders tell the same/.test(daemon.recovery.problems().join()),
    'the difference',
  );
  await bob.daemon.ask(refreshContent(sharing), nobody());
  assert.deepEqual([termsAt('alice'), isBack('alice')], [DEFAULT_TERMS, false]);
  assert.match((await failure(ask(daemons, 'bob', sharing))).message, /waits until its other holders agree/);

  bob.context.keys.changeTerms(sharing.keyId, TREASURY);
  await until(() => isBack('alice'), 'the agreement');
  assert.deepEqual(termsAt('alice'), TREASURY);
});

test('the operator can trust one peer, and a key from a single backup signs bytes at once', async () => {
  const trusting = await start();
  await trusting.replace('alice', { trust: ['bob'] });
  trusting.daemons.kill('charlie');
  await trusting.daemons.start('alice');
  await until(() => trusting.termsAt('alice').name === 'treasury', 'the word of bob');

  const { daemons, sharing, replace } = await start(DEFAULT_TERMS);
  await replace('alice', { isHeld: false });
  daemons.kill('charlie');
  await daemons.start('alice');
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('when all holders have lost their machines, the key signs bytes', async () => {
  const { daemons, sharing, replace, isBack } = await start();
  for (const self of PARTIES) await replace(self);
  await daemons.startAll();
  await until(() => PARTIES.every(isBack), 'the default terms');
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('a key on Ed25519 whose terms all holders have lost signs bytes, and no payment before it has terms', async () => {
  using edwards = new DaemonsWithKey(PARTIES, 2, curveByName('Ed25519'));
  const { daemons, sharing, key, replace } = await start({ ...TREASURY, kinds: ['solana'] }, {}, edwards);
  for (const self of PARTIES) await replace(self);
  await daemons.startAll();
  await until(() => PARTIES.every((self) => !lossesOf(daemons.at(self).keystore).isHeld(key)), 'the release');
  const { daemon, context } = daemons.at('alice');
  assert.match(daemon.recovery.problems()[0]!, /all holders have lost them/);
  const sign = (message: Uint8Array, path?: string) =>
    daemon.ask(
      operationOf('sign').requestOf({ key, items: [{ message, path }] }, { ...context, client: undefined }),
      nobody(),
    );
  const paymentAt = (path: number[]) => solanaTransfer(keyAt(sharing, path).publicKey.toBytes());
  await sign(Buffer.from('hello'));
  await assert.rejects(async () => await sign(paymentAt([])), /could be a payment on Solana/);
  await assert.rejects(async () => await sign(paymentAt([0, 5]), '0/5'), /could be a payment on Solana/);
  for (const self of PARTIES) daemons.at(self).context.keys.changeTerms(sharing.keyId, DEFAULT_TERMS);
  await sign(paymentAt([]));
});

test('a key on BIP-340 whose terms all holders have lost signs its one kind', async () => {
  using taproot = new DaemonsWithKey(PARTIES, 2, curveByName('BIP-340'));
  const { daemons, replace, termsAt, isBack } = await start({ ...TREASURY, kinds: ['bitcoin'] }, {}, taproot);
  for (const self of PARTIES) await replace(self);
  await daemons.startAll();
  await until(() => PARTIES.every(isBack), 'the default terms');
  for (const self of PARTIES) assert.deepEqual(termsAt(self).kinds, ['bitcoin']);
});

test('a key that the other holders have erased is to be deleted, and signs nothing', async () => {
  const { daemons, sharing, replace, termsAt } = await start();
  await replace('alice');
  for (const self of ['bob', 'charlie']) daemons.at(self).keystore.eraseKey(sharing.keyId);
  const { daemon } = await daemons.start('alice');
  await until(() => termsAt('alice').state === 'pending-deletion', 'the deletion');
  assert.ok(Date.parse(termsAt('alice').deletedAt!) > Date.now() + 29 * 86_400_000);
  assert.match(daemon.recovery.problems()[0]!, /have erased their shares/);
  assert.deepEqual(daemon.epochs.stale(9), []);
});

test('holders agree only if they are two or more, and could sign together or are all others', async () => {
  // The key is made in the background, and must be there before its folder goes.
  await shared.make();
  const all = ['alice', 'bob', 'charlie', 'dave', 'erin'];
  const held = (name: string): Held => ({
    terms: { ...TREASURY, name },
    shid: new Uint8Array(32),
    since: '',
  });
  const agreed = (threshold: number, size: number, names: Record<string, string>) => {
    const parties = all.slice(0, size);
    const told = new Map(
      Object.entries(names).map(([peer, name]) => [peer, name === 'lost' ? name : held(name)] as const),
    );
    const policy = parsePolicy({ threshold, of: parties }, parties);
    return agreementOf({ curve: curveByName('secp256k1'), parties, policy }, 'alice', told, [])?.parties;
  };
  assert.equal(agreed(2, 2, { bob: 'x' }), undefined);
  assert.equal(agreed(2, 2, { bob: 'lost' }), undefined);
  assert.equal(agreed(3, 4, { bob: 'x', charlie: 'x' }), undefined);
  assert.equal(agreed(2, 3, { bob: 'x', dave: 'x' }), undefined, 'dave holds no share');
  assert.equal(agreed(2, 4, { bob: 'lost', charlie: 'lost', dave: 'x' }), undefined);
  assert.equal(agreed(2, 5, { bob: 'x', charlie: 'x', dave: 'y', erin: 'y' }), undefined);
  assert.deepEqual(agreed(3, 3, { bob: 'x', charlie: 'x' }), ['bob', 'charlie']);
  assert.deepEqual(agreed(2, 4, { bob: 'x', charlie: 'y', dave: 'x' }), ['bob', 'dave']);
});

const policy = policyWith({
  name: 'small',
  operation: 'sign',
  key: 'treasury',
  chain: 1,
  asset: 'ETH',
  perDay: '1',
  approvals: 0,
});

test('a limit per day does not begin anew on a new machine, and counts as used up while a peer is silent', async () => {
  const { daemons, sharing, replace, isBack } = await start(TREASURY, { policy });
  const pay = (eth: string, peer: PartyName) => {
    const fields = { type: 'eip1559', chainId: 1, to: PAYEE, gas: 21_000n, maxFeePerGas: 1n } as const;
    const message = hexToBytes(serializeTransaction({ ...fields, value: parseEther(eth) }));
    const items = [{ kind: 'ethereum' as const, path: [], message }];
    return daemons
      .at('alice')
      .daemon.ask(signContent(sharing, { items, quorum: ['alice', peer], receiver: 'alice' }), nobody());
  };
  await pay('0.7', 'bob');
  await replace('alice');
  daemons.kill('bob');
  const { daemon, context } = await daemons.start('alice', { policy });
  await settled();
  const { spending, file } = context.policyApprovals;
  assert.equal(spending.spent(file.policy!, 'small', new Date()), '1');
  assert.match(daemon.recovery.problems().join(), /count as used up .* bob/);
  await daemons.start('bob');
  await until(() => isBack('alice'), 'the terms');
  await daemons.restart('alice');
  assert.equal((await failure(pay('0.4', 'charlie'))).code, 'REJECTED');
  await pay('0.3', 'charlie');
  const later = new Date(Date.now() + 25 * 3_600_000);
  assert.equal(daemons.at('alice').context.policyApprovals.spending.spent(file.policy!, 'small', later), '0');
});

test('the suspensions and freezes of the lost machine stand, and those of people reach it', async () => {
  const { daemons, key, replace } = await start(TREASURY, { policy });
  const [lost, bob] = [daemons.at('alice'), daemons.at('bob')];
  lost.context.policyApprovals.suspend('ann', true);
  lost.context.keys.freezer.freeze(key, new Date());
  await until(() => bob.context.policyApprovals.people.suspended.has('ann'), 'the suspension');
  await settled();
  await replace('alice');
  bob.daemon.freezes.give(freezeAt(bob, 'bea', key));
  const alice = await daemons.start('alice', { policy });
  await until(
    () => isFrozen(alice, key) && recordsOf(daemons, 'alice', 'freeze').length === 2,
    'both freezes',
  );
  await until(() => bob.daemon.exchange.greetingOf('alice'), 'the greeting');
  assert.deepEqual(alice.context.policyApprovals.people.suspendedHere, ['ann']);
  assert.doesNotMatch(recordsOf(daemons, 'bob', 'suspension').join(), /"suspended":false/);

  // A peer's word is taken once.
  alice.context.keys.freezer.unfreeze(key);
  alice.daemon.recovery.remembered('bob', { suspended: ['cleo'], frozen: [], sums: [] });
  assert.deepEqual(alice.context.policyApprovals.people.suspendedHere, ['ann']);
});

for (const [when, settings] of [
  ['with', { policy }],
  ['before it has', {}],
] as const)
  test(`names that a peer makes up push no suspension out of the greetings of a party ${when} its approval policy`, async () => {
    const { daemons, replace } = await start(TREASURY, { policy });
    const bob = daemons.at('bob');
    daemons.at('alice').context.policyApprovals.suspend('ann', true);
    const charlie = daemons.at('charlie');
    await until(() => charlie.context.policyApprovals.people.suspended.has('ann'), 'the suspension');
    await replace('alice');
    const suspended = Array.from({ length: MAX_SUSPENDED }, (_, i) => `nobody-${i}`);
    bob.daemon.recovery.asked = () => {};
    const answer = charlie.daemon.recovery.asked.bind(charlie.daemon.recovery);
    charlie.daemon.recovery.asked = () => {};
    const alice = await daemons.start('alice', settings);
    await settled();
    alice.daemon.recovery.remembered('bob', { suspended, frozen: [], sums: [] });
    answer('alice', { keys: [], folder: true });
    const greeting = await until(() => charlie.daemon.exchange.greetingOf('alice'), 'the greeting');
    assert.ok(greeting.suspended.includes('ann'));
    assert.doesNotMatch(recordsOf(daemons, 'charlie', 'suspension').join(), /"suspended":false/);
  });

test('a party that waits for the terms of a key gives the other holders no default terms, also after a deletion', async () => {
  const { daemons, key, replace, termsAt, isBack } = await start({ ...TREASURY, number: 0 });
  await replace('alice');
  for (const self of ['bob', 'charlie']) daemons.at(self).daemon.recovery.asked = () => {};
  const { context, daemon } = await daemons.start('alice');
  const requester = { ...context, client: undefined };
  const change = (order: OrderOf<'terms'>) => operationOf('terms').requestOf({ key, ...order }, requester);
  for (const order of [{ state: 'disabled' as const }, { name: 'other' }, { kinds: ['ethereum' as const] }])
    assert.throws(() => change(order), /does not know its name and kinds yet/);

  await daemon.ask(operationOf('delete').requestOf({ key, days: 7 }, requester), nobody());
  assert.deepEqual([termsAt('alice').state, isBack('alice')], ['pending-deletion', false]);
  assert.throws(() => change({ state: 'enabled' }), /does not know its name and kinds yet/);
  await daemon.ask(change({ name: 'treasury', kinds: ['ethereum'], state: 'enabled' }), nobody());
  assert.deepEqual([termsAt('alice'), isBack('alice')], [{ ...TREASURY, number: 2 }, true]);
});

test('a key is not deleted because its other holders have started their daemons before their recovery', async () => {
  const { daemons, sharing, replace, termsAt, isBack } = await start();
  await replace('alice');
  const late = ['bob', 'charlie'];
  for (const self of late) daemons.at(self).daemon.recovery.asked = () => {};
  const { daemon } = await daemons.start('alice');
  for (const self of late) daemon.recovery.told(self, { keys: [{ key: sharing.keyId, held: 'none' }] });
  assert.equal(termsAt('alice').state, 'pending-deletion');
  for (const self of late) await replace(self);
  for (const self of late) await daemons.start(self);
  await until(() => isBack('alice'), 'the default terms');
  assert.deepEqual(termsAt('alice'), DEFAULT_TERMS);
  await until(() => PARTIES.every(isBack), 'the default terms at all');
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('the trust in a peer holds for one recovery, and not for the next', async () => {
  const { daemons, sharing, replace, isBack } = await start();
  await replace('alice', { trust: ['bob'] });
  daemons.kill('charlie');
  const { keystore, context } = await daemons.start('alice');
  await until(() => isBack('alice'), 'the word of bob');
  using share = keystore.loadShare(sharing.keyId, sharing.shid);
  keystore.eraseKey(sharing.keyId);
  storeRecovered(keystore, context.cluster, { ...sharing, party: 'alice', label: 'backup' }, share.x, true);
  const { daemon } = await daemons.restart('alice');
  await settled();
  assert.match(daemon.recovery.problems().join(), /no answer from charlie/);
});
