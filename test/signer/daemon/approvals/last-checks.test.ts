// Tests the checks between an approval and the signature. Each party checks the approval again until it sends
// its partial signature.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import { approvalOf } from '#src/signer/daemon/approvals/approval.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import {
  approveAt,
  decisionAt,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  ask,
  assertSigned,
  DaemonsWithKey,
  nobody,
  recordsOf,
  signContent,
} from '../../../support/daemons/daemons.js';
import { newSession } from '../../../support/daemons/gate.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const policy = policyWith(TWO_PEOPLE, { name: 'changes', operation: 'approvals', approvals: 2 });

const requestFor = (...kinds: string[]) => ({
  ...{ id: '00'.repeat(32), from: 'alice', operation: 'sign' as const, summary: '' },
  messages: kinds.map((kind) => ({
    ...{ kind, path: [], message: randomBytes(1) },
    ...{ summary: '', fields: [], facts: {}, digests: [] },
  })),
});

test('rejects every request in policy mode if no approval policy is installed', async () => {
  const { daemons } = await shared.make();
  const { policyApprovals, decisions } = (await daemons.start('bob')).context;
  const request = requestFor('bytes');
  using _open = decisions.ofApprovers.open(request.id, 'sign');
  const { decision, reason } = await policyApprovals.wait(request, nobody().signal);
  assert.deepEqual([decision, reason], ['rejected', 'bob has no approval policy']);
});

test("a request with one raw digest among other messages needs a human's approval", async () => {
  const { daemons } = await shared.make();
  const auto = approvalOf({ by: 'auto' }, { manualApprovals: (await daemons.start('bob')).waiting });
  const { reason } = await auto(requestFor('bytes', 'digest'), nobody().signal);
  assert.equal(reason, 'raw digests need human approval here');
});

test('an approval becomes invalid when it expires, the policy changes, or its approver is suspended', async () => {
  const { daemons } = await shared.make();
  const clock = new TestClock();
  const bob = await daemons.start('bob', { policy, clock });
  const { policyApprovals } = bob.context;
  const request = requestFor('bytes');
  const { id } = request;
  using _open = bob.context.decisions.ofApprovers.open(id, 'sign');
  const approve = (): void => {
    bob.context.decisions.decide(id, decisionAt(bob, 'ann', id, { until: clock.now().getTime() + 1_000 }));
    bob.context.decisions.decide(id, decisionAt({ ...bob, self: 'alice' }, 'bea', id));
  };
  const ends = [
    () => clock.pass(1_000),
    () => policyApprovals.install(policyWith(TWO_PEOPLE)),
    () => bob.context.decisions.prohibitions.suspend('ann', true),
  ];
  for (const end of ends) {
    approve();
    policyApprovals.admit([request], newSession());
    end();
    assert.throws(() => policyApprovals.admit([request], newSession()), {
      message: /does not allow the request at the moment/,
    });
  }
});

test('a party that was not asked cannot refuse a request', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const signed = ask(daemons, 'alice', sharing);
  const id = fromHex(await waitingAt(bob))!;
  // All holders of the key are asked, but dave is not a holder.
  await alice.daemon.receive('dave', 'answer', encodeControl('answer', { id, approved: false, reason: '' }));
  await approveAt(alice, bob);
  assertSigned(sharing, await signed);
  const deciders = alice.events.flatMap((each) => (each.event === 'decision' ? [each.peer] : []));
  assert.deepEqual([deciders.includes('bob'), deciders.includes('dave')], [true, false]);
});

test('evaluates a request again before its session begins', async (context) => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob', { policy });
  void bob.daemon.receive('alice', 'request', encodeControl('request', { content: signContent(sharing) }));
  const id = fromHex(await waitingAt(bob))!;
  await approveAt(bob, { ...bob, self: 'alice' });
  await until(() => bob.daemon.participant.list()[0]?.isApproved === true, 'the approval');
  context.mock.method(bob.daemon.reviews, 'review', () => 1);
  bob.context.decisions.prohibitions.suspend('ann', true);
  const { mock } = context.mock.method(bob.context, 'during', async () => assert.fail('it has begun'));
  const begin = { requests: [{ id, attempt: 1 }], exclusive: false, presignatures: [] };
  await bob.daemon.receive('alice', 'begin', encodeControl('begin', begin));
  assert.equal(mock.callCount(), 0);
});

test('a completed change cannot be rejected while its session is closing', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const told: string[] = [];
  for (const daemon of [alice, bob]) {
    const append = daemon.audit.append.bind(daemon.audit);
    daemon.audit.append = (event) => {
      append(event);
      if (event.event !== 'done') return;
      try {
        daemon.daemon[daemon === alice ? 'initiator' : 'participant'].refuse(
          event.id,
          decisionAt(daemon, 'cleo', event.id, { decision: 'rejected' }),
        );
      } catch (error) {
        told.push((error as Error).message);
      }
    };
  }
  const previous = alice.context.policyApprovals.file.policy!.hash;
  const text = JSON.stringify({ ...JSON.parse(policy), previous });
  const changed = alice.daemon.ask(approvals.requestOf({ text }, alice.context), nobody());
  await approveAt(alice, bob);
  await changed;
  await until(() => recordsOf(daemons, 'bob', 'done').length === 1, 'the change at bob');
  assert.deepEqual(
    told,
    Array(2).fill('the rejection is too late: the request is done, or this party has committed to it'),
  );
});
