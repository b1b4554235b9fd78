// Tests requests between in-memory daemons. One daemon requests signatures, refreshes and new keys, and the
// others approve or reject them. OpenSSL verifies every signature, and the audit logs must agree.
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { after, describe, test } from 'node:test';
import { fromHex, randomBytes, toHex } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import type { ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import { type ControlBody, type ControlSubject, encodeControl } from '#src/signer/daemon/control-messages.js';
import type { PeerRequest } from '#src/signer/daemon/requests/peer-request.js';
import { describeRequest } from '#src/signer/daemon/validate-request.js';
import type { DecodedItem } from '#src/signer/party/operation.js';
import type { OperationRequest } from '#src/signer/party/operations/table.js';
import { TestClock } from '../../../support/daemons/clock.js';
import {
  always,
  ask,
  assertAgreement,
  assertSigned,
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
  undecided,
} from '../../../support/daemons/daemons.js';
import { itemOf } from '../../../support/storage/stores.js';
import { until } from '../../../support/until.js';

const shared = new DaemonsWithKey(['alice', 'bob', 'charlie'], 2);
after(() => shared[Symbol.dispose]());

describe('signatures', () => {
  test('are created sequentially, and concurrently for several initiators', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    assertSigned(sharing, await ask(daemons, 'bob', sharing));
    const quorums = [
      ['alice', 'bob'],
      ['alice', 'charlie'],
      ['bob', 'charlie'],
    ];
    const many = Array.from({ length: 12 }, (_, i) => {
      const quorum = quorums[i % 3]!;
      return ask(daemons, quorum[i % 2]!, sharing, { quorum });
    });
    for (const one of await Promise.all(many)) assertSigned(sharing, one);
    await assertAgreement(daemons);
  });

  test('fail when a peer rejects the request, with an error that names the peer and its reason', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.start('alice');
    await daemons.start('bob', {
      approval: async () => ({ decision: 'rejected', by: 'user', reason: 'not on a Sunday' }),
    });
    const error = await failure(ask(daemons, 'alice', sharing));
    assert.equal(error.code, 'REJECTED');
    assert.match(error.message, /^bob refused the request: not on a Sunday$/);
    assert.deepEqual(error.culprits, ['bob']);
    await assertAgreement(daemons);
  });

  test('are shown for approval with the whole message, the key and the initiator', async () => {
    const { daemons, sharing } = await shared.make();
    const seen: ApprovalRequest[] = [];
    await daemons.start('alice');
    await daemons.start('bob', {
      approval: async (request) => {
        seen.push(request);
        return { decision: 'approved', by: 'rule' };
      },
    });
    const { message } = await ask(daemons, 'alice', sharing);
    assert.equal(seen.length, 1);
    const [{ from, operation, key, quorum, receivers, messages }] = seen as [ApprovalRequest];
    assert.deepEqual(
      { from, operation, quorum, receivers },
      { from: 'alice', operation: 'sign', quorum: ['alice', 'bob'], receivers: ['alice'] },
    );
    assert.equal(key, toHex(sharing.keyId));
    const [{ kind, message: shown, digests }] = messages as [DecodedItem];
    assert.deepEqual([kind, shown], ['bytes', message]);
    assert.deepEqual(digests, [
      { digest: new Uint8Array(createHash('sha256').update(message).digest()), path: [] },
    ]);
  });

  test("that fail because of a peer's file name that file only to the peer's operator", async () => {
    const { daemons, sharing } = await shared.make();
    const warnings: string[] = [];
    await daemons.startAll({ warned: (reason) => warnings.push(reason) });
    const folder = daemons.homes.folderOf('bob');
    const share = readdirSync(folder).find((name) => name.endsWith('.share'))!;
    rmSync(join(folder, share));
    const { message } = await failure(ask(daemons, 'alice', sharing));
    assert.match(message, /^bob could not take part: a file cannot be read or written/);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]!, new RegExp(`${share} does not exist: .*recover the share from a backup`));
  });

  test('survive the restart of a peer that has not answered yet', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.start('alice');
    let requested = () => {};
    const arrived = new Promise<void>((resolve) => {
      requested = resolve;
    });
    await daemons.start('bob', {
      approval: () => {
        requested();
        return new Promise(() => {});
      },
    });
    const asked = ask(daemons, 'alice', sharing);
    await arrived;
    daemons.kill('bob');
    await daemons.start('bob');
    assertSigned(sharing, await asked);
    await assertAgreement(daemons);
  });

  test('still succeed when a peer is lost several times in a row', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const { running } = daemons.at('bob').context;
    const asked = ask(daemons, 'alice', sharing);
    await runs(daemons.at('bob'));
    for (let times = 0; times < 6; times += 1) {
      await daemons.separate('alice', 'bob');
      // Wait long enough for an attempt to begin, in case one starts without a pause.
      for (let turns = 0; turns < 50 && running.list().length === 0; turns += 1)
        await new Promise(setImmediate);
    }
    assertSigned(sharing, await asked);
    await assertAgreement(daemons);
  });

  test('are withdrawn when their initiator is killed', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.start('alice');
    const bob = await daemons.start('bob', { approval: undecided });
    const asked = failure(ask(daemons, 'alice', sharing));
    await hasRequests(bob, 1);
    daemons.kill('alice');
    await asked;
    await hasRequests(bob, 0);
    await daemons.start('alice');
    await assertAgreement(daemons);
  });

  test('fail when nobody approves them in time', async () => {
    const { daemons, sharing } = await shared.make();
    const clock = new TestClock();
    await daemons.start('alice', { clock, requestTimeoutMillis: 10_000 });
    await daemons.start('bob', { approval: undecided });
    const asked = failure(ask(daemons, 'alice', sharing));
    await settled();
    clock.pass(10_000);
    const error = await asked;
    assert.equal(error.code, 'TIMEOUT');
    assert.match(error.message, /bob did not approve the request/);
    assert.deepEqual(error.culprits, ['bob']);
  });

  test('that time out report a missing connection instead of a missing approval', async () => {
    const { daemons, sharing } = await shared.make();
    const clock = new TestClock();
    await daemons.start('alice', { clock, requestTimeoutMillis: 10_000 });
    const asked = failure(ask(daemons, 'alice', sharing));
    await settled();
    clock.pass(10_000);
    const { code, message, hint } = await asked;
    assert.equal(code, 'TIMEOUT');
    assert.match(`${message}; ${hint}`, /too long: there is no connection to bob; .*ecdsa-mpc status/);
  });
});

describe('presignatures', () => {
  const quorum = ['alice', 'bob'];

  /** Starts the daemons, and waits until alice has two presignatures. */
  async function filled() {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll({ presignatures: 2 });
    await ask(daemons, 'alice', sharing);
    const alice = daemons.at('alice');
    const kind = { keyId: sharing.keyId, quorum };
    await hasPresignatures(alice, kind, 2);
    return { daemons, sharing, kind, alice };
  }

  test('are wiped when a peer restarts', async () => {
    const { daemons, sharing, kind, alice } = await filled();
    daemons.kill('bob');
    await hasPresignatures(alice, kind, 0);
    await daemons.start('bob');
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    await assertAgreement(daemons);
  });

  test('are used only by the party that owns them', async () => {
    const { daemons, sharing, kind, alice } = await filled();
    const { pool } = daemons.at('bob').context;
    // bob may finish his parts a little later than alice.
    await until(() => pool.heldFor('alice') === 2, 'the parts of bob');
    assert.equal(pool.level(kind), 0);
    assertSigned(sharing, await ask(daemons, 'bob', sharing));
    assert.equal(pool.heldFor('alice'), 2);
    assert.equal(alice.context.pool.level(kind), 2);
  });

  test('that a peer has lost do not prevent a signature', async () => {
    const { daemons, sharing } = await filled();
    daemons.at('bob').context.pool.dropPeer('alice');
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    await assertAgreement(daemons);
  });
});

test('the pool is refilled without a warning after a peer has held the key exclusively', async () => {
  const { daemons, sharing } = await shared.make();
  const warnings: string[] = [];
  const warned = (reason: string) => void warnings.push(reason);
  const alice = await daemons.start('alice', { presignatures: 2, warned });
  const bob = await daemons.start('bob');
  const lock = bob.context.locks.of(toHex(sharing.keyId));
  const never = new AbortController().signal;
  await lock.reserve('another', 'charlie', never);
  const alone = await lock.exclusive('another', never);
  const kind = { keyId: sharing.keyId, quorum: ['alice', 'bob'] };
  alice.context.pool.want(kind);
  alice.daemon.linkUp('bob');
  await settled();
  alone[Symbol.dispose]();
  lock.release('another');
  await hasPresignatures(alice, kind, 2);
  assert.deepEqual(warnings, []);
});

describe('a misbehaving peer', () => {
  /** Starts the daemons with a signing request from alice, on which bob never decides. */
  async function waiting() {
    const { daemons, sharing } = await shared.make();
    const alice = await daemons.start('alice');
    await daemons.start('charlie');
    const bob = await daemons.start('bob', { approval: undecided });
    const caller = new AbortController();
    const asked = failure(ask(daemons, 'alice', sharing, { signal: caller.signal }));
    await hasRequests(bob, 1);
    const [{ request }] = bob.daemon.participant.list() as [PeerRequest];
    return {
      daemons,
      sharing,
      alice,
      bob,
      request,
      asked,
      id: fromHex(request.id)!,
      end: () => caller.abort(new MpcError('INTERRUPTED', 'interrupted')),
    };
  }

  test('cannot begin a request that was not approved', async (t) => {
    const { daemons, alice, bob, id, asked, end } = await waiting();
    const admitted = t.mock.method(bob.daemon.participant.list()[0]!, 'admitAttempt');
    alice.context.post('bob', 'begin', {
      requests: [{ id, attempt: 1 }],
      exclusive: false,
      presignatures: [],
    });
    await settled();
    // Check that the attempt is refused at the first check. The gate would also refuse it, but later.
    assert.equal(admitted.mock.callCount(), 0);
    assert.deepEqual(bob.context.running.list(), []);
    end();
    await asked;
    await assertAgreement(daemons);
    assert.deepEqual(bob.faults, []);
  });

  test('cannot begin or end the request of another party, or reserve a key for it', async () => {
    const { daemons, bob, id, request, asked, end } = await waiting();
    const { context: charlie } = daemons.at('charlie');
    charlie.post('bob', 'begin', { requests: [{ id, attempt: 1 }], exclusive: false, presignatures: [] });
    charlie.post('bob', 'reserve', { id, turn: 1, on: true });
    charlie.post('bob', 'end', { id, state: 'cancelled', code: 'X', reason: '' });
    charlie.post('alice', 'answer', { id, approved: false, reason: '' });
    charlie.post('alice', 'reserved', { id, turn: 1, answer: 'busy' });
    charlie.post('alice', 'failed', { id, attempt: 0, code: 'X', reason: '' });
    await settled();
    assert.deepEqual(bob.context.running.list(), []);
    assert.equal(bob.daemon.participant.list().length, 1);
    using _lock = await bob.context.locks.of(request.facts.key).share(new AbortController().signal);
    end();
    assert.equal((await asked).code, 'INTERRUPTED');
  });

  test('cannot reserve a key for a request that is not approved', async () => {
    const { alice, bob, id, request, asked, end } = await waiting();
    alice.context.post('bob', 'reserve', { id, turn: 1, on: true });
    await settled();
    using _lock = await bob.context.locks.of(request.facts.key).share(new AbortController().signal);
    end();
    await asked;
  });

  test('cannot have a request signed twice, not even by a daemon that has restarted', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const asked: OperationRequest[] = [];
    await daemons.restart('bob', {
      approval: async () => {
        asked.push(daemons.at('bob').daemon.participant.list()[0]!.request.content);
        return { decision: 'approved', by: 'rule' };
      },
    });
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    await daemons.restart('bob');
    const { context: alice } = daemons.at('alice');
    for (let again = 0; again < 2; again += 1) {
      alice.post('bob', 'request', { content: asked[0]! });
      await settled();
      assert.deepEqual(daemons.at('bob').daemon.participant.list(), []);
      const id = fromHex(describeRequest('alice', asked[0]!).id)!;
      alice.post('bob', 'begin', { requests: [{ id, attempt: 2 }], exclusive: false, presignatures: [] });
      await settled();
    }
    assert.deepEqual(daemons.at('bob').faults, []);
    const records = recordsOf(daemons, 'bob', 'signing');
    assert.equal(records.length, 1);
    await assertAgreement(daemons);
  });

  test('cannot request presignatures for an unknown key, an invalid quorum, or a quorum without both parties', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const { context: charlie } = daemons.at('charlie');
    const id = randomBytes(32);
    for (const [key, parties] of [
      [randomBytes(16), ['bob', 'charlie']],
      [sharing.keyId, ['alice', 'bob']],
      [sharing.keyId, ['alice', 'charlie']],
      [sharing.keyId, ['alice', 'bob', 'charlie']],
      [sharing.keyId, ['charlie', 'bob']],
    ] as const) {
      charlie.post('bob', 'presign', { id, key, quorum: [...parties], count: 1 });
      await settled();
      assert.deepEqual(daemons.at('bob').context.running.list(), []);
    }
    assert.deepEqual(daemons.at('bob').faults, []);
  });
});

describe('a request that its initiator ends early', () => {
  /**
   * Starts bob, who approves everything, and returns functions that send him control messages in the name of
   * alice. alice has no daemon.
   */
  async function approving() {
    const { daemons, sharing } = await shared.make();
    const bob = await daemons.start('bob');
    const { daemon, context, faults } = bob;
    const content = signContent(sharing);
    const id = fromHex(describeRequest('alice', content).id)!;
    const say = <S extends ControlSubject>(subject: S, body: ControlBody<S>): void =>
      void daemon.receive('alice', subject, encodeControl(subject, body));
    return {
      request: () => say('request', { content }),
      begin: (attempt: number) =>
        say('begin', { requests: [{ id, attempt }], exclusive: false, presignatures: [] }),
      end: (done: boolean) => say('end', { id, state: done ? 'done' : 'cancelled', code: '', reason: '' }),
      lose: () => daemon.lost('alice', new MpcError('PEER_LEFT', 'alice is lost')),
      isRunning: () => runs(bob),
      requested: () => recordsOf(daemons, 'bob', 'requested').length,
      isOver: async () => {
        await until(() => daemon.participant.list().length === 0, 'the end of the request');
        await assertAgreement(daemons);
        assert.deepEqual([daemon.participant.list(), context.running.list(), faults], [[], [], []]);
        assert.match(recordsOf(daemons, 'bob').at(-1)!, /"event":"(failed|opened)"/);
      },
    };
  }

  test('ends at the participant if it is cancelled right after it was sent', async () => {
    const { request, end, isOver } = await approving();
    request();
    end(false);
    await isOver();
  });

  test('ends at the participant even if it is sent again while its attempt is being aborted', async () => {
    const { request, begin, end, isRunning, isOver } = await approving();
    request();
    await new Promise(setImmediate);
    begin(1);
    await isRunning();
    end(false);
    request();
    end(false);
    await isOver();
  });

  test('stays ended if it is sent again', async () => {
    const { request, end, isOver, requested } = await approving();
    request();
    await settled();
    end(false);
    request();
    await settled();
    assert.equal(requested(), 1);
    await isOver();
  });

  test('is reopened only once after its initiator was lost during an attempt, however often it is sent again', async () => {
    const { request, begin, end, lose, isRunning, isOver, requested } = await approving();
    request();
    await new Promise(setImmediate);
    begin(1);
    await isRunning();
    lose();
    for (let again = 0; again < 3; again += 1) request();
    await until(() => requested() > 1, 'the second request');
    await settled();
    assert.equal(requested(), 2);
    end(false);
    await isOver();
  });

  test("as done gets no further attempt when the participant's running attempt fails", async () => {
    const { request, begin, end, isRunning, isOver } = await approving();
    request();
    await new Promise(setImmediate);
    begin(1);
    await isRunning();
    end(true);
    begin(2);
    await isOver();
  });
});

describe('operations that need exclusive use of the key', () => {
  test('a refresh waits for running signatures, delays new ones, and invalidates presignatures', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll({ presignatures: 1 });
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    const before = Array.from({ length: 4 }, () => ask(daemons, 'alice', sharing));
    const refreshed = daemons.at('charlie').daemon.ask(refreshContent(sharing), nobody());
    const after = Array.from({ length: 4 }, () => ask(daemons, 'bob', sharing));
    for (const one of [...(await Promise.all(before)), ...(await Promise.all(after))])
      assertSigned(sharing, one);
    assert.equal((await refreshed).sharing?.epoch, 1);
    assertSigned(sharing, await ask(daemons, 'alice', sharing));
    await assertAgreement(daemons);
  });

  test('two concurrent refreshes of one key advance the epoch only once', async () => {
    const { daemons, sharing } = await shared.make();
    await daemons.startAll();
    const both = ['alice', 'bob'].map((self) =>
      daemons.at(self).daemon.ask(refreshContent(sharing), nobody()),
    );
    const epochs = (await Promise.all(both)).map(({ sharing }) => sharing?.epoch);
    assert.deepEqual(epochs, [1, 1]);
    await assertAgreement(daemons);
  });
});

test('a client with many requests that wait for approval does not block other clients', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('bob', {
    approval: (request, signal) =>
      request.client === 'busy' ? undecided(request, signal) : always(request, signal),
  });
  const alice = await daemons.start('alice');
  const waiting = Array.from({ length: 20 }, () => {
    const content = signContent(sharing, { client: 'busy', items: [itemOf(new Uint8Array(1_000_000))] });
    return failure(alice.daemon.ask(content, nobody()));
  });
  await hasRequests(daemons.at('bob'), 8);
  const { signatures } = await alice.daemon.ask(signContent(sharing, { client: 'shop' }), nobody());
  assert.equal(signatures?.length, 1);
  daemons.kill('alice');
  await Promise.all(waiting);
});
