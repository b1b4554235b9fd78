// Tests head starts, in which a signing session begins before the peers have answered the request. With a
// head start, a single signature takes two round trips. A head start that is abandoned must cost only its
// presignature.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeFrame, encodeFrame } from '#src/mpc/protocol/session/frames.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { either } from '../support/torture.js';
import { Distant, ROUND_TRIP } from './distant.js';
import type { Asked } from './users.js';

const earlyBegins = (distant: Distant): number =>
  distant.said('alice', 'begin').filter(({ early }) => early).length;

const isAnswer = (bytes: Uint8Array): boolean => {
  const frame = decodeFrame(bytes);
  return frame.kind === 'control' && frame.subject === 'answer';
};

async function roundTripsOf(distant: Distant, asked: Asked): Promise<number> {
  const millis = await distant.timeOf(asked);
  assert.ifError(asked.error);
  return millis / ROUND_TRIP;
}

for (const signers of [2, 3])
  test(`a single signature with ${signers} signers takes two round trips, even if durable or sent to all`, async () => {
    await using distant = await Distant.start({ signers });
    for (const manner of [{}, { durableAfter: 0 }, { durableAfter: 10 }, { isForAll: true }]) {
      assert.equal(await roundTripsOf(distant, distant.ask(manner)), 2);
      await distant.pass(2_000);
    }
  });

test('a signature that the rules approve at once takes two round trips', async () => {
  await using distant = await Distant.start({
    rules: [{ name: 'all', operation: 'sign', kind: 'bytes', approvals: 0 }],
  });
  assert.equal(await roundTripsOf(distant, distant.ask()), 2);
});

test('consecutive signatures take two round trips each, because the pool refills fast enough', async () => {
  await using distant = await Distant.start();
  await distant.rush(1, 3_000);
  await distant.pass(ROUND_TRIP * 3);
  for (let i = 0; i < either(20, 80); i += 1) assert.equal(await roundTripsOf(distant, distant.ask()), 2);
});

test('only the first of several simultaneous requests gets a head start', async () => {
  await using distant = await Distant.start({ presignatures: 8 });
  for (let i = 0; i < 2; i += 1) {
    for (let j = 0; j < 5; j += 1) distant.ask();
    await distant.pass(3_000);
  }
  const sizes = distant.said('alice', 'begin').map(({ requests }) => requests.length);
  assert.deepEqual(sizes.slice(1), [1, 4, 5]);
  assert.equal(earlyBegins(distant), 1);
});

test('a rejected head start costs one presignature, and leaves error, records and failure counts unchanged', async () => {
  await using distant = await Distant.start({ signers: 3 });
  const quorum = ['alice', 'bob', 'carol'];
  const [alice, bob] = [distant.at('alice'), distant.at('bob')];
  const levels = () => [
    alice.context.pool.levels()[0]!.ready,
    ...['bob', 'carol'].map((name) => distant.at(name).context.pool.heldFor('alice')),
  ];
  distant.decides.set('carol', { after: 0, rejects: true });
  const refused = async () => {
    const failures = quorum.map((name) => alice.daemon.initiator.failuresOf(name));
    const asked = distant.ask({ quorum });
    const millis = await distant.timeOf(asked);
    const { code, message, hint, culprits } = asked.error!;
    await distant.pass(ROUND_TRIP);
    const last = distant.run.machines.get('bob')!.disk.log.at(-1);
    return {
      ...{ millis, code, message, hint, culprits, last: { ...last, id: '' } },
      records: quorum.map((name) => distant.recordsOf(name, asked)),
      failures: quorum.map((name, i) => alice.daemon.initiator.failuresOf(name) - failures[i]!),
    };
  };
  let runs = 0;
  for (const { context } of [alice, bob]) {
    const enter = context.running.enter.bind(context.running);
    context.running.enter = (entry) => {
      if (entry.operation === 'sign') runs += 1;
      return enter(entry);
    };
  }
  const early = await refused();
  assert.deepEqual([earlyBegins(distant), levels(), runs], [2, [3, 3, 3], 0]);
  await distant.pass(5_000);
  assert.deepEqual(await refused(), early);
  assert.equal(early.code, 'REJECTED');
  assert.deepEqual([earlyBegins(distant), levels(), distant.warnings], [2, [4, 4, 4], []]);
});

test('many rejected head starts cause no warning', async () => {
  await using distant = await Distant.start();
  for (let i = 0; i < 140; i += 1) {
    distant.decides.set('bob', i % 2 === 0 ? { after: 0, rejects: true } : { after: 0 });
    distant.ask({ quorum: ['alice', 'bob'] });
    await distant.pass(2_000);
  }
  assert.deepEqual([earlyBegins(distant), distant.warnings], [70, []]);
});

test('another quorum signs after a rejection', async () => {
  await using distant = await Distant.start();
  distant.decides.set('bob', { after: 0, rejects: true });
  const asked = distant.ask({ durableAfter: 0 });
  await roundTripsOf(distant, asked);
  assert.equal(earlyBegins(distant), 1);
  assert.deepEqual(distant.recordsOf('bob', asked), ['requested', 'lasting', 'decided']);
});

test('a slow approval does not lock the key, and the request waits like any other', async () => {
  await using distant = await Distant.start({ signers: 3 });
  distant.decides.set('carol', { after: 20_000 });
  const asked = distant.ask({ durableAfter: 0 });
  await distant.pass(500);
  const { daemon, context } = distant.at('alice');
  const own = daemon.initiator.find(asked.id!)!;
  assert.deepEqual([own.state, own.waitingFor, own.partialSignature], ['waiting', ['carol'], 'none']);
  assert.deepEqual(
    context.running.list().filter(({ operation }) => operation === 'sign'),
    [],
  );
  await distant.pass(600);
  assert.equal(distant.at('bob').daemon.participant.find(asked.id!)!.state, 'waiting');

  distant.decides.clear();
  const refresh = distant.run.users.ask(distant.run.machines.get('bob')!, 'refresh')!;
  assert.ok((await roundTripsOf(distant, refresh)) < 30);
  assert.equal(own.state, 'waiting');
  await roundTripsOf(distant, asked);
  assert.deepEqual(distant.recordsOf('alice', asked), ['requested', 'lasting', 'decided', 'signing', 'done']);
  assert.deepEqual([daemon.initiator.failuresOf('carol'), distant.warnings], [0, []]);

  // The next head start happens only after carol has approved a request immediately.
  for (const trips of [3, 2]) {
    await distant.pass(3_000);
    assert.equal(await roundTripsOf(distant, distant.ask()), trips);
  }
});

test('a slightly delayed approval keeps the head start', async () => {
  await using distant = await Distant.start();
  distant.decides.set('bob', { after: ROUND_TRIP });
  for (let i = 0; i < 2; i += 1) assert.equal(await roundTripsOf(distant, distant.ask()), 3);
});

test('the head start ends immediately if a peer waits for an approver', async () => {
  await using distant = await Distant.start();
  distant.decides.set('bob', { after: 5_000 });
  distant.at('bob').context.policyApprovals.isWaiting = () => true;
  const asked = distant.ask();
  await distant.pass(ROUND_TRIP);
  assert.equal(distant.at('alice').daemon.initiator.find(asked.id!)!.headStart!.isPending, false);
  await roundTripsOf(distant, asked);
});

test('a hello is not an approval: the initiator creates no partial signature until all peers have answered', async () => {
  await using distant = await Distant.start();
  distant.run.wires.liars.set('bob', {
    says: (sent) => (isAnswer(sent as Uint8Array) ? [] : [sent]),
    hears: (bytes) => bytes,
  });
  const asked = distant.ask({ durableAfter: 0 });
  await distant.pass(900);
  assert.equal(earlyBegins(distant), 1);
  assert.equal(distant.at('alice').context.partials.attemptOf(asked.id!), undefined);
  for (const party of ['alice', 'bob']) assert.ok(!distant.recordsOf(party, asked).includes('signing'));
  await distant.pass(200);
  assert.equal(distant.at('alice').daemon.initiator.find(asked.id!)!.headStart!.isPending, false);
  asked.isGivenUp = true;
});

test('an early begin message is not an approval: a peer opens no session before it has decided', async () => {
  await using distant = await Distant.start();
  distant.decides.set('bob', { after: 5_000 });
  // Make alice dishonest: she never cancels her first attempt, and begins a second one.
  let frames = 0;
  const { wires } = distant.run;
  wires.liars.set('alice', {
    says(sent) {
      const frame = decodeFrame(sent as Uint8Array);
      return frame.kind === 'abort' || (frame.kind === 'control' && frame.subject === 'failed') ? [] : [sent];
    },
    hears(bytes) {
      const frame = decodeFrame(bytes);
      if (frame.kind !== 'control' && !frame.operation.startsWith('presign')) frames += 1;
      return bytes;
    },
  });
  const asked = distant.ask();
  await distant.pass(1_200);
  const id = distant.at('alice').daemon.initiator.find(asked.id!)!.id;
  const body = encodeControl('begin', {
    requests: [{ id, attempt: 2 }],
    exclusive: false,
    presignatures: [],
    early: true,
  });
  wires.sendUndistorted('alice', 'bob', encodeFrame({ kind: 'control', subject: 'begin', body }));
  await distant.pass(1_200);
  const reasons = distant.said('bob', 'failed').map(({ reason }) => reason);
  assert.equal(reasons.filter((reason) => reason.includes('not approved here')).length, 2);
  assert.equal(frames, 0);
});

test('a peer sends no hello before its decision is on disk', async () => {
  await using distant = await Distant.start();
  const order: string[] = [];
  distant.run.wires.liars.set('bob', {
    says(sent) {
      const frame = decodeFrame(sent as Uint8Array);
      order.push(frame.kind === 'control' ? frame.subject : frame.kind);
      return [sent];
    },
    hears: (bytes) => bytes,
  });
  await roundTripsOf(distant, distant.ask());
  assert.deepEqual(order.slice(0, 2), ['answer', 'hello']);
});

test('a request that is cancelled during its head start is not signed', async () => {
  await using distant = await Distant.start();
  const asked = distant.ask();
  await distant.pass(ROUND_TRIP - 5);
  distant.at('alice').daemon.initiator.cancel(asked.id!);
  await distant.pass(1_000);
  assert.equal(asked.error?.code, 'INTERRUPTED');
  for (const party of ['alice', 'bob'])
    assert.deepEqual(distant.recordsOf(party, asked), ['requested', 'decided', 'failed']);
});

test('a peer sends no partial signature if the key is frozen during a head start', async () => {
  await using distant = await Distant.start();
  const asked = distant.ask();
  await distant.pass(ROUND_TRIP - 5);
  const { keys, pool, clock } = distant.at('alice').context;
  keys.freezer.freeze(pool.levels()[0]!.key, clock.now());
  await distant.pass(1_000);
  assert.match(asked.error!.message, /frozen/);
  assert.ok(!distant.recordsOf('bob', asked).includes('signing'));
});

for (const curve of ['Ed25519', 'BIP-340'] as const) {
  test(`${curve}: a head start saves one round trip, even if the request is durable or the signature goes to all`, async () => {
    await using distant = await Distant.start({ curve });
    // After a slow approval, the next signing gets no head start.
    distant.decides.set('bob', { after: 5_000 });
    await roundTripsOf(distant, distant.ask({ quorum: ['alice', 'bob'] }));
    distant.decides.clear();
    const tripsOf = async (manner = {}): Promise<number> => {
      await distant.pass(3_000);
      return await roundTripsOf(distant, distant.ask({ ...manner, quorum: ['alice', 'bob'] }));
    };
    const without = await tripsOf();
    for (const manner of [{}, { durableAfter: 0 }, { durableAfter: 10 }, { isForAll: true }])
      assert.equal(await tripsOf(manner), without - 1);
  });

  test(`${curve}: the initiator reveals no nonce until all peers have answered`, async () => {
    await using distant = await Distant.start({ curve });
    const rounds: string[] = [];
    const hears = (bytes: Uint8Array): Uint8Array => {
      const frame = decodeFrame(bytes);
      rounds.push(frame.kind === 'round' ? frame.round : frame.kind);
      return bytes;
    };
    distant.run.wires.liars.set('bob', {
      says: (sent) => (isAnswer(sent as Uint8Array) ? [] : [sent]),
      hears,
    });
    const asked = distant.ask({ durableAfter: 0 });
    await distant.pass(900);
    assert.equal(distant.said('alice', 'begin').at(-1)!.early, true);
    assert.ok(rounds.includes('hello') && !rounds.includes('nonces'), rounds.join());
    for (const party of ['alice', 'bob']) assert.ok(!distant.recordsOf(party, asked).includes('signing'));
    asked.isGivenUp = true;
  });

  test(`${curve}: another quorum signs after a rejection during a head start`, async () => {
    await using distant = await Distant.start({ curve });
    const before = earlyBegins(distant);
    distant.decides.set('bob', { after: 0, rejects: true });
    const asked = distant.ask({ durableAfter: 0 });
    await roundTripsOf(distant, asked);
    assert.equal(earlyBegins(distant), before + 1);
    assert.deepEqual(distant.recordsOf('bob', asked), ['requested', 'lasting', 'decided']);
    assert.deepEqual(distant.warnings, []);
  });
}
