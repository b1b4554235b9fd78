// Any two of three can sign: a party that rejects, is absent or fails does not keep the others from it.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Clock } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import type { Approval } from '#src/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/daemon/approvals/manual-approvals.js';
import type { RunContext } from '#src/party/operations/operation.js';
import { type SignRequest, sign } from '#src/party/operations/sign.js';
import type { Status } from '#src/service/schemas.js';
import { TestClock } from '../../support/daemons/clock.js';
import {
  assertAgreement,
  type Daemons,
  DaemonsWithKey,
  failure,
  hasRequests,
  recordsOf,
  settled,
  shareFacts,
  undecided,
} from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/orders.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const rejecting: Approval = async () => ({ decision: 'rejected', by: 'user', reason: 'not today' });

/** A user of alice asks for a signature. Returns who made it. */
async function signers(daemons: Daemons, quorum?: readonly PartyName[]): Promise<readonly string[]> {
  const approvals = new ManualApprovals();
  const context = { ...daemons.at('alice'), approvals, status: async () => ({}) as Status };
  const order = { do: 'sign', items: [{ message: 'aGVsbG8=' }], quorum, receiver: 'all' };
  const { signal } = new AbortController();
  const result = await handleLine(context, order, { emit: () => {}, signal });
  return (result as { readonly receivers: readonly string[] }).receivers;
}

/** All daemons, of which bob's decides so, and the others approve everything. */
async function withBob(approval: Approval, clock?: Clock): Promise<Daemons> {
  const { daemons } = await shared.make();
  for (const self of ['alice', 'charlie']) await daemons.start(self, { clock });
  await daemons.start('bob', { clock, approval });
  return daemons;
}

const askedAt = (daemons: Daemons, self: PartyName): number => recordsOf(daemons, self, 'requested').length;

test('when a party rejects a request, another one is asked, and is the first choice from then on', async () => {
  const daemons = await withBob(rejecting);
  for (let times = 0; times < 2; times += 1) assert.deepEqual(await signers(daemons), ['alice', 'charlie']);
  assert.deepEqual([askedAt(daemons, 'bob'), askedAt(daemons, 'charlie')], [1, 2]);
  await assertAgreement(daemons);
});

test('when the user has named the quorum, nobody else is asked, and the error names those who could sign', async () => {
  const daemons = await withBob(rejecting);
  const { hint } = await failure(signers(daemons, ['alice', 'bob']));
  assert.equal(hint, 'ask the operator of bob, or sign without bob: --quorum alice,charlie');
  assert.equal(askedAt(daemons, 'charlie'), 0);
});

test('when a party is lost and does not come back, another one is asked', async () => {
  const clock = new TestClock();
  const daemons = await withBob(undecided, clock);
  const signed = signers(daemons);
  await hasRequests(daemons.at('bob'), 1);
  daemons.kill('bob');
  await settled();
  clock.pass(14_999);
  assert.equal(askedAt(daemons, 'charlie'), 0);
  clock.pass(1);
  assert.deepEqual(await signed, ['alice', 'charlie']);
});

test('once the share has left, nobody else is asked: there could be two signatures', async (context) => {
  const { daemons, sharing } = await shared.make();
  context.mock.method(sign, 'run', async (run: RunContext, request: SignRequest) => {
    await run.gate(shareFacts(sharing, request));
    throw new MpcError('PEER_LEFT', 'bob has left', { culprits: ['bob'] });
  });
  await daemons.startAll();
  assert.equal((await failure(signers(daemons))).code, 'PEER_LEFT');
  assert.equal(askedAt(daemons, 'charlie'), 0);
  // The next request begins with others.
  await failure(signers(daemons));
  assert.equal(askedAt(daemons, 'charlie'), 1);
});
