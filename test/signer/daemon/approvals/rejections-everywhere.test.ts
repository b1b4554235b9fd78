// Tests that an approver's rejection reaches every holder, including holders that have never seen the
// request.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import { type ControlBody, type ControlSubject, encodeControl } from '#src/signer/daemon/control-messages.js';
import { MAX_RELAYED } from '#src/signer/daemon/decisions/approver-decisions.js';
import type { DecisionOf } from '#src/signer/daemon/decisions/decision-messages.js';
import { describeRequest, identityOf } from '#src/signer/daemon/validate-request.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { relay } from '../../../support/approvals/decisions.js';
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
  settled,
  signContent,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const policy = policyWith(TWO_PEOPLE);
const ANY = { receiver: 'alice' };

const send = <S extends ControlSubject>(
  from: PartyName,
  { daemon }: TestDaemon,
  subject: S,
  body: ControlBody<S>,
) => daemon.receive(from, subject, encodeControl(subject, body));

const rejectionAt = (daemon: TestDaemon, id: string, more: Partial<PasskeyApproval> = {}) =>
  decisionAt(daemon, 'cleo', id, { decision: 'rejected', ...more });

/** Creates the decision that cleo has rejected a request of alice, for delivery to the daemon `to`. */
function messageOf(to: TestDaemon, content: OperationRequest): Required<DecisionOf<'rejection'>> {
  const asked = describeRequest('alice', content);
  const request = JSON.parse(JSON.stringify(identityOf(asked)));
  return { type: 'rejection', id: asked.id, request, approval: rejectionAt(to, asked.id) };
}

test('a rejection at a console outside the quorum ends the request everywhere, with its reason', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const charlie = daemons.at('charlie');
  const asked = failure(daemons.at('alice').daemon.ask(signContent(sharing), nobody()));
  const id = await waitingAt(charlie);
  const rejection = rejectionAt(charlie, id, { reason: 'wrong payee' });
  assert.throws(() => charlie.context.decisions.decide(id, { ...rejection, reason: 'another' }), {
    code: 'FORBIDDEN',
  });
  const approval = decisionAt(charlie, 'ann', id, { reason: 'fine' });
  assert.throws(() => charlie.context.decisions.decide(id, approval), {
    message: /only a rejection can have$/,
  });
  charlie.context.decisions.decide(id, rejection);
  assert.match((await asked).message, /rejected by cleo: "wrong payee"$/);
  await hasRequests(daemons.at('bob'), 0);
  assert.equal(daemons.at('bob').audit.begun('alice').endOf(id), 'rejected');
  await assertAgreement(daemons);
});

test('an initiator cannot hide a rejection from a party that was offline', async () => {
  const { daemons, sharing } = await shared.make();
  const first = await daemons.start('bob', { policy });
  const content = signContent(sharing, ANY);
  await send('alice', first, 'request', { content, toAll: true });
  const id = await waitingAt(first);
  first.context.decisions.decide(id, rejectionAt(first, id));
  await first.context.synced();
  await daemons.restart('bob');
  await daemons.start('charlie', { policy });
  await until(() => recordsOf(daemons, 'charlie', 'rejection').length === 1, 'the rejection at charlie');
  const charlie = await daemons.restart('charlie');
  await send('alice', charlie, 'request', { content: { ...content, quorum: ['alice', 'charlie'] } });
  await settled();
  assert.deepEqual([charlie.daemon.participant.list(), recordsOf(daemons, 'charlie', 'requested')], [[], []]);
  await assertAgreement(daemons);
});

test('a party relays a rejection that it received from a peer, even after a restart', async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob', { policy });
  relay('alice', bob, messageOf(bob, signContent(sharing)));
  await bob.context.synced();
  await daemons.restart('bob');
  await daemons.start('charlie', { policy });
  await until(() => recordsOf(daemons, 'charlie', 'rejection').length === 1, 'the rejection at charlie');
});

test('a rejection ends a durable request that a restarted holder has only in its audit log', async () => {
  const { daemons, sharing } = await shared.make();
  const content = signContent(sharing);
  const first = await daemons.start('bob', { policy });
  await send('alice', first, 'request', { content, lasts: true });
  await waitingAt(first);
  first.audit.sync();
  const bob = await daemons.restart('bob');
  relay('charlie', bob, messageOf(bob, content));
  assert.match(recordsOf(daemons, 'bob', 'failed').join(), /"state":"rejected"/);
});

test('does not store a forged, mismatched, future-dated or unauthorised rejection', async () => {
  const { daemons, sharing } = await shared.make();
  const charlie = await daemons.start('charlie', { policy });
  const message = messageOf(charlie, signContent(sharing));
  const { request } = message;
  const later = newNonce({ clock: { now: () => new Date(Date.now() + 3_600_000) }, random: randomBytes });
  const { id } = describeRequest('alice', signContent(sharing));
  const text = JSON.stringify({
    ...JSON.parse(policy),
    previous: charlie.context.policyApprovals.file.policy!.hash,
  });
  const change = approvals.requestOf({ text }, { ...charlie.context, isUp: () => true });
  charlie.context.decisions.prohibitions.suspend('cleo', true);
  const approved = signContent(sharing);
  for (const forged of [
    { ...message, request: { ...request, from: 'bob' } },
    { ...message, approval: rejectionAt(charlie, id) },
    {
      ...messageOf(charlie, approved),
      approval: decisionAt(charlie, 'ann', describeRequest('alice', approved).id),
    },
    messageOf(charlie, signContent(sharing, { nonce: later })),
    messageOf(charlie, change),
  ])
    relay('bob', charlie, forged);
  assert.deepEqual([recordsOf(daemons, 'charlie', 'rejection'), charlie.faults], [[], []]);
  for (let times = 0; times < 2; times += 1) relay('bob', charlie, message);
  assert.equal(recordsOf(daemons, 'charlie', 'rejection').length, 1);
});

test('a peer with a passkey cannot fill the log with rejections of invented requests', async () => {
  const { daemons, sharing } = await shared.make();
  const charlie = await daemons.start('charlie', { policy, clock: new TestClock() });
  for (let i = 0; i < MAX_RELAYED; i += 1) relay('bob', charlie, messageOf(charlie, signContent(sharing)));
  const content = signContent(sharing, { quorum: ['alice', 'charlie'] });
  const [surplus, other] = [messageOf(charlie, content), messageOf(charlie, signContent(sharing))];
  relay('bob', charlie, surplus, {
    ...other,
    approval: decisionAt(charlie, 'ann', other.id, { decision: 'rejected' }),
  });
  assert.equal(recordsOf(daemons, 'charlie', 'rejection').length, MAX_RELAYED + 1, 'ann has her own quota');
  await send('alice', charlie, 'request', { content });
  assert.equal(charlie.audit.begun('alice').endOf(surplus.id), 'rejected');
});

/** Submits the request `first` at alice and cancels it. Returns a successor of that request. */
async function moved(daemons: Daemons, first: OperationRequest): Promise<OperationRequest> {
  const alice = daemons.at('alice').daemon;
  const cancelled = failure(alice.ask(first, nobody()));
  const id = await waitingAt(daemons.at('bob'));
  await alice.durable.cancel(id);
  await cancelled;
  await hasRequests(daemons.at('bob'), 0);
  return {
    ...first,
    nonce: first.nonce.with(15, first.nonce[15]! ^ 1),
    predecessors: [id],
  } as OperationRequest;
}

test('a late rejection of a predecessor ends its successor, and a peer refuses any further successor', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const first = signContent(sharing, ANY);
  const second = await moved(daemons, first);
  assert.notEqual(
    describeRequest('alice', second).id,
    describeRequest('alice', { ...first, nonce: second.nonce }).id,
  );
  const asked = failure(daemons.at('alice').daemon.ask(second, nobody()));
  const id = await waitingAt(daemons.at('bob'));
  relay('charlie', daemons.at('bob'), messageOf(daemons.at('bob'), first));
  await settled();
  assert.equal(daemons.at('bob').audit.unfinished().has(id), false);
  assert.match((await asked).message, /rejected by cleo/);
  await daemons.at('bob').context.synced();
  const bob = await daemons.restart('bob');
  const third = { ...second, nonce: signContent(sharing).nonce };
  await send('alice', bob, 'request', { content: third, toAll: true });
  await settled();
  assert.equal(bob.audit.begun('alice').endOf(describeRequest('alice', third).id), 'rejected');
});

test("stores the rejection of a client's cancelled transaction for a successor that may still arrive", async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob', { policy });
  const items = [{ kind: 'ethereum', path: [], message: Uint8Array.of(1) }];
  const first = { ...signContent(sharing, ANY), client: 'tools', items } as OperationRequest;
  const { id, made } = describeRequest('alice', first);
  bob.context.record({
    event: 'begun',
    from: 'alice',
    forgotten: 0,
    requests: [`${id.slice(0, 32)} ${made} cancelled`],
  });
  for (const _ of [1, 2]) relay('charlie', bob, messageOf(bob, first));
  const { ofApprovers } = bob.context.decisions;
  using _open = ofApprovers.open('successor', 'sign', {
    from: 'alice',
    facts: { summary: '', predecessors: [id] },
  });
  await bob.context.synced();
  assert.deepEqual(
    [ofApprovers.rejectionOf('successor')?.approval.person, recordsOf(daemons, 'bob', 'rejection').length],
    ['cleo', 1],
  );
});

test("an operator's rejection also applies to the successors of the request", async () => {
  const { daemons, sharing } = await shared.make();
  let asked = 0;
  await daemons.start('bob', {
    approval: async () => ({ decision: asked++ === 0 ? 'rejected' : 'approved', by: 'user' }),
  });
  const { daemon } = await daemons.start('alice');
  const first = signContent(sharing);
  await failure(daemon.ask(first, nobody()));
  const second = { ...signContent(sharing), predecessors: [describeRequest('alice', first).id] };
  assert.match((await failure(daemon.ask(second, nobody()))).message, /the same payment was rejected/);
});
