// Suspensions: how they reach all parties, how long they last, who lifts them, and what a suspended person can do.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import { encodeControl } from '#src/daemon/control-messages.js';
import { approvals } from '#src/party/operations/approvals.js';
import { describeApprovalPolicy, giveApproval, suspend } from '#src/service/approvals.js';
import { Authenticator, policyFile } from '../../support/approvals/approvals.js';
import { approveAt, decisionAt, policyWith, TWO_PEOPLE, waitingAt } from '../../support/approvals/people.js';
import { TestClock } from '../../support/daemons/clock.js';
import { BODIES } from '../../support/daemons/control-messages.js';
import {
  ask,
  assertAgreement,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  settled,
  type TestDaemon,
} from '../../support/daemons/daemons.js';
import { until } from '../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
after(() => shared[Symbol.dispose]());

const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 };
const FIRST = policyWith(CHANGES, TWO_PEOPLE);
const { cleo: _cleo, ...OTHERS } = policyFile().people;
const WITHOUT_CLEO = { people: OTHERS, groups: {} };

const policyOf = ({ context }: TestDaemon) => context.policyApprovals.file.policy!;
const nextAt = (daemon: TestDaemon, fields: object): string =>
  JSON.stringify({ ...JSON.parse(FIRST), previous: policyOf(daemon).hash, ...fields });
const propose = (daemon: TestDaemon, fields: object) =>
  daemon.daemon.ask(approvals.requestOf({ text: nextAt(daemon, fields) }, daemon.context), nobody());

async function started() {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  const [alice, bob, charlie] = [daemons.at('alice'), daemons.at('bob'), daemons.at('charlie')];
  await until(() => alice.daemon.exchange.greetingOf('charlie'), 'the links');
  return { daemons, sharing, alice, bob, charlie };
}

const setAt = (daemon: TestDaemon, on: boolean, ignore?: string[]) =>
  suspend(daemon, { person: 'cleo', on, ignore });
const isSuspended = ({ context }: TestDaemon): boolean =>
  context.policyApprovals.people.suspended.has('cleo');

/** Waits until cleo is suspended at just these parties. */
const suspendedAt = (daemons: Daemons, parties: readonly string[]) =>
  until(
    () => PARTIES.every((self) => isSuspended(daemons.at(self)) === parties.includes(self)),
    `cleo is suspended at [${parties}]`,
  );

const changesAt = (daemons: Daemons, self: string): string[] =>
  recordsOf(daemons, self, 'suspension').map((line) => {
    const { by, person, suspended } = JSON.parse(line);
    return `${by} ${suspended ? 'suspends' : 'lifts'} ${person}`;
  });

/** bob alone, on a clock of the test, and what a peer tells him of whom it suspends. */
async function bobAlone() {
  const clock = new TestClock();
  const { daemons } = await shared.make();
  const bob = await daemons.start('bob', { policy: FIRST, clock });
  const greet = (suspended: string[], peer = 'alice', hash = policyOf(daemons.at('bob')).hash): void => {
    const greeting = encodeControl('greeting', { ...BODIES.greeting, policy: fromHex(hash)!, suspended });
    void daemons.at('bob').daemon.receive(peer, 'greeting', greeting);
  };
  return { daemons, bob, clock, greet };
}

test('a suspension outlasts other files, new passkeys and restarts, and ends with a file without the person', async () => {
  const { daemons, alice, bob } = await started();
  setAt(alice, true);
  await suspendedAt(daemons, PARTIES);
  const changed = propose(alice, { lists: { payees: ['a'] } });
  await approveAt(alice, bob);
  await changed;
  await settled();
  const cleo = { passkeys: [new Authenticator().passkey] };
  for (const text of [policyOf(alice).text, nextAt(alice, { people: { ...OTHERS, cleo } })])
    for (const self of PARTIES) daemons.at(self).context.policyApprovals.install(text);
  for (const self of PARTIES) daemons.kill(self);
  for (const self of PARTIES.toReversed()) assert.ok(isSuspended(await daemons.start(self)), self);
  const removed = propose(daemons.at('alice'), WITHOUT_CLEO);
  await approveAt(daemons.at('alice'), daemons.at('bob'));
  await removed;
  await suspendedAt(daemons, []);
  for (const self of PARTIES)
    assert.deepEqual(changesAt(daemons, self), ['alice suspends cleo', `${self} lifts cleo`]);
  await assertAgreement(daemons);
});

test('a file without the person ends the suspension also when it was put there while no daemon ran', async () => {
  const { daemons, bob } = await bobAlone();
  setAt(bob, true);
  daemons.kill('bob');
  writeFileSync(join(daemons.homes.folderOf('bob'), 'approvals.json'), nextAt(bob, WITHOUT_CLEO));
  assert.equal(isSuspended(await daemons.start('bob')), false);
});

test('a peer with another file lifts nothing, and can suspend people of a file that is yet to come', async () => {
  const { bob, greet } = await bobAlone();
  greet(['cleo']);
  greet(['dora'], 'alice', 'ab'.repeat(32));
  const suspended = () => [...bob.context.policyApprovals.people.suspended];
  assert.deepEqual(suspended(), ['cleo']);
  const people = { ...policyFile().people, dora: { passkeys: [new Authenticator().passkey] } };
  bob.context.policyApprovals.install(nextAt(bob, { people }));
  assert.deepEqual(suspended(), ['cleo', 'dora']);
});

test('a suspension can be repeated after it was lifted, at any party and in any order', async () => {
  const { daemons, alice } = await started();
  setAt(alice, true);
  for (const [lifting, again] of [
    [['alice', 'bob', 'charlie'], 'alice'],
    [['charlie', 'bob', 'alice'], 'alice'],
    [['bob', 'charlie'], 'alice'],
    [['bob', 'charlie'], 'charlie'],
    [['alice', 'bob', 'charlie'], 'bob'],
  ] as const) {
    await suspendedAt(daemons, PARTIES);
    for (const self of lifting) setAt(daemons.at(self), false);
    await suspendedAt(daemons, lifting.length === 3 ? [] : ['alice']);
    setAt(daemons.at(again), true);
  }
  await suspendedAt(daemons, PARTIES);
});

test('a party that was away tells a new suspension from the one that it has lifted', async () => {
  const { daemons, alice, bob } = await started();
  setAt(alice, true);
  await suspendedAt(daemons, PARTIES);
  setAt(bob, false);
  const again = await daemons.restart('bob');
  await until(() => again.daemon.exchange.greetingOf('alice'), 'alice has greeted');
  assert.equal(isSuspended(again), false);
  daemons.kill('bob');
  setAt(alice, false);
  setAt(alice, true);
  await daemons.start('bob');
  await suspendedAt(daemons, PARTIES);
});

test('each suspension and lifting is in the audit log of every party', async () => {
  const { daemons, alice, bob } = await started();
  setAt(alice, true);
  await suspendedAt(daemons, PARTIES);
  assert.deepEqual(describeApprovalPolicy(bob).people.at(-1)?.suspendedBy, ['alice']);
  setAt(alice, false);
  await suspendedAt(daemons, []);
  for (const self of PARTIES)
    assert.deepEqual(changesAt(daemons, self), ['alice suspends cleo', 'alice lifts cleo']);
  await assertAgreement(daemons);
});

test('a peer cannot fill the log with suspensions, and its last word holds', async () => {
  const { daemons, bob, clock, greet } = await bobAlone();
  for (let n = 0; n < 200; n += 1) greet(n % 2 === 0 ? ['cleo', `stranger-${n}`] : []);
  assert.deepEqual([changesAt(daemons, 'bob').length, isSuspended(bob)], [33, true]);
  // Neither the suspension of somebody else waits, nor that by another peer.
  greet(['ann']);
  greet(['bea'], 'charlie');
  assert.deepEqual(changesAt(daemons, 'bob').slice(33), ['alice suspends ann', 'charlie suspends bea']);
  for (let minutes = 0; minutes < 3; minutes += 1) clock.pass(60_000);
  assert.deepEqual([changesAt(daemons, 'bob').slice(35), isSuspended(bob)], [['alice lifts cleo'], false]);
});

test('the operator overrules a peer, also with the repetitions that wait to be recorded', async () => {
  const { bob, greet } = await bobAlone();
  const times = (count: number) => Array.from({ length: count }, () => 'cleo');
  for (let count = 1; count <= 40; count += 1) greet(times(count));
  setAt(bob, false);
  greet(times(40));
  assert.equal(isSuspended(bob), false);
});

test('a peer that the operator ignores cannot suspend the person again, and other peers can', async () => {
  const { daemons, bob, greet } = await bobAlone();
  greet(['cleo']);
  setAt(bob, false, ['alice']);
  const again = await daemons.restart('bob');
  again.context.policyApprovals.install(nextAt(again, {}));
  for (const list of [['cleo'], [], ['cleo', 'cleo']]) {
    greet(list);
    assert.equal(isSuspended(again), false);
  }
  assert.deepEqual(JSON.parse(recordsOf(daemons, 'bob', 'suspension').at(-1)!).ignored, ['alice']);
  greet(['cleo'], 'charlie');
  assert.equal(isSuspended(again), true);
  // That ends when the operator suspends the person.
  setAt(again, true);
  setAt(again, false);
  greet(['cleo']);
  assert.equal(isSuspended(again), true);
});

test('only people of the file are suspended, and only peers are ignored', async () => {
  const { bob } = await bobAlone();
  assert.throws(() => suspend(bob, { person: 'eve', on: true }), { message: /names nobody called "eve"$/ });
  assert.throws(() => setAt(bob, true, ['alice']), { code: 'USAGE', hint: 'add --off' });
  for (const name of ['bob', 'dave'])
    assert.throws(() => setAt(bob, false, [name]), { message: `"${name}" is no peer of bob` });
});

test('suspensions and liftings in a file of version 1 go on', async () => {
  const { daemons } = await shared.make();
  const file = {
    version: 1,
    uses: {},
    suspended: { alice: ['ann', 'cleo'], bob: ['bea'] },
    trusted: ['ann'],
  };
  writeFileSync(join(daemons.homes.folderOf('bob'), 'people.json'), JSON.stringify(file), { mode: 0o600 });
  const { people } = (await daemons.start('bob', { policy: FIRST })).context.policyApprovals;
  assert.deepEqual([[...people.suspended], people.suspendedHere], [['cleo', 'bea'], ['bea']]);
});

const rejectAt = (daemon: TestDaemon, id: string) =>
  giveApproval(daemon, { id, approval: decisionAt(daemon, 'cleo', id, { decision: 'rejected' }) });

test('a suspended person cannot reject a change of the approval policy, and can reject a signature', async () => {
  const { daemons, sharing, alice, bob } = await started();
  setAt(alice, true);
  await suspendedAt(daemons, PARTIES);
  const signed = ask(daemons, 'alice', sharing);
  rejectAt(bob, await waitingAt(bob));
  assert.equal((await failure(signed)).code, 'REJECTED');
  const removed = propose(alice, WITHOUT_CLEO);
  const id = await waitingAt(bob);
  const message = 'cleo is suspended, and cannot reject a change of the approval policy';
  for (const daemon of [alice, bob])
    assert.throws(() => rejectAt(daemon, id), { code: 'FORBIDDEN', message });
  await approveAt(alice, bob);
  await removed;
});

test('a person who is not suspended rejects a change at any console', async () => {
  const { daemons, alice, bob } = await started();
  for (const daemon of [alice, bob]) {
    const removed = propose(alice, WITHOUT_CLEO);
    rejectAt(daemon, await waitingAt(bob));
    assert.equal((await failure(removed)).message, 'cleo has rejected the request');
    await until(() => PARTIES.every((self) => daemons.at(self).waiting.waiting.length === 0), 'its end');
  }
  await assertAgreement(daemons);
});
