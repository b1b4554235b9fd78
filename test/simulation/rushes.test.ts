// Tests bursts of signing requests ("rushes") between parties with a high network latency. Several batches of
// presignatures must be created concurrently, and the pool must adapt to the demand.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { encodeFrame } from '#src/mpc/protocol/session/frames.js';
import { encodeControl } from '#src/signer/daemon/control-messages.js';
import { MAX_PIPELINE_DEPTH } from '#src/signer/daemon/presignatures/pipeline-depth.js';
import { either } from '../support/torture.js';
import { Distant, ROUND_TRIP } from './distant.js';

const refillsAt = (distant: Distant, party: string): number =>
  distant
    .at(party)
    .context.running.list()
    .filter(({ operation }) => operation === 'presign').length;

function poolOf(distant: Distant): {
  readonly ready: number;
  readonly wanted: number;
  readonly held: number;
} {
  const { pool, settings } = distant.at('alice').context;
  const { ready, wanted } = pool.levels(settings.presignatures)[0]!;
  return { ready, wanted, held: distant.at('bob').context.pool.heldFor('alice') };
}

// With only one batch at a time, three round trips would give at most 32 signatures with a pool, and 64
// without. That is 133 and 267 signatures per second, so a rate above 280 proves that batches run
// concurrently.
for (const presignatures of [undefined, ...either([], [0, 64])])
  test(`distant parties sign faster than one batch at a time would allow (presignatures: ${presignatures})`, async (context) => {
    await using distant = await Distant.start({ presignatures });
    const perSecond = await distant.rush(256, 2_500, () => {
      if (presignatures) assert.ok(poolOf(distant).ready <= presignatures);
      assert.ok(refillsAt(distant, 'alice') <= MAX_PIPELINE_DEPTH);
    });
    context.diagnostic(`${perSecond} a second`);
    assert.ok(perSecond > 280, `${perSecond} a second`);
    assert.deepEqual([distant.said('bob', 'failed'), distant.warnings], [[], []]);
  });

test('parties with a low latency create one batch at a time', async () => {
  await using distant = await Distant.start({ roundTrip: 20 });
  // Report a round trip of 1 ms, so that the daemons attribute the rest of the delay to computation.
  distant.run.wires.roundTrip = 1;
  let most = 0;
  await distant.rush(64, 500, () => {
    most = Math.max(most, refillsAt(distant, 'alice'));
  });
  assert.equal(most, 1);
});

test('a refresh completes during a burst of signings', async () => {
  await using distant = await Distant.start();
  await distant.rush(128, 1_000);
  const refresh = distant.run.users.ask(distant.run.machines.get('carol')!, 'refresh')!;
  await distant.rush(64, 25 * ROUND_TRIP);
  assert.ok(refresh.outcome);
});

test('the pool grows during a burst, and shrinks at all signers when it is idle', async () => {
  await using distant = await Distant.start();
  assert.deepEqual(poolOf(distant), { ready: 4, wanted: 4, held: 4 });
  for (let i = 0; i < 60; i += 1) distant.ask();
  await distant.pass(10_000);
  assert.deepEqual(poolOf(distant), { ready: 64, wanted: 64, held: 64 });
  await distant.pass(90_000);
  assert.deepEqual(poolOf(distant), { ready: 32, wanted: 32, held: 32 });
  await distant.pass(240_000);
  assert.deepEqual(poolOf(distant), { ready: 4, wanted: 4, held: 4 });
  assert.equal(await distant.timeOf(distant.ask({})), 3 * ROUND_TRIP);
  assert.deepEqual(distant.said('bob', 'failed'), []);
});

test('a steady trickle of signatures refills the pool in batches, and never finds it empty', async () => {
  await using distant = await Distant.start({ roundTrip: 2 });
  for (let i = 0; i < 80; i += 1) {
    assert.ok(poolOf(distant).ready > 0);
    distant.ask();
    await distant.pass(400);
  }
  const counts = distant.said('alice', 'presign').map(({ count }) => count);
  assert.deepEqual(counts.slice(-3), [16, 16, 16]);
  await distant.pass(6_000);
  assert.deepEqual(poolOf(distant), { ready: 32, wanted: 32, held: 32 });
});

test('a pool with a fixed size neither grows during a burst nor shrinks when idle', async () => {
  await using distant = await Distant.start({ presignatures: 6 });
  for (let i = 0; i < 60; i += 1) distant.ask();
  for (const millis of [5_000, 600_000]) {
    await distant.pass(millis);
    assert.deepEqual(poolOf(distant), { ready: 6, wanted: 6, held: 6 });
  }
});

test('rejected requests do not grow the pool', async () => {
  await using distant = await Distant.start();
  distant.decides.set('bob', { after: 0, rejects: true });
  for (let i = 0; i < 20; i += 1) distant.ask({ quorum: ['alice', 'bob'] });
  await distant.pass(20_000);
  assert.deepEqual(poolOf(distant), { ready: 4, wanted: 4, held: 4 });
});

test('limits the number of concurrent batches per peer, however many the peer asks for', async () => {
  await using distant = await Distant.start();
  const { wires, world } = distant.run;
  const key = distant.at('alice').context.pool.kinds[0]!.keyId;
  const ids = Array.from({ length: 20 }, () => world.dice.bytes(32));
  for (const id of [ids[0]!, ...ids]) {
    const body = encodeControl('presign', { id, key, quorum: ['alice', 'bob'], count: 64 });
    wires.sendUndistorted('alice', 'bob', encodeFrame({ kind: 'control', subject: 'presign', body }));
  }
  await distant.pass(ROUND_TRIP);
  assert.equal(refillsAt(distant, 'bob'), MAX_PIPELINE_DEPTH);
  const reasons = distant.said('bob', 'failed').map(({ reason }) => reason);
  assert.match(reasons[0]!, /being made already/);
  assert.equal(reasons.filter((reason) => reason.includes('too many')).length, 20 - 2 * MAX_PIPELINE_DEPTH);
});

test('a peer discards only its own presignatures', async () => {
  await using distant = await Distant.start();
  const { pool } = distant.at('alice').context;
  using taken = pool.take(pool.kinds[0]!, 1)[0]!;
  const body = encodeControl('discard', { presignatures: [taken.binding.sid] });
  for (const [from, held] of [
    ['carol', 4],
    ['alice', 3],
  ] as const) {
    distant.run.wires.sendUndistorted(
      from,
      'bob',
      encodeFrame({ kind: 'control', subject: 'discard', body }),
    );
    await distant.pass(ROUND_TRIP);
    assert.equal(poolOf(distant).held, held);
  }
});
