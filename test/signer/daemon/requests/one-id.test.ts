// Tests that a request keeps one id whichever parties execute it, and that a request which waits for
// approvers is shown at every holder.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import { systemClock } from '#src/core/clock.js';
import type { PartyName } from '#src/core/errors.js';
import type { Approval, ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import { type ControlBody, type ControlSubject, encodeControl } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import {
  approveAt,
  decisionAt,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import {
  always,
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
  undecided,
} from '../../../support/daemons/daemons.js';
import { itemOf } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
const four = new DaemonsWithKey(['alice', 'bob', 'charlie', 'dave'], 3);
after(async () => {
  for (const each of [shared, four]) {
    // Wait for the key before disposing it. If only one test runs, it may finish before the other key has
    // been created.
    await each.make();
    each[Symbol.dispose]();
  }
});

const policy = policyWith(TWO_PEOPLE);
const ANY = { receiver: 'alice' };

const send = <S extends ControlSubject>(
  { daemon }: TestDaemon,
  subject: S,
  body: ControlBody<S>,
): Promise<void> => daemon.receive('alice', subject, encodeControl(subject, body));

const read = (daemons: Daemons, self: PartyName, event: string): Record<string, unknown>[] =>
  recordsOf(daemons, self, event).map((line) => JSON.parse(line));

const signers = (daemons: Daemons): unknown => read(daemons, 'alice', 'signing').at(-1)?.quorum;

const three = (daemons: Daemons) => [daemons.at('alice'), daemons.at('bob'), daemons.at('charlie')] as const;

test('the id depends on every field except a proposed quorum', async () => {
  const { sharing } = await shared.make();
  const content = signContent(sharing, { ...ANY, note: 'rent' });
  const idOf = (more: Partial<SignRequest>, from = 'alice', base = content): string =>
    describeRequest(from, { ...base, ...more }).id;
  const { receiver: _, ...named } = content;
  assert.equal(idOf({ quorum: ['alice', 'charlie'] }), idOf({}));
  const [item] = content.items;
  const others = [
    idOf({}),
    idOf({}, 'bob'),
    idOf({ nonce: newNonce({ clock: systemClock, random: randomBytes }) }),
    idOf({ client: 'shop' }),
    idOf({ note: 'rent.' }),
    idOf({ key: randomBytes(16) }),
    idOf({ receiver: 'all' }),
    idOf({ items: [itemOf(randomBytes(20))] }),
    idOf({ items: [{ ...item!, path: [1] }] }),
    idOf({ items: [{ ...item!, kind: 'text' }] }),
    idOf({}, 'alice', named),
    idOf({ quorum: ['alice', 'charlie'] }, 'alice', named),
    idOf({ receivers: ['bob'] }, 'alice', named),
  ];
  assert.equal(new Set(others).size, others.length);
});

for (const more of [ANY, {}])
  test(`a rule can require three consoles for a 2-of-3 key, ${'receiver' in more ? 'whoever signs' : 'and a named quorum'}`, async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll({ policy: policyWith({ ...TWO_PEOPLE, approvals: 3, consoles: 3 }) });
    const [alice, bob, charlie] = three(daemons);
    const asked = alice.daemon.ask(signContent(sharing, more), nobody());
    const id = await waitingAt(charlie);
    await approveAt(alice, bob);
    charlie.context.decisions.decide(id, decisionAt(charlie, 'cleo', id));
    assert.equal((await asked).signatures?.length, 1);
    await hasRequests(charlie, 0);
    assert.deepEqual(signers(daemons), ['alice', 'bob']);
    assert.deepEqual(
      [read(daemons, 'charlie', 'done')[0]?.unneeded, read(daemons, 'charlie', 'failed')],
      [true, []],
    );
    await assertAgreement(daemons);
  });

test('passkey approvals stay valid for another quorum, and the caller is notified of who signs', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const [alice, bob, charlie] = three(daemons);
  const told: unknown[] = [];
  const emit = (event: PartyEvent): void =>
    void (event.event === 'request' && told.push([event.id, event.quorum]));
  const asked = alice.daemon.ask(signContent(sharing, ANY), { ...nobody(), emit });
  const id = await waitingAt(bob);
  bob.context.decisions.decide(id, decisionAt(bob, 'bea', id));
  await until(
    () => charlie.context.decisions.ofApprovers.approvalsOf(id).length === 1,
    'the approval at charlie',
  );
  daemons.kill('bob');
  alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
  await asked;
  assert.deepEqual(told, [
    [id, ['alice', 'bob']],
    [id, ['alice', 'charlie']],
  ]);
  await assertAgreement(daemons);
});

test('a silent party does not keep another quorum from signing an approved request', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('bob', { approval: undecided });
  const [alice, charlie] = [
    await daemons.start('alice', { policy }),
    await daemons.start('charlie', { policy }),
  ];
  const asked = alice.daemon.ask(signContent(sharing, ANY), nobody());
  await approveAt(alice, charlie);
  await asked;
  await hasRequests(daemons.at('bob'), 0);
  assert.deepEqual(
    [signers(daemons), read(daemons, 'bob', 'done')[0]?.unneeded],
    [['alice', 'charlie'], true],
  );
});

test('a request that needs no approvers is sent only to the proposed quorum', async () => {
  const { daemons, sharing } = await shared.make();
  const alice = await daemons.start('alice', {
    policy: policyWith({ name: 'free', operation: 'sign', approvals: 0 }),
  });
  const bob = await daemons.start('bob', { approval: undecided });
  await daemons.start('charlie');
  const asked = failure(alice.daemon.ask(signContent(sharing, ANY), nobody()));
  await hasRequests(bob, 1);
  await settled();
  assert.deepEqual(recordsOf(daemons, 'charlie', 'requested'), []);
  daemons.kill('alice');
  await asked;
});

test('a holder outside a named quorum shows the request, but does not ask its operator', async () => {
  const { daemons, sharing } = await shared.make();
  const [alice, bob] = [await daemons.start('alice', { policy }), await daemons.start('bob', { policy })];
  const charlie = await daemons.start('charlie', { approval: () => assert.fail('the operator was asked') });
  const asked = alice.daemon.ask(signContent(sharing), nobody());
  await until(() => charlie.daemon.participant.list()[0]?.step === 'waiting', 'the request at charlie');
  await approveAt(alice, bob);
  await asked;
  await hasRequests(charlie, 0);
  assert.deepEqual([read(daemons, 'charlie', 'decided'), read(daemons, 'charlie', 'done').length], [[], 1]);
});

test('a request ends when no quorum is left, and not before', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ policy });
  const [alice, bob, charlie] = three(daemons);
  const asked = failure(alice.daemon.ask(signContent(sharing, ANY), nobody()));
  const id = await waitingAt(charlie);
  await waitingAt(bob);
  bob.waiting.reject(id, 'not here');
  await until(() => alice.daemon.initiator.find(id)?.peers.join() === 'charlie', 'another proposal');
  charlie.waiting.reject(id, 'nor here');
  assert.equal((await asked).message, 'charlie refused the request: nor here');
  assert.equal(read(daemons, 'alice', 'failed')[0]?.state, 'rejected');
});

test('every quorum contains the receiver', async () => {
  const { daemons, sharing } = await shared.make();
  const alice = await daemons.start('alice');
  await daemons.start('bob');
  await daemons.start('charlie', { approval: async () => ({ decision: 'rejected', by: 'user' }) });
  const params = { items: [{ message: randomBytes(8) }], receiver: 'charlie' };
  const content = sign.requestOf(params, alice.context);
  assert.deepEqual([content.quorum, content.key], [['alice', 'charlie'], sharing.keyId]);
  assert.equal((await failure(alice.daemon.ask(content, nobody()))).code, 'REJECTED');
  assert.deepEqual(recordsOf(daemons, 'bob', 'requested'), []);
});

test('an operator is asked again for another quorum, but only after deciding on the current proposal', async () => {
  const { daemons, sharing } = await four.make();
  const shown: ApprovalRequest[] = [];
  let approve = (): void => {};
  const slowly: Approval = async (request) => {
    shown.push(request);
    await new Promise<void>((resolve) => {
      approve = resolve;
    });
    return { decision: 'approved', by: 'user' };
  };
  const alice = await daemons.start('alice');
  await daemons.start('bob', { approval: slowly });
  await daemons.start('charlie', { approval: async () => ({ decision: 'rejected', by: 'user' }) });
  await daemons.start('dave');
  const asked = alice.daemon.ask(
    signContent(sharing, { ...ANY, quorum: ['alice', 'bob', 'charlie'] }),
    nobody(),
  );
  await until(() => recordsOf(daemons, 'dave', 'decided').length === 1, 'the approval of dave');
  await settled();
  assert.equal(shown.length, 1);
  approve();
  await until(() => shown.length === 2, 'the second proposal');
  await settled();
  assert.deepEqual(recordsOf(daemons, 'bob', 'signing'), []);
  approve();
  await asked;
  assert.deepEqual(
    shown.map(({ quorum }) => quorum?.join()),
    ['alice,bob,charlie', 'alice,bob,dave'],
  );
  assert.equal(new Set(shown.map(({ id }) => id)).size, 1);
  await assertAgreement(daemons);
});

for (const [what, settings, more, parties] of [
  ['another quorum than a program has approved', { approval: always }, ANY, ['alice', 'bob', 'dave']],
  ['another quorum than the request names', { policy: 'free' }, {}, ['alice', 'bob', 'dave']],
  [
    'a quorum without its initiator',
    { policy: 'free' },
    { receiver: 'bob', receivers: ['bob'] },
    ['bob', 'charlie', 'dave'],
  ],
  [
    'a quorum without its receiver',
    { policy: 'free' },
    { receiver: 'charlie', receivers: ['charlie'] },
    ['alice', 'bob', 'dave'],
  ],
  ['a quorum without this party', { policy: 'free' }, ANY, ['alice', 'charlie', 'dave']],
  ['too few parties', { policy: 'free' }, ANY, ['alice', 'bob']],
] as const)
  test(`no attempt begins with ${what}`, async (context) => {
    const { daemons, sharing } = await four.make();
    const free = policyWith({ name: 'free', operation: 'sign', approvals: 0 });
    const bob = await daemons.start('bob', 'policy' in settings ? { policy: free } : settings);
    const content = signContent(sharing, { ...(more as object), quorum: ['alice', 'bob', 'charlie'] });
    const id = fromHex(describeRequest('alice', content).id)!;
    await send(bob, 'request', { content });
    await until(() => bob.daemon.participant.list()[0]?.isApproved, 'the approval');
    const { mock: began } = context.mock.method(bob.context, 'during', async () =>
      assert.fail('it has begun'),
    );
    const { mock: posted } = context.mock.method(bob.context, 'post');
    await send(bob, 'begin', {
      requests: [{ id, attempt: 1 }],
      parties: [...parties],
      exclusive: false,
      presignatures: [],
    });
    const { code } = posted.calls[0]!.arguments[2] as ControlBody<'failed'>;
    assert.deepEqual([code, began.callCount(), bob.faults], ['DISAGREEMENT', 0, []]);
  });

test("a signer does not believe an initiator's claim that the request was done without it", async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob');
  const content = signContent(sharing);
  await send(bob, 'request', { content });
  await until(() => bob.daemon.participant.list()[0]?.isApproved, 'the approval');
  const id = fromHex(describeRequest('alice', content).id)!;
  await send(bob, 'end', { id, state: 'done', code: '', reason: '', parties: ['alice', 'charlie'] });
  assert.deepEqual([read(daemons, 'bob', 'done'), read(daemons, 'bob', 'failed')[0]?.state], [[], 'failed']);
});

for (const how of ['has another approval policy', 'stays silent'])
  test(`one party that ${how} cannot veto a policy change that a majority wants`, async () => {
    const { daemons } = await shared.make();
    const first = policyWith({ ...TWO_PEOPLE, operation: 'approvals', kind: undefined });
    const [alice, bob] = [
      await daemons.start('alice', { policy: first }),
      await daemons.start('bob', { policy: first }),
    ];
    const charlie = await daemons.start(
      'charlie',
      how === 'stays silent' ? { approval: undecided } : { policy },
    );
    if (how === 'stays silent') charlie.context.policyApprovals.install(first);
    const previous = alice.context.policyApprovals.file.policy!.hash;
    const text = JSON.stringify({ ...JSON.parse(first), previous });
    const changed = alice.daemon.ask(approvals.requestOf({ text }, alice.context), nobody());
    await approveAt(alice, bob);
    await changed;
    await until(() => bob.context.policyApprovals.file.policy?.text === text, 'the change at bob');
    await hasRequests(charlie, 0);
    await assertAgreement(daemons);
  });
