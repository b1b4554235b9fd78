// Tests daemons that lose their connection during an operation, are stopped, time out, or cannot write their
// logs. Each request must end, none may be signed twice, and the key must be unlocked afterwards.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { fromHex } from '#src/core/bytes.js';
import { MpcError, type PartyName } from '#src/core/errors.js';
import { printId, type Sharing } from '#src/mpc/protocol/key-share.js';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import type { Approval } from '#src/signer/daemon/approvals/approval-request.js';
import {
  type ControlBody,
  type ControlMessage,
  decodeControl,
  encodeControl,
} from '#src/signer/daemon/control-messages.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  ask,
  assertAgreement,
  assertSigned,
  type Daemons,
  DaemonsWithKey,
  failure,
  hasPresignatures,
  hasRequests,
  nobody,
  recordsOf,
  refreshContent,
  runs,
  settled,
  signContent,
  type TestDaemon,
  undecided,
} from '../../../support/daemons/daemons.js';
import type { Intercept } from '../../../support/protocol/memory-network.js';
import { until } from '../../../support/until.js';

const PARTIES = ['alice', 'bob', 'charlie'];
const shared = new DaemonsWithKey(PARTIES, 2);
const three = new DaemonsWithKey(PARTIES, 3);
after(() => {
  for (const each of [shared, three]) each[Symbol.dispose]();
});

const never = new AbortController().signal;
const gone = () => new MpcError('INTERRUPTED', 'interrupted');

/** Whether `bytes` are a message in which a signer sends its partial signatures. */
function carriesPartialSignatures(bytes: Uint8Array): boolean {
  const frame = decodeFrame(bytes);
  return frame.kind === 'round' && frame.round === 'partial signature';
}

/** Whether `bytes` are a confirmation at the end of a refresh. */
function isConfirmation(bytes: Uint8Array): boolean {
  const frame = decodeFrame(bytes);
  return frame.kind === 'round' && frame.step === 'refresh' && frame.round === 'confirm';
}

function controlIn(bytes: Uint8Array): ControlMessage | undefined {
  const frame = decodeFrame(bytes);
  return frame.kind === 'control' ? decodeControl(frame.subject, frame.body) : undefined;
}

/**
 * Creates a faulty connection that drops the frames from `from` to `to` that match `isLost`, until `isMended`
 * is set.
 */
function lossy(from: PartyName, to: PartyName, isLost: (bytes: Uint8Array) => boolean) {
  const link: { isMended: boolean; hasLost: boolean; readonly intercept: Intercept } = {
    isMended: false,
    hasLost: false,
    intercept: (sender, receiver, bytes) => {
      if (link.isMended || sender !== from || receiver !== to || !isLost(bytes)) return undefined;
      link.hasLost = true;
      return [];
    },
  };
  return link;
}

async function eraseSetups(daemons: Daemons, { keyId }: Sharing, parties: readonly PartyName[]) {
  for (const self of parties) {
    using store = await daemons.homes.open(self);
    for (const { sharing, setups } of store.key(keyId)!.sharings)
      for (const { id } of setups) store.eraseSetup(keyId, sharing.shid, id);
  }
}

/** Asserts that no request is left open, that no daemon has failed, and that the audit logs agree. */
async function assertAtRest(daemons: Daemons): Promise<void> {
  const all = PARTIES.map((self) => daemons.at(self));
  const isAtRest = ({ daemon, context, audit }: TestDaemon): boolean =>
    daemon.initiator.list().length + daemon.participant.list().length + context.running.list().length === 0 &&
    audit.unfinished().size === 0;
  await until(() => all.every(isAtRest), 'the end of all requests');
  assert.deepEqual(
    all.flatMap(({ faults }) => faults),
    [],
  );
  await assertAgreement(daemons);
}

describe('a signature whose partial signature has been released', () => {
  for (const [what, happens] of [
    ['is not repeated by a signer that restarts', (daemons: Daemons) => daemons.restart('bob')],
    ['is not repeated after an outage', (daemons: Daemons) => daemons.separate('bob', 'alice')],
  ] as const)
    test(what, async () => {
      const link = lossy('bob', 'alice', carriesPartialSignatures);
      const { daemons, sharing } = await shared.make(link.intercept);
      await daemons.startAll();
      const asked = failure(ask(daemons, 'alice', sharing));
      const hasSigningRecord = (self: string) => recordsOf(daemons, self, 'signing').length > 0;
      // The audit record is written before the partial signature is sent. So also wait until the message has
      // been dropped.
      await until(
        () => link.hasLost && ['alice', 'bob'].every(hasSigningRecord),
        'both shares to be given out',
      );
      link.isMended = true;
      await happens(daemons);
      const { code, culprits } = await asked;
      assert.deepEqual({ code, culprits }, { code: 'PEER_LEFT', culprits: ['bob'] });
      for (const self of ['alice', 'bob']) assert.equal(recordsOf(daemons, self, 'signing').length, 1);
      await until(() => recordsOf(daemons, 'bob', 'undecided').length > 0, 'the end of the request at bob');
      assert.match(recordsOf(daemons, 'bob', 'undecided')[0]!, /"reason":".*alice may have the sig/);
      assertSigned(sharing, await ask(daemons, 'alice', sharing));
      await assertAtRest(daemons);
    });

  test('has an unknown outcome, and has not failed, if its caller then times out', async () => {
    const isAnswer = (bytes: Uint8Array): boolean => {
      const frame = decodeFrame(bytes);
      return frame.kind === 'round' && frame.step === 'sign' && frame.round === 'answer';
    };
    const { daemons, sharing } = await shared.make(lossy('bob', 'alice', isAnswer).intercept);
    await daemons.startAll();
    const user = new AbortController();
    const content = signContent(sharing, { receivers: ['bob'] });
    const asked = failure(daemons.at('alice').daemon.ask(content, nobody(user.signal)));
    await until(() => recordsOf(daemons, 'bob', 'done').length > 0, 'the signature at bob');
    user.abort(new MpcError('TIMEOUT', 'the request was not done in time'));
    const { code, message } = await asked;
    assert.equal(code, 'UNDECIDED', message);
    assert.equal(recordsOf(daemons, 'alice', 'undecided').length, 1);
    assert.equal(recordsOf(daemons, 'alice', 'failed').length, 0);
    await assertAtRest(daemons);
  });

  test('requires an audit record: if that fails, nothing is sent and the daemon exits', async () => {
    const sent: PartyName[] = [];
    const { daemons, sharing } = await shared.make((from, _to, bytes) => {
      if (carriesPartialSignatures(bytes)) sent.push(from);
      return undefined;
    });
    await daemons.startAll();
    const { audit, faults } = daemons.at('bob');
    const sync = audit.syncInBackground.bind(audit);
    const full = new MpcError('FILE', '/home/bob/audit.log: no space left');
    audit.syncInBackground = async () => {
      if (audit.newest.at(-1)?.event === 'signing') throw full;
      await sync();
    };
    const { code, message } = await failure(ask(daemons, 'alice', sharing));
    assert.equal(code, 'PEER_ABORTED');
    assert.doesNotMatch(message, /home/);
    assert.deepEqual(faults, [full]);
    assert.deepEqual(
      sent.filter((from) => from === 'bob'),
      [],
    );
    await daemons.restart('bob');
    assert.deepEqual(recordsOf(daemons, 'bob', 'signing'), []);
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    assert.ok(sent.includes('bob'));
  });
});

describe('a refresh', () => {
  test('that only some parties see finish leaves a usable key', async () => {
    const link = lossy('charlie', 'alice', isConfirmation);
    const { daemons, sharing } = await shared.make(link.intercept);
    await daemons.startAll();
    const asked = failure(daemons.at('alice').daemon.ask(refreshContent(sharing), nobody()));
    const { events } = daemons.at('bob');
    await until(() => events.some(({ event }) => event === 'request-ended'), 'the end at bob');
    link.isMended = true;
    await daemons.restart('charlie');
    await asked;
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    await assertAtRest(daemons);
  });

  test('that is done at its initiator and then fails at a participant also ends at that participant', async () => {
    const link = lossy('charlie', 'bob', isConfirmation);
    const { daemons, sharing } = await shared.make(link.intercept);
    await daemons.startAll();
    await daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());
    const bob = daemons.at('bob');
    await settled();
    assert.equal(bob.daemon.participant.list().length, 1);
    link.isMended = true;
    await daemons.restart('charlie');
    await hasRequests(bob, 0);
    assertSigned(sharing, await ask(daemons, 'bob', sharing));
    await assertAtRest(daemons);
  });

  test('does not block the key while a lost peer has to approve it again', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const alice = daemons.at('alice');
    const caller = new AbortController();
    const asked = failure(alice.daemon.ask(refreshContent(sharing), nobody(caller.signal)));
    await runs(alice);
    await daemons.restart('charlie', { approval: undecided });
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    caller.abort(gone());
    assert.equal((await asked).code, 'INTERRUPTED');
    await assertAtRest(daemons);
  });

  test('that is waiting for the key does not reserve it until a restarted peer has approved again', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const { daemon, context } = daemons.at('alice');
    const lock = context.locks.of(printId(sharing.keyId));
    await lock.reserve('another request', 'charlie', never);
    const asked = daemon.ask(refreshContent(sharing), nobody());
    await until(() => daemon.initiator.list()[0]?.waitingFor.length === 0, 'all approvals');
    let approve = () => {};
    const late: Approval = async () => {
      await new Promise<void>((resolve) => {
        approve = resolve;
      });
      return { decision: 'approved', by: 'user' };
    };
    await daemons.restart('charlie', { approval: late });
    await hasRequests(daemons.at('charlie'), 1);
    lock.release('another request');
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    approve();
    assert.equal((await asked).sharing?.epoch, 1);
    await assertAtRest(daemons);
  });

  test('that finds the key reserved at a peer tries again', async () => {
    let isBusy = false;
    const { daemons, sharing } = await shared.make((from, _to, bytes) => {
      const message = controlIn(bytes);
      if (from === 'bob' && message?.subject === 'reserved' && message.body.answer === 'busy') isBusy = true;
      return undefined;
    });
    await daemons.startAll();
    const lock = daemons.at('bob').context.locks.of(printId(sharing.keyId));
    await lock.reserve('another request', 'charlie', never);
    const asked = daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());
    await until(() => isBusy, 'bob to refuse the reservation');
    lock.release('another request');
    assert.equal((await asked).sharing?.epoch, 1);
    await assertAtRest(daemons);
  });

  test('times out if a peer does not unlock the key, names that peer, and frees the key', async () => {
    const { daemons, sharing } = await shared.make((from, _to, bytes) =>
      from === 'charlie' && controlIn(bytes)?.subject === 'reserved' ? [] : undefined,
    );
    const clock = new TestClock();
    await daemons.startAll({ clock, requestTimeoutMillis: 3_600_000 });
    const { daemon, context } = daemons.at('alice');
    const asked = failure(daemon.ask(refreshContent(sharing), nobody()));
    await until(() => context.locks.list().length > 0, 'the reservation');
    await settled();
    clock.pass(180_000);
    const { code, culprits } = await asked;
    assert.deepEqual([code, culprits], ['TIMEOUT', ['charlie']]);
    // The failed request delays the next one briefly, so advance the clock.
    await settled();
    clock.pass(100);
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    await assertAtRest(daemons);
  });

  test('continues if its request expires while it is running', async () => {
    const { daemons, sharing } = await shared.make();
    const clock = new TestClock();
    await daemons.startAll({ clock, requestTimeoutMillis: 60_000 });
    const asked = daemons.at('alice').daemon.ask(refreshContent(sharing), nobody());
    await Promise.all(PARTIES.map((self) => runs(daemons.at(self))));
    clock.pass(60_000);
    assert.equal((await asked).sharing?.epoch, 1);
    await assertAtRest(daemons);
  });
});

describe('concurrent operations', () => {
  test('let a third party sign while two others create a pairwise setup', async () => {
    const { daemons, sharing } = await shared.make();
    await eraseSetups(daemons, sharing, ['alice']);
    await daemons.startAll();
    let isOver = false;
    const first = ask(daemons, 'alice', sharing).finally(() => {
      isOver = true;
    });
    do assertSigned(sharing, await ask(daemons, 'charlie', sharing, { quorum: ['bob', 'charlie'] }));
    while (!isOver);
    assertSigned(sharing, await first);
    await assertAtRest(daemons);
  });

  test('that each need the key exclusively, with different peers, run one after the other', async () => {
    const { daemons, sharing } = await shared.make();
    await eraseSetups(daemons, sharing, PARTIES);
    await daemons.startAll();
    const quorums = [
      ['alice', 'bob'],
      ['bob', 'charlie'],
      ['alice', 'charlie'],
    ];
    const all = quorums.map((quorum, i) => ask(daemons, quorum[i % 2]!, sharing, { quorum }));
    for (const one of await Promise.all(all)) assertSigned(sharing, one);
    await assertAtRest(daemons);
  });

  // charlie fails immediately, because he has lost his part of the presignature. bob is then still in the
  // first attempt.
  for (const [how, together] of [
    ['', false],
    [', and its control messages arrive together with its frames', true],
  ] as const)
    test(`are retried while a party is still in the first attempt${how}`, async () => {
      const late: Uint8Array[] = [];
      let isLate = false;
      const { daemons, sharing } = await three.make((from, to, bytes) => {
        if (!isLate || from !== 'alice' || to !== 'bob') return undefined;
        late.push(bytes);
        return [];
      });
      const delivering = setInterval(() => daemons.deliver('alice', 'bob', ...late.splice(0)), 10);
      try {
        await daemons.startAll({ presignatures: 1 });
        assertSigned(sharing, await ask(daemons, 'alice', sharing, { quorum: PARTIES }));
        isLate = together;
        await hasPresignatures(daemons.at('alice'), { keyId: sharing.keyId, quorum: PARTIES }, 1);
        daemons.at('charlie').context.pool.dropPeer('alice');
        assertSigned(sharing, await ask(daemons, 'alice', sharing, { quorum: PARTIES }));
        await assertAtRest(daemons);
      } finally {
        clearInterval(delivering);
      }
    });
});

describe('presignatures', () => {
  test('are still created for other keys when that fails for one key', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll({ presignatures: 1 });
    const alice = daemons.at('alice');
    const { pool } = alice.context;
    const quorum = ['alice', 'bob'];
    const unknown = { keyId: new Uint8Array(16), quorum };
    const known = { keyId: sharing.keyId, quorum };
    for (const kind of [unknown, known]) pool.want(kind);
    alice.daemon.linkUp('bob');
    await hasPresignatures(alice, known, 1);
    assert.equal(pool.level(unknown), 0);
  });

  test('that are created while a request waits for approval are used for that request', async () => {
    const named: boolean[] = [];
    const { daemons, sharing } = await shared.make((_from, _to, bytes) => {
      const message = controlIn(bytes);
      if (message?.subject === 'begin') named.push(message.body.presignatures.length > 0);
      return undefined;
    });
    const approvals: (() => void)[] = [];
    const byHand: Approval = async (...request) => {
      await new Promise<void>((resolve) => approvals.push(resolve));
      return always(...request);
    };
    const alice = await daemons.start('alice', { presignatures: 1 });
    await daemons.start('bob', { approval: byHand });
    const asked = ask(daemons, 'alice', sharing);
    await until(() => approvals.length === 1, 'the request at bob');
    alice.daemon.linkUp('bob');
    await hasPresignatures(alice, { keyId: sharing.keyId, quorum: ['alice', 'bob'] }, 1);
    approvals[0]!();
    assertSigned(sharing, await asked);
    assert.deepEqual(named, [true]);
    await assertAgreement(daemons);
  });
});

describe('a stopping daemon', () => {
  test('ends requests that have not begun, and accepts no new ones', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const [alice, bob] = [daemons.at('alice'), daemons.at('bob')];
    using _signing = await bob.context.locks.of(printId(sharing.keyId)).share(never);
    const asked = failure(alice.daemon.ask(refreshContent(sharing), nobody()));
    await settled();
    alice.daemon.stop();
    await alice.daemon.settled(AbortSignal.timeout(60_000));
    assert.equal((await asked).code, 'INTERRUPTED');
    assert.equal((await failure(ask(daemons, 'alice', sharing))).code, 'INTERRUPTED');
    const caller = new AbortController();
    const late = failure(ask(daemons, 'bob', sharing, { signal: caller.signal }));
    await settled();
    assert.deepEqual(alice.daemon.participant.list(), []);
    assert.equal(alice.audit.unfinished().size, 0);
    caller.abort(gone());
    await late;
  });

  test('ends a request that it is still decoding', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const { daemon } = daemons.at('alice');
    const asked = failure(ask(daemons, 'alice', sharing));
    daemon.stop();
    assert.equal((await asked).code, 'INTERRUPTED');
    assert.deepEqual(recordsOf(daemons, 'alice', 'requested'), []);
  });
});

test('a killed daemon aborts its pending decisions, and records those requests as failed at the next start', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  let deciding: AbortSignal | undefined;
  const approval: Approval = (request, signal) => {
    deciding = signal;
    return undecided(request, signal);
  };
  const bob = await daemons.start('bob', { approval });
  const caller = new AbortController();
  const asked = failure(ask(daemons, 'alice', sharing, { signal: caller.signal }));
  await until(() => deciding !== undefined, 'the request at bob');
  // Wait until the request is in the audit log on disk.
  await settled();
  daemons.kill('bob');
  assert.equal(deciding?.aborted, true);
  await settled();
  assert.deepEqual(bob.faults, []);
  await daemons.start('bob', { approval: undecided });
  assert.match(recordsOf(daemons, 'bob', 'failed').at(-1)!, /INTERRUPTED/);
  caller.abort(gone());
  await asked;
  await assertAgreement(daemons);
});

test('a long reason for a refusal is truncated before it reaches the initiator', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  const reason = 'x'.repeat(1000);
  await daemons.start('bob', { approval: async () => ({ decision: 'rejected', by: 'command', reason }) });
  const { message } = await failure(daemons.at('alice').daemon.ask(signContent(sharing), nobody()));
  assert.match(message, /^bob refused the request: x{290}/);
  assert.ok(message.length < 400);
});

test('a party that has already signed a request does not count as having rejected it', async (context) => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  const bob = await daemons.start('bob');
  const content = signContent(sharing);
  await daemons.at('alice').daemon.ask(content, nobody());
  await hasRequests(bob, 0);
  const { mock: posted } = context.mock.method(bob.context, 'post');
  // Send the request again, as an initiator does after it has lost this party.
  await bob.daemon.receive('alice', 'request', encodeControl('request', { content }));
  const [to, subject, said] = posted.calls.at(-1)!.arguments;
  assert.deepEqual([to, subject, (said as ControlBody<'withdrawn'>).end], ['alice', 'withdrawn', 'done']);

  await daemons.restart('bob', { approval: undecided });
  const asked = failure(daemons.at('alice').daemon.ask(signContent(sharing), nobody()));
  await hasRequests(daemons.at('bob'), 1);
  const [open] = daemons.at('alice').daemon.initiator.list();
  const id = fromHex(open!.request.id)!;
  daemons.at('bob').context.post('alice', 'withdrawn', { id, end: 'signing', reason: 'it had begun' });
  assert.equal((await asked).code, 'PEER_LEFT');
});
