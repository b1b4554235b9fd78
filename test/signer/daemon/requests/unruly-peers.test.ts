// Tests control messages that an honest daemon would never send, or not at that time. They must not crash a
// daemon, repeat an operation, block a key permanently, or fill the audit log.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { fromHex, randomBytes, toHex } from '#src/core/bytes.js';
import { type Clock, systemClock } from '#src/core/clock.js';
import { ERROR_CODES, type PartyName } from '#src/core/errors.js';
import { printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { Presignature } from '#src/mpc/protocol/presign.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Status } from '#src/signer/api/schemas.js';
import { ManualApprovals } from '#src/signer/daemon/approvals/manual-approvals.js';
import {
  type ControlBody,
  type ControlSubject,
  encodeControl,
  fitsQuota,
  MAX_OPEN,
} from '#src/signer/daemon/control-messages.js';
import type { PeerRequest } from '#src/signer/daemon/requests/peer-request.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { PresignatureTarget, RunContext } from '#src/signer/party/operation.js';
import { type SignRequest, sign } from '#src/signer/party/operations/sign.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { newNonce } from '#src/signer/party/request-fields.js';
import { makePresignatures } from '#src/signer/party/signing/presign.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  ask,
  assertAgreement,
  assertSigned,
  DaemonsWithKey,
  hasRequests,
  nobody,
  recordsOf,
  refreshContent,
  settled,
  shareFacts,
  signContent,
  type TestDaemon,
  undecided,
} from '../../../support/daemons/daemons.js';
import { handleLine } from '../../../support/daemons/params.js';
import { garbled, type Intercept } from '../../../support/protocol/memory-network.js';
import { itemOf } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

const never = new AbortController().signal;

/** Runs the event loop until all work that does not wait for a timer is done. */
async function ticks(): Promise<void> {
  for (let i = 0; i < 20; i += 1) await new Promise(setImmediate);
}

const idOf = (from: PartyName, content: OperationRequest): Uint8Array =>
  fromHex(describeRequest(from, content).id)!;

/** Delivers a control message from `from` to the daemon. */
function receive<S extends ControlSubject>(
  { daemon }: TestDaemon,
  from: PartyName,
  subject: S,
  body: ControlBody<S>,
) {
  void daemon.receive(from, subject, encodeControl(subject, body));
}

/** Starts all daemons, with a request from alice that bob has approved. */
async function approved(
  contentOf: (sharing: Sharing) => OperationRequest = signContent,
  clock?: Clock,
  requestTimeoutMillis = 60_000,
) {
  const { daemons, sharing } = await shared.make();
  await daemons.startAll({ clock, requestTimeoutMillis });
  const bob = daemons.at('bob');
  const content = contentOf(sharing);
  const id = idOf('alice', content);
  receive(bob, 'alice', 'request', { content });
  await ticks();
  assert.equal(bob.daemon.participant.list()[0]?.isApproved, true);
  const begin = (attempt: number, exclusive = false) =>
    receive(bob, 'alice', 'begin', { requests: [{ id, attempt }], exclusive, presignatures: [] });
  return { daemons, sharing, bob, content, id, begin };
}

/** Asserts that no request is left open, and that the daemon has not failed. */
async function assertOver({ daemon, context, faults, audit }: TestDaemon): Promise<void> {
  await ticks();
  assert.deepEqual(context.running.list(), []);
  assert.deepEqual(daemon.participant.list(), []);
  assert.equal(audit.unfinished().size, 0);
  assert.deepEqual(faults, []);
}

describe('requests', () => {
  test('whose quorum names a party twice are dropped', async () => {
    const { daemons, sharing } = await shared.make();
    const bob = await daemons.start('bob');
    const { n } = bob.context.audit.head;
    // `encodeControl` refuses such a quorum, so patch the encoded bytes.
    const encoded = encodeControl('request', { content: signContent(sharing) });
    const quorum = Buffer.from('\x82ealicecbob', 'latin1');
    const at = Buffer.from(encoded).indexOf(quorum);
    assert.ok(at > 0);
    const twice = Buffer.from('\x82ealiceealice', 'latin1');
    const parts = [encoded.subarray(0, at), twice, encoded.subarray(at + quorum.length)];
    void bob.daemon.receive('alice', 'request', Buffer.concat(parts));
    await assertOver(bob);
    assert.equal(bob.context.audit.head.n, n);
  });

  test('with a message that cannot be decoded, or of a type that the key does not sign, are refused', async () => {
    const { daemons, sharing } = await shared.make();
    const bob = await daemons.start('bob');
    const { store } = bob.context;
    store.changeAttributes(sharing.keyId, { ...store.key(sharing.keyId)!.terms, kinds: ['text'] });
    const message = Buffer.of(0xff);
    for (const kind of ['text', 'bytes'] as const)
      receive(bob, 'alice', 'request', {
        content: signContent(sharing, { items: [{ kind, message, path: [] }] }),
      });
    await until(() => recordsOf(daemons, 'bob', 'decided').length === 2, 'bob has decided');
    const reasons = recordsOf(daemons, 'bob', 'decided').map((line) => {
      const { decision, reason } = JSON.parse(line);
      assert.equal(decision, 'rejected');
      return reason;
    });
    const { meaning } = ERROR_CODES.CONTENT;
    assert.deepEqual(reasons.sort(), [meaning, 'the key signs text at bob, not bytes']);
    await assertOver(bob);
  });

  test('that have already been signed are refused without an audit record', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const content = signContent(sharing);
    await daemons.at('alice').daemon.ask(content, nobody());
    const bob = daemons.at('bob');
    await hasRequests(bob, 0);
    const { n } = bob.context.audit.head;
    for (let again = 0; again < 3; again += 1) receive(bob, 'alice', 'request', { content });
    await assertOver(bob);
    assert.equal(bob.context.audit.head.n, n);
    await assertAgreement(daemons);
  });

  test('that arrive in a flood are throttled before they fill the audit log', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const bob = daemons.at('bob');
    const { n } = bob.context.audit.head;
    for (let i = 0; i < 2000; i += 1)
      receive(bob, 'alice', 'request', { content: signContent(sharing, { key: randomBytes(16) }) });
    await ticks();
    const records = bob.context.audit.head.n - n;
    assert.ok(records < 2 * 300, `${records} records`);
    // Requests from other parties are still signed.
    assertSigned(sharing, await ask(daemons, 'charlie', sharing, { quorum: ['bob', 'charlie'] }));
    assert.deepEqual(bob.faults, []);
  });

  test('from one peer are decoded one at a time, and do not delay those of other peers', async () => {
    const { daemons, sharing } = await shared.make();
    const approved: string[] = [];
    const bob = await daemons.start('bob', {
      approval: (request, signal) => {
        approved.push(`${request.from} ${request.messages.length}`);
        return always(request, signal);
      },
    });
    const ask = (from: PartyName, count: number) => {
      const items = Array.from({ length: count }, () => itemOf(randomBytes(20)));
      const quorum = from === 'alice' ? ['alice', 'bob'] : ['bob', from];
      receive(bob, from, 'request', { content: signContent(sharing, { quorum, receivers: [from], items }) });
    };
    ask('alice', 9);
    ask('alice', 1);
    ask('charlie', 2);
    await until(() => approved.length === 3, 'all approvals');
    assert.deepEqual(approved, ['charlie 2', 'alice 9', 'alice 1']);
  });

  test('that are sent again while this daemon is stopping are ignored', async () => {
    const { bob, content, id, begin, daemons } = await approved();
    begin(1);
    await ticks();
    assert.equal(bob.context.running.list().length, 1);
    const { n } = bob.context.audit.head;
    receive(bob, 'alice', 'end', { id, state: 'cancelled', code: 'INTERRUPTED', reason: '' });
    receive(bob, 'alice', 'request', { content });
    bob.daemon.stop();
    await bob.daemon.settled(AbortSignal.timeout(60_000));
    await assertOver(bob);
    assert.equal(bob.context.audit.head.n, n + 1);
    assert.equal(recordsOf(daemons, 'bob', 'failed').length, 1);
  });
});

describe('an approved request', () => {
  test('does not begin again after its initiator has ended it as done', async () => {
    const { bob, id, begin, daemons } = await approved();
    begin(1);
    await ticks();
    receive(bob, 'alice', 'end', { id, state: 'done', code: '', reason: '' });
    assert.equal(bob.context.running.list().length, 1);
    begin(2);
    await assertOver(bob);
    begin(3);
    await assertOver(bob);
    assert.equal(recordsOf(daemons, 'bob', 'failed').length, 1);
    await assertAgreement(daemons);
  });

  test('does not begin again after it has expired', async () => {
    const clock = new TestClock();
    const { bob, id, begin, sharing } = await approved(signContent, clock);
    receive(bob, 'alice', 'reserve', { id, turn: 1, on: true });
    begin(1, true);
    await ticks();
    clock.pass(60_000);
    await ticks();
    assert.equal(bob.context.running.list().length, 1);
    begin(2);
    await assertOver(bob);
    (await bob.context.locks.of(printId(sharing.keyId)).share(never))[Symbol.dispose]();
  });

  for (const how of ['reserves it again and again', 'begins alone on it and never joins'] as const)
    test(`blocks its key for at most three minutes when its initiator ${how}`, async (context) => {
      const clock = new TestClock();
      const { bob, id, sharing, begin } = await approved(signContent, clock, 3_600_000);
      const reserve = (turn: number, on = true) => receive(bob, 'alice', 'reserve', { id, turn, on });
      reserve(1);
      await ticks();
      if (how === 'begins alone on it and never joins') {
        begin(1, true);
        await ticks();
        reserve(1, false);
      }
      let isFree = false;
      const own = bob.context.locks
        .of(printId(sharing.keyId))
        .share(never)
        .then((lock) => {
          isFree = true;
          lock[Symbol.dispose]();
        });
      for (const turn of [2, 3, 4]) {
        clock.pass(59_999);
        await ticks();
        if (how === 'reserves it again and again') reserve(turn);
        await ticks();
        assert.equal(isFree, false);
      }
      clock.pass(3);
      await own;
      const { mock: posted } = context.mock.method(bob.context, 'post');
      reserve(5);
      await until(() => posted.callCount() > 0, 'an answer of bob');
      assert.equal((posted.calls[0]!.arguments[2] as ControlBody<'reserved'>).answer, 'busy');
    });

  /** Rejects a request as bob's operator. */
  const reject = (bob: TestDaemon, id: Uint8Array) => {
    const approvals = new ManualApprovals();
    const command = { ...bob, approvals, status: async () => ({}) as Status };
    const params = { do: 'reject', id: toHex(id), reason: 'a mistake' };
    return handleLine(command, params, nobody());
  };

  for (const state of ['before it begins', 'while it runs'])
    test(`can be rejected ${state}`, async (context) => {
      const { daemons, bob, id, begin } = await approved();
      const { mock: posted } = context.mock.method(bob.context, 'post');
      if (state === 'while it runs') begin(1);
      await ticks();
      await reject(bob, id);
      await until(() => bob.daemon.participant.list().length === 0, 'the end of the request');
      assert.deepEqual(posted.calls[0]!.arguments.slice(0, 2), ['alice', 'answer']);
      assert.match(
        recordsOf(daemons, 'bob', 'failed')[0]!,
        /the approval of the request was taken back here: a mistake/,
      );
      begin(2);
      await assertOver(bob);
    });

  test('cannot be rejected after the partial signature has been released', async (context) => {
    const { bob, id, sharing, begin } = await approved();
    const ending = new AbortController();
    context.mock.method(sign, 'run', async (run: RunContext, request: SignRequest) => {
      await run.gate(shareFacts(sharing, request));
      await new Promise((resolve) => ending.signal.addEventListener('abort', resolve));
      return { sharing };
    });
    begin(1);
    await until(() => bob.context.audit.begun('alice').has(toHex(id)), 'the signing');
    await assert.rejects(reject(bob, id), { code: 'USAGE', message: /^the rejection is too late/ });
    ending.abort();
    await until(() => bob.daemon.participant.list().length === 0, 'the end of the request');
    await assertOver(bob);
  });

  test('does not begin after its expiry, even if the machine was suspended and the timer has not fired', async (context) => {
    const clock = new TestClock();
    const { bob, begin } = await approved(signContent, clock);
    const [{ until: end }] = bob.daemon.participant.list() as [PeerRequest];
    assert.deepEqual(end, new Date(clock.now().getTime() + 60_000));
    context.mock.method(clock, 'now', () => end);
    begin(1);
    await ticks();
    assert.deepEqual(bob.context.running.list(), []);
  });

  test('for a refresh does not begin without exclusive use of the key', async () => {
    const { bob, begin } = await approved(refreshContent);
    begin(1);
    await ticks();
    assert.deepEqual(bob.context.running.list(), []);
    assert.deepEqual(bob.faults, []);
  });
});

test('presignatures that are created under the id of a request do not block that request', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  let approve = () => {};
  const bob = await daemons.start('bob', {
    approval: async (...request) => {
      await new Promise<void>((resolve) => {
        approve = resolve;
      });
      return always(...request);
    },
  });
  const content = signContent(sharing);
  const id = idOf('alice', content);
  const asked = daemons.at('alice').daemon.ask(content, nobody());
  await hasRequests(bob, 1);
  const quorum = ['alice', 'bob'];
  bob.context.post('alice', 'presign', { id, key: sharing.keyId, quorum, count: 1 });
  const { keyId } = sharing;
  const { presignatures } = await bob.context.during(sharing, never, (session) => {
    const context = {
      keys: bob.context.keys,
      backups: bob.context.backups,
      session: { ...session, progress: () => {} },
      name: `presign ${describeRequest('alice', content).id}`,
      emit: () => {},
      clock: systemClock,
      shared: true,
    };
    return makePresignatures(context, { keyId, quorum }, 1);
  });
  for (const each of presignatures) each[Symbol.dispose]();
  approve();
  assertSigned(sharing, { ...(await asked), message: content.items[0]!.message });
  assert.deepEqual([...daemons.at('alice').faults, ...bob.faults], []);
});

/** Creates bob's part of a presignature that alice owns. */
function partOf({ curve, keyId, shid }: Sharing, of: Partial<PresignatureTarget> = {}): Presignature {
  const binding = { keyId, quorum: ['alice', 'bob'], shid, sid: randomBytes(32), ...of };
  return new Presignature(curve, binding, curve.G, { phi: 1n, u: 2n, v: 3n });
}

// A signature that was approved for one key and quorum must never be created with another key or quorum.
test('refuses and wipes a presignature that belongs to another key or quorum than the approved one', async (context) => {
  const others = [
    { keyId: randomBytes(16) },
    { quorum: ['bob', 'charlie'] },
    { quorum: ['alice', 'bob', 'charlie'] },
  ];
  for (const other of others) {
    const { daemons, sharing, bob, id } = await approved();
    const held = partOf(sharing, other);
    const { sid } = held.binding;
    bob.context.pool.hold('alice', [held]);
    const { mock: posted } = context.mock.method(bob.context, 'post');
    receive(bob, 'alice', 'begin', {
      requests: [{ id, attempt: 1 }],
      exclusive: false,
      presignatures: [sid],
    });
    await until(() => posted.callCount() > 0, 'an answer of bob');
    const [to, subject, body] = posted.calls[0]!.arguments;
    assert.deepEqual([to, subject], ['alice', 'failed']);
    assert.match((body as ControlBody<'failed'>).reason, /^a presignature is of another key or quorum$/);
    assert.throws(() => held.reserve(), { code: 'BUG' });
    assert.equal(bob.context.pool.heldFor('alice'), 0);
    assert.deepEqual(recordsOf(daemons, 'bob', 'signing'), []);
    assert.deepEqual(bob.faults, []);
  }
});

test('refuses and wipes presignatures if their number differs from the number of approved signatures', async (context) => {
  const { sharing, bob, id } = await approved();
  const held = [partOf(sharing), partOf(sharing)];
  bob.context.pool.hold('alice', held);
  const { mock: posted } = context.mock.method(bob.context, 'post');
  const presignatures = held.map(({ binding }) => binding.sid);
  receive(bob, 'alice', 'begin', { requests: [{ id, attempt: 1 }], exclusive: false, presignatures });
  await until(() => posted.callCount() > 0, 'an answer of bob');
  const { reason } = posted.calls[0]!.arguments[2] as ControlBody<'failed'>;
  assert.equal(reason, 'every signature needs one presignature');
  for (const each of held) assert.throws(() => each.reserve(), { code: 'BUG' });
});

test('a peer can have at most four batches of presignatures running and four more waiting', async (context) => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob');
  const { mock: posted } = context.mock.method(bob.context, 'post');
  const ids = Array.from({ length: 9 }, () => randomBytes(32));
  for (const id of ids)
    receive(bob, 'alice', 'presign', { id, key: sharing.keyId, quorum: ['alice', 'bob'], count: 1 });
  await ticks();
  const failed = () => posted.calls.map(({ arguments: [, , body] }) => (body as ControlBody<'failed'>).id);
  assert.deepEqual(failed(), [ids[8]]);
  // The next batch begins as soon as any running batch has ended.
  const running = () => bob.context.running.list().map(({ id }) => fromHex(id));
  assert.deepEqual(running(), ids.slice(0, 4));
  receive(bob, 'alice', 'failed', { id: ids[2]!, attempt: 0, code: 'X', reason: '' });
  await until(() => failed().length === 2, 'the end of the third');
  await ticks();
  assert.deepEqual(running(), [ids[0], ids[1], ids[3], ids[4]]);
});

test('wipes a presignature that is named for a request which cannot begin', async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob');
  const held = partOf(sharing);
  bob.context.pool.hold('alice', [held]);
  const { sid } = held.binding;
  receive(bob, 'alice', 'begin', {
    requests: [{ id: randomBytes(32), attempt: 1 }],
    exclusive: false,
    presignatures: [sid],
  });
  await ticks();
  assert.equal(bob.context.pool.heldFor('alice'), 0);
  assert.throws(() => held.reserve(), { code: 'BUG' });
});

test('a peer whose requests are all rejected cannot fill the log', async () => {
  const { daemons, sharing } = await shared.make();
  const clock = new TestClock();
  const bob = await daemons.start('bob', {
    clock,
    approval: async () => ({ decision: 'rejected', by: 'rule' }),
  });
  for (let second = 0; second < 1800; second += 1) {
    while (bob.daemon.participant.list().length < 3)
      receive(bob, 'alice', 'request', {
        content: signContent(sharing, { nonce: newNonce({ clock, random: randomBytes }) }),
      });
    clock.pass(1000);
    await ticks();
  }
  const count = recordsOf(daemons, 'bob', 'requested').length;
  assert.ok(count > 100 && count < 500, `${count} requests in half an hour`);
});

test("limits the number and total size of a peer's open requests", async () => {
  const { daemons, sharing } = await shared.make();
  const bob = await daemons.start('bob', { approval: undecided });
  for (let i = 0; i < 50; i += 1)
    receive(bob, 'alice', 'request', {
      content: signContent(sharing, { items: [itemOf(randomBytes(512 * 1024))] }),
    });
  await settled();
  assert.equal(bob.daemon.participant.list().length, 31);
  receive(bob, 'charlie', 'request', {
    content: signContent(sharing, { quorum: ['bob', 'charlie'], receivers: ['charlie'] }),
  });
  await settled();
  assert.equal(bob.daemon.participant.list().length, 32);
  assert.deepEqual(bob.faults, []);
  // The refused requests are not written to the audit log.
  await until(() => recordsOf(daemons, 'bob', 'requested').length === 32, 'the records');
  // The number of requests is limited as well as their size.
  assert.deepEqual(
    [MAX_OPEN - 1, MAX_OPEN].map((count) => fitsQuota({ count, bytes: 0 }, 1)),
    [true, false],
  );
});

for (const what of ['a request', 'presignatures'] as const)
  test(`a peer that cheats in ${what} of its own is reported to this party's operator, with a hint`, async () => {
    const intercept: Intercept = (from, _to, bytes) => {
      const frame = decodeFrame(bytes);
      if (from !== 'alice' || frame.kind !== 'round' || frame.step !== 'presign') return undefined;
      if (frame.operation.startsWith('presign') !== (what === 'presignatures')) return undefined;
      // This corrupts the last byte of the frame, which belongs to one of the column sums of the oblivious
      // transfer.
      return [garbled(frame)];
    };
    const { daemons, sharing } = await shared.make(intercept);
    const warnings: string[] = [];
    await daemons.start('bob', { warned: (reason) => warnings.push(reason) });
    await daemons.start('alice', { presignatures: what === 'presignatures' ? 1 : 0 });
    void ask(daemons, 'alice', sharing).catch(() => {});
    await until(() => warnings.length > 0, 'a warning at bob');
    assert.match(
      warnings[0]!,
      /^alice broke the protocol: .* invalidates the pairwise setup: find out what happened/,
    );
    assert.deepEqual(daemons.at('bob').faults, []);
  });

test('undecodable control messages are dropped, and logged', async () => {
  const { daemons } = await shared.make();
  const told: string[] = [];
  const { daemon, faults } = await daemons.start('bob', { warned: (reason) => told.push(reason) });
  await daemon.receive('alice', 'request', randomBytes(20));
  await daemon.receive('alice', 'love', new Uint8Array());
  assert.equal(told.length, 2);
  assert.equal(told[1], 'a control message of an unknown subject');
  assert.deepEqual(faults, []);
});
