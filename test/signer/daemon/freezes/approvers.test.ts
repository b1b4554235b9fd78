// Tests an approver's freeze, which applies at every party that receives it and which only approvers can
// lift.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes, toHex } from '#src/core/bytes.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { readApprovalPolicy } from '#src/policy/authoring/flaws.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import {
  type FreezeLifting,
  freezeChallenge,
  freezeRecord,
  liftingRecord,
  requestIdOf,
} from '#src/signer/approvals/people/freeze.js';
import { hasTakenEffect } from '#src/signer/daemon/approvals/majority-inputs.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { FREEZE_LIMITS, freezesOf, latestOf, MAX_KEPT_APPROVALS } from '#src/signer/party/freezes/freezes.js';
import { unfreeze } from '#src/signer/party/operations/unfreeze.js';
import { type AuditEvent, recordLine, startOf } from '#src/signer/storage/audit/record.js';
import { policyFile } from '../../../support/approvals/approvals.js';
import { giveFreeze, relay, relayDecisions } from '../../../support/approvals/decisions.js';
import {
  freezeAt,
  isFrozen,
  liftingOf,
  relayFreezes,
  signedFreeze,
} from '../../../support/approvals/freezes.js';
import { decisionAt, originOf, policyWith, waitingAt } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { gateRecordsOf } from '../../../support/daemons/identity.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 };
const POLICY = policyWith({ name: 'all', operation: 'sign', kind: 'bytes', approvals: 0 }, CHANGES);
const { ann: _ann, ...others } = policyFile().people;
const WITHOUT_ANN = JSON.stringify({ ...JSON.parse(POLICY), people: others, groups: {} });

async function start(...running: readonly string[]) {
  const { daemons, sharing } = await shared.make();
  for (const self of running) await daemons.start(self, { policy: POLICY });
  const first = daemons.at(running[0]!);
  const key = printId(sharing.keyId);
  return { daemons, sharing, key, first, freeze: freezeAt(first, 'ann', key) };
}

const frozenAt = (daemon: TestDaemon, key: string, wanted = true) =>
  until(() => isFrozen(daemon, key) === wanted, `${wanted ? 'the freeze' : 'the lifting'} at ${daemon.self}`);

const askToLift = ({ daemon, context }: TestDaemon, id?: string) =>
  daemon.ask(unfreeze.requestOf({ id }, { ...context, client: undefined, note: 'false alarm' }), nobody());

/** bea approves at the first daemon, and cleo at the second. */
async function approve(first: TestDaemon, second: TestDaemon): Promise<void> {
  const id = await waitingAt(second);
  first.context.decisions.decide(id, decisionAt(first, 'bea', id));
  second.context.decisions.decide(id, decisionAt(second, 'cleo', id));
}

test('a freeze and its lifting reach a party that was offline, and the freeze cannot be replayed', async () => {
  const { daemons, sharing, key, first: alice, freeze } = await start('alice', 'bob');
  giveFreeze(alice, freeze);
  await frozenAt(daemons.at('bob'), key);
  daemons.kill('alice');
  await frozenAt(await daemons.start('charlie', { policy: POLICY }), key);
  const error = await failure(ask(daemons, 'bob', sharing, { quorum: ['bob', 'charlie'] }));
  assert.match(error.message, /is frozen at bob by ann/);

  const [bob, charlie] = [daemons.at('bob'), daemons.at('charlie')];
  const lifted = askToLift(bob);
  const { id, content } = bob.daemon.initiator.find(await waitingAt(bob))!.request;
  assert.ok(!hasTakenEffect(bob.context, id, content));
  await Promise.all([lifted, approve(bob, charlie)]);
  await frozenAt(charlie, key, false);
  daemons.kill('charlie');
  await frozenAt(await daemons.start('alice'), key, false);

  const again = await daemons.restart('alice');
  assert.deepEqual(
    [id, 'another'].map((each) => hasTakenEffect(again.context, each, content)),
    [true, false],
  );
  assert.throws(() => giveFreeze(again, freeze), { code: 'FORBIDDEN', message: /it was lifted/ });
  relayFreezes(again, 'charlie', freeze);
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  await assertAgreement(daemons);
});

test('a second request to lift a freeze ends as outdated once the first has lifted it', async () => {
  const { daemons, key, first: alice, freeze } = await start('alice', 'bob');
  const bob = daemons.at('bob');
  giveFreeze(alice, freeze);
  await frozenAt(bob, key);
  const lifted = askToLift(alice);
  const id = await waitingAt(bob);
  const second = failure(askToLift(bob));
  await until(() => alice.waiting.waiting.length === 2, 'the second request');
  alice.context.decisions.decide(id, decisionAt(alice, 'bea', id));
  bob.context.decisions.decide(id, decisionAt(bob, 'cleo', id));
  await lifted;
  assert.match((await second).message, /the freeze is already lifted, so the proposal is outdated/);
  await until(() => alice.waiting.waiting.length === 0, 'its end at alice');
  await assertAgreement(daemons);
});

test('only approvers can lift a freeze, even in the approval mode "auto"', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const all = daemons.homes.parties.map((self) => daemons.at(self));
  for (const { context } of all) context.policyApprovals.install(POLICY);
  const [alice, bob] = all as [TestDaemon, TestDaemon];
  const key = printId(sharing.keyId);
  giveFreeze(alice, freezeAt(alice, 'ann', key));
  const lifted = askToLift(alice);
  await Promise.all(all.map(waitingAt));
  assert.ok(all.every((each) => isFrozen(each, key)));
  await Promise.all([lifted, approve(alice, bob)]);
  for (const each of all) await frozenAt(each, key, false);
  await assertAgreement(daemons);
});

test('an unfreeze needs a majority of the parties, and must identify a single freeze', async () => {
  const { key, first: alice, freeze } = await start('alice');
  assert.throws(() => askToLift(alice), { code: 'USAGE', message: /^no approver has frozen/ });
  giveFreeze(alice, freeze);
  assert.throws(() => askToLift(alice), { code: 'UNREACHABLE', message: /not a majority/ });
  giveFreeze(alice, freezeAt(alice, 'bea', key));
  assert.throws(() => askToLift(alice), { message: /^several freezes/, hint: new RegExp(freeze.id) });
  assert.throws(() => askToLift(alice, 'x'), { message: /^no freeze with that id/ });
  const asked = unfreeze.requestOf({ id: freeze.id.slice(0, 12) }, { ...alice.context, isUp: () => true });
  assert.equal(asked.person, 'ann');
  assert.throws(
    () => unfreeze.participants({ ...asked, parties: ['alice'] }, alice.context),
    /not a majority/,
  );
});

test('refuses an approval policy with a rule for the operation unfreeze', () => {
  const text = policyWith({ name: 'easy', operation: 'unfreeze', approvals: 0 });
  assert.throws(() => readApprovalPolicy(text, 'the file'), { code: 'CONFIG' });
});

test('accepts a freeze only if the approver signed it for this key, policy and freeze id', async () => {
  const { key, first: bob, freeze } = await start('bob');
  const { decision: _decision, until: _until, ...approval } = decisionAt(bob, 'ann', key + freeze.id);
  // An unknown key is refused before the signature is checked, so test separately that the challenge covers
  // the key.
  assert.notDeepEqual(freezeChallenge({ ...freeze, key: 'ab'.repeat(16) }), freezeChallenge(freeze));
  const forged = [
    { ...freeze, key: 'ab'.repeat(16) },
    { ...freeze, id: 'ab'.repeat(16) },
    { ...freeze, person: 'bea' },
    { ...freeze, ...approval },
    { ...signedFreeze('ann', { key, policy: 'ab'.repeat(32) }, originOf(bob)), policy: freeze.policy },
  ];
  for (const each of forged) {
    assert.throws(() => giveFreeze(bob, each), { code: 'FORBIDDEN', message: /^the freeze of / });
    relayFreezes(bob, 'alice', each);
  }
  const stale = signedFreeze('ann', { key, policy: 'ab'.repeat(32) }, originOf(bob));
  assert.throws(() => giveFreeze(bob, stale), /another approval policy/);
  assert.deepEqual(freezesOf(bob.keystore).keys, []);
});

test('a suspended approver can freeze, at a console or through a peer, but cannot reject the unfreeze', async () => {
  const { daemons, key, first: bob, freeze } = await start('bob', 'alice');
  bob.context.decisions.prohibitions.suspend('ann', true);
  giveFreeze(bob, freeze);
  await frozenAt(daemons.at('alice'), key);
  const lifted = askToLift(bob);
  const id = await waitingAt(bob);
  const rejection = decisionAt(bob, 'ann', id, { decision: 'rejected' });
  assert.throws(() => bob.context.decisions.decide(id, rejection), /cannot reject the lifting of a freeze/);
  relayDecisions('charlie', bob, id, rejection);
  await Promise.all([lifted, approve(bob, daemons.at('alice'))]);
});

test('a freeze reaches a party that was offline even if its approver is suspended', async () => {
  const { daemons, key, first: alice, freeze } = await start('alice');
  giveFreeze(alice, freeze);
  alice.context.decisions.prohibitions.suspend('ann', true);
  await frozenAt(await daemons.start('bob', { policy: POLICY }), key);
});

test("a freeze survives its approver's removal, and a party then accepts it from a majority of the holders", async () => {
  const { daemons, key, first: alice, freeze } = await start('alice', 'bob');
  giveFreeze(alice, freeze);
  await frozenAt(daemons.at('bob'), key);
  daemons.kill('bob');
  assert.ok(isFrozen(await daemons.restart('alice', { policy: WITHOUT_ANN }), key));
  const charlie = await daemons.start('charlie', { policy: WITHOUT_ANN });
  await until(() => freezesOf(charlie.keystore).isFrozenAt('alice', key), "alice's word");
  assert.equal(isFrozen(charlie, key), false);
  await daemons.start('bob', { policy: WITHOUT_ANN });
  await frozenAt(charlie, key);
  assert.match(recordsOf(daemons, 'charlie', 'freeze')[0]!, /"parties":\["alice","bob"\]/);
  await assertAgreement(daemons);
});

test('limits the number of freezes per approver, and a lifting frees quota', async () => {
  const { key, first: bob, freeze } = await start('bob');
  const more = Array.from({ length: FREEZE_LIMITS.onKey }, () => freezeAt(bob, 'ann', key));
  const freezes = freezesOf(bob.keystore);
  relayFreezes(bob, 'alice', freeze, ...more);
  assert.equal(freezes.size, FREEZE_LIMITS.onKey);
  assert.throws(() => giveFreeze(bob, more.at(-1)!), /ann has frozen this key 4 times/);
  relay('alice', bob, { type: 'unfreeze', lifting: liftingOf(bob, freeze) });
  assert.ok(more.every((each) => freezes.isActive(each)));

  const elsewhere = (person: string) => ({ ...freeze, person, key: toHex(randomBytes(16)) });
  const fill = (person: string, size: number): void => {
    while (freezes.size < size) freezes.add({ freeze: elsewhere(person), since: new Date().toISOString() });
  };
  fill('ann', FREEZE_LIMITS.ofPerson);
  assert.match(freezes.limitReachedBy(elsewhere('ann'))!, /^256 freezes by ann/);
  assert.equal(freezes.limitReachedBy(elsewhere('bea')), undefined);
  fill('cleo', FREEZE_LIMITS.inAll);
  assert.match(freezes.limitReachedBy(elsewhere('bea'))!, /^2048 freezes by approvers are/);
  const liftings = Array<FreezeLifting>(MAX_KEPT_APPROVALS).fill(freezes.proofs[0]!);
  assert.equal(latestOf(liftings).length, MAX_KEPT_APPROVALS / 2);
});

/**
 * Starts charlie with a freeze by ann. `bring` relays a lifting from a peer, and returns whether the key is
 * then frozen or lifted.
 */
async function away() {
  const { daemons, key, first: charlie, freeze } = await start('charlie');
  giveFreeze(charlie, freeze);
  const bring = (lifting: FreezeLifting) => (peer: string) => {
    relay(peer, charlie, { type: 'unfreeze', lifting });
    return isFrozen(charlie, key) ? 'frozen' : 'lifted';
  };
  return { daemons, charlie, freeze, bring };
}

test('peers cannot lift a freeze without valid approvals for that freeze', async () => {
  const { charlie, freeze, bring } = await away();
  const unproved = [
    liftingOf(charlie, freeze, {}, ['bea']),
    liftingOf(charlie, freeze, { decision: 'rejected' }),
    { ...liftingOf(charlie, { ...freeze, id: 'ab'.repeat(16) }), id: freeze.id },
    { ...liftingOf(charlie, { ...freeze, person: 'bea' }), person: 'ann' },
    { ...liftingOf(charlie, { ...freeze, key: 'ab'.repeat(16) }), key: freeze.key },
  ];
  for (const lifting of unproved)
    assert.deepEqual(['alice', 'bob'].map(bring(lifting)), ['frozen', 'frozen']);
});

test('accepts a lifting from one peer, however late, with gate records of a majority including its initiator', async () => {
  const { charlie, freeze, bring } = await away();
  const lifting = liftingOf(charlie, freeze, { until: Date.now() - 1, policy: 'ab'.repeat(32) });
  const others = gateRecordsOf('ab'.repeat(32), 'alice', 'bob');
  for (const gateRecords of [[], gateRecordsOf(requestIdOf(lifting), 'bob', 'charlie'), others])
    assert.equal(bring({ ...lifting, gateRecords })('bob'), 'frozen');
  charlie.context.decisions.prohibitions.suspend('bea', true);
  const padded = [...lifting.gateRecords!, ...gateRecordsOf('ab'.repeat(32), 'charlie')];
  assert.equal(bring({ ...lifting, gateRecords: padded })('bob'), 'lifted');
  assert.deepEqual(freezesOf(charlie.keystore).proofs, [lifting]);
});

test('a lifting counts with the gate record of a replaced key, unless one of its approvers is suspended', async () => {
  for (const isSuspended of [false, true]) {
    const { daemons, charlie, freeze, bring } = await away();
    daemons.certificates.set('alice', 'second');
    if (isSuspended) charlie.context.decisions.prohibitions.suspend('bea', true);
    assert.equal(bring(liftingOf(charlie, freeze))('bob'), isSuspended ? 'frozen' : 'lifted');
  }
});

test('a lifting from version 0.3 has no gate records, so a majority of the parties must send it', async () => {
  const { charlie, freeze, bring } = await away();
  const { gateRecords: _none, ...lifting } = liftingOf(charlie, freeze);
  assert.deepEqual(['bob', 'bob', 'alice'].map(bring(lifting)), ['frozen', 'frozen', 'lifted']);
});

test('audit verify checks freezes and liftings again', async () => {
  const { first: bob, freeze } = await start('bob');
  const { hash: policy, text } = bob.context.policyApprovals.file.policy!;
  const faultOf = (event: AuditEvent): string | undefined => {
    const recorded = new RecordedApprovals();
    const recordOf = (each: AuditEvent) => recordLine(each, startOf('bob'), new Date()).record;
    recorded.problemOf(recordOf({ event: 'approval-policy', policy, text }));
    return recorded.problemOf(recordOf(event));
  };
  const lifting = liftingRecord(liftingOf(bob, freeze));
  assert.deepEqual([freezeRecord(freeze), lifting].map(faultOf), [undefined, undefined]);
  assert.match(
    faultOf(freezeRecord({ ...freeze, id: 'ab'.repeat(16) }))!,
    /the freeze of ann does not count/,
  );
  assert.match(faultOf({ ...lifting, freeze: 'ab'.repeat(16) })!, /that its request does not name/);
  assert.match(faultOf(liftingRecord(liftingOf(bob, freeze, {}, ['bea'])))!, /without enough approvals/);
});

test('accepts the freeze of a removed approver from one trusted peer, but only during a recovery', async ({
  mock,
}) => {
  const { daemons, key, freeze } = await start('alice');
  const alice = await daemons.restart('alice', { policy: WITHOUT_ANN });
  const losses = recoveryStateOf(alice.keystore);
  for (const [trusted, stage, expected] of [
    ['bob', undefined, false],
    ['charlie', 'unverified', false],
    ['bob', 'unverified', true],
  ] as const) {
    mock.getter(losses, 'trusted', () => [trusted]);
    losses.setStage(key, stage);
    relayFreezes(alice, 'bob', freeze);
    assert.equal(isFrozen(alice, key), expected);
  }
});

test("accepts a relayed lifting if its rule's hours include the time of the request or the current time", async () => {
  const HOUR = 3_600_000;
  // Choose a time zone in which the current time is between 12:00 and 13:00.
  const behind = new Date().getUTCHours() - 12;
  const zone = `Etc/GMT${behind < 0 ? '' : '+'}${behind}`;
  for (const [opens, expected] of [
    [12, false],
    [18, false],
    [15, true],
  ] as const) {
    const { daemons, sharing } = await shared.make();
    const [clock, key] = [new TestClock(), printId(sharing.keyId)];
    const policy = policyWith({
      ...CHANGES,
      hours: { from: `${opens}:00`, to: `${opens + 2}:00`, zone },
    });
    const charlie = await daemons.start('charlie', { policy, clock });
    const freeze = freezeAt(charlie, 'ann', key);
    giveFreeze(charlie, freeze);
    const lifting = liftingOf(charlie, freeze);
    clock.pass(6 * HOUR);
    relay('bob', charlie, { type: 'unfreeze', lifting });
    assert.equal(isFrozen(charlie, key), expected);
  }
});
