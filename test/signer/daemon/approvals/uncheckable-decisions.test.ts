// Tests suspensions, freezes and liftings whose signatures cannot be verified, because the cluster has a new
// CA or their author has left.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { printId } from '#src/mpc/protocol/key-share.js';
import { MAX_LIFTINGS } from '#src/signer/approvals/people/assertion.js';
import type { SignedDecision } from '#src/signer/daemon/decisions/decision-messages.js';
import { MAX_RELAYED, MAX_UNKNOWN } from '#src/signer/daemon/decisions/prohibitions.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { freezesOf } from '#src/signer/party/freezes/freezes.js';
import { idOf, type Lifting, type UnsignedDecision } from '#src/signer/party/freezes/prohibition-entry.js';
import { keygen } from '#src/signer/party/operations/keygen.js';
import { refresh } from '#src/signer/party/operations/refresh.js';
import { reshare } from '#src/signer/party/operations/reshare.js';
import { suspend } from '#src/signer/service/approvals/approvals.js';
import { Authenticator, policyFile } from '../../../support/approvals/approvals.js';
import { relay, signedBy } from '../../../support/approvals/decisions.js';
import { isFrozen } from '../../../support/approvals/freezes.js';
import { decisionAt, policyWith, TWO_PEOPLE, waitingAt } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  ask,
  assertAgreement,
  type DaemonSettings,
  type Daemons,
  DaemonsWithKey,
  nobody,
  recordsOf,
  settled,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { AUTHORITY, testIdentity } from '../../../support/daemons/identity.js';
import { replaceMachine } from '../../../support/daemons/recovering.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const policy = policyWith(TWO_PEOPLE);

async function started(parties = ['alice', 'bob', 'charlie'], settings: DaemonSettings = {}) {
  const { daemons, sharing } = await shared.make();
  for (const self of parties) await daemons.start(self, { policy, ...settings });
  await settled();
  return { daemons, sharing, key: printId(sharing.keyId), bob: daemons.at('bob') };
}

/** Resolves when all messages between the daemons have arrived and have been written to disk. */
async function exchanged(...all: TestDaemon[]): Promise<void> {
  await settled();
  for (const { context } of all) await context.synced();
}

/**
 * Replaces the machine of `self` with a new one. The new machine recovers its share from a backup, unless a
 * holder has left the cluster.
 */
async function newMachine(
  daemons: Daemons,
  self: string,
  settings: DaemonSettings = {},
): Promise<TestDaemon> {
  await replaceMachine(daemons, self, { from: settings.without ? 'nothing' : 'manifest' });
  const daemon = await daemons.start(self, { policy, ...settings });
  await exchanged(daemon);
  return daemon;
}

async function set(daemon: TestDaemon, on: boolean, ignore?: string[]): Promise<void> {
  suspend(daemon, { person: 'cleo', on, ignore });
  await exchanged(daemon);
}

const suspendedBy = ({ context }: TestDaemon): string =>
  context.decisions.prohibitions.describe('cleo').suspendedBy.join();

/** Signs a decision with a signature that no party can verify. */
const invented = (decision: UnsignedDecision): SignedDecision =>
  signedBy(testIdentity(decision.author, new Map([[AUTHORITY, 'another']])), decision);
const suspension = (number: number, author = 'dave', subject = 'cleo') =>
  ({ type: 'suspension', author, subject, number }) as const;
const lifting = (number: number, author = 'alice', subject = 'cleo') =>
  ({ type: 'lifting', of: 'suspension', author, subject, number, nonce: '0'.repeat(32) }) as const;
const freezeOf = (subject: string, number: number, author = 'bob'): SignedDecision =>
  invented({ type: 'operator-freeze', author, subject, number });

test('a suspension survives the removal of its author, and the loss of all machines that had verified it', async () => {
  const { daemons, bob } = await started();
  await set(daemons.at('charlie'), true);
  await exchanged(bob);
  daemons.kill('charlie');
  const without = 'charlie';
  await daemons.restart('bob', { without });
  assert.equal(suspendedBy(await newMachine(daemons, 'alice', { without })), 'bob');
  assert.match(recordsOf(daemons, 'alice', 'suspension').join(), /"by":"bob".*relayed for charlie/);
  await daemons.restart('alice', { without });
  assert.equal(suspendedBy(await newMachine(daemons, 'bob', { without })), 'alice');
});

test('each operator can lift the suspension of a party that has left, and their party stops relaying it', async () => {
  const { daemons, bob } = await started();
  await set(daemons.at('charlie'), true);
  await exchanged(bob);
  daemons.kill('charlie');
  const without = 'charlie';
  await daemons.restart('bob', { without });
  await set(await newMachine(daemons, 'alice', { without }), false);
  const alice = await daemons.restart('alice', { without });
  await exchanged(alice);
  assert.deepEqual([suspendedBy(alice), suspendedBy(daemons.at('bob'))], ['', 'charlie']);
  assert.deepEqual(alice.context.decisions.prohibitions.held('suspension'), []);
  await set(daemons.at('bob'), false);
  assert.equal(suspendedBy(await newMachine(daemons, 'alice', { without })), '');
});

test('a lifting by a party that has left invalidates no approval, and is not relayed', async () => {
  const { daemons, bob } = await started();
  for (const on of [true, false]) await set(daemons.at('charlie'), on);
  await exchanged(bob);
  daemons.kill('charlie');
  const { context } = await daemons.restart('bob', { without: 'charlie' });
  assert.deepEqual(context.decisions.prohibitions.held('suspension'), []);
  const alice = await newMachine(daemons, 'alice', { without: 'charlie' });
  relay('bob', alice, invented(lifting(1, 'charlie')));
  assert.deepEqual(alice.context.decisions.prohibitions.liftings(), []);
  assert.equal(
    context.decisions.prohibitions.whyApprovalInvalid(decisionAt(alice, 'cleo', 'ab'.repeat(32))),
    undefined,
  );
});

test('a party recovered under a new CA gets its suspension and freeze back, and can lift both everywhere', async () => {
  const { daemons, key, bob } = await started(['alice', 'bob']);
  daemons.at('alice').context.keys.freezer.freeze(key, new Date());
  // Suspend repeatedly, so that the numbers of the lost state folder are ahead of the clock.
  for (let n = 0; n < 20; n += 1) suspend(daemons.at('alice'), { person: 'cleo', on: true });
  await exchanged(bob);
  daemons.certificates.set(AUTHORITY, 'second');
  const alice = await newMachine(daemons, 'alice');
  assert.deepEqual([suspendedBy(alice), isFrozen(alice, key)], ['bob', true]);
  const types = alice.context.decisions.prohibitions.held('suspension').map(({ type }) => type);
  assert.deepEqual(types, ['relayed-suspension'], 'alice signs no suspension that she has only been told of');
  alice.context.keys.freezer.unfreeze(key);
  await set(alice, false);
  assert.deepEqual([suspendedBy(bob), freezesOf(bob.keystore).isByPeer('alice', key)], ['', false]);
});

test('a party does not re-sign a suspension that a thief signed with its former TLS key', async () => {
  const { daemons, bob } = await started(['bob']);
  const stolen = signedBy(bob.context.identity, suspension(1, 'bob'));
  daemons.certificates.set('bob', 'second');
  relay('charlie', bob, stolen);
  assert.deepEqual(bob.context.decisions.prohibitions.held('suspension'), [stolen]);
});

test('a decision that its author has re-signed is relayed under the new CA', async () => {
  const { daemons, bob } = await started(['alice', 'bob']);
  for (const on of [true, false, true]) await set(daemons.at('alice'), on);
  const records = recordsOf(daemons, 'bob', 'suspension');
  daemons.certificates.set(AUTHORITY, 'second');
  await exchanged(await daemons.restart('alice'), bob);
  daemons.kill('alice');
  const charlie = await daemons.start('charlie', { policy });
  await exchanged(charlie);
  assert.equal(suspendedBy(charlie), 'alice');
  assert.equal(charlie.context.decisions.prohibitions.held('suspension').length, 2);
  assert.deepEqual(recordsOf(daemons, 'bob', 'suspension'), records);
});

test('an approver can approve at a new machine that cannot verify the lifting of their suspension', async () => {
  const { daemons, sharing, bob } = await started();
  for (const on of [true, false]) await set(daemons.at('alice'), on);
  await exchanged(bob);
  daemons.certificates.set(AUTHORITY, 'second');
  const alice = await newMachine(daemons, 'alice');
  const signed = ask(daemons, 'alice', sharing);
  const id = await waitingAt(bob);
  alice.context.decisions.decide(id, decisionAt(alice, 'cleo', id));
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  await signed;
  await assertAgreement(daemons);
});

test('a lifting that has become unverifiable does not end a later suspension with a lower number', async () => {
  const { daemons, bob } = await started(['bob']);
  const say = (decision: UnsignedDecision): void =>
    relay('charlie', bob, signedBy(testIdentity('alice', daemons.certificates), decision));
  say(lifting(100));
  daemons.certificates.set('alice', 'second');
  say(suspension(5, 'alice'));
  assert.equal(suspendedBy(bob), '', 'a lifting that can still be checked stays');
  daemons.certificates.set(AUTHORITY, 'second');
  relay('charlie', bob, invented(suspension(5, 'alice')));
  assert.equal(suspendedBy(bob), '', 'only a checked decision displaces it');
  say(suspension(5, 'alice'));
  assert.equal(suspendedBy(bob), 'alice');
  say(lifting(5));
  assert.equal(suspendedBy(bob), '');
});

test('an unverifiable lifting lifts nothing, and does not replace a verified lifting', async () => {
  const { bob } = await started(['bob']);
  const { prohibitions } = bob.context.decisions;
  const checked = [suspension(2, 'alice'), lifting(1)].map((each) => signedBy(testIdentity('alice'), each));
  relay('charlie', bob, ...checked, invented(lifting(9)), signedBy(testIdentity('charlie'), lifting(9)));
  assert.deepEqual([suspendedBy(bob), prohibitions.held('suspension')], ['alice', checked]);
});

test("forged liftings do not push an honest peer's liftings out of the challenge", async () => {
  const names = Array.from({ length: MAX_LIFTINGS }, (_, n) => `a${n}`);
  const many = names.map((name) => [name, { passkeys: [new Authenticator().passkey] }]);
  const people = { ...Object.fromEntries(many), ...policyFile().people };
  const { bob } = await started(['bob'], { policy: JSON.stringify({ ...JSON.parse(policy), people }) });
  const [checked, unchecked] = [
    signedBy(testIdentity('alice'), lifting(1, 'alice', 'ann')),
    invented(lifting(1)),
  ];
  relay('charlie', bob, ...names.map((name) => invented(lifting(1, 'alice', name))));
  relay('alice', bob, checked, unchecked);
  const ids = bob.context.decisions.prohibitions.liftings();
  assert.deepEqual(ids.slice(0, 2), [idOf(checked as Lifting), idOf(unchecked as Lifting)]);
  assert.equal(ids.length, MAX_LIFTINGS);
});

test('a forged suspension is attributed to its sender, whom the operator can ignore', async () => {
  const { bob } = await started(['bob']);
  relay('charlie', bob, invented(suspension(1, 'alice')));
  assert.equal(suspendedBy(bob), 'charlie');
  await set(bob, false, ['charlie']);
  relay('charlie', bob, invented(suspension(2, 'alice')), invented(suspension(2, 'bob')));
  relay('alice', bob, invented(suspension(1, 'alice')), invented(suspension(2, 'charlie')));
  assert.equal(suspendedBy(bob), '');
  relay('alice', bob, invented(suspension(2)));
  assert.equal(suspendedBy(bob), 'alice');
});

test("a forged suspension does not hide a genuine one, and does not exhaust a party's numbers", async () => {
  const { bob } = await started(['bob']);
  for (const author of ['alice', 'bob']) relay('charlie', bob, invented(suspension(Date.now(), author)));
  await set(bob, false);
  const [own] = bob.context.decisions.prohibitions.held('suspension');
  assert.ok(own!.number < Date.now() / 100);
  relay('charlie', bob, invented(suspension(1, 'alice')));
  assert.equal(suspendedBy(bob), 'charlie');
  relay('charlie', bob, signedBy(testIdentity('alice'), suspension(1, 'alice')));
  assert.equal(suspendedBy(bob), 'alice');
});

test('forged suspensions cannot fill the journal or the audit log, or use up the quota of other peers', async () => {
  const { daemons, bob } = await started(['bob'], { clock: new TestClock() });
  const count = (): number => recordsOf(daemons, 'bob', 'suspension').length;
  for (let n = 1; n <= 20; n += 1) relay('charlie', bob, invented(suspension(n, `party-${n}`)));
  assert.equal(count(), MAX_RELAYED.holding);
  for (let n = 0; n < 2 * MAX_UNKNOWN.suspension; n += 1)
    relay('charlie', bob, invented(suspension(1, 'dave', `nobody-${n}`)));
  const full = MAX_RELAYED.holding + MAX_UNKNOWN.suspension - 1;
  assert.equal(count(), full);
  // The rate limit is exhausted, so a second suspension of the same approver is deferred.
  relay('charlie', bob, invented(suspension(2, 'dave', 'nobody-0')));
  relay('alice', bob, invented(suspension(1, 'dave', 'dora')));
  assert.equal(count(), full + 1);
  // The rate limit for the sender's own decisions is not affected.
  for (const each of [suspension(1, 'charlie', 'ann'), lifting(1, 'charlie', 'ann')])
    relay('charlie', bob, signedBy(testIdentity('charlie'), each));
  assert.deepEqual([...bob.context.decisions.suspended], ['cleo']);
});

test('an unverifiable freeze is accepted only by its author, during a recovery, and once from each peer', async () => {
  const { daemons, key } = await started(['alice', 'bob']);
  const bob = await newMachine(daemons, 'bob');
  assert.deepEqual(
    [
      recoveryStateOf(bob.keystore).awaitsAnswerFrom('alice'),
      recoveryStateOf(bob.keystore).awaitsAnswerFrom('charlie'),
    ],
    [false, true],
  );
  relay('alice', bob, freezeOf(key, 1));
  relay('charlie', bob, freezeOf(key, 1, 'alice'));
  assert.deepEqual([isFrozen(bob, key), freezesOf(bob.keystore).isByPeer('alice', key)], [false, false]);
  relay('charlie', bob, freezeOf(key, 1));
  assert.equal(isFrozen(bob, key), true);
  bob.context.keys.freezer.unfreeze(key);
  await exchanged(bob);
  const again = await daemons.restart('bob');
  relay('charlie', again, freezeOf(key, Date.now()));
  assert.equal(isFrozen(again, key), false);
});

test('a new machine without backups gets its freeze back with the key', async () => {
  const { daemons, key, bob } = await started(['alice', 'bob'], {
    policy: policyWith({ name: 'holders', operation: 'reshare', approvals: 0 }),
  });
  daemons.at('alice').context.keys.freezer.freeze(key, new Date());
  await exchanged(bob);
  daemons.certificates.set(AUTHORITY, 'second');
  await replaceMachine(daemons, 'alice', { from: 'nothing' });
  await exchanged(await daemons.start('alice'));
  const alice = await daemons.restart('alice');
  await daemons.start('charlie');
  await settled();
  assert.equal(isFrozen(alice, key), false, 'an invented key id must not freeze anything');
  const { context, daemon } = daemons.at('bob');
  await daemon.ask(reshare.requestOf({ key, lost: ['alice'] }, { ...context, client: undefined }), nobody());
  await until(() => isFrozen(alice, key), 'the freeze at alice');
  assert.match(recordsOf(daemons, 'alice', 'freeze').join(), /"by":"operator","parties":\["bob"\]/);
});

test('a peer that never answered a new state folder cannot freeze the keys that were created in that folder', async () => {
  const { daemons, key } = await started(['alice', 'bob', 'charlie'], {
    policy: policyWith(...['keygen', 'refresh'].map((name) => ({ name, operation: name, approvals: 0 }))),
  });
  const bob = daemons.at('bob');
  // After a refresh, the key store no longer shows that the key was created here.
  await bob.daemon.ask(refresh.requestOf({ key }, { ...bob.context, client: undefined }), nobody());
  await exchanged(bob);
  recoveryStateOf(bob.keystore).awaitsAnswerFrom = () => true;
  relay('charlie', bob, freezeOf(key, 1));
  // charlie knows the id of a new key just before bob stores it.
  const addSharing = bob.keystore.addSharing.bind(bob.keystore);
  bob.keystore.addSharing = (share, ...rest) => {
    relay('charlie', bob, freezeOf(printId(share.sharing.keyId), 1));
    return addSharing(share, ...rest);
  };
  await bob.daemon.ask(
    keygen.requestOf({ curve: 'Ed25519' }, { ...bob.context, client: undefined }),
    nobody(),
  );
  await exchanged(bob);
  assert.deepEqual([bob.keystore.list().length, freezesOf(bob.keystore).keys], [2, []]);
});

test('a challenge includes the unverifiable lifting from a peer that has missed a later lifting', async () => {
  const { daemons, bob } = await started(['bob']);
  const [earlier, later] = [1, 2].map(
    (number) => signedBy(testIdentity('charlie'), lifting(number, 'charlie')) as Lifting,
  );
  relay('charlie', bob, later!);
  daemons.certificates.set(AUTHORITY, 'second');
  relay('alice', bob, earlier!);
  assert.deepEqual(bob.context.decisions.prohibitions.liftings(), [idOf(later!), idOf(earlier!)]);
});

test('the operator also overrules unverifiable suspensions that were deferred because of the quota', async () => {
  const { bob } = await started(['bob']);
  for (let n = 1; n <= 3 * MAX_RELAYED.holding; n += 1)
    relay('charlie', bob, invented(suspension(n, `party-${n}`)));
  assert.deepEqual(bob.context.decisions.prohibitions.describe('cleo').relayedBy, ['charlie']);
  await set(bob, false);
  assert.equal(suspendedBy(bob), '');
});
