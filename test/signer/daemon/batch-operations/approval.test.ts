// Tests the approval of batch operations. One approval covers all keys of a batch, and allows no more than
// separate approvals of each key would.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { fromHex, randomBytes } from '#src/core/bytes.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { encodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { ApproveAlsoValue } from '#src/policy/operations.js';
import { RecordedApprovals } from '#src/signer/approvals/audit/recorded-approvals.js';
import { approvalOf } from '#src/signer/daemon/approvals/approval.js';
import type { Approval, ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import { decodeControl, encodeControl } from '#src/signer/daemon/control-messages.js';
import { entryOf } from '#src/signer/daemon/requests/expected-batch-entry.js';
import { AttemptGate } from '#src/signer/daemon/requests/gate.js';
import type { PartyEvent } from '#src/signer/party/events.js';
import { MAX_BATCH_OPERATION_KEYS } from '#src/signer/party/operations/batch-entry.js';
import { treeOf } from '#src/signer/party/operations/batch-operation.js';
import { refresh } from '#src/signer/party/operations/refresh.js';
import { commonFieldsFor } from '#src/signer/party/request-fields.js';
import { scheduleOf } from '#src/signer/service/scheduled-refresh.js';
import { isInBatchOperation } from '#src/signer/storage/audit/batch-merkle-tree.js';
import type { AuditRecord } from '#src/signer/storage/audit/record.js';
import { HistoryLineBuilder } from '#src/signer/storage/history/line-builder.js';
import { giveFreeze } from '../../../support/approvals/decisions.js';
import { freezeAt, isFrozen } from '../../../support/approvals/freezes.js';
import { approveAt, decisionAt, policyWith, waitingAt } from '../../../support/approvals/people.js';
import {
  auditProblemsOf,
  epochsAt,
  openBatchOperation,
  submitBatchOperation,
} from '../../../support/daemons/batch-operations.js';
import { REQUESTS } from '../../../support/daemons/control-messages.js';
import { type DaemonSettings, failure, hasRequests, nobody } from '../../../support/daemons/daemons.js';
import { HOLDERS, Holders, HoldersOfKey } from '../../../support/daemons/holders.js';
import { assembledAt } from '../../../support/daemons/params.js';
import { until } from '../../../support/until.js';

const shared = new HoldersOfKey();
const copies: Holders[] = [];
after(() => {
  for (const { daemons } of copies) daemons.dispose();
  shared[Symbol.dispose]();
});

const ALL = [...HOLDERS, 'dave'];
const CHANGES = { name: 'changes', operation: 'approvals', approvals: 2 };
const TWO = { name: 'two', operation: 'refresh', approvals: 2, consoles: 2 };

let original: Holders;
before(async () => {
  original = await shared.start({}, ALL);
  await original.runOperation('alice', 'terms', { name: 'one' });
  await original.runOperation('alice', 'keygen', { name: 'two', policy: { and: HOLDERS } });
  for (const self of ALL) original.daemons.kill(self);
});

/** Starts all daemons with these settings. alice, bob and charlie hold the keys `one` and `two`. */
async function start(settings: DaemonSettings): Promise<Holders> {
  const holders = new Holders(original.daemons.homes.copy(), original.sharing);
  copies.push(holders);
  for (const self of ALL) await holders.daemons.start(self, settings);
  return holders;
}

/** Simulates an operator who approves batch operations and rejects all other requests. */
function operator() {
  const seen: ApprovalRequest[] = [];
  const approval: Approval = async (request) => {
    seen.push(request);
    return { decision: request.keys === undefined ? 'rejected' : 'approved', by: 'user' };
  };
  return { seen, approval };
}

const atRest = async (holders: Holders): Promise<void> => {
  for (const self of ALL) await hasRequests(holders.at(self), 0);
};

const recordsAt = (holders: Holders, self: string): AuditRecord[] =>
  holders.daemons.linesOf(self).map((line) => JSON.parse(line));

test('each operator decides once, and sees the keys with their holders before and after', async () => {
  const { seen, approval } = operator();
  const holders = await start({ approval });
  const result = await submitBatchOperation(holders.at('alice'), 'reshare-all', {
    replace: [['charlie', 'dave']],
  });
  await atRest(holders);
  assert.deepEqual([result.done, seen.length], [2, 3]);
  assert.deepEqual([epochsAt(holders.at('dave')), epochsAt(holders.at('charlie'))], [{ one: 1, two: 1 }, {}]);
  for (const { messages } of seen) {
    assert.match(
      messages[0]!.summary,
      /1 key held by 2 of 3 \(alice, bob, charlie\), then by 2 of 3 \(alice, bob, dave\)/,
    );
    assert.match(messages[0]!.summary, /then by 3 of 3 \(alice, bob, dave\).*Keys: one, two$/);
    assert.ok(messages[0]!.fields.some(({ value }) => value.startsWith('dave SHA256:')));
  }
  assert.deepEqual(await auditProblemsOf(holders.daemons, ALL), []);
  const again = await submitBatchOperation(holders.at('alice'), 'reshare-all', {
    replace: [['charlie', 'dave']],
  });
  assert.deepEqual([again.done, again.skipped, seen.length], [0, 2, 3]);
});

test('a change that is the same for several keys is said once, whatever they sign', async () => {
  const { seen, approval } = operator();
  const holders = await start({
    approval: async (request, signal) =>
      request.operation === 'keygen' ? { decision: 'approved', by: 'user' } : await approval(request, signal),
  });
  await holders.runOperation('alice', 'keygen', { name: 'three', policy: { and: HOLDERS }, kinds: ['text'] });
  await submitBatchOperation(holders.at('alice'), 'reshare-all', { replace: [['charlie', 'dave']] });
  const { summary, fields } = seen.at(-1)!.messages[0]!;
  assert.match(summary, /^1 key held by 2 of 3 [^;]*; 2 keys held by 3 of 3 [^;]*$/);
  assert.equal(fields.filter(({ value }) => value.startsWith('dave SHA256:')).length, 2);
  assert.match(fields.find(({ name }) => name === 'key three')!.value, /signs text, enabled$/);
});

test('one batch operation can contain keys on several curves', async () => {
  const holders = await start({});
  const alice = holders.at('alice');
  for (const curve of ['Ed25519', 'BIP-340'] as const)
    await holders.runOperation('alice', 'keygen', {
      name: `on-${curve.toLowerCase()}`,
      curve,
      policy: { and: HOLDERS },
    });
  await submitBatchOperation(alice, 'refresh-all');
  await submitBatchOperation(alice, 'reshare-all', { replace: [['charlie', 'dave']] });
  await atRest(holders);
  assert.deepEqual(epochsAt(holders.at('dave')), { one: 2, two: 2, 'on-ed25519': 2, 'on-bip-340': 2 });
  assert.deepEqual(await auditProblemsOf(holders.daemons, ALL), []);
});

test("a batch's approval covers no other key or holders, no key twice, and nothing after the batch ends", async () => {
  const holders = await start({ approval: operator().approval });
  const bob = holders.at('bob');
  const [one, two] = ['one', 'two'].map((key) => holders.request('bob', 'refresh', { key }));
  const refusal = async (content: typeof one) => (await failure(bob.daemon.ask(content!, nobody()))).code;
  const batchOperation = await openBatchOperation(bob, 'refresh-all', [one!]);
  await until(() => batchOperation.own.isApproved, 'the approval');
  assert.equal(await refusal(two), 'REJECTED');
  assert.equal(
    await refusal(holders.request('bob', 'reshare', { key: 'one', remove: ['alice'] })),
    'REJECTED',
  );
  await bob.daemon.ask(one!, nobody());
  assert.equal(await refusal(holders.request('bob', 'refresh', { key: 'one' })), 'REJECTED');
  await batchOperation.end();

  const late = holders.request('bob', 'refresh', { key: 'two' });
  await (await openBatchOperation(bob, 'refresh-all', [late])).end();
  await atRest(holders);
  assert.equal(await refusal(late), 'REJECTED');
  assert.deepEqual(epochsAt(holders.at('alice')), { one: 1, two: 0 });
});

test('refuses a request that differs from its entry in the batch operation', async () => {
  const holders = await start({ approval: operator().approval });
  const bob = holders.at('bob');
  const reshare = () => holders.request('bob', 'reshare', { key: 'one', replace: [['alice', 'dave']] });
  const forgeries: Parameters<typeof openBatchOperation>[3][] = [
    (entry) => ({ ...entry, name: 'rehearsal' }),
    (entry) => ({ ...entry, resharing: { ...entry.resharing!, policy: entry.before } }),
  ];
  for (const forge of forgeries) {
    const content = reshare();
    const batchOperation = await openBatchOperation(bob, 'reshare-all', [content], forge);
    await until(() => batchOperation.own.isApproved, 'the approval');
    assert.match(
      (await failure(bob.daemon.ask(content, nobody()))).message,
      /batch showed a different name or different holders/,
    );
    await batchOperation.end();
  }
  assert.deepEqual(epochsAt(holders.at('dave')), {});
});

test('an operator who withdraws the approval of a batch also ends the requests that it covered', async () => {
  const holders = await start({ approval: operator().approval });
  const [alice, bob] = [holders.at('alice'), holders.at('bob')];
  const content = holders.request('bob', 'refresh', { key: 'one' });
  const batchOperation = await openBatchOperation(bob, 'refresh-all', [content]);
  await until(() => batchOperation.own.isApproved, 'the approval');
  bob.context.post('alice', 'request', { content, lasts: true });
  const part = await until(
    () => alice.daemon.participant.list().find(({ request, isApproved }) => request.facts.lot && isApproved),
    'the approved request',
  );
  assert.equal(part.isDurable, false);
  alice.daemon.participant.withdraw(batchOperation.own.request.id);
  assert.deepEqual([part.state, alice.daemon.participant.list()], ['rejected', []]);
  await batchOperation.end();
});

test('"auto" and hooks without "lots" decide on each key, and a resharing still needs approveAlso', async () => {
  const manualApprovals = new ManualApprovals();
  const script = `const { operation, messages } = JSON.parse(require('fs').readFileSync(0));
    process.exit(operation === 'reshare' && messages[0].summary.includes('And') ? 1 : 0)`;
  const program = { program: process.execPath, args: ['-e', script], folder: '/', timeoutMillis: 60_000 };
  let decide = approvalOf({ by: 'auto' }, { manualApprovals });
  const holders = await start({ approval: (...asked) => decide(...asked) });
  const alice = holders.at('alice');
  assert.match((await failure(submitBatchOperation(alice, 'reshare-all'))).message, /needs human approval/);

  const byProgram = (also: ApproveAlsoValue[]) =>
    approvalOf({ by: 'command', ...program }, { manualApprovals, also });
  decide = byProgram(['reshare']);
  assert.equal(
    (await failure(submitBatchOperation(alice, 'reshare-all'))).message,
    '1 of 2 keys is left: two',
  );
  assert.deepEqual(epochsAt(alice), { one: 1, two: 0 });
  decide = byProgram(['reshare', 'lots']);
  await submitBatchOperation(alice, 'reshare-all');
  assert.deepEqual(epochsAt(alice), { one: 1, two: 1 });
});

test('a batch that the hook has not seen cannot reserve a key, or cover a request for another operation', async () => {
  const manualApprovals = new ManualApprovals();
  const program = { program: 'false', args: [], folder: '/', timeoutMillis: 60_000 };
  const holders = await start({ approval: approvalOf({ by: 'command', ...program }, { manualApprovals }) });
  const [alice, bob] = [holders.at('alice'), holders.at('bob')];
  const other = await bob.daemon.validate(holders.request('bob', 'terms', { key: 'one', state: 'disabled' }));
  const named = holders.request('bob', 'refresh', { key: 'one' });
  const batchOperation = await openBatchOperation(bob, 'refresh-all', [named], (entry) => ({
    ...entry,
    id: fromHex(other.id)!,
  }));
  await until(() => batchOperation.own.isApproved, 'the approval');
  await alice.daemon.participant.reserve('bob', batchOperation.own.request.id, {
    id: batchOperation.own.id,
    turn: 1,
    on: true,
  });
  assert.deepEqual(alice.context.locks.list(), []);
  await alice.daemon.participant.request('bob', { content: other.content });
  assert.equal(alice.daemon.participant.find(other.id)!.request.facts.lot, undefined);
  await batchOperation.end();
});

test('a batch operation from a party without a share does not postpone the scheduled refresh', async () => {
  const holders = await start({ approval: operator().approval });
  const [alice, bob, dave] = [holders.at('alice'), holders.at('bob'), holders.at('dave')];
  const entry = entryOf(
    await bob.daemon.validate(holders.request('bob', 'refresh', { key: 'one' })),
    bob.keystore,
  );
  const entries = [{ ...entry, parties: ALL }];
  const content = { operation: 'refresh-all' as const, ...commonFieldsFor(dave.context), entries };
  const batchOperation = dave.daemon.open(await dave.daemon.validate(content), {
    ...nobody(),
    runBatchOperation: () => new Promise(() => {}),
  });
  void dave.daemon.run(batchOperation).catch(() => {});
  await until(() => batchOperation.isApproved, 'the approval');
  const { service } = assembledAt(alice);
  const asked: object[] = [];
  service.ask = (_name, params) => {
    asked.push(params);
    return new Promise(() => {});
  };
  Object.assign(alice.context.settings, { refreshEveryMillis: 1 });
  using schedule = scheduleOf(service, () => {});
  schedule.start();
  await until(() => asked.length > 0, 'the refresh');
  assert.ok((asked[0] as { keys?: string[] }).keys?.includes(printId(entry.key)));
});

test('the approval policy allows a batch operation only if it allows every key', async () => {
  const holders = await start({
    policy: policyWith({ ...TWO, key: 'one', approvals: 0, consoles: undefined }, CHANGES),
  });
  const alice = holders.at('alice');
  assert.match((await failure(submitBatchOperation(alice, 'refresh-all'))).message, /and the key two/);
  assert.match(
    (await failure(submitBatchOperation(alice, 'reshare-all'))).message,
    /no rule covers this operation and the key /,
  );
  assert.deepEqual(epochsAt(alice), { one: 0, two: 0 });
  await submitBatchOperation(alice, 'refresh-all', { except: ['two'] });
  assert.deepEqual(epochsAt(alice), { one: 1, two: 0 });
});

test('approvers approve a batch once, and the audit log and the history link each key to those approvers', async () => {
  const free = { name: 'free', operation: 'refresh', key: 'one', approvals: 0 };
  const holders = await start({ policy: policyWith(free, TWO, CHANGES) });
  const [alice, bob] = [holders.at('alice'), holders.at('bob')];
  const done = submitBatchOperation(alice, 'refresh-all');
  const id = await waitingAt(bob);
  assert.deepEqual(epochsAt(alice), { one: 0, two: 0 });
  await Promise.all([done, approveAt(alice, bob)]);
  await atRest(holders);
  assert.deepEqual(epochsAt(bob), { one: 1, two: 1 });
  assert.deepEqual(await auditProblemsOf(holders.daemons, HOLDERS), []);

  const records = recordsAt(holders, 'charlie');
  const ends = new HistoryLineBuilder();
  const lines = records
    .flatMap((record) => ends.take(record) ?? [])
    .filter(({ lot: batchOperation }) => batchOperation === id);
  assert.deepEqual(
    lines
      .map(({ keyName, rule, people }) => `${keyName} ${rule} ${people?.map(({ person }) => person).sort()}`)
      .sort(),
    ['one free ann,bea', 'two two ann,bea'],
  );
  const faultsWith = (change: (record: AuditRecord) => AuditRecord): string => {
    const checker = new RecordedApprovals();
    return records.flatMap((record) => checker.problemOf(change(record)) ?? []).join('\n');
  };
  const ofKeys = (change: object) => (record: AuditRecord) =>
    'lot' in record ? { ...record, ...change } : record;
  assert.match(faultsWith(ofKeys({ lotProof: [] })), /which does not name it/);
  assert.match(faultsWith(ofKeys({ lot: 'ab'.repeat(32) })), /which is not approved, or has ended/);
  assert.match(faultsWith(ofKeys({ lot: undefined })), /without the approvals that its rule needs/);
});

for (const what of ['rejection', 'suspension', 'cancellation'])
  test(`a ${what} stops the remaining keys of a batch operation`, async () => {
    const holders = await start({ policy: policyWith(TWO, CHANGES) });
    const [alice, bob] = [holders.at('alice'), holders.at('bob')];
    let id = '';
    const states: string[] = [];
    const emit = (event: PartyEvent): void => {
      if (event.event === 'request') id = event.id;
      if (event.event !== 'lot-key') return;
      states.push(event.state);
      if (event.state !== 'done') return;
      if (what === 'suspension') alice.context.decisions.prohibitions.suspend('bea', true);
      else if (what === 'cancellation') alice.daemon.initiator.cancel(id);
      else alice.context.decisions.decide(id, decisionAt(alice, 'cleo', id, { decision: 'rejected' }));
    };
    const [{ code }] = await Promise.all([
      failure(submitBatchOperation(alice, 'refresh-all', {}, emit)),
      approveAt(alice, bob),
    ]);
    await atRest(holders);
    assert.equal(code, what === 'cancellation' ? 'INTERRUPTED' : 'REJECTED');
    assert.deepEqual(states, ['waiting', 'waiting', 'done', 'left']);
    assert.deepEqual(Object.values(epochsAt(alice)).sort(), [0, 1]);
    assert.deepEqual(await auditProblemsOf(holders.daemons, HOLDERS), []);
  });

test('the gate stops a request whose batch operation was rejected, even if nothing else has ended it', async () => {
  const holders = await start({ policy: policyWith(TWO, CHANGES) });
  const [alice, bob] = [holders.at('alice'), holders.at('bob')];
  const content = refresh.requestOf({ key: 'one' }, alice.context);
  const opening = openBatchOperation(alice, 'refresh-all', [content]);
  await approveAt(alice, bob);
  const { own, end } = await opening;
  const { id } = own.request;
  const request = await alice.daemon.validate(content);
  const part = { ...request, facts: { ...request.facts, lot: id } };
  const gate = (): AttemptGate =>
    new AttemptGate(alice.context, [part], {
      owners: [own],
      attempt: 1,
      isAgain: false,
      signal: new AbortController().signal,
    });
  await until(
    () => alice.context.decisions.ofApprovers.approvalsOf(id).length === 2,
    'both approvals at alice',
  );
  using admitted = gate();
  alice.context.decisions.decide(id, decisionAt(alice, 'cleo', id, { decision: 'rejected' }));
  const rejected = { message: 'cleo has rejected the request' };
  assert.throws(gate, rejected);
  await assert.rejects(admitted.pass(), rejected);
  await end();
});

test('if a peer disconnects, its key fails without waiting, and the next run processes the remaining keys', async () => {
  const { approval } = operator();
  const holders = await start({ approval });
  const alice = holders.at('alice');
  const bob = holders.at('bob');
  let isCut = false;
  holders.rule = (from, _to, frame) => {
    const isSecond = Object.values(epochsAt(alice)).includes(1) && alice.context.running.list().length > 0;
    if (isCut) return from === 'bob' && holders.at('bob') === bob ? [] : undefined;
    if (!isSecond || from !== 'bob' || frame.kind !== 'round' || frame.step !== 'agree on sharing')
      return undefined;
    isCut = true;
    setImmediate(() => void holders.daemons.restart('bob', { approval }));
    return [];
  };
  assert.equal((await failure(submitBatchOperation(alice, 'refresh-all'))).code, 'PEER_LEFT');
  await until(() => alice.context.isUp('bob'), 'bob is back');
  const { done, skipped } = await submitBatchOperation(alice, 'refresh-all');
  assert.deepEqual([done, skipped, epochsAt(alice)], [1, 1, { one: 1, two: 1 }]);
  assert.equal((await submitBatchOperation(alice, 'refresh-all')).done, 2);
});

test('a batch operation passes freezes to new holders, and other keys can sign while it processes one key', async () => {
  const free = ['reshare', 'sign'].map((name) => ({ name, operation: name, approvals: 0 }));
  const holders = await start({ policy: policyWith({ ...free[0] }, { ...free[1], kind: 'bytes' }, CHANGES) });
  const alice = holders.at('alice');
  const two = printId(alice.keystore.find('two')[0]!.keyId);
  giveFreeze(alice, freezeAt(alice, 'ann', two));
  const held: (() => void)[] = [];
  holders.rule = (from, to, frame) => {
    if (from !== 'dave' || frame.kind !== 'round') return undefined;
    held.push(() => holders.daemons.deliver(from, to, encodeFrame(frame)));
    return [];
  };
  const done = submitBatchOperation(alice, 'reshare-all', { add: ['dave'], except: ['one'] });
  await until(() => held.length > 0, 'the work on the key');
  await holders.assertSigns();
  holders.rule = () => undefined;
  for (const deliver of held) deliver();
  await done;
  assert.deepEqual([epochsAt(holders.at('dave')), isFrozen(holders.at('dave'), two)], [{ two: 1 }, true]);
});

test('the largest batch operation fits into one message, and each of its requests has an inclusion proof', () => {
  const content = REQUESTS['reshare-all'];
  const entries = Array.from({ length: MAX_BATCH_OPERATION_KEYS }, () => ({
    ...content.entries[0]!,
    id: randomBytes(32),
  }));
  const body = { content: { ...content, entries } };
  assert.deepEqual(decodeControl('request', encodeControl('request', body)).body, body);
  assert.throws(() =>
    encodeControl('request', { content: { ...content, entries: [...entries, entries[0]!] } }),
  );
  const tree = treeOf(entries);
  const hex = (place: number): string => Buffer.from(entries[place]!.id).toString('hex');
  assert.ok(entries.every((_, place) => isInBatchOperation(hex(place), tree.proofOf(place), tree.item)));
  assert.ok(!isInBatchOperation(hex(0), tree.proofOf(2), tree.item));
});

test('a batch operation that has begun does not return to waiting, because each key is evaluated separately', async () => {
  const holders = await start({ policy: policyWith(TWO, CHANGES) });
  const [alice, bob] = [holders.at('alice'), holders.at('bob')];
  let id = '';
  let isApproved: boolean | undefined;
  const emit = (event: PartyEvent): void => {
    if (event.event === 'request') id = event.id;
    if (event.event !== 'lot-key' || event.state !== 'done') return;
    bob.context.decisions.prohibitions.suspend('bea', true);
    isApproved = bob.daemon.participant.find(id)?.isApproved;
  };
  const [{ code }] = await Promise.all([
    failure(submitBatchOperation(alice, 'refresh-all', {}, emit)),
    approveAt(alice, bob),
  ]);
  assert.deepEqual([isApproved, code], [true, 'REJECTED']);
});
