// Tests that a party which has lost its machine gets its key attributes, spend totals, suspensions and
// freezes back. It never accepts from a single untrusted peer anything that would allow more.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { hexToBytes, parseEther, serializeTransaction } from 'viem';
import type { PartyName } from '#src/core/errors.js';
import { parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { makeSharing, printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '#src/policy/key-attributes.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { storeRecovered } from '#src/signer/party/backups/stored-backup.js';
import { type OperationName, operationOf, type ParamsOf } from '#src/signer/party/operations/table.js';
import { sharesSince } from '#src/signer/party/share-age.js';
import { runCommand } from '#src/signer/service/commands.js';
import type { ServiceParts } from '#src/signer/service/parts.js';
import { PAYEE } from '../../../support/approvals/approvals.js';
import { giveFreeze, relay } from '../../../support/approvals/decisions.js';
import { freezeAt, isFrozen } from '../../../support/approvals/freezes.js';
import { policyWith } from '../../../support/approvals/people.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  type DaemonSettings,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  refreshContent,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { type Replacement, replaceMachine } from '../../../support/daemons/recovering.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2, curveByName('secp256k1'));
after(() => shared[Symbol.dispose]());

const TREASURY: KeyAttributes = { ...DEFAULT_ATTRIBUTES, name: 'treasury', kinds: ['ethereum'], number: 3 };

async function start(attributes: KeyAttributes = TREASURY, settings: DaemonSettings = {}, from = shared) {
  const { daemons, sharing } = await from.make();
  const { keyId } = sharing;
  await daemons.startAll(settings);
  for (const self of PARTIES) daemons.at(self).keystore.changeAttributes(keyId, attributes);
  const replace = (self: PartyName, how: Replacement = {}): Promise<void> =>
    replaceMachine(daemons, self, { from: 'old folder', ...how });
  const submit = <N extends OperationName>(self: PartyName, name: N, fields: ParamsOf<N>) => {
    const { daemon, context } = daemons.at(self);
    return daemon.ask(operationOf(name).requestOf(fields, { ...context, client: undefined }), nobody());
  };
  const attributesAt = (self: PartyName): KeyAttributes => daemons.at(self).keystore.key(keyId)!.terms;
  const key = printId(keyId);
  const isBack = (self: PartyName): boolean => !recoveryStateOf(daemons.at(self).keystore).isRecovering(key);
  return { daemons, sharing, key, replace, termsAt: attributesAt, isBack, order: submit };
}

/** Checks that alice does not sign bob's request, because she is recovering the key. */
async function assertWaitsForAlice(daemons: Daemons, sharing: Sharing): Promise<void> {
  const { initiator } = daemons.at('bob').daemon;
  const cancelled = failure(ask(daemons, 'bob', sharing));
  const idOf = (): string => initiator.list()[0]?.request.id ?? '';
  await until(() => initiator.troubleOf(idOf()) === 'alice is still recovering the key', 'the answer');
  initiator.cancel(idOf());
  await cancelled;
}

test('a recovered key gets its attributes and its age back, and the audit log names the peers that sent them', async () => {
  const attributes: KeyAttributes = { ...TREASURY, state: 'disabled' };
  const { daemons, replace, termsAt: attributesAt, isBack } = await start(attributes);
  await replace('alice');
  const { keystore, daemon } = await daemons.start('alice');
  await until(() => isBack('alice'), 'the terms');
  assert.deepEqual(attributesAt('alice'), attributes);
  assert.match(
    recordsOf(daemons, 'alice', 'terms').join(),
    /"name":"treasury".*"parties":\["bob","charlie"\]/,
  );
  const times = ['bob', 'charlie']
    .map((self) => daemons.at(self).keystore)
    .map((store) => +sharesSince(store.list()[0]!));
  assert.equal(+sharesSince(keystore.list()[0]!), Math.min(...times));
  assert.deepEqual(daemon.recovery.problems(), []);
  await assertAgreement(daemons);
});

test("one peer's report does not restore attributes, and meanwhile the key cannot sign or be reshared", async () => {
  const { daemons, sharing, key, replace, termsAt: attributesAt, isBack } = await start();
  await replace('alice');
  daemons.kill('charlie');
  const bob = daemons.at('bob');
  bob.keystore.changeAttributes(sharing.keyId, { ...TREASURY, kinds: ['bytes'] });
  const { daemon } = await daemons.start('alice');
  await settled();
  assert.match(daemon.recovery.problems()[0]!, /1 key is not fully recovered .*no answer from charlie/);
  await assertWaitsForAlice(daemons, sharing);
  await daemons.start('charlie');
  const submit = { key, lost: ['charlie'] };
  const resharing = operationOf('reshare').requestOf(submit, { ...bob.context, client: undefined });
  assert.match(
    (await failure(bob.daemon.ask(resharing, nobody()))).message,
    /waits until its other holders agree/,
  );

  await until(() => /keys confirm/.test(daemon.recovery.problems().join()), 'the difference');
  await bob.daemon.ask(refreshContent(sharing), nobody());
  assert.deepEqual([attributesAt('alice'), isBack('alice')], [DEFAULT_ATTRIBUTES, false]);
  await assertWaitsForAlice(daemons, sharing);

  bob.context.keys.changeAttributes(sharing.keyId, TREASURY);
  await until(() => isBack('alice'), 'the agreement');
  assert.deepEqual(attributesAt('alice'), TREASURY);
});

test('a recovered key stays held while a holder has another approval policy, until an install or trust', async () => {
  const [current, old] = [1, 0].map((approvals) =>
    policyWith({ name: 'all', operation: 'refresh', approvals }),
  );
  for (const end of ['install', 'trust']) {
    const { daemons, replace, isBack } = await start(TREASURY, { policy: current! });
    await replace('alice', { from: 'manifest', trust: end === 'trust' ? ['bob'] : [] });
    const alice = await daemons.start('alice', { policy: old! });
    if (end === 'install') {
      const isWaiting = () =>
        /approval policy differs at bob, charlie/.test(alice.daemon.recovery.problems().join());
      await until(isWaiting, 'the reports');
      daemons.kill('bob');
      await daemons.lose('bob');
      assert.deepEqual([isWaiting(), isBack('alice')], [true, false]);
      await runCommand(alice as unknown as ServiceParts, 'install-approvals', { text: current }, nobody());
    }
    await until(() => isBack('alice'), `the release after the ${end}`);
  }
});

test('the operator can trust one peer', async () => {
  const trusting = await start();
  await trusting.replace('alice', { from: 'manifest', trust: ['bob'] });
  trusting.daemons.kill('charlie');
  await trusting.daemons.start('alice');
  await until(() => trusting.isBack('alice'), 'the word of bob');
});

const confirmAt = async (daemons: Daemons, self: PartyName): Promise<void> => {
  const parts = daemons.at(self) as unknown as ServiceParts;
  const { keyId, reports } = await until(async () => {
    const { keys } = await runCommand(parts, 'reported-terms', {}, nobody());
    return keys.find((key) => key.reports.length > 0);
  }, 'the reports');
  await runCommand(parts, 'confirm-terms', { key: keyId, terms: reports[0]!.terms }, nobody());
};

const allThree = new DaemonsWithKey(PARTIES, 3, curveByName('Ed25519'));
after(() => allThree[Symbol.dispose]());

test('without its manifest a share signs nothing, whatever the peers report or change, until the operator confirms', async () => {
  const {
    daemons,
    key,
    replace,
    termsAt: attributesAt,
    isBack,
    order: submit,
  } = await start(DEFAULT_ATTRIBUTES, {}, allThree);
  await replace('alice', { trust: ['bob'] });
  const alice = await daemons.start('alice');
  await until(() => /keys confirm/.test(alice.daemon.recovery.problems().join()), 'the advice');
  const items = [{ message: Buffer.from('hello') }];
  const withoutDaemon = {
    cluster: alice.context.cluster,
    store: alice.keystore,
    clock: alice.context.clock,
    random: alice.context.random,
  };
  const isLacking = { code: 'DISAGREEMENT', hint: /keys confirm/ };
  assert.throws(() => operationOf('sign').requestOf({ key, items }, withoutDaemon), isLacking);
  assert.throws(() => operationOf('terms').requestOf({ key, state: 'enabled' }, withoutDaemon), {
    code: 'USAGE',
  });

  await submit('bob', 'terms', { name: 'treasury', kinds: ['bytes'] });
  await settled();
  assert.throws(() => submit('alice', 'sign', { items }), isLacking);

  await confirmAt(daemons, 'alice');
  await until(() => isBack('alice'), 'the release');
  assert.deepEqual(attributesAt('alice'), attributesAt('bob'));
  await submit('alice', 'sign', { items });
  const again = { key, terms: DEFAULT_ATTRIBUTES };
  await assert.rejects(
    async () => await runCommand(alice as unknown as ServiceParts, 'confirm-terms', again, nobody()),
    { code: 'USAGE' },
  );
});

test("the operator's own attributes follow the holders' revision, and leave a disabled key disabled", async () => {
  const disabled: KeyAttributes = { ...DEFAULT_ATTRIBUTES, name: 'treasury', state: 'disabled', number: 7 };
  const {
    daemons,
    replace,
    termsAt: attributesAt,
    isBack,
    order: submit,
  } = await start(disabled, {}, allThree);
  await replace('alice');
  const { daemon } = await daemons.start('alice');
  await until(() => /keys confirm/.test(daemon.recovery.problems().join()), 'the reports');
  await submit('alice', 'terms', { name: 'vault', kinds: ['solana'] });
  await until(() => isBack('alice'), 'the release');
  assert.deepEqual(attributesAt('bob'), { ...disabled, name: 'vault', kinds: ['solana'], number: 8 });
});

test('a confirmed key stays held until the operator has installed an approval policy, even with trust', async () => {
  const current = policyWith({ name: 'all', operation: 'refresh', approvals: 1 });
  const { daemons, replace, isBack } = await start(DEFAULT_ATTRIBUTES, { policy: current }, allThree);
  await replace('alice', { trust: ['bob'] });
  const alice = await daemons.start('alice', {});
  await confirmAt(daemons, 'alice');
  await until(() => /approval policy differs/.test(alice.daemon.recovery.problems().join()), 'the advice');
  assert.deepEqual([isBack('alice'), alice.context.policyApprovals.file.policy], [false, undefined]);
  await runCommand(alice as unknown as ServiceParts, 'install-approvals', { text: current }, nobody());
  await until(() => isBack('alice'), 'the release');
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

test('a new machine does not reset a daily limit, and treats it as used up while a peer has not answered', async () => {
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
  const { context } = await daemons.start('alice', { policy });
  await settled();
  assert.equal(context.policyApprovals.spent('small', 'amount'), '1');
  assert.match(context.limits.problems().join(), /count as used up .* bob/);
  await daemons.start('bob');
  await until(() => isBack('alice'), 'the terms');
  await daemons.restart('alice');
  assert.equal((await failure(pay('0.4', 'charlie'))).code, 'REJECTED');
  await pay('0.3', 'charlie');
  const { limits, policyApprovals } = daemons.at('alice').context;
  const key = { rule: 'small', sum: 'amount', period: 'day' } as const;
  assert.equal(limits.totals.used(policyApprovals.file.policy!, key, Date.now() + 25 * 3_600_000), 0n);
});

test("the lost machine's suspensions and freezes stay in force, and approvers' freezes reach the new machine", async () => {
  const { daemons, key, replace } = await start(TREASURY, { policy });
  const [lost, bob] = [daemons.at('alice'), daemons.at('bob')];
  lost.context.decisions.prohibitions.suspend('ann', true);
  lost.context.keys.freezer.freeze(key, new Date());
  await until(() => bob.context.decisions.suspended.has('ann'), 'the suspension');
  await settled();
  await replace('alice');
  giveFreeze(bob, freezeAt(bob, 'bea', key));
  const alice = await daemons.start('alice', { policy });
  await until(
    () => isFrozen(alice, key) && recordsOf(daemons, 'alice', 'freeze').length === 2,
    'both freezes',
  );
  await until(() => bob.daemon.exchange.greetingOf('alice'), 'the greeting');
  assert.deepEqual(alice.context.decisions.prohibitions.describe('ann').suspendedBy, ['alice']);
  assert.doesNotMatch(recordsOf(daemons, 'bob', 'suspension').join(), /"suspended":false/);
});

test("a party that waits for a key's attributes never sends its defaults to the holders, even after a deletion", async () => {
  const { daemons, key, replace, termsAt: attributesAt, isBack } = await start({ ...TREASURY, number: 0 });
  await replace('alice');
  for (const self of ['bob', 'charlie']) daemons.at(self).daemon.recovery.asked = () => {};
  const { context, daemon } = await daemons.start('alice');
  const requester = { ...context, client: undefined };
  const change = (submit: ParamsOf<'terms'>) => operationOf('terms').requestOf({ key, ...submit }, requester);
  for (const submit of [{ state: 'disabled' as const }, { name: 'other' }, { kinds: ['ethereum' as const] }])
    assert.throws(() => change(submit), /does not know its name and message types yet/);

  await daemon.ask(operationOf('delete').requestOf({ key, days: 7 }, requester), nobody());
  assert.deepEqual([attributesAt('alice').state, isBack('alice')], ['pending-deletion', false]);
  assert.throws(() => change({ state: 'enabled' }), /does not know its name and message types yet/);
  await daemon.ask(change({ name: 'treasury', kinds: ['ethereum'], state: 'enabled' }), nobody());
  assert.deepEqual(
    [attributesAt('alice'), recoveryStateOf(context.store).stageOf(key)],
    [{ ...TREASURY, number: 2 }, 'agreed'],
  );
});

test('trust in a peer applies to one recovery, and not to the next', async () => {
  const { daemons, sharing, replace, isBack } = await start();
  await replace('alice', { from: 'manifest', trust: ['bob'] });
  daemons.kill('charlie');
  const { keystore, context } = await daemons.start('alice');
  await until(() => isBack('alice'), 'the word of bob');
  using share = keystore.loadShare(sharing.keyId, sharing.shid);
  keystore.eraseKey(sharing.keyId);
  storeRecovered(keystore, context.cluster, { ...sharing, party: 'alice', label: 'backup' }, share.x);
  const { daemon } = await daemons.restart('alice');
  await settled();
  assert.match(daemon.recovery.problems().join(), /no answer from charlie/);
});

const BYTES: KeyAttributes = { ...TREASURY, kinds: ['bytes'] };

test('with manifests, a quorum signs under the same attributes when all machines are lost', async () => {
  const { daemons, sharing, replace, termsAt: attributesAt, isBack, order: submit } = await start(BYTES);
  for (const self of PARTIES) await replace(self, { from: self === 'charlie' ? 'nothing' : 'manifest' });
  await daemons.startAll();
  await until(() => PARTIES.every(isBack), 'the release');
  await submit('alice', 'reshare', { lost: ['charlie'] });
  assert.deepEqual(PARTIES.map(attributesAt), [BYTES, BYTES, BYTES]);
  assertSigned(sharing, await ask(daemons, 'alice', sharing, { quorum: ['alice', 'charlie'] }));
});

test('without manifests, a quorum with mutual trust sets the attributes and reshares from its common sharing', async () => {
  const { daemons, sharing, replace, termsAt: attributesAt, isBack, order: submit } = await start(BYTES);
  const { keystore } = daemons.at('alice');
  using share = keystore.loadShare(sharing.keyId, sharing.shid);
  keystore.addSharing(
    { ...share, sharing: makeSharing({ ...sharing, epoch: 5 }, sharing.history!) },
    'refresh',
  );
  await replace('alice', { trust: ['bob'] });
  await replace('bob', { trust: ['alice'] });
  await replace('charlie', { from: 'nothing' });
  await daemons.startAll();
  await until(
    () => /keys terms KEY/.test(daemons.at('alice').daemon.recovery.problems().join()),
    'the advice',
  );
  await assert.rejects(ask(daemons, 'alice', sharing), /waits until its other holders agree/);
  await submit('alice', 'terms', { name: 'treasury', kinds: ['bytes'] });
  await until(() => PARTIES.every(isBack), 'the release');
  await submit('alice', 'reshare', { lost: ['charlie'] });
  assert.equal(attributesAt('charlie').name, 'treasury');
  assertSigned(sharing, await ask(daemons, 'alice', sharing, { quorum: ['alice', 'charlie'] }));
});

for (const from of ['manifest', 'old folder'] as const)
  test(`the share of a failed resharing stays out of use after a recovery (${from})`, async () => {
    const { daemons, sharing, replace, isBack } = await start(BYTES);
    const { keystore } = daemons.at('alice');
    using share = keystore.loadShare(sharing.keyId, sharing.shid);
    const two = ['alice', 'bob'];
    const publicShares = new Map(two.map((name) => [name, sharing.publicShares.get(name)!]));
    const failed = {
      ...sharing,
      epoch: 1,
      policy: parsePolicy({ threshold: 2, of: two }, two),
      publicShares,
    };
    keystore.addSharing({ ...share, sharing: makeSharing(failed, sharing.history!) }, 'reshare');
    await replace('alice', { from });
    await daemons.start('alice');
    await until(() => isBack('alice'), 'the release');
    assertSigned(sharing, await ask(daemons, 'alice', sharing, { quorum: ['alice', 'charlie'] }));
  });

test('a recovered share of a failed refresh makes no healthy holder look stale', async () => {
  const { daemons, sharing, replace } = await start(BYTES);
  const { keystore } = daemons.at('alice');
  using share = keystore.loadShare(sharing.keyId, sharing.shid);
  keystore.eraseKey(sharing.keyId);
  keystore.addSharing(
    { ...share, sharing: makeSharing({ ...sharing, epoch: 5 }, sharing.history!) },
    'refresh',
  );
  await replace('alice');
  const { daemon } = await daemons.start('alice');
  await until(
    () => /too few holders have shares that fit/.test(daemon.recovery.problems().join()),
    'the advice',
  );
  assert.deepEqual(daemons.at('bob').daemon.epochs.stale(9), []);
});

test('a holder that delays a recovery cannot prevent its removal', async () => {
  const { daemons, sharing, replace, isBack, order: submit } = await start(BYTES);
  await replace('alice', { from: 'manifest' });
  daemons.kill('charlie');
  await daemons.start('alice');
  await settled();
  await assertWaitsForAlice(daemons, sharing);
  const removal = { remove: ['charlie'], lost: ['charlie'] };
  await assert.rejects(submit('bob', 'reshare', removal), /waits until its other holders agree/);
  await submit('alice', 'reshare', removal);
  await until(() => isBack('alice'), 'the release');
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
});

test('a malicious suspension does not hide a freeze from a recovered party', async () => {
  const { daemons, key, replace, isBack } = await start(TREASURY, { policy });
  const [bob, charlie] = [daemons.at('bob'), daemons.at('charlie')];
  bob.context.decisions.received = () => true;
  giveFreeze(charlie, freezeAt(charlie, 'ann', key));
  await replace('alice', { from: 'manifest' });
  daemons.kill('charlie');
  bob.context.decisions.prohibitions.suspend('ann', true);
  const alice = await daemons.start('alice', { policy });
  await until(() => alice.context.decisions.suspended.has('ann'), 'the suspension');
  const forged = { ...freezeAt(bob, 'bea', key), person: 'ann' };
  relay('bob', alice, { type: 'freeze', freeze: forged });
  assert.ok(!isFrozen(alice, key));
  await daemons.start('charlie');
  await until(() => isBack('alice'), 'the release');
  assert.ok(isFrozen(alice, key));
});

test('a new machine without backups gets its suspensions, freezes and spend totals back', async () => {
  const rules = policyWith(
    { name: 'small', operation: 'sign', chain: 1, asset: 'ETH', perDay: '1', approvals: 0 },
    { name: 'holders', operation: 'reshare', approvals: 0 },
  );
  const { daemons, key, replace, order: submit } = await start(TREASURY, { policy: rules });
  const fields = { type: 'eip1559', chainId: 1, to: PAYEE, gas: 21_000n, maxFeePerGas: 1n } as const;
  const pay = (nonce: number, peer: PartyName) => {
    const message = hexToBytes(serializeTransaction({ ...fields, nonce, value: parseEther('0.7') }));
    return submit('alice', 'sign', { items: [{ message }], quorum: ['alice', peer] });
  };
  await pay(0, 'bob');
  const [lost, bob] = [daemons.at('alice'), daemons.at('bob')];
  lost.context.keys.freezer.freeze(key, new Date());
  lost.context.decisions.prohibitions.suspend('ann', true);
  await until(() => bob.context.decisions.suspended.has('ann'), 'the suspension');
  await replace('alice', { from: 'nothing' });
  const { keystore } = await daemons.start('alice', { policy: rules });
  await until(() => !recoveryStateOf(keystore).awaitsAnswerFrom('bob'), 'the answer');
  const alice = await daemons.restart('alice');
  await settled();
  await submit('bob', 'reshare', { lost: ['alice'] });
  assert.ok(bob.context.decisions.suspended.has('ann'));
  assert.ok(alice.context.keys.freezer.unfreeze(key));
  await assert.rejects(pay(1, 'charlie'), /Over today's limit/);
});

test('peers without shares do not cause a recovered key to be deleted, but its operator can erase it', async () => {
  const { daemons, sharing, key, replace, termsAt: attributesAt } = await start();
  for (const self of PARTIES) await replace(self, { from: self === 'alice' ? 'manifest' : 'nothing' });
  const alice = await daemons.start('alice');
  const erase = () => runCommand(alice as unknown as ServiceParts, 'erase', { key }, nobody());
  await daemons.start('bob');
  await settled();
  await assert.rejects(erase(), /is not to be deleted/);
  await daemons.start('charlie');
  await until(() => /keys erase/.test(alice.daemon.recovery.problems().join()), 'the advice');
  assert.deepEqual(attributesAt('alice'), TREASURY);
  await erase();
  assert.deepEqual(
    [alice.keystore.key(sharing.keyId), recoveryStateOf(alice.keystore).keys],
    [undefined, []],
  );
});

test('a recovered deletion erases the share only if the holders that agree satisfy the signing policy', async () => {
  const due: KeyAttributes = { ...BYTES, state: 'pending-deletion', deletedAt: '2021-01-01T00:00:00.000Z' };
  for (const keys of [shared, allThree]) {
    const { daemons, sharing, replace } = await start(due, {}, keys);
    await replace('alice', { from: 'manifest' });
    let warned = '';
    const { keystore } = await daemons.start('alice', {
      warned: (reason) => {
        warned += reason;
      },
    });
    const isKept = (): boolean => keystore.key(sharing.keyId) !== undefined;
    await until(() => /only from a recovery/.test(warned) || !isKept(), 'the answers');
    assert.equal(isKept(), keys === allThree);
  }
});

test('a quorum with mutual trust can change attributes on its own only while the other holders have no share', async () => {
  const { daemons, key, replace, termsAt: attributesAt, isBack, order: submit } = await start(BYTES);
  for (const [self, peer] of [
    ['alice', 'bob'],
    ['bob', 'alice'],
  ] as const) {
    await replace(self, { from: 'manifest', trust: [peer] });
    await daemons.start(self);
    await until(() => isBack(self), 'the release');
  }
  await submit('alice', 'terms', { name: 'first' });
  assert.equal(attributesAt('charlie').name, 'first');
  await replace('charlie', { from: 'nothing' });
  await daemons.start('charlie');
  await until(
    () => ['alice', 'bob'].every((self) => daemons.at(self).daemon.epochs.differs('charlie', key)),
    'the report',
  );
  await submit('alice', 'terms', { name: 'second' });
  assert.equal(attributesAt('bob').name, 'second');
});
