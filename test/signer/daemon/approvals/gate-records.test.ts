// Tests that a policy change takes effect only with gate records, and that parties report differences between
// them.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { fromHex } from '#src/core/bytes.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { hasTakenEffect } from '#src/signer/daemon/approvals/majority-inputs.js';
import { encodeControl, encodeRequest } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { attributes } from '#src/signer/party/operations/attributes.js';
import type { BegunRequests } from '#src/signer/storage/audit/begun-requests.js';
import { AUDIT_FILE } from '#src/signer/storage/audit/log.js';
import { verifyLogs } from '#src/signer/storage/audit/verify.js';
import { approveAt, decisionAt, policyWith, TWO_PEOPLE } from '../../../support/approvals/people.js';
import {
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  settled,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { gateRecordsOf } from '../../../support/daemons/identity.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const FIRST = policyWith({ name: 'changes', operation: 'approvals', approvals: 2, consoles: 2 });
const policyOf = ({ context }: TestDaemon) => context.policyApprovals.file.policy!;

/** Starts alice and bob, with charlie offline. Messages of the protocol round `lost` are withheld. */
async function start(lost?: string) {
  const held: Uint8Array[] = [];
  const { daemons } = await shared.make((_from, _to, bytes) => {
    const frame = decodeFrame(bytes);
    if (frame.kind !== 'round' || frame.round !== lost) return undefined;
    held.push(bytes);
    return [];
  });
  await daemons.startAll({ policy: FIRST });
  daemons.linesOf('charlie');
  daemons.kill('charlie');
  await settled();
  return { daemons, held, alice: daemons.at('alice'), bob: daemons.at('bob') };
}

function propose(at: TestDaemon) {
  const text = JSON.stringify({ ...JSON.parse(FIRST), previous: policyOf(at).hash });
  const content = approvals.requestOf({ text }, at.context);
  return { text, content, id: describeRequest(at.self, content).id, done: at.daemon.ask(content, nobody()) };
}

function verify(daemons: Daemons) {
  const { homes } = daemons;
  for (const self of homes.parties) daemons.linesOf(self);
  return verifyLogs(
    homes.parties.map((self) => join(homes.folderOf(self), AUDIT_FILE)),
    { peopleChecker: () => new RecordedApprovals() },
  );
}

test('a dishonest peer cannot relay a change that was approved and then cancelled', async () => {
  const { daemons, held, alice, bob } = await start('record');
  const { id, content, done } = propose(alice);
  await approveAt(alice, bob);
  await until(() => held.length > 0, 'bob has passed its gate');
  const given = bob.context.decisions.ofApprovers.approvalsOf(id).map(({ approval }) => approval);
  assert.ok(alice.daemon.initiator.cancel(id));
  assert.notEqual((await failure(done)).code, 'UNDECIDED');
  const charlie = await daemons.start('charlie');
  const gateRecords = [...gateRecordsOf(id, 'bob', 'charlie'), ...gateRecordsOf('another request', 'alice')];
  const change = encodeControl('policy-change', {
    from: 'alice',
    request: encodeRequest(content),
    approvals: given,
    gateRecords,
  });
  for (const each of [alice, charlie]) await each.daemon.receive('bob', 'policy-change', change);
  for (const each of [alice, bob, charlie])
    assert.deepEqual([policyOf(each).text, hasTakenEffect(each.context, id, content)], [FIRST, false]);
});

test('a change is done once the initiator has applied it, even if the session then fails', async () => {
  const { daemons, held, alice, bob } = await start('records');
  const { text, done } = propose(alice);
  await approveAt(alice, bob);
  await until(() => held.length > 0, 'alice has applied the change');
  await daemons.separate('alice', 'bob');
  assert.ok(await Promise.race([done, pause(10_000, false, { ref: false })]), 'done without another attempt');
  await until(() => policyOf(bob).text === text, 'bob has caught up');
});

test('an applied change is done at once, even if the other party then stays away', async () => {
  const { daemons, held, alice, bob } = await start('records');
  const { done } = propose(alice);
  await approveAt(alice, bob);
  await until(() => held.length > 0, 'alice has applied the change');
  let isDone = false;
  void done.then(() => (isDone = true));
  daemons.kill('bob');
  await daemons.lose('bob');
  await settled();
  await alice.context.synced();
  await settled();
  assert.ok(isDone);
});

test('the proof keeps an approval whose approver is suspended after the gate', async () => {
  const { daemons, held, alice, bob } = await start('record');
  const { hash } = policyOf(alice);
  const { done } = propose(alice);
  await approveAt(alice, bob);
  await until(() => held.length > 0, 'bob has passed its gate');
  const { sign } = alice.context.identity;
  Object.assign(alice.context.identity, {
    sign(digest: Uint8Array) {
      Object.assign(alice.context.identity, { sign });
      alice.context.decisions.prohibitions.suspend('ann', true);
      return sign(digest);
    },
  });
  daemons.deliver('bob', 'alice', ...held);
  await done;
  for (const { context } of [alice, bob])
    assert.equal(context.policyApprovals.file.changeAfter(hash)?.approvals.length, 2);
});

for (const [liar, honest] of [
  ['alice', 'bob'],
  ['bob', 'alice'],
] as const)
  test(`a forged gate record from ${liar} does not change the policy of the honest party`, async () => {
    const { daemons, alice, bob } = await start();
    const { context } = daemons.at(liar);
    Object.assign(context.identity, { sign: () => gateRecordsOf('another request', liar)[0] });
    context.policyApprovals.changed = () => {};
    const ended = propose(alice).done.catch(() => {});
    await approveAt(alice, bob);
    await ended;
    assert.equal(policyOf(daemons.at(honest)).text, FIRST);
  });

test('a party gets six missed changes from one peer, and remembers each request after a restart', async () => {
  const { daemons, alice, bob } = await start();
  const changes = [];
  for (let n = 0; n < 6; n += 1) {
    const change = propose(alice);
    await approveAt(alice, bob);
    await change.done;
    changes.push(change);
  }
  assert.equal((await verify(daemons)).policyDifferences, undefined, 'a log that ends earlier');
  daemons.kill('alice');
  const charlie = await daemons.start('charlie');
  await until(() => charlie.daemon.exchange.isBehind('bob'), 'charlie knows that it is behind');
  await until(() => !charlie.daemon.exchange.isBehind('bob'), 'charlie has caught up');
  assert.equal(policyOf(charlie).hash, policyOf(bob).hash);
  const { context, events } = await daemons.restart('charlie');
  for (const { id, content } of changes) assert.ok(hasTakenEffect(context, id, content));
  assert.ok(!hasTakenEffect(context, changes[1]!.id, changes[0]!.content));
  assert.equal(events.find((each) => each.event === 'approval-policy')?.request, changes[5]!.id);
  assert.deepEqual((await verify(daemons)).faults, []);
});

/** Has alice and bob change the policy, and replaces bob's TLS key. Returns what alice would relay. */
async function changeAndReplaceBob() {
  const { daemons, alice, bob } = await start();
  const { hash } = policyOf(alice);
  const { id, text, done } = propose(alice);
  await approveAt(alice, bob);
  await done;
  const change = alice.context.policyApprovals.file.changeAfter(hash)!;
  for (const self of ['alice', 'bob']) daemons.kill(self);
  daemons.certificates.set('bob', 'second');
  const charlie = await daemons.start('charlie');
  const isTaken = (): boolean => {
    charlie.context.policyApprovals.takeMissed('alice', change);
    return policyOf(charlie).text === text;
  };
  return { daemons, charlie, id, isTaken };
}

test('the gate record of a replaced key counts beside a current one', async () => {
  assert.ok((await changeAndReplaceBob()).isTaken());
});

const OBJECTIONS: Readonly<Record<string, (charlie: TestDaemon, id: string) => unknown>> = {
  suspension: ({ context }) => context.decisions.prohibitions.suspend('ann', true),
  cancellation: ({ daemon }, id) =>
    daemon.participant.end('alice', id, { id: fromHex(id)!, state: 'cancelled', code: '', reason: '' }),
  'failure at this party': ({ context }, id) =>
    (context.audit.begun('alice') as BegunRequests).add(id, 0, 'expired'),
  rejection: (charlie, id) => {
    charlie.context.decisions.ofApprovers.open(id, 'approvals');
    charlie.context.decisions.decide(id, decisionAt(charlie, 'bea', id, { decision: 'rejected' }));
  },
};

for (const [what, object] of Object.entries(OBJECTIONS))
  test(`the gate record of a replaced key does not outrank a ${what}`, async () => {
    const { daemons, charlie, id, isTaken } = await changeAndReplaceBob();
    object(charlie, id);
    assert.equal(isTaken(), false);
    daemons.certificates.delete('bob');
    assert.equal(isTaken(), true);
  });

test('parties with unrelated policies do not count as behind, and `audit verify` reports the difference', async () => {
  const { daemons, alice, bob } = await start();
  bob.context.policyApprovals.install(policyWith(TWO_PEOPLE));
  await pause(5);
  const refused = failure(propose(alice).done);
  assert.match((await refused).message, /does not follow/);
  await until(() => !alice.daemon.exchange.isBehind('bob'), 'bob has answered');
  const { faults, policyDifferences = [] } = await verify(daemons);
  assert.deepEqual(
    [faults, policyDifferences.map(({ party, other }) => [party, other].sort().join()).sort()],
    [[], ['alice,bob', 'bob,charlie']],
  );
});

test('a change that operators approved reaches only the parties whose own operators agreed', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll();
  for (const self of daemons.homes.parties) {
    const { context } = daemons.at(self);
    context.record({ event: 'settings', approval: 'manual', facts: false });
    context.policyApprovals.install(FIRST);
  }
  await settled();
  const [alice, charlie] = [daemons.at('alice'), daemons.at('charlie')];
  const { hash } = policyOf(alice);
  daemons.kill('charlie');
  const { id, text, done } = propose(alice);
  await done;
  const { faults, logs } = await verify(daemons);
  assert.deepEqual([faults, logs[0]!.installed], [[], [hash, policyOf(alice).hash]]);
  const { context, daemon } = await daemons.start(charlie.self);
  context.policyApprovals.isInForce = false;
  await until(
    () => daemon.exchange.peersWithOtherPolicy().includes('alice') && !daemon.exchange.isBehind('alice'),
    'the refusal',
  );
  assert.equal(recordsOf(daemons, 'charlie', 'approval-policy').length, 1);
  const change = alice.context.policyApprovals.file.changeAfter(hash)!;
  context.policyApprovals.takeMissed('alice', {
    ...change,
    gateRecords: gateRecordsOf(id, 'alice', 'charlie'),
  });
  assert.equal(context.policyApprovals.file.policy?.text, text);
});

test('holders report differing key attributes until the suggested command is run', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  await settled();
  const { context, daemon } = daemons.at('bob');
  const changed = { ...context.store.key(sharing.keyId)!.terms, name: 'vault', number: 5 };
  context.keys.changeAttributes(sharing.keyId, changed);
  await daemons.restart('charlie');
  const reports = () => daemons.homes.parties.map((self) => daemons.at(self).daemon.attributes.list()[0]);
  await until(
    () =>
      reports()
        .map((each) => each?.parties)
        .join(' ') === 'bob alice,charlie bob',
    'all report it',
  );
  assert.match(reports()[0]!.hint, /^bob has newer ones/);
  assert.match(reports()[1]!.hint, /run at bob: ecdsa-mpc keys enable [0-9a-f]{32}$/);
  await daemon.ask(attributes.requestOf({ key: 'vault', state: 'enabled' }, context), nobody());
  await until(() => reports().every((each) => each === undefined), 'the difference is gone');
});
