// Tests that a decision which a party cannot accept yet is deferred and not lost.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MAX_UNKNOWN } from '#src/signer/daemon/decisions/prohibitions.js';
import { MAX_DEFERRED_BYTES } from '#src/signer/daemon/decisions/signed-decisions.js';
import { relay, relayDecisions } from '../../../support/approvals/decisions.js';
import { decisionAt, policyWith, TWO_PEOPLE, waitingAt } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { DECISIONS } from '../../../support/daemons/control-messages.js';
import { ask, DaemonsWithKey, settled } from '../../../support/daemons/daemons.js';
import { either } from '../../../support/torture.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const POLICY = policyWith(TWO_PEOPLE);
const OTHER = policyWith({ ...TWO_PEOPLE, name: 'other' });
const UNATTENDED = policyWith({ ...TWO_PEOPLE, approvals: 0, consoles: undefined });

/** Starts a request from alice, which waits at bob. `policy` is bob's approval policy. */
async function waiting(policy: string) {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  const alice = await daemons.start('alice', { policy: POLICY, clock, requestTimeoutMillis: 3_600_000 });
  const bob = await daemons.start('bob', { policy, clock, requestTimeoutMillis: 3_600_000 });
  ask(daemons, 'alice', sharing).catch(() => {});
  const id = await waitingAt(bob);
  const counted = (): number => bob.context.decisions.ofApprovers.approvalsOf(id).length;
  return { alice, bob, clock, id, counted };
}

test('a deferred approval counts as soon as both parties have the same approval policy', async () => {
  const { alice, bob, id, counted } = await waiting(OTHER);
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  await settled();
  assert.equal(counted(), 0);
  bob.context.policyApprovals.install(POLICY);
  assert.equal(counted(), 1);
});

test('an approval that was deferred because of its expiry time counts within a minute of becoming valid', async () => {
  const { alice, bob, clock, id, counted } = await waiting(POLICY);
  const until = clock.now().getTime() + 31 * 86_400_000 + 30_000;
  relayDecisions('alice', bob, id, decisionAt(alice, 'ann', id, { until }));
  assert.equal(counted(), 0);
  clock.pass(60_000);
  assert.equal(counted(), 1);
});

test("requests dropped decisions again, and treats the peer's list as incomplete until then", async () => {
  const { alice, bob, clock, id, counted } = await waiting(OTHER);
  // With a long signature, few decisions fill the room. The first ones are stored, and take none of it.
  const { signed } = DECISIONS.suspension;
  const signature = either('A'.repeat(4096), signed.signature);
  const suspension = { ...DECISIONS.suspension, signed: { ...signed, signature } };
  const fitting = (4 * MAX_DEFERRED_BYTES) / JSON.stringify(suspension).length;
  for (let n = 0; n < MAX_UNKNOWN.suspension + fitting; n += 1)
    relay('alice', bob, { ...suspension, subject: `nobody-${n}` });
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  await settled();
  bob.context.policyApprovals.install(POLICY);
  assert.equal(counted(), 0);
  assert.equal(bob.context.decisions.received('alice', { decisions: [], first: true, last: true }), false);
  clock.pass(60_000);
  await settled();
  clock.pass(60_000);
  await until(() => counted() === 1, 'the approval at bob');
});

test('a signature that needs no approvers causes no decisions to be sent', async (t) => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy: UNATTENDED });
  await settled();
  const mocks = ['alice', 'bob'].map(
    (self) => t.mock.method(daemons.at(self).context.decisions, 'received').mock,
  );
  await ask(daemons, 'alice', sharing);
  assert.deepEqual(
    mocks.map((mock) => mock.callCount()),
    [0, 0],
  );
});
