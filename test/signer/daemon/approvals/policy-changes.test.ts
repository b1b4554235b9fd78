// Tests changes of the approval policy. The rules in force must allow a change, and each new passkey must
// have been used at two parties.

import { describeWholeRequest } from '#src/signer/service/describe/describe.js';
import { addPayee } from '../../../support/approvals/payee-edits.js';
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import { decodeAs } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import type { PasskeyApproval } from '#src/signer/approvals/people/assertion.js';
import { encodeControl, encodeRequest } from '#src/signer/daemon/control-messages.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { OperationOutcome } from '#src/signer/party/operation.js';
import { approvals } from '#src/signer/party/operations/approvals.js';
import { keygen } from '#src/signer/party/operations/keygen.js';
import { type OperationRequest, requestSchema } from '#src/signer/party/operations/table.js';
import { Authenticator, policyFile } from '../../../support/approvals/approvals.js';
import { relayDecisions } from '../../../support/approvals/decisions.js';
import {
  approveAt,
  decisionAt,
  firstUseAt,
  policyWith,
  TWO_PEOPLE,
  waitingAt,
} from '../../../support/approvals/people.js';
import { BODIES, REQUESTS } from '../../../support/daemons/control-messages.js';
import {
  assertAgreement,
  type Daemons,
  DaemonsWithKey,
  failure,
  nobody,
  recordsOf,
  settled,
  type TestDaemon,
} from '../../../support/daemons/daemons.js';
import { onFaultyDisk } from '../../../support/storage/faulty-disk.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const CHANGES = { name: 'changes of this file', operation: 'approvals', approvals: 2, consoles: 2 };
const FIRST = policyWith(CHANGES);

const policyOf = ({ context }: TestDaemon) => context.policyApprovals.file.policy!;

/** Returns a policy that follows the policy in force at `daemon`. */
const nextAt = (daemon: TestDaemon, fields: Partial<ReturnType<typeof policyFile>> = {}): string =>
  JSON.stringify({
    ...policyFile(),
    rules: [CHANGES, TWO_PEOPLE],
    previous: policyOf(daemon).hash,
    ...fields,
  });

/** Proposes the approval policy `text` as the operator of `daemon`. */
async function propose({ daemon, context }: TestDaemon, text: string): Promise<OperationOutcome> {
  return await daemon.ask(approvals.requestOf({ text }, context), nobody());
}

const inForce = (daemons: Daemons, text: string) =>
  until(
    () => daemons.homes.parties.every((self) => policyOf(daemons.at(self)).text === text),
    'the new file in force at all parties',
  );

test('a party without an approval policy gives that as its reason to refuse a change', async () => {
  const { daemons } = await shared.make();
  const alice = await daemons.start('alice', { policy: FIRST });
  await daemons.start('bob');
  const change = approvals.requestOf(
    { text: nextAt(alice) },
    { ...alice.context, isUp: (party) => party !== 'charlie' },
  );
  const asked = alice.daemon.ask(change, nobody());
  await assert.rejects(asked, {
    message: 'bob refused the request: bob has no approval policy',
  });
});

test('parses a proposed policy once, but compares it with the policy in force every time', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  const alice = daemons.at('alice');
  const { file } = alice.context.policyApprovals;
  const [text, other] = [nextAt(alice), nextAt(alice, { rules: [CHANGES] })];
  assert.equal(file.next(text), file.next(text));
  assert.equal(file.next(other).text, other);
  file.install(text);
  assert.throws(() => file.next(other), /does not follow/);
});

test('approvers change the approval policy at all parties, under the rules in force', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const text = nextAt(alice);
  const changed = propose(alice, text);
  const id = await waitingAt(bob);
  const [message] = bob.daemon.participant.list()[0]!.valid!.messages;
  assert.equal(message?.summary, 'policy change: adds the rule "two people"');
  await approveAt(alice, bob);
  await changed;
  await inForce(daemons, text);
  const [first, second] = recordsOf(daemons, 'charlie', 'approval-policy').map((line) => JSON.parse(line));
  assert.deepEqual([first.text, first.request, second.text, second.request], [FIRST, undefined, text, id]);
  await assertAgreement(daemons);
});

test('refuses a policy that does not follow the one in force, and a change that no rule allows', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: policyWith(TWO_PEOPLE) });
  const alice = daemons.at('alice');
  const other = await failure(propose(alice, nextAt(alice, { previous: 'ab'.repeat(32) })));
  assert.match(
    other.message,
    /^the new approval policy does not follow [0-9a-f]{64}, which is in force at alice$/,
  );
  const { message } = await failure(propose(alice, nextAt(alice)));
  assert.match(
    message,
    /^no rule covers this operation and key, so the request is denied by the approval policy$/,
  );
  assert.equal(policyOf(alice).text, policyWith(TWO_PEOPLE));
});

test('a new passkey can be added once it has been used at the consoles of two parties', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  const [alice, bob, charlie] = ['alice', 'bob', 'charlie'].map((self) => daemons.at(self)) as [
    TestDaemon,
    TestDaemon,
    TestDaemon,
  ];
  await settled();
  const phone = new Authenticator();
  const { people } = policyFile();
  const text = nextAt(alice, { people: { ...people, dora: { passkeys: [{ ...phone.passkey }] } } });
  const refusal =
    /^a new passkey of dora was not used at the consoles of two parties, as far as alice knows$/;
  assert.match((await failure(propose(alice, text))).message, refusal);
  // A party cannot report a use that happened at another party's console.
  assert.throws(() => bob.daemon.exchange.enrol(firstUseAt(charlie, 'dora', phone)), {
    message: 'dora has used the new passkey at charlie, not at bob',
  });
  const fingerprint = bob.daemon.exchange.enrol(firstUseAt(bob, 'dora', phone));
  assert.match((await failure(propose(alice, text))).message, refusal);
  charlie.daemon.exchange.enrol(firstUseAt(charlie, 'dora', phone));
  const seen = () => alice.context.policyApprovals.people.enrolments()[0];
  await until(() => seen()?.seenAt.length === 2, 'both uses are known to alice');
  assert.equal(seen()?.fingerprint, fingerprint);
  const changed = propose(alice, text);
  await approveAt(alice, bob);
  await changed;
  await inForce(daemons, text);
  assert.deepEqual(alice.context.policyApprovals.people.enrolments(), []);
});

const invitedAt = ({ context }: TestDaemon): string[] =>
  context.policyApprovals.people
    .enrolments()
    .flatMap(({ person, seenAt, invited }) => (invited && seenAt.length === 2 ? [person] : []));

/** Enrols dora and erik, with invitations, at alice and bob. Returns a policy that adds dora. */
async function withInvited(daemons: Daemons): Promise<string> {
  const phones = { dora: new Authenticator(), erik: new Authenticator() };
  for (const [person, phone] of Object.entries(phones))
    for (const at of [daemons.at('alice'), daemons.at('bob')])
      at.daemon.exchange.enrol({ ...firstUseAt(at, person, phone), invited: true });
  for (const self of ['alice', 'bob', 'charlie'])
    await until(() => invitedAt(daemons.at(self)).length === 2, `both passkeys at ${self}`);
  const people = { ...policyFile().people, dora: { passkeys: [{ ...phones.dora.passkey }] } };
  return nextAt(daemons.at('alice'), { people });
}

for (const charlie of ['is down', 'does not get the proposal'])
  test(`a rejected passkey loses its invitations at every party, even if charlie ${charlie}`, async (t) => {
    const { daemons } = await shared.make();
    await daemons.startAll({ policy: FIRST });
    const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
    const text = await withInvited(daemons);
    if (charlie === 'is down') daemons.kill('charlie');
    else t.mock.method(daemons.at('charlie').daemon.exchange, 'proposalRejected', () => {});
    const ended = failure(propose(alice, text));
    const id = await waitingAt(bob);
    alice.context.decisions.decide(id, decisionAt(alice, 'ann', id));
    assert.deepEqual(invitedAt(alice), ['dora', 'erik']);
    bob.context.decisions.decide(id, decisionAt(bob, 'bea', id, { decision: 'rejected' }));
    assert.equal((await ended).code, 'REJECTED');
    if (charlie === 'is down') await daemons.start('charlie');
    await settled();
    await until(() => !invitedAt(daemons.at('charlie')).includes('dora'), 'the withdrawal at charlie');
    for (const self of ['alice', 'bob', 'charlie']) assert.deepEqual(invitedAt(daemons.at(self)), ['erik']);
  });

test('a passkey that an operator rejects loses its invitations', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ approval: async () => ({ decision: 'rejected', by: 'user' }) });
  for (const self of ['alice', 'bob', 'charlie']) daemons.at(self).context.policyApprovals.install(FIRST);
  await failure(propose(daemons.at('alice'), await withInvited(daemons)));
  await until(() => !invitedAt(daemons.at('alice')).includes('dora'), 'the withdrawal at alice');
  assert.deepEqual(invitedAt(daemons.at('alice')), ['erik']);
});

test('a daemon with a damaged change file logs a warning and keeps running', async () => {
  const { daemons } = await shared.make();
  const warnings: string[] = [];
  await daemons.startAll({ policy: FIRST, warned: (reason) => warnings.push(reason) });
  daemons.kill('charlie');
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const { hash } = policyOf(alice);
  const changed = propose(alice, nextAt(alice));
  await approveAt(alice, bob);
  await changed;
  await until(() => policyOf(bob).hash === policyOf(alice).hash, 'the change at bob');
  const name = `approvals-${hash}.change`;
  writeFileSync(join(daemons.homes.folderOf('alice'), name), 'rubbish');
  await daemons.start('charlie');
  await inForce(daemons, policyOf(alice).text);
  await until(() => warnings.length > 0, 'a warning of alice');
  assert.match(warnings[0]!, new RegExp(`^${name} in the state folder is damaged: remove the file`));
  assert.deepEqual(alice.faults, []);
});

test('accepts a missed change from one peer even after its approvals have expired', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  daemons.kill('charlie');
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const text = nextAt(alice);
  const changed = propose(alice, text);
  await approveAt(alice, bob);
  await changed;
  await until(() => policyOf(bob).text === text, 'the change at bob');
  daemons.kill('bob');
  const later = { ...systemClock, now: () => new Date(Date.now() + 40 * 86_400_000) };
  const charlie = await daemons.start('charlie', { clock: later });
  await until(() => policyOf(charlie).text === text, 'the change at charlie');
});

test('a change waits for an included approver, even a suspended one, and an absent party catches up', async () => {
  const { daemons } = await shared.make();
  const rule = { name: 'changes', operation: 'approvals', approvals: 2, including: 'cleo' };
  await daemons.startAll({ policy: policyWith(rule) });
  daemons.kill('charlie');
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const text = nextAt(alice);
  bob.context.decisions.prohibitions.suspend('cleo', true);
  const changed = propose(alice, text);
  await approveAt(alice, bob);
  const id = await waitingAt(bob);
  bob.context.decisions.prohibitions.suspend('cleo', false);
  await until(() => !alice.context.decisions.suspended.has('cleo'), 'alice knows of the lifting');
  await settled();
  assert.deepEqual(bob.context.policyApprovals.waiting, [id]);
  bob.context.decisions.decide(id, decisionAt(bob, 'cleo', id));
  await changed;
  await daemons.start('charlie');
  await inForce(daemons, text);
});

test('approvers are warned when a hold ends while its proposal waits', async () => {
  const { daemons } = await shared.make();
  let ahead = 0;
  const clock = { ...systemClock, now: () => new Date(Date.now() + ahead) };
  await daemons.startAll({ policy: FIRST, clock });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const notBefore = new Date(Date.now() + 2 * 3_600_000).toISOString();
  const text = addPayee(FIRST, { address: `0x${'35'.repeat(20)}`, notBefore });
  const changed = propose(alice, text);
  const id = await waitingAt(bob);
  const shown = () => describeWholeRequest(bob.daemon, bob.context, { id }).messages[0]!;
  assert.doesNotMatch(JSON.stringify(shown().fields), /warning/);
  ahead = 3 * 3_600_000;
  const { fields, marks } = shown();
  ahead = 0;
  assert.match(fields[0]!.value, /^the hold on 0x35+.* has already ended/);
  assert.match(fields[marks![0]!.field!]!.value, /^Adds 0x35/);
  await approveAt(alice, bob);
  await changed;
  await inForce(daemons, text);
  assert.ok(bob.context.cluster.names!.get(`0x${'35'.repeat(20)}`)!.heldUntil);
});

test('no party counts the approvals of a suspended approver', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  await settled();
  bob.context.decisions.prohibitions.suspend('ann', true);
  const isSuspended = ({ context }: TestDaemon) => context.decisions.suspended.has('ann');
  await until(() => isSuspended(alice), 'alice knows that ann is suspended');
  const text = nextAt(alice);
  const changed = propose(alice, text);
  const id = await waitingAt(bob);
  for (const each of [alice, bob])
    relayDecisions('charlie', each, id, decisionAt(alice, 'ann', id), decisionAt(bob, 'bea', id));
  await settled();
  assert.deepEqual(bob.context.policyApprovals.waiting, [id]);
  alice.context.decisions.decide(id, decisionAt(alice, 'cleo', id));
  await changed;
  await inForce(daemons, text);
});

test('records a policy that was installed by hand in the audit log, and announces it to the peers', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({ policy: FIRST });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const text = policyWith(TWO_PEOPLE);
  alice.context.policyApprovals.install(text);
  await until(
    () => bob.daemon.exchange.peersWithOtherPolicy().includes('alice'),
    'bob knows that alice has another file',
  );
  const texts = recordsOf(daemons, 'alice', 'approval-policy').map((line) => JSON.parse(line).text);
  assert.deepEqual(texts, [FIRST, text]);
});

test('reports a peer whose console URL differs from the approval policy', async () => {
  const { daemons } = await shared.make();
  const bob = await daemons.start('bob', { policy: FIRST });
  for (const [console, elsewhere] of [
    ['http://localhost:9001', []],
    ['http://localhost:9999', ['alice']],
  ] as const) {
    const greeting = encodeControl('greeting', { ...BODIES.greeting, console });
    await bob.daemon.receive('alice', 'greeting', greeting);
    assert.deepEqual(bob.daemon.exchange.partiesWithWrongConsole(), elsewhere);
  }
});

test('a policy that cannot be written to disk does not come into force, and the audit log shows that', async () => {
  const { daemons } = await shared.make();
  const bob = await daemons.start('bob', { policy: FIRST });
  const { policyApprovals } = bob.context;
  const text = policyWith(TWO_PEOPLE);
  // Fail the third disk operation. The first two, which succeed, write and sync the audit record.
  const { error } = onFaultyDisk(() => policyApprovals.install(text), { at: 2, kind: 'fails' });
  assert.ok(error instanceof MpcError);
  assert.equal(error.code, 'FILE');
  assert.equal(policyOf(bob).text, FIRST);
  const texts = () => recordsOf(daemons, 'bob', 'approval-policy').map((line) => JSON.parse(line).text);
  assert.deepEqual(texts(), [FIRST, text, FIRST]);
  policyApprovals.install(text);
  assert.deepEqual(texts(), [FIRST, text, FIRST, text]);
  assert.equal(policyOf(bob).text, text);
});

test('a peer cannot change the approval policy by claiming that a permitted party initiated the change', async () => {
  const { daemons } = await shared.make();
  const first = policyWith({ ...CHANGES, from: 'alice' });
  const bob = await daemons.start('bob', { policy: first });
  const text = nextAt(bob);
  const request = encodeRequest(approvals.requestOf({ text }, { ...bob.context, isUp: () => true }));
  const id = describeRequest('alice', decodeAs(requestSchema, request, request.length)).id;
  const enough = [decisionAt(bob, 'ann', id), decisionAt({ ...bob, self: 'alice' }, 'bea', id)];
  const change = encodeControl('policy-change', {
    from: 'alice',
    request,
    approvals: enough,
    gateRecords: [],
  });
  await bob.daemon.receive('charlie', 'policy-change', change);
  assert.equal(policyOf(bob).text, first);
  await bob.daemon.receive('alice', 'policy-change', change);
  assert.equal(policyOf(bob).text, text);
});

test('drops changes without a valid proof, and logs a warning', async () => {
  const { daemons } = await shared.make();
  const warnings: string[] = [];
  const bob = await daemons.start('bob', { policy: FIRST, warned: (reason) => warnings.push(reason) });
  const send = async (
    content: OperationRequest,
    approvals: readonly PasskeyApproval[] = [],
  ): Promise<string> => {
    const request = encodeRequest(content);
    const change = { from: 'alice', request, approvals: [...approvals], gateRecords: [] };
    await bob.daemon.receive('alice', 'policy-change', encodeControl('policy-change', change));
    return warnings.pop() ?? '';
  };
  const text = nextAt(bob);
  const content = approvals.requestOf({ text }, { ...bob.context, isUp: () => true });
  const id = describeRequest('alice', content).id;
  const ann = decisionAt(bob, 'ann', id);
  assert.match(
    await send(content),
    /is not approved: .*waits for 2 more.*closest rule "changes of this file"/,
  );
  assert.match(await send(content, [ann, ann]), /waits for 1 more/);
  assert.match(
    await send(content, [decisionAt(bob, 'ann', '00'.repeat(32))]),
    /ann has signed another request/,
  );
  const other = { ...content, text: policyWith(TWO_PEOPLE) };
  const otherId = describeRequest('alice', other).id;
  const enough = [decisionAt(bob, 'ann', otherId), decisionAt({ ...bob, self: 'alice' }, 'bea', otherId)];
  assert.equal(await send(other, enough), '', 'a slower peer may send the change of an earlier file');
  assert.match(await send(REQUESTS.refresh), /this request changes no approval policy/);
  const rubbish = encodeControl('policy-change', { ...BODIES['policy-change'] });
  await bob.daemon.receive('alice', 'policy-change', rubbish);
  assert.equal(warnings.length, 1);
  assert.deepEqual([policyOf(bob).text, bob.faults], [FIRST, []]);
});

test('large proposals leave room at a peer for other requests that wait for approvers', async () => {
  const { daemons } = await shared.make();
  await daemons.startAll({
    policy: policyWith(CHANGES, { name: 'keys', operation: 'keygen', approvals: 2 }),
  });
  const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
  const text = nextAt(alice).padEnd(1_900_000);
  for (let n = 0; n < 8; n += 1) propose(alice, text).catch(() => {});
  await until(() => alice.daemon.initiator.list().length === 8, 'the proposals');
  alice.daemon.ask(keygen.requestOf({ curve: 'P-256' }, alice.context), nobody()).catch(() => {});
  const operations = (): string[] =>
    bob.daemon.participant.list().map(({ request }) => request.operation.name);
  await until(() => operations().includes('keygen'), 'the other request');
  assert.deepEqual(operations(), [...Array(4).fill('approvals'), 'keygen']);
});
