// Tests requests between daemons that decide by the approval policy. Approvers approve at the consoles, and
// every daemon verifies their approvals.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import type { PartyName } from '#src/core/errors.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import { relayDecisions } from '../../../support/approvals/decisions.js';
import {
  approveAt,
  decisionAt,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import {
  assertAgreement,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  settled,
  signContent,
} from '../../../support/daemons/daemons.js';
import { itemOf } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

/** Requests a signature at alice, with alice and bob as the quorum. */
function askFor(daemons: Daemons, sharing: Sharing) {
  const message = randomBytes(20);
  const content = signContent(sharing, { items: [itemOf(message)] });
  return { message, signed: daemons.at('alice').daemon.ask(content, nobody()) };
}

const reasonAt = (daemons: Daemons, self: PartyName): string =>
  JSON.parse(recordsOf(daemons, self, 'decided').at(-1)!).reason;

test('every daemon waits until two approvers have approved a signature at two consoles', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const { message, signed } = askFor(daemons, sharing);
  await approveAt(daemons.at('alice'), daemons.at('bob'));
  const { signatures } = await signed;
  assertSigned(sharing, { message, signatures });
  for (const self of ['alice', 'bob']) {
    const decided = JSON.parse(recordsOf(daemons, self, 'decided').at(-1)!);
    assert.deepEqual([decided.decision, decided.by, decided.rule], ['approved', 'policy', 'two people']);
    const people = recordsOf(daemons, self, 'approval').map((line) => JSON.parse(line).person);
    assert.deepEqual(people.sort(), ['ann', 'bea']);
  }
  await assertAgreement(daemons);
});

test("the initiator's own daemon refuses a request that no rule allows", async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith({ ...TWO_PEOPLE, kind: 'text' }) });
  const { message } = await failure(askFor(daemons, sharing).signed);
  assert.match(
    message,
    /^the message type bytes is not text, so the request is denied by the approval policy \(closest rule "two people"\)$/,
  );
  assert.match(reasonAt(daemons, 'alice'), /the message type bytes is not text/);
});

test("one approver's rejection ends a request at all parties, even after others have approved it", async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith({ ...TWO_PEOPLE, approvals: 3 }) });
  const bob = daemons.at('bob');
  const { signed } = askFor(daemons, sharing);
  await approveAt(daemons.at('alice'), bob);
  const id = await waitingAt(bob);
  bob.context.decisions.decide(id, decisionAt(bob, 'cleo', id, { decision: 'rejected' }));
  const { code, message } = await failure(signed);
  assert.deepEqual([code, message], ['REJECTED', 'rejected by cleo']);
  for (const self of ['alice', 'bob']) assert.equal(reasonAt(daemons, self), 'rejected by cleo');
  await assertAgreement(daemons);
});

test('a rejected request cannot be submitted again with the approvals of other approvers', async () => {
  const { daemons, sharing } = await shared.make();
  const policy = policyWith(TWO_PEOPLE);
  await daemons.startAll({ policy });
  const [alice, charlie] = [daemons.at('alice'), daemons.at('charlie')];
  const content = signContent(sharing);
  const id = describeRequest('alice', content).id;
  const given = [decisionAt(alice, 'ann', id), decisionAt(charlie, 'bea', id)];
  const askBob = async () => {
    const { daemon } = daemons.at('bob');
    void daemon.receive('alice', 'request', encodeControl('request', { content }));
    await settled();
  };
  await askBob();
  daemons
    .at('bob')
    .context.decisions.decide(id, decisionAt(daemons.at('bob'), 'cleo', id, { decision: 'rejected' }));
  await settled();
  for (const isRestarted of [false, true]) {
    if (isRestarted) await daemons.restart('bob', { policy });
    await askBob();
    relayDecisions('alice', daemons.at('bob'), id, ...given);
    await settled();
    assert.deepEqual(daemons.at('bob').daemon.participant.list(), []);
  }
  const decisions = recordsOf(daemons, 'bob', 'decided').map((line) => JSON.parse(line).decision);
  assert.deepEqual(decisions, ['rejected']);
});

test('a daemon that receives a request late also gets the earlier approvals', async () => {
  const { daemons, sharing } = await shared.make();
  const policy = policyWith({ ...TWO_PEOPLE, consoles: 1 });
  const alice = await daemons.start('alice', { policy });
  const { message, signed } = askFor(daemons, sharing);
  const id = await waitingAt(alice);
  for (const person of ['ann', 'bea'] as const)
    alice.context.decisions.decide(id, decisionAt(alice, person, id));
  await daemons.start('bob', { policy });
  assertSigned(sharing, { message, signatures: (await signed).signatures });
});

test('a dishonest daemon that skips the rules gets no partial signature from its peers', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  alice.context.policyApprovals.isInForce = false;
  const { signed } = askFor(daemons, sharing);
  const id = await waitingAt(bob);
  await until(() => alice.daemon.initiator.find(id)!.quorumTracker.isToAll, 'bob says that he waits');
  // Make alice act as if bob had approved.
  const answer = encodeControl('answer', { id: fromHex(id)!, approved: true, reason: '' });
  await alice.daemon.receive('bob', 'answer', answer);
  assert.match(
    (await failure(signed)).message,
    /^bob could not take part: the request is not approved here$/,
  );
  assert.deepEqual(recordsOf(daemons, 'bob', 'signing'), []);
});

test('refuses invalid approvals, each with a specific reason', async () => {
  const { daemons, sharing } = await shared.make();
  const warnings: string[] = [];
  const policy = policyWith(TWO_PEOPLE);
  await daemons.startAll({ policy, warned: (reason) => warnings.push(reason) });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const { signed } = askFor(daemons, sharing);
  signed.catch(() => {});
  const id = await waitingAt(bob);
  const given = decisionAt(alice, 'ann', id);
  const others = [
    [decisionAt(alice, 'ann', '00'.repeat(32)), /ann has signed another request, decision or time$/],
    [decisionAt(alice, 'ann', id, { until: Date.now() - 1 }), /it has expired$/],
    [decisionAt(alice, 'ann', id, { until: Date.now() + 1e11 }), /it would count for more than 31 days$/],
    [
      decisionAt(alice, 'ann', id, { policy: '00'.repeat(32) }),
      /ann has decided under another approval policy$/,
    ],
    [{ ...given, person: 'bea' }, /bea has no such passkey in the approval policy$/],
    [{ ...given, person: 'eve' }, /eve is not named in the approval policy$/],
  ] as const;
  for (const [approval, reason] of others) {
    assert.throws(() => alice.context.decisions.decide(id, approval), {
      code: 'FORBIDDEN',
      message: reason,
    });
    relayDecisions('alice', bob, id, approval);
    assert.match(warnings.pop() ?? '', reason);
  }
  assert.deepEqual(bob.context.decisions.ofApprovers.approvalsOf(id), []);
  relayDecisions('charlie', bob, id, others[0][0], given);
  assert.equal(bob.context.decisions.ofApprovers.approvalsOf(id).length, 1);
});

test('repeated approvals by the same approver are recorded only once', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const bob = daemons.at('bob');
  const { signed } = askFor(daemons, sharing);
  signed.catch(() => {});
  const id = await waitingAt(bob);
  for (let more = 0; more < 3; more += 1)
    bob.context.decisions.decide(id, decisionAt(bob, 'ann', id, { until: Date.now() + 1e6 + more }));
  assert.equal(recordsOf(daemons, 'bob', 'approval').length, 1);
});

test('the operator can reject a request that waits for approvers, but cannot approve it', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const { signed } = askFor(daemons, sharing);
  signed.catch(() => {});
  await waitingAt(daemons.at('bob'));
  const { context, waiting } = daemons.at('alice');
  const id = await waitingAt(daemons.at('alice'));
  assert.throws(() => waiting.approve(id), {
    code: 'USAGE',
    message: 'the approval policy says who approves this request',
  });
  waiting.reject(id, 'not today');
  assert.equal((await failure(signed)).message, 'alice refused the request: not today');
  assert.deepEqual(context.policyApprovals.waiting, []);
});

test('ignores an approval that arrives just after the request has ended', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const append = alice.audit.append.bind(alice.audit);
  alice.audit.append = (event) => {
    append(event);
    if (event.event !== 'done') return;
    alice.context.decisions.decide(event.id, decisionAt(bob, 'cleo', event.id));
  };
  const { signed } = askFor(daemons, sharing);
  await approveAt(alice, bob);
  await signed;
  assert.deepEqual([recordsOf(daemons, 'alice', 'approval').length, alice.faults], [2, []]);
});
