// Tests that badly timed messages and shutdowns never crash a daemon, leave a request open, or cause an
// unwanted signature.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import {
  type ControlBody,
  type ControlSubject,
  encodeControl,
  MAX_APPROVALS,
  MAX_OPEN_BYTES,
} from '#src/signer/daemon/control-messages.js';
import { PeerRequests } from '#src/signer/daemon/requests/peer-requests.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { relayDecisions } from '../../../support/approvals/decisions.js';
import { decisionAt, policyWith, TWO_PEOPLE, waitingAt } from '../../../support/approvals/people.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  refreshContent,
  runs,
  settled,
  signContent,
  type TestDaemon,
  undecided,
} from '../../../support/daemons/daemons.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
const four = new DaemonsWithKey(['alice', 'bob', 'charlie', 'dave'], 3);
after(() => {
  for (const each of [shared, four]) each[Symbol.dispose]();
});

const ANY = { receiver: 'alice' };
const byOperator: Approval = async () => ({ decision: 'approved', by: 'user' });

const send = <S extends ControlSubject>(
  from: PartyName,
  { daemon }: TestDaemon,
  subject: S,
  body: ControlBody<S>,
) => daemon.receive(from, subject, encodeControl(subject, body));

const idOf = (content: OperationRequest): string => describeRequest('alice', content).id;
const bytesOf = (content: OperationRequest): Uint8Array => fromHex(idOf(content))!;

const isApprovedAt = ({ self, daemon }: TestDaemon): Promise<boolean> =>
  until(() => daemon.participant.list()[0]?.isApproved, `the approval of ${self}`);

test("ignores a peer's claim to have released a partial signature for a refresh", async () => {
  const { daemons, sharing } = await shared.make();
  const alice = await daemons.start('alice');
  const content = refreshContent(sharing);
  const own = alice.daemon.open(await alice.daemon.validate(content), { ...nobody(), isResumed: true });
  void failure(alice.daemon.run(own));
  await send('bob', alice, 'given', { id: own.id, presignature: randomBytes(32) });
  await settled();
  assert.deepEqual([own.state, alice.faults], ['waiting', []]);
});

for (const [end, state] of [
  ['done', 'undecided'],
  ['cancelled', 'cancelled'],
] as const)
  test(`a holder that reconnects late still ends a resumed request that it knows as ${end}`, async () => {
    const { daemons, sharing } = await shared.make();
    const content = signContent(sharing, ANY);
    await send('alice', await daemons.start('bob', { approval: undecided }), 'request', { content });
    await until(() => recordsOf(daemons, 'bob', 'requested').length === 1, 'the record');
    const told = { id: bytesOf(content), state: end, code: '', reason: '' };
    await send('alice', daemons.at('bob'), 'end', told);
    await daemons.at('bob').context.synced();
    daemons.kill('bob');
    const clock = new TestClock();
    await daemons.start('charlie', { approval: undecided });
    const { daemon } = await daemons.start('alice', { clock });
    const own = daemon.open(await daemon.validate(content), { ...nobody(), isResumed: true });
    void failure(daemon.run(own));
    clock.pass(15_000);
    await daemons.start('bob');
    await until(() => own.hasEnded || own.quorumTracker.withheld.has('bob'), 'the word of bob');
    assert.equal(own.state, state);
  });

test('a request that is already ending cannot become durable', async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob');
  const content = signContent(sharing);
  const id = bytesOf(content);
  await send('alice', bob, 'request', { content });
  await isApprovedAt(bob);
  const begin = { requests: [{ id, attempt: 1 }], exclusive: false, presignatures: [] };
  const attempt = send('alice', bob, 'begin', begin);
  await runs(bob);
  bob.daemon.lost('alice', new MpcError('PEER_LEFT', 'alice has restarted'));
  await Promise.all([send('alice', bob, 'lasting', { id }), attempt]);
  assert.deepEqual([bob.daemon.participant.list(), bob.audit.unfinished().size], [[], 0]);
});

test('the operator can withdraw an approval after a restart, while the initiator is disconnected', async () => {
  const { daemons, sharing } = await shared.make();
  const content = signContent(sharing);
  const first = await daemons.start('bob', { approval: byOperator });
  await send('alice', first, 'request', { content, lasts: true });
  await until(() => recordsOf(daemons, 'bob', 'decided').length === 1, 'the approval');
  const bob = await daemons.restart('bob', { approval: undecided });
  assert.equal(bob.daemon.participant.withdraw(idOf(content), 'a mistake'), true);
  const { daemon } = await daemons.start('alice');
  const error = await failure(daemon.ask(content, { ...nobody(), isResumed: true }));
  assert.deepEqual([error.code, recordsOf(daemons, 'bob', 'signing')], ['REJECTED', []]);
});

test('a request frees only the quota that it took, even if a later proposal is longer', async () => {
  const { daemons, sharing } = await shared.make();
  const requests = new PeerRequests((await daemons.start('bob')).context);
  const sized = (bytes: number) => ({ ...describeRequest('alice', signContent(sharing)), bytes });
  const open = requests.add(sized(100), false)!;
  Object.assign(open.request, { bytes: 200 });
  requests.remove(open);
  assert.equal(requests.add(sized(MAX_OPEN_BYTES + 1), false), undefined);
});

test('an approval does not count after its party has received another proposal', async () => {
  const { daemons, sharing } = await four.make();
  const clock = new TestClock();
  let approveSecond = (): void => {};
  const second = new Promise<void>((resolve) => {
    approveSecond = resolve;
  });
  const approval: Approval = async (request, signal) => {
    if (request.quorum?.includes('dave')) await second;
    return await always(request, signal);
  };
  for (const self of ['bob', 'dave']) await daemons.start(self, { approval });
  await daemons.start('charlie', { approval: undecided });
  const { daemon } = await daemons.start('alice', { clock });
  const content = signContent(sharing, { ...ANY, quorum: ['alice', 'bob', 'charlie'] });
  const own = daemon.open(await daemon.validate(content), nobody());
  daemon.run(own).catch(() => {});
  await until(() => own.quorumTracker.approvals.has('bob'), 'the approval of bob');
  daemons.kill('charlie');
  await daemons.lose('charlie');
  clock.pass(15_000);
  await daemons.start('charlie');
  await until(() => own.quorumTracker.approvals.has('charlie'), 'the approval of charlie');
  // An answer to the first proposal may still be in transit.
  const late = { id: own.id, approved: true, reason: '', quorum: content.quorum };
  for (const isLate of [false, true]) {
    if (isLate) await send('bob', daemons.at('alice'), 'answer', late);
    clock.pass(1_000);
    assert.equal(own.isApproved, false);
  }
  approveSecond();
  await until(() => own.isApproved, 'the approvals');
  assert.deepEqual(own.peers, ['bob', 'dave']);
});

test('a durable request that needs exclusive use of its key survives the shutdown of a peer', async () => {
  const { daemons, sharing } = await shared.make();
  const [{ daemon }, bob] = [await daemons.start('alice'), await daemons.start('bob')];
  const own = daemon.open(await daemon.validate(refreshContent(sharing)), { ...nobody(), isDurable: true });
  const outcome = daemon.run(own);
  outcome.catch(() => {});
  await until(() => own.quorumTracker.approvals.has('bob'), 'the approval of bob');
  bob.daemon.stop();
  await daemons.start('charlie');
  await until(() => own.turn > 0, 'the reservation');
  await settled();
  await daemons.restart('bob');
  assert.equal((await outcome).sharing?.epoch, 1);
});

test('no attempt begins for a request that is cancelled just after its last approval', async () => {
  const { daemons, sharing } = await shared.make();
  const alice = await daemons.start('alice');
  await daemons.start('bob', { approval: undecided });
  await settled();
  for (let turns = 0; turns < 6; turns += 1) {
    const own = alice.daemon.open(await alice.daemon.validate(signContent(sharing)), nobody());
    const ended = failure(alice.daemon.run(own));
    void send('bob', alice, 'answer', { id: own.id, approved: true, reason: '' });
    for (let turn = 0; turn < turns; turn += 1) await undefined;
    const { attempts } = own;
    alice.daemon.initiator.cancel(own.request.id);
    await ended;
    assert.deepEqual([own.state, own.attempts], ['cancelled', attempts]);
  }
});

test('a peer with a passkey cannot fill the audit log with approvals that expire immediately', async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  const bob = await daemons.start('bob', { policy: policyWith(TWO_PEOPLE), clock });
  await send('alice', bob, 'request', { content: signContent(sharing) });
  const id = await waitingAt(bob);
  const approve = (person: 'ann' | 'bea'): void => {
    clock.pass(1);
    const approval = decisionAt(bob, person, id, { until: clock.now().getTime() + 1 });
    relayDecisions('alice', bob, id, approval);
  };
  for (let count = 0; count < MAX_APPROVALS + 5; count += 1) approve('ann');
  approve('bea');
  assert.equal(recordsOf(daemons, 'bob', 'approval').length, MAX_APPROVALS + 1);
});
