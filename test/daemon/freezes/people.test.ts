// A person's freeze holds at every party that hears of it, and only people lift it.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { readApprovalPolicy } from '#src/approvals/flaws.js';
import { freezeRecord, type Lifting, liftingRecord, requestIdOf } from '#src/approvals/freeze.js';
import { RecordedApprovals } from '#src/approvals/recorded-approvals.js';
import { randomBytes, toHex } from '#src/core/bytes.js';
import { freezesOf, latestOf, MAX_KEPT_APPROVALS, MOST } from '#src/party/freezes/freezes.js';
import { unfreeze } from '#src/party/operations/unfreeze.js';
import { printId } from '#src/protocol/key-share.js';
import { type AuditEvent, recordLine, startOf } from '#src/storage/audit/record.js';
import { policyFile } from '../../support/approvals/approvals.js';
import { freezeAt, isFrozen, liftingOf, signedFreeze, tellFrozen } from '../../support/approvals/freezes.js';
import { decisionAt, originOf, policyWith, waitingAt } from '../../support/approvals/people.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  type TestDaemon,
} from '../../support/daemons/daemons.js';
import { until } from '../../support/until.js';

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
  first.daemon.exchange.decide(id, decisionAt(first, 'bea', id));
  second.daemon.exchange.decide(id, decisionAt(second, 'cleo', id));
}

test('a freeze and its lifting reach a party that was away, and the freeze cannot be replayed', async () => {
  const { daemons, sharing, key, first: alice, freeze } = await start('alice', 'bob');
  alice.daemon.freezes.give(freeze);
  await frozenAt(daemons.at('bob'), key);
  daemons.kill('alice');
  await frozenAt(await daemons.start('charlie', { policy: POLICY }), key);
  const error = await failure(ask(daemons, 'bob', sharing, { quorum: ['bob', 'charlie'] }));
  assert.match(error.message, /is frozen at bob by ann/);

  const [bob, charlie] = [daemons.at('bob'), daemons.at('charlie')];
  await Promise.all([askToLift(bob), approve(bob, charlie)]);
  await frozenAt(charlie, key, false);
  daemons.kill('charlie');
  await frozenAt(await daemons.start('alice'), key, false);

  const again = await daemons.restart('alice');
  assert.throws(() => again.daemon.freezes.give(freeze), { code: 'FORBIDDEN', message: /it was lifted/ });
  tellFrozen(again, 'charlie', freeze);
  assertSigned(sharing, await ask(daemons, 'alice', sharing));
  await assertAgreement(daemons);
});

test('"auto" lifts no freeze: people do, in every approval mode', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const all = daemons.homes.parties.map((self) => daemons.at(self));
  for (const { context } of all) context.policyApprovals.install(POLICY);
  const [alice, bob] = all as [TestDaemon, TestDaemon];
  const key = printId(sharing.keyId);
  alice.daemon.freezes.give(freezeAt(alice, 'ann', key));
  const lifted = askToLift(alice);
  await Promise.all(all.map(waitingAt));
  assert.ok(all.every((each) => isFrozen(each, key)));
  await Promise.all([lifted, approve(alice, bob)]);
  for (const each of all) await frozenAt(each, key, false);
  await assertAgreement(daemons);
});

test('a lifting needs more than half of the parties, and names one freeze', async () => {
  const { key, first: alice, freeze } = await start('alice');
  assert.throws(() => askToLift(alice), { code: 'USAGE', message: /^no freeze of a person stands/ });
  alice.daemon.freezes.give(freeze);
  assert.throws(() => askToLift(alice), { code: 'UNREACHABLE', message: /no majority/ });
  alice.daemon.freezes.give(freezeAt(alice, 'bea', key));
  assert.throws(() => askToLift(alice), { message: /^several freezes/, hint: new RegExp(freeze.id) });
  assert.throws(() => askToLift(alice, 'x'), { message: /^no freeze of that id/ });
  const asked = unfreeze.requestOf({ id: freeze.id.slice(0, 12) }, { ...alice.context, isUp: () => true });
  assert.equal(asked.person, 'ann');
  assert.throws(() => unfreeze.participants({ ...asked, parties: ['alice'] }, alice.context), /no majority/);
});

test('approvals.json has no rules for unfreeze', () => {
  const text = policyWith({ name: 'easy', operation: 'unfreeze', approvals: 0 });
  assert.throws(() => readApprovalPolicy(text, 'the file'), { code: 'CONFIG' });
});

test('a console takes only what the person has signed for this key, file and id', async () => {
  const { key, first: bob, freeze } = await start('bob');
  const { decision: _decision, until: _until, ...approval } = decisionAt(bob, 'ann', key + freeze.id);
  const forged = [
    { ...freeze, key: 'ab'.repeat(16) },
    { ...freeze, id: 'ab'.repeat(16) },
    { ...freeze, person: 'bea' },
    { ...freeze, ...approval },
    { ...signedFreeze('ann', { key, policy: 'ab'.repeat(32) }, originOf(bob)), policy: freeze.policy },
  ];
  for (const each of forged) {
    assert.throws(() => bob.daemon.freezes.give(each), { code: 'FORBIDDEN', message: /^the freeze of / });
    tellFrozen(bob, 'alice', each);
  }
  const stale = signedFreeze('ann', { key, policy: 'ab'.repeat(32) }, originOf(bob));
  assert.throws(() => bob.daemon.freezes.give(stale), /another approval policy/);
  assert.deepEqual(freezesOf(bob.keystore).keys, []);
});

test('a suspended person cannot freeze, at a console or through one peer', async () => {
  const { key, first: bob, freeze } = await start('bob');
  bob.context.policyApprovals.suspend('ann', true);
  assert.throws(() => bob.daemon.freezes.give(freeze), { code: 'FORBIDDEN', message: /ann is suspended/ });
  tellFrozen(bob, 'alice', freeze);
  assert.equal(isFrozen(bob, key), false);
  bob.context.policyApprovals.suspend('ann', false);
  assert.equal(isFrozen(bob, key), true);
});

test('a freeze comes before the suspension of its person to a party that was away', async () => {
  const { daemons, key, first: alice, freeze } = await start('alice');
  alice.daemon.freezes.give(freeze);
  alice.context.policyApprovals.suspend('ann', true);
  await frozenAt(await daemons.start('bob', { policy: POLICY }), key);
});

test('a freeze outlives the removal of its person, and then reaches a party on the word of most holders', async () => {
  const { daemons, key, first: alice, freeze } = await start('alice', 'bob');
  alice.daemon.freezes.give(freeze);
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

test('a person has a bounded number of freezes, and a lifting makes room', async () => {
  const { key, first: bob, freeze } = await start('bob');
  const more = Array.from({ length: MOST.onKey }, () => freezeAt(bob, 'ann', key));
  const freezes = freezesOf(bob.keystore);
  tellFrozen(bob, 'alice', freeze, ...more);
  assert.equal(freezes.size, MOST.onKey);
  assert.throws(() => bob.daemon.freezes.give(more.at(-1)!), /ann has frozen this key 4 times/);
  bob.daemon.freezes.toldLifted('alice', liftingOf(bob, freeze));
  assert.ok(more.every((each) => freezes.stands(each)));

  const elsewhere = (person: string) => ({ ...freeze, person, key: toHex(randomBytes(16)) });
  const fill = (person: string, size: number): void => {
    while (freezes.size < size) freezes.add({ freeze: elsewhere(person), since: new Date().toISOString() });
  };
  fill('ann', MOST.ofPerson);
  assert.match(freezes.whyFull(elsewhere('ann'))!, /^256 freezes of ann/);
  assert.equal(freezes.whyFull(elsewhere('bea')), undefined);
  fill('cleo', MOST.inAll);
  assert.match(freezes.whyFull(elsewhere('bea'))!, /^2048 freezes of people/);
  const liftings = Array<Lifting>(MAX_KEPT_APPROVALS).fill(freezes.proofs[0]!);
  assert.equal(latestOf(liftings).length, MAX_KEPT_APPROVALS / 2);
});

/** charlie, where ann's freeze stands. `bring` says whether it still does after a peer has told of a lifting. */
async function away() {
  const { key, first: charlie, freeze } = await start('charlie');
  charlie.daemon.freezes.give(freeze);
  const bring = (lifting: Lifting) => (peer: string) => {
    charlie.daemon.freezes.toldLifted(peer, lifting);
    return isFrozen(charlie, key) ? 'frozen' : 'lifted';
  };
  return { charlie, freeze, bring };
}

test('no number of peers lifts a freeze without the approvals of people for it', async () => {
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

type Doubt = (charlie: TestDaemon, freeze: Parameters<typeof liftingOf>[1]) => Lifting;
const DOUBTS: Readonly<Record<string, Doubt>> = {
  'whose approvals have expired': (charlie, freeze) => liftingOf(charlie, freeze, { until: Date.now() - 1 }),
  'under another approval policy': (charlie, freeze) =>
    liftingOf(charlie, freeze, { policy: 'ab'.repeat(32) }),
  'that a suspended person has approved'(charlie, freeze) {
    charlie.context.policyApprovals.suspend('bea', true);
    return liftingOf(charlie, freeze);
  },
  'whose request has ended here'(charlie, freeze) {
    const lifting = liftingOf(charlie, freeze);
    const [id, { record }] = [requestIdOf(lifting), charlie.context];
    record({ event: 'requested', id, from: 'alice', operation: 'unfreeze', made: Date.now() });
    record({ event: 'approval', id, ...decisionAt(charlie, 'ann', id, { decision: 'rejected' }) });
    return lifting;
  },
  'that the rules do not let the sender ask for'(charlie, freeze) {
    charlie.context.policyApprovals.install(policyWith({ ...CHANGES, from: 'alice' }));
    return liftingOf(charlie, freeze);
  },
};
for (const [name, make] of Object.entries(DOUBTS))
  test(`most parties must tell of a lifting ${name}`, async () => {
    const { charlie, freeze, bring } = await away();
    assert.deepEqual(['bob', 'bob', 'alice'].map(bring(make(charlie, freeze))), [
      'frozen',
      'frozen',
      'lifted',
    ]);
  });

test('audit verify checks freezes and liftings again', async () => {
  const { first: bob, freeze } = await start('bob');
  const { hash: policy, text } = bob.context.policyApprovals.file.policy!;
  const faultOf = (event: AuditEvent): string | undefined => {
    const recorded = new RecordedApprovals();
    const recordOf = (each: AuditEvent) => recordLine(each, startOf('bob'), new Date()).record;
    recorded.faultOf(recordOf({ event: 'approval-policy', policy, text }));
    return recorded.faultOf(recordOf(event));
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
