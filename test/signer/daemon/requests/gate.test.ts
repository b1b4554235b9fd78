// Tests the gate, which every operation must pass. Before the gate, a request can be stopped or sent back to
// waiting. After the gate, the party completes it.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { recordsForInterruptedRequests } from '#src/signer/daemon/assemble.js';
import { gated } from '#src/signer/party/gate.js';
import { type OperationRequest, operationOf } from '#src/signer/party/operations/table.js';
import {
  approveAt,
  decisionAt,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import {
  ask,
  assertAgreement,
  assertSigned,
  DaemonsWithKey,
  failure,
  hasRequests,
  nobody,
  recordsOf,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { atCounting, atSessionStart } from '../../../support/daemons/gate.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const PARAMS = {
  keygen: { name: 'second' },
  refresh: {},
  reshare: { remove: ['charlie'] },
  terms: { name: 'renamed' },
  delete: {},
};
const NAMES = Object.keys(PARAMS) as (keyof typeof PARAMS)[];
const policy = policyWith(TWO_PEOPLE, ...NAMES.map((name) => ({ name, operation: name, approvals: 2 })));

async function start() {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  return { daemons, sharing, alice: daemons.at('alice'), bob: daemons.at('bob') };
}

function contentOf(name: keyof typeof PARAMS, { context }: TestDaemon): OperationRequest {
  const operation = operationOf(name);
  return operation.requestOf(operation.params.parse(PARAMS[name]), context);
}

const stateOf = ({ keystore }: TestDaemon): unknown =>
  keystore.list().map(({ terms: attributes, sharings }) => [attributes, sharings.length]);

/** Calls `act` just after the gate has written its audit record. */
const afterGate = (daemon: TestDaemon, act: () => void): void =>
  atCounting(daemon, (count) => {
    queueMicrotask(act);
    return count();
  });

for (const name of NAMES) {
  test(`${name}: a suspension during the session stops it at the gate, and cancelling it then changes nothing`, async () => {
    const { daemons, alice, bob } = await start();
    const before = stateOf(alice);
    atSessionStart(alice, () => alice.context.decisions.prohibitions.suspend('ann', true));
    const own = alice.daemon.open(await alice.daemon.validate(contentOf(name, alice)), nobody());
    const failed = failure(alice.daemon.run(own));
    await approveAt(alice, bob);
    await until(() => own.attempts > 0 && alice.waiting.isWaiting(own.request.id), 'the request waits again');
    alice.daemon.initiator.cancel(own.request.id);
    await failed;
    assert.deepEqual(
      [own.state, recordsOf(daemons, 'alice', 'committed'), stateOf(alice)],
      ['cancelled', [], before],
    );
    await assertAgreement(daemons);
  });

  test(`${name}: it is too late to cancel or reject after the gate, whose record names the rule and approvers`, async () => {
    const { daemons, alice, bob } = await start();
    const own = alice.daemon.open(await alice.daemon.validate(contentOf(name, alice)), nobody());
    const { id } = own.request;
    const { initiator } = alice.daemon;
    afterGate(alice, () => {
      assert.throws(() => initiator.cancel(id), /too late/);
      assert.throws(
        () => initiator.refuse(id, decisionAt(alice, 'cleo', id, { decision: 'rejected' })),
        /too late/,
      );
      assert.equal(
        recordsForInterruptedRequests('alice', alice.audit.unfinished())[0]?.event,
        'undecided',
        'after a crash',
      );
    });
    afterGate(bob, () => assert.throws(() => bob.daemon.participant.withdraw(id), /too late/));
    await Promise.all([alice.daemon.run(own), approveAt(alice, bob)]);
    await hasRequests(bob, 0);
    for (const party of ['alice', 'bob', 'charlie']) {
      const { rule, approvers } = JSON.parse(recordsOf(daemons, party, 'committed')[0]!);
      assert.deepEqual([rule, approvers.sort()], [name, ['ann', 'bea']]);
    }
    await assertAgreement(daemons);
  });
}

test('an operation that is interrupted after the gate ends with an unknown outcome', async () => {
  const { daemons, alice, bob } = await start();
  const caller = new AbortController();
  afterGate(alice, () => caller.abort());
  const failed = failure(alice.daemon.ask(contentOf('terms', alice), nobody(caller.signal)));
  await approveAt(alice, bob);
  assert.equal((await failed).code, 'UNDECIDED');
  assert.equal(recordsOf(daemons, 'alice', 'undecided').length, 1);
  await assertAgreement(daemons);
});

test("a signing request that loses its approvals at a peer's gate waits, and is signed with new approvals", async () => {
  const { daemons, sharing, alice, bob } = await start();
  atSessionStart(bob, () => bob.context.decisions.prohibitions.suspend('ann', true));
  const signed = ask(daemons, 'alice', sharing);
  await approveAt(alice, bob);
  await until(() => recordsOf(daemons, 'bob', 'proposed').length > 0, 'the request waits again');
  const id = await waitingAt(alice);
  assert.deepEqual(recordsOf(daemons, 'bob', 'signing'), []);
  alice.context.decisions.decide(id, decisionAt(alice, 'cleo', id));
  assertSigned(sharing, await signed);
  assert.deepEqual(JSON.parse(recordsOf(daemons, 'bob', 'signing')[0]!).approvers.sort(), ['bea', 'cleo']);
  await assertAgreement(daemons);
});

test('the audit log itself refuses a `signing` record after a rejection', async () => {
  const { bob } = await start();
  const id = '11'.repeat(32);
  bob.audit.append({ event: 'requested', id, from: 'alice', operation: 'sign' });
  bob.audit.append({ event: 'decided', id, decision: 'approved', by: 'rule' });
  bob.audit.append({ event: 'approval', id, ...decisionAt(bob, 'cleo', id, { decision: 'rejected' }) });
  const signing = { id, key: '22'.repeat(16), epoch: 0, quorum: ['alice', 'bob'], receivers: ['alice'] };
  assert.throws(() => bob.audit.append({ event: 'signing', ...signing }), /signing after a rejection/);
});

test('an operation that skips its gate fails', async () => {
  await assert.rejects(
    gated('nowhere', async () => 'result')({ gate: async () => {} }, {}),
    /did not pass the gate/,
  );
});
