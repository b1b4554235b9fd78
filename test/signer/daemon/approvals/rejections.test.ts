// Tests that an approver's rejection is final. Regardless of where and when it was given, no other quorum is
// asked and nothing is signed.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import {
  type ControlBody,
  type ControlSubject,
  encodeControl,
  MAX_APPROVALS,
} from '#src/signer/daemon/control-messages.js';
import { AttemptGate } from '#src/signer/daemon/requests/gate.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { explain, giveApproval } from '#src/signer/service/approvals/approvals.js';
import { Authenticator, PEOPLE, policyFile } from '../../../support/approvals/approvals.js';
import { relayDecisions } from '../../../support/approvals/decisions.js';
import {
  approveAt,
  decisionAt,
  originOf,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  assertAgreement,
  type DaemonSettings,
  DaemonsWithKey,
  failure,
  hasRequests,
  nobody,
  recordsOf,
  settled,
  signContent,
  type TestDaemon,
  undecided,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const POLICY = policyWith(TWO_PEOPLE);
const REJECTED = ['REJECTED', 'rejected by cleo', 'ask cleo why'];

async function started(settings: DaemonSettings = { policy: POLICY }) {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll(settings);
  const [alice, bob, charlie] = [daemons.at('alice'), daemons.at('bob'), daemons.at('charlie')];
  await until(() => alice.daemon.exchange.greetingOf('charlie'), 'the links');
  return { daemons, sharing, alice, bob, charlie };
}

/** Requests a signature at alice without a fixed quorum. alice proposes bob first. */
function requestSignature({ daemon }: TestDaemon, sharing: Sharing) {
  const ids: string[] = [];
  const emit = (event: PartyEvent): void => void (event.event === 'request' && ids.push(event.id));
  const outcome = daemon.ask(signContent(sharing, { receiver: 'alice' }), { ...nobody(), emit });
  const end = outcome.then(
    () => ['signed'],
    ({ code, message, hint }: MpcError) => [code, message, hint],
  );
  return { ids, end };
}

const rejectionAt = (daemon: TestDaemon, id: string, more: Partial<PasskeyApproval> = {}) =>
  decisionAt(daemon, 'cleo', id, { decision: 'rejected', ...more });

const rejectAt = (daemon: TestDaemon, id: string, more?: Partial<PasskeyApproval>) =>
  giveApproval(daemon, { id, approval: rejectionAt(daemon, id, more) });

const send = <S extends ControlSubject>(
  from: PartyName,
  { daemon }: TestDaemon,
  subject: S,
  body: ControlBody<S>,
) => daemon.receive(from, subject, encodeControl(subject, body));

/** Drops all control messages that this daemon sends. Returns a function that lists their subjects. */
function silence(context: TestContext, daemon: TestDaemon): () => string[] {
  const { mock } = context.mock.method(daemon.context, 'post', () => {});
  return () => mock.calls.map(({ arguments: [, subject] }) => String(subject));
}

/** Sends bob a request that alice's daemon does not know, as a dishonest alice could. */
function askBob(bob: TestDaemon, content: ReturnType<typeof signContent>): string {
  void send('alice', bob, 'request', { content });
  return describeRequest('alice', content).id;
}

for (const at of ['alice', 'bob'])
  test(`no other quorum is asked after a rejection at the console of ${at}`, async () => {
    const { daemons, sharing, alice, bob } = await started();
    const { ids, end } = requestSignature(alice, sharing);
    assert.equal(rejectAt(daemons.at(at), await waitingAt(bob)).decision, 'rejected');
    assert.deepEqual([await end, ids.length, alice.daemon.initiator.failuresOf('bob')], [REJECTED, 1, 0]);
    await hasRequests(bob, 0);
    await assertAgreement(daemons);
  });

test('a participant that has approved relays the rejection before it withdraws its approval', async (context) => {
  const { sharing, bob } = await started();
  const id = askBob(bob, signContent(sharing));
  await approveAt(bob, { ...bob, self: 'alice' });
  await until(() => bob.daemon.participant.list()[0]?.isApproved === true, 'the approval');
  const posted = silence(context, bob);
  rejectAt(bob, id);
  assert.deepEqual([posted(), bob.daemon.participant.list()], [['decisions', 'decisions', 'answer'], []]);
});

test("a rejection that arrives together with the participant's answer is final", async () => {
  const { sharing, alice, bob } = await started();
  for (const isAnswerFirst of [true, false]) {
    const { ids, end } = requestSignature(alice, sharing);
    const id = await waitingAt(alice);
    const messages = [
      () => send('bob', alice, 'answer', { id: fromHex(id)!, approved: false, reason: '' }),
      () => relayDecisions('bob', alice, id, rejectionAt(bob, id)),
    ];
    await Promise.all((isAnswerFirst ? messages : messages.toReversed()).map((arrive) => arrive()));
    assert.deepEqual([await end, ids.length], [REJECTED, 1]);
  }
  assert.deepEqual(alice.faults, []);
});

test("after a party's refusal another quorum is asked, but a late rejection still ends the request", async () => {
  const { daemons, sharing, alice, bob, charlie } = await started();
  for (const late of [
    (id: string) => relayDecisions('bob', alice, id, rejectionAt(bob, id)),
    (id: string) => rejectAt(alice, id),
  ]) {
    const { ids, end } = requestSignature(alice, sharing);
    bob.waiting.reject(await waitingAt(bob));
    await waitingAt(charlie);
    await late(ids[0]!);
    assert.deepEqual([await end, ids.length], [REJECTED, 1]);
    await hasRequests(charlie, 0);
    assert.throws(() => rejectAt(alice, ids[0]!), { message: 'there is no open request of that id' });
  }
  await assertAgreement(daemons);
});

test("does not believe a peer's claim of a rejection without a valid signature", async () => {
  const { sharing, alice, bob, charlie } = await started();
  const { ids, end } = requestSignature(alice, sharing);
  const id = await waitingAt(bob);
  relayDecisions('bob', alice, id, { ...decisionAt(bob, 'cleo', id), decision: 'rejected' });
  relayDecisions('bob', alice, id, rejectionAt(bob, '00'.repeat(32)));
  assert.deepEqual(alice.waiting.waiting, [id]);
  bob.waiting.reject(id, 'rejected by cleo');
  await approveAt(alice, charlie);
  assert.deepEqual([await end, ids.length], [['signed'], 2]);
});

test('a rejection that a daemon could not send before it crashed is sent after its restart', async (context) => {
  const { daemons, sharing, alice, bob } = await started();
  const { end } = requestSignature(alice, sharing);
  const id = await waitingAt(bob);
  silence(context, bob);
  rejectAt(bob, id);
  bob.audit.sync();
  const again = await daemons.restart('bob');
  assert.deepEqual(await end, REJECTED);
  assert.deepEqual(again.faults, []);
});

test('a party that is asked again for a rejected request answers with the signed rejection', async (context) => {
  const { sharing, bob } = await started();
  const content = signContent(sharing);
  askBob(bob, content);
  rejectAt(bob, await waitingAt(bob));
  const posted = silence(context, bob);
  await send('alice', bob, 'request', { content });
  assert.deepEqual(posted(), ['decisions', 'withdrawn']);
});

test('a rejection from a party that was replaced in the quorum still ends the request', async (context) => {
  const clock = new TestClock();
  const { daemons, sharing } = await shared.make();
  const alice = await daemons.start('alice', { policy: POLICY, clock });
  const bob = await daemons.start('bob', { policy: POLICY });
  const charlie = await daemons.start('charlie', { policy: POLICY });
  const { ids, end } = requestSignature(alice, sharing);
  const id = await waitingAt(bob);
  silence(context, bob);
  rejectAt(bob, id);
  bob.audit.sync();
  daemons.kill('bob');
  await settled();
  await waitingAt(charlie);
  await daemons.start('bob');
  assert.deepEqual([await end, ids.length], [REJECTED, 1]);
});

test('a rejection counts regardless of the policy and the expiry time that it names', async () => {
  const { sharing, alice, bob } = await started();
  for (const more of [{ policy: '00'.repeat(32) }, { until: Date.now() - 1 }]) {
    const { ids, end } = requestSignature(alice, sharing);
    rejectAt(bob, await waitingAt(bob), more);
    assert.deepEqual([await end, ids.length], [REJECTED, 1]);
  }
});

test('a rejection that was in transit when its approver was removed counts, but a later one does not', async () => {
  const { sharing, alice, bob } = await started();
  const { ids, end } = requestSignature(alice, sharing);
  const id = await waitingAt(bob);
  const { cleo: _cleo, ...people } = policyFile().people;
  alice.context.policyApprovals.install(JSON.stringify({ ...JSON.parse(POLICY), people, groups: {} }));
  assert.throws(() => rejectAt(alice, id), { message: /cleo is not named in the approval policy$/ });
  rejectAt(bob, id);
  assert.deepEqual([await end, ids.length], [REJECTED, 1]);
});

test('an initiator that does not decide by the approval policy honours and records a rejection', async () => {
  const { daemons, sharing, alice, bob } = await started();
  alice.context.policyApprovals.isInForce = false;
  const { ids, end } = requestSignature(alice, sharing);
  rejectAt(bob, await waitingAt(bob));
  assert.deepEqual([await end, ids.length], [REJECTED, 1]);
  assert.equal(recordsOf(daemons, 'alice', 'approval').length, 1);
});

test('a rejection ends a request that waits for the operator of a participant', async () => {
  const { daemons, sharing, bob } = await started({ approval: undecided });
  bob.context.policyApprovals.install(POLICY);
  const id = askBob(bob, signContent(sharing));
  await until(() => bob.daemon.participant.list()[0]?.valid, 'the request is read');
  rejectAt(bob, id);
  await settled();
  const decided = recordsOf(daemons, 'bob', 'decided').map((line) => JSON.parse(line).reason);
  assert.deepEqual([decided, bob.daemon.participant.list(), bob.faults], [['rejected by cleo'], [], []]);
});

test('a request that is rejected before it is decoded cannot be submitted again', async () => {
  const { daemons, sharing, bob } = await started();
  const content = signContent(sharing);
  rejectAt(bob, askBob(bob, content));
  await settled();
  askBob(bob, content);
  await settled();
  assert.deepEqual([bob.daemon.participant.list(), bob.faults], [[], []]);
  assert.equal(recordsOf(daemons, 'bob', 'approval').length, 1);
});

test('a rejection that arrives together with the last approval takes precedence', async () => {
  const { daemons, sharing, alice, bob } = await started();
  const all = (id: string) => [
    decisionAt(alice, 'ann', id),
    decisionAt(bob, 'bea', id),
    rejectionAt(bob, id),
  ];
  const asked = askBob(bob, signContent(sharing));
  await waitingAt(bob);
  relayDecisions('alice', bob, asked, ...all(asked));
  await settled();
  assert.deepEqual(bob.daemon.participant.list(), []);
  const { end } = requestSignature(alice, sharing);
  const id = await waitingAt(bob);
  relayDecisions('bob', alice, id, ...all(id));
  assert.deepEqual([await end, recordsOf(daemons, 'alice', 'signing')], [REJECTED, []]);
});

test('no approval overrides a rejection, and no partial signature is sent after it', async () => {
  const { sharing, bob } = await started({
    policy: policyWith({ ...TWO_PEOPLE, approvals: 1, consoles: 1 }),
  });
  const id = askBob(bob, signContent(sharing));
  await waitingAt(bob);
  const { policyApprovals } = bob.context;
  bob.daemon.participant.refuse = () => {};
  bob.context.decisions.decide(id, rejectionAt(bob, id));
  bob.context.decisions.decide(id, decisionAt(bob, 'cleo', id));
  assert.equal(explain(bob, { id }).decision, 'rejected');
  const open = bob.daemon.participant.list()[0]!;
  const attempt = { owners: [open], attempt: 1, isAgain: false, signal: open.signal };
  for (const decodedUnder of [open.valid!.decodedUnder, undefined]) {
    policyApprovals.isInForce = decodedUnder !== undefined;
    const request = { ...open.valid!, decodedUnder };
    assert.throws(() => new AttemptGate(bob.context, [request], attempt), {
      message: 'cleo has rejected the request',
    });
  }
});

test('a request that has the maximum number of approvals can still be rejected', async () => {
  const many = Array.from({ length: MAX_APPROVALS + 1 }, (_, n) => [`p${n}`, new Authenticator()] as const);
  const people = Object.fromEntries(
    [...many, ...Object.entries(PEOPLE)].map(([name, { passkey }]) => [name, { passkeys: [passkey] }]),
  );
  const { sharing, alice } = await started({ policy: JSON.stringify({ ...JSON.parse(POLICY), people }) });
  const { end } = requestSignature(alice, sharing);
  const id = await waitingAt(alice);
  const { until: time, policy } = decisionAt(alice, 'ann', id);
  const approve = ([person, phone]: (typeof many)[number]) =>
    alice.context.decisions.decide(
      id,
      phone.approve(id, { person, decision: 'approved', until: time, policy }, { origin: originOf(alice) }),
    );
  for (const each of many.slice(1)) approve(each);
  assert.throws(() => approve(many[0]!), { message: /the request has 64 approvals already$/ });
  rejectAt(alice, id);
  assert.deepEqual(await end, REJECTED);
});

test('a rejected request is dropped from its session group, and the other requests are signed', async () => {
  const rule = { ...TWO_PEOPLE, approvals: 0, consoles: undefined };
  const { daemons, sharing, alice, bob } = await started({ policy: policyWith(rule) });
  const [first, second] = [requestSignature(alice, sharing), requestSignature(alice, sharing)];
  const { during } = bob.context;
  Object.assign(bob.context, {
    during: (...asked: Parameters<typeof during>) => {
      Object.assign(bob.context, { during });
      rejectAt(bob, first.ids[0]!);
      return during(...asked);
    },
  });
  assert.deepEqual([await first.end, await second.end, first.ids.length], [REJECTED, ['signed'], 1]);
  assert.equal(recordsOf(daemons, 'bob', 'signing').length, 1);
  await assertAgreement(daemons);
});

for (const at of ['alice', 'bob'])
  for (const moment of ['signing', 'done'])
    test(`a rejection at ${at} after the audit record ${moment} fails as too late`, async () => {
      const { daemons, sharing, alice, bob } = await started();
      const daemon = daemons.at(at);
      const append = daemon.audit.append.bind(daemon.audit);
      const late = new Promise((resolve) => {
        daemon.audit.append = (event) => {
          append(event);
          if (event.event === moment && 'id' in event)
            resolve(Promise.resolve().then(() => rejectAt(daemon, event.id)));
        };
      });
      const { end } = requestSignature(alice, sharing);
      await approveAt(alice, bob);
      const error = await failure(late);
      assert.ok(error instanceof MpcError);
      const why =
        moment === 'done'
          ? 'the request is done, or this party has committed to it'
          : 'this party has sent its partial signature';
      assert.equal(error.message, `the rejection is too late: ${why}`);
      await end;
      assert.deepEqual([alice.faults, bob.faults], [[], []]);
    });
