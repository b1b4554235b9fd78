// Tests what participants keep of a durable request when they or its initiator restart.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import { type ControlBody, type ControlSubject, encodeControl } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { freezeByOperator } from '#src/signer/service/approvals/freezes.js';
import { decisionAt, policyWith, TWO_PEOPLE, waitingAt } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  assertAgreement,
  type Daemons,
  DaemonsWithKey,
  failure,
  hasRequests,
  nobody,
  recordsOf,
  refreshContent,
  settled,
  signContent,
  type TestDaemon,
  undecided,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const policy = policyWith(TWO_PEOPLE);
const DAY = 24 * 3_600_000;
const ANY = { receiver: 'alice' };
const byOperator: Approval = async () => ({ decision: 'approved', by: 'user' });

const send = <S extends ControlSubject>(
  { daemon }: TestDaemon,
  subject: S,
  body: ControlBody<S>,
): Promise<void> => daemon.receive('alice', subject, encodeControl(subject, body));

const lastOf = (daemons: Daemons, self: PartyName, event: string): Record<string, unknown> | undefined =>
  recordsOf(daemons, self, event)
    .map((line) => JSON.parse(line))
    .at(-1);

const durable = ({ daemon }: TestDaemon, content: OperationRequest) =>
  daemon.ask(content, { ...nobody(), isDurable: true });

/**
 * Resumes a request that the daemon's state folder does not contain, as happens after an old copy was
 * restored.
 */
const resumed = ({ daemon }: TestDaemon, content: OperationRequest) =>
  daemon.ask(content, { ...nobody(), isResumed: true });

test('passkey approvals survive a restart of the participant that received them', async () => {
  const { daemons, sharing } = await shared.make();
  const [alice, first] = [await daemons.start('alice', { policy }), await daemons.start('bob', { policy })];
  const asked = durable(alice, signContent(sharing));
  const id = await waitingAt(first);
  first.context.decisions.decide(id, decisionAt(first, 'bea', id));
  first.audit.sync();
  const bob = await daemons.restart('bob');
  await until(
    () => alice.context.decisions.ofApprovers.approvalsOf(id).length === 1,
    'the approval at alice',
  );
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  await asked;
  await hasRequests(bob, 0);
  const counts = ['requested', 'approval', 'failed'].map((event) => recordsOf(daemons, 'bob', event).length);
  assert.deepEqual(counts, [1, 2, 0]);
  await assertAgreement(daemons);
});

test("an operator's approval survives a restart, but an approval hook's does not", async () => {
  for (const by of ['user', 'command'] as const) {
    const { daemons, sharing } = await shared.make();
    const content = signContent(sharing);
    const first = await daemons.start('bob', { approval: async () => ({ decision: 'approved', by }) });
    await send(first, 'request', { content, lasts: true });
    await until(() => recordsOf(daemons, 'bob', 'decided').length === 1, 'the approval');
    const bob = await daemons.restart('bob', { approval: undecided });
    await send(bob, 'request', { content, lasts: true });
    await until(() => bob.daemon.participant.list()[0]?.valid, 'the request is read');
    assert.equal(bob.daemon.participant.list()[0]?.isApproved, by === 'user');
  }
});

test("an operator's approval is not valid for another quorum after a restart", async () => {
  const { daemons, sharing } = await shared.make();
  const content = signContent(sharing, ANY);
  await send(await daemons.start('bob', { approval: byOperator }), 'request', { content, lasts: true });
  await until(() => recordsOf(daemons, 'bob', 'decided').length === 1, 'the approval');
  const bob = await daemons.restart('bob', { approval: undecided });
  await send(bob, 'request', {
    content: { ...content, quorum: ['alice', 'charlie'] },
    lasts: true,
    toAll: true,
  });
  await until(() => bob.daemon.participant.list()[0]?.valid, 'the request is read');
  assert.equal(bob.daemon.participant.list()[0]?.isApproved, false);
});

test('approvers can decide while the initiator is down, and the request is signed when it is back', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const [bob, charlie] = [daemons.at('bob'), daemons.at('charlie')];
  const content = signContent(sharing, ANY);
  const cutOff = failure(durable(daemons.at('alice'), content));
  const id = await waitingAt(bob);
  await waitingAt(charlie);
  daemons.kill('alice');
  await cutOff;
  await daemons.lose('alice');
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  charlie.context.decisions.decide(id, decisionAt(charlie, 'cleo', id));
  assert.equal((await resumed(await daemons.start('alice'), content)).signatures?.length, 1);
  await assertAgreement(daemons);
});

test('a holder that was down learns the result, and records no failure', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const asked = durable(alice, signContent(sharing, ANY));
  const id = await waitingAt(daemons.at('charlie'));
  daemons.at('charlie').audit.sync();
  daemons.kill('charlie');
  await waitingAt(bob);
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  await asked;
  await daemons.start('charlie');
  await until(() => lastOf(daemons, 'charlie', 'done')?.unneeded, 'the end at charlie');
  await assertAgreement(daemons);
});

test('a restarted participant records a request as expired if its initiator does not come back', async () => {
  const { daemons, sharing } = await shared.make();
  await send(await daemons.start('bob'), 'request', { content: signContent(sharing), lasts: true });
  await until(() => recordsOf(daemons, 'bob', 'decided').length === 1, 'the approval');
  const clock = new TestClock();
  await daemons.restart('bob', { clock });
  assert.equal(lastOf(daemons, 'bob', 'failed'), undefined);
  clock.pass(60_000);
  assert.equal(lastOf(daemons, 'bob', 'failed')?.state, 'expired');
});

test('stopping a participant leaves durable requests open, and ends the others', async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob', { approval: undecided });
  for (const isDurable of [true, false])
    await send(bob, 'request', { content: signContent(sharing), lasts: isDurable });
  await until(() => bob.audit.unfinished().size === 2, 'the records');
  bob.daemon.stop();
  await bob.daemon.settled(AbortSignal.timeout(60_000));
  assert.deepEqual(
    [...bob.audit.unfinished().values()].map(({ isDurable }) => isDurable),
    [true],
  );
});

for (const [end, code] of [
  ['done', 'UNDECIDED'],
  ['cancelled', 'INTERRUPTED'],
] as const)
  test(`an initiator with an old state folder does not sign a request that one holder knows as ${end}`, async () => {
    const { daemons, sharing } = await shared.make();
    const content = signContent(sharing, ANY);
    const { id } = describeRequest('alice', content);
    const charlie = await daemons.start('charlie', { approval: undecided });
    await send(charlie, 'request', { content: { ...content, quorum: ['alice', 'charlie'] }, lasts: true });
    await until(() => charlie.audit.unfinished().has(id), 'the record');
    await send(charlie, 'end', { id: fromHex(id)!, state: end, code: '', reason: '' });
    await daemons.start('bob');
    assert.equal((await failure(resumed(await daemons.start('alice'), content))).code, code);
    assert.deepEqual([recordsOf(daemons, 'bob', 'signing'), daemons.at('alice').faults], [[], []]);
  });

test('a resumed request waits 15 seconds for a disconnected holder', async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  const bob = await daemons.start('bob');
  const asked = resumed(await daemons.start('alice', { clock }), signContent(sharing, ANY));
  await until(() => bob.daemon.participant.list()[0]?.isApproved, 'the approval');
  clock.pass(14_999);
  await settled();
  assert.deepEqual([bob.context.running.list(), recordsOf(daemons, 'bob', 'signing')], [[], []]);
  clock.pass(1);
  assert.equal((await asked).signatures?.length, 1);
});

test('an initiator with an old state folder does not report a request as expired if a holder has signed it', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll();
  const content = signContent(sharing, { ...ANY, quorum: ['alice', 'charlie'] });
  const { id } = describeRequest('alice', content);
  await send(daemons.at('charlie'), 'request', { content, lasts: true });
  await until(() => daemons.at('charlie').audit.unfinished().has(id), 'the record');
  await send(daemons.at('charlie'), 'end', { id: fromHex(id)!, state: 'done', code: '', reason: '' });
  daemons.at('charlie').audit.sync();
  daemons.kill('charlie');
  const clock = new TestClock();
  clock.pass(120_000);
  const alice = await daemons.restart('alice', { clock });
  const other = signContent(sharing, ANY);
  const [known, unknown] = [failure(resumed(alice, content)), failure(resumed(alice, other))];
  await settled();
  clock.pass(1);
  await settled();
  assert.equal(alice.daemon.initiator.list().length, 2);
  await daemons.start('charlie');
  assert.deepEqual([(await known).code, (await unknown).code], ['UNDECIDED', 'TIMEOUT']);
  assert.deepEqual(recordsOf(daemons, 'bob', 'signing'), []);
});

test('a request that is resumed after weeks is signed', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ requestTimeoutMillis: 30 * DAY });
  const nonce = newNonce({ clock: { now: () => new Date(Date.now() - 20 * DAY) }, random: randomBytes });
  assert.equal((await resumed(daemons.at('alice'), signContent(sharing, { nonce }))).signatures?.length, 1);
  // Also resume a refresh, because it has the longest session names.
  await resumed(daemons.at('alice'), { ...refreshContent(sharing), nonce });
});

test('a request survives a freeze and restarts, and is signed after the freeze is lifted', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const content = signContent(sharing);
  const cutOff = failure(durable(daemons.at('alice'), content));
  const id = await waitingAt(daemons.at('bob'));
  const freeze = (on: boolean): void => {
    for (const self of ['alice', 'bob']) freezeByOperator(daemons.at(self).context.keys, { on }, new Date());
  };
  freeze(true);
  for (const self of ['alice', 'bob']) daemons.kill(self);
  await cutOff;
  const [bob, alice] = [await daemons.start('bob'), await daemons.start('alice')];
  const asked = resumed(alice, content);
  await waitingAt(bob);
  freeze(false);
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  assert.equal((await asked).signatures?.length, 1);
});
