// Tests that any two of three parties can sign, even if the third rejects the request, is absent or fails.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { Clock } from '#src/core/clock.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { SilenceError } from '#src/mpc/protocol/session/network.js';
import type { Status } from '#src/signer/api/schemas.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import type { RunContext } from '#src/signer/party/operation.js';
import { type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  assertAgreement,
  type Daemons,
  DaemonsWithKey,
  failure,
  hasRequests,
  recordsOf,
  settled,
  shareFacts,
  undecided,
} from '../../../support/daemons/daemons.js';
import { handleLine } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const rejecting: Approval = async () => ({ decision: 'rejected', by: 'user', reason: 'not today' });

/** Requests a signature at alice, and returns the parties that signed. */
async function signers(daemons: Daemons, quorum?: readonly PartyName[]): Promise<readonly string[]> {
  const approvals = new ManualApprovals();
  const context = { ...daemons.at('alice'), approvals, status: async () => ({}) as Status };
  const params = { do: 'sign', items: [{ message: 'aGVsbG8=' }], quorum, receiver: 'all' };
  const { signal } = new AbortController();
  const result = await handleLine(context, params, { emit: () => {}, signal });
  return (result as { readonly receivers: readonly string[] }).receivers;
}

/** Starts all daemons. bob decides with `approval`, and the others approve everything. */
async function withBob(approval: Approval, clock?: Clock): Promise<Daemons> {
  const { daemons } = await shared.make();
  for (const self of ['alice', 'charlie']) await daemons.start(self, { clock });
  await daemons.start('bob', { clock, approval });
  return daemons;
}

const askedAt = (daemons: Daemons, self: PartyName): number => recordsOf(daemons, self, 'requested').length;

test('when a party rejects a request, another party is asked, and is preferred from then on', async () => {
  const daemons = await withBob(rejecting);
  for (let times = 0; times < 2; times += 1) assert.deepEqual(await signers(daemons), ['alice', 'charlie']);
  assert.deepEqual([askedAt(daemons, 'bob'), askedAt(daemons, 'charlie')], [1, 2]);
  await assertAgreement(daemons);
});

test('with a named quorum, no other party is asked, and the error names a quorum that could sign', async () => {
  const daemons = await withBob(rejecting);
  const { hint } = await failure(signers(daemons, ['alice', 'bob']));
  assert.equal(hint, 'ask the operator of bob, or sign without bob: --quorum alice,charlie');
  assert.equal(askedAt(daemons, 'charlie'), 0);
});

test('when a party is lost and does not reconnect, another party is asked', async () => {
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

test('a party that is lost by silence gets no further time, even if its attempt ends late', async (context) => {
  const clock = new TestClock();
  const daemons = await withBob(always, clock);
  const silence = new SilenceError('bob', 'bob has not been heard from');
  let abort: (() => void) | undefined;
  const run = context.mock.method(
    sign,
    'run',
    ({ keys, session: { signal } }: RunContext) =>
      new Promise<never>((_resolve, reject) => {
        if (keys.self === 'alice') abort = () => reject(silence);
        else signal.addEventListener('abort', () => reject(signal.reason));
      }),
  );
  const signed = signers(daemons);
  await until(() => run.mock.callCount() === 2, 'the attempt');
  run.mock.restore();
  daemons.kill('bob');
  await settled();
  const { daemon } = daemons.at('alice');
  // The in-memory network has reported a goodbye, whose timer this clears.
  daemon.linkUp('bob');
  daemon.lost('bob', silence);
  clock.pass(250);
  abort!();
  for (let millis = 0; millis < 2_000; millis += 500) {
    await settled();
    clock.pass(500);
  }
  await settled();
  assert.equal(askedAt(daemons, 'charlie'), 1);
  assert.deepEqual(await signed, ['alice', 'charlie']);
});

test('no other party is asked after the partial signature is released, to prevent a second signature', async (context) => {
  const { daemons, sharing } = await shared.make();
  context.mock.method(sign, 'run', async (run: RunContext, request: SignRequest) => {
    await run.gate(shareFacts(sharing, request));
    throw new MpcError('PEER_LEFT', 'bob has left', { culprits: ['bob'] });
  });
  await daemons.startAll();
  assert.equal((await failure(signers(daemons))).code, 'PEER_LEFT');
  assert.equal(askedAt(daemons, 'charlie'), 0);
  // The next request is proposed to another quorum first.
  await failure(signers(daemons));
  assert.equal(askedAt(daemons, 'charlie'), 1);
});
