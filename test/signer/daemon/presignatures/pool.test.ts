// Tests the presignature pool: who owns each presignature, how many are ready, and that discarded ones cannot
// be used.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { fromHex, randomBytes, toHex } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { Presignature, type PresignatureBinding } from '#src/mpc/protocol/presign.js';
import { HelpedKinds, MAX_HELPED } from '#src/signer/daemon/presignatures/helped-kinds.js';
import { PresignaturePool } from '#src/signer/daemon/presignatures/pool.js';
import { TestClock } from '../../../support/daemons/clock.js';

const curve = curveByName('P-256');
const keyId = randomBytes(16);
const otherKey = randomBytes(16);
const QUORUM = ['alice', 'bob'];
const kind = { keyId, quorum: QUORUM };

const shid = randomBytes(32);

function presignature(of: Partial<PresignatureBinding> = {}): Presignature {
  const binding = { sid: randomBytes(32), shid, ...kind, ...of };
  return new Presignature(curve, binding, curve.G, { phi: 1n, u: 2n, v: 3n });
}

/** Whether the presignature could still be used. The check itself uses it up. */
function isUsable(one: Presignature): boolean {
  try {
    one.reserve()[Symbol.dispose]();
    return true;
  } catch {
    return false;
  }
}

const assertWiped = (...all: readonly Presignature[]): void =>
  assert.deepEqual(
    all.map(isUsable),
    all.map(() => false),
  );

test('hands out each presignature once, oldest first', () => {
  using pool = new PresignaturePool(new TestClock());
  assert.deepEqual(pool.take(kind, 1), []);
  pool.want(kind);
  assert.deepEqual(pool.kinds, [kind]);
  const [one, two, three] = [presignature(), presignature(), presignature()];
  pool.add(kind, [one, two]);
  pool.add({ keyId: Uint8Array.from(keyId), quorum: [...QUORUM] }, [three]);
  assert.deepEqual(pool.levels(), [{ key: toHex(keyId), quorum: QUORUM, ready: 3, wanted: 4 }]);
  assert.deepEqual(
    [1, 3, 2, 1].map((count) => pool.take(kind, count)),
    [[one], [], [two, three], []],
  );
  assert.ok([one, two, three].every(isUsable));
});

test('presignatures that are taken together belong to the same sharing', () => {
  using pool = new PresignaturePool(new TestClock());
  pool.want(kind);
  const [old, one, two] = [presignature({ shid: randomBytes(32) }), presignature(), presignature()];
  pool.add(kind, [old, one, two]);
  assert.deepEqual(pool.take(kind, 3), []);
  assert.deepEqual(pool.take(kind, 2), [one, two]);
  assert.deepEqual(pool.take(kind, 1), [old]);
});

test('each key and quorum has its own pool', () => {
  using pool = new PresignaturePool(new TestClock());
  const others = [
    { keyId: otherKey, quorum: QUORUM },
    { keyId, quorum: ['alice', 'charlie'] },
  ];
  for (const each of [kind, ...others]) pool.want(each);
  pool.add(kind, [presignature()]);
  for (const other of others) {
    assert.equal(pool.level(other), 0);
    assert.deepEqual(pool.take(other, 1), []);
  }
  assert.equal(pool.level(kind), 1);
});

test('wipes a pool that has not been requested for a long time, and anything that is added to it later', () => {
  const clock = new TestClock();
  using pool = new PresignaturePool(clock);
  const used = { keyId: otherKey, quorum: QUORUM };
  for (const each of [kind, used]) pool.want(each);
  const [old, young, late] = [presignature(), presignature({ keyId: otherKey }), presignature()];
  pool.add(kind, [old]);
  pool.add(used, [young]);
  clock.pass(999);
  pool.want(used);
  pool.forget(1000, 2);
  assert.equal(pool.kinds.length, 2);
  clock.pass(1);
  pool.forget(1000, 2);
  assert.deepEqual(pool.kinds, [used]);
  pool.add(kind, [late]);
  assertWiped(old, late);
  assert.deepEqual(pool.take(used, 1), [young]);
});

test('wipes the least recently requested pools when there are too many', () => {
  using pool = new PresignaturePool(new TestClock());
  const [first, second, third] = [0, 1, 2].map(() => ({ keyId: randomBytes(16), quorum: QUORUM }));
  for (const each of [first!, second!, third!, first!]) pool.want(each);
  const old = presignature(second);
  pool.add(second!, [old]);
  pool.forget(1000, 2);
  assert.deepEqual(pool.kinds, [third, first]);
  assertWiped(old);
});

test('a held part of a presignature can be taken only for its owner', () => {
  using pool = new PresignaturePool(new TestClock());
  const part = presignature();
  pool.hold('bob', [part]);
  const { sid } = part.binding;
  assert.equal(pool.takeHeld('charlie', sid), undefined);
  assert.equal(pool.takeHeld('bob', randomBytes(32)), undefined);
  assert.equal(pool.heldFor('bob'), 1);
  assert.equal(pool.takeHeld('bob', sid), part);
  assert.equal(pool.takeHeld('bob', sid), undefined);
  assert.equal(pool.heldFor('bob'), 0);
  assert.equal(pool.level(kind), 0);
});

test('holds each part once, and at most 2048 parts for a peer, wiping the oldest', () => {
  using pool = new PresignaturePool(new TestClock());
  const parts = Array.from({ length: 2050 }, () => presignature());
  pool.hold('bob', parts.slice(0, 2048));
  assert.throws(() => pool.hold('bob', [parts[7]!]), { code: 'BUG' });
  pool.hold('charlie', [presignature()]);
  pool.hold('bob', parts.slice(2048));
  assert.equal(pool.heldFor('bob'), 2048);
  assert.equal(pool.heldFor('charlie'), 1);
  assertWiped(parts[0]!, parts[1]!);
  assert.equal(pool.takeHeld('bob', parts[2]!.binding.sid), parts[2]);
  assert.equal(pool.takeHeld('bob', parts[2049]!.binding.sid), parts[2049]);
});

test('losing a peer wipes all presignatures whose quorum includes it, whoever owns them', () => {
  using pool = new PresignaturePool(new TestClock());
  const three = ['alice', 'bob', 'charlie'];
  const without = { keyId, quorum: ['alice', 'charlie'] };
  for (const each of [kind, without]) pool.want(each);
  const [mine, kept] = [presignature(), presignature({ quorum: without.quorum })];
  const [his, hers] = [presignature(), presignature({ quorum: three })];
  pool.add(kind, [mine]);
  pool.add(without, [kept]);
  pool.hold('bob', [his]);
  pool.hold('charlie', [hers]);
  pool.dropPeer('bob');
  assertWiped(mine, his, hers);
  assert.deepEqual([pool.heldFor('bob'), pool.heldFor('charlie')], [0, 0]);
  // The empty pool remains, so that it is refilled when the peer reconnects.
  assert.equal(pool.kinds.length, 2);
  assert.deepEqual(pool.take(without, 1), [kept]);
});

test('erasing a sharing wipes all presignatures that belong to it', () => {
  using pool = new PresignaturePool(new TestClock());
  pool.want(kind);
  const [mine, his] = [presignature(), presignature()];
  const kept = presignature({ keyId: otherKey });
  pool.add(kind, [mine]);
  pool.hold('bob', [his, kept]);
  pool.keep(fromHex(toHex(keyId))!, [mine.binding.shid]);
  assert.equal(pool.level(kind), 1);
  pool.keep(fromHex(toHex(keyId))!, [new Uint8Array(32).fill(9)]);
  assertWiped(mine, his);
  assert.equal(pool.takeHeld('bob', kept.binding.sid), kept);
});

test('disposing the pool wipes everything', () => {
  const pool = new PresignaturePool(new TestClock());
  pool.want(kind);
  const [mine, his] = [presignature(), presignature()];
  pool.add(kind, [mine]);
  pool.hold('bob', [his]);
  pool[Symbol.dispose]();
  const late = presignature();
  pool.add(kind, [late]);
  assertWiped(mine, his, late);
});

test('keeps the semaphore of a pool only while it is in use', async () => {
  using pool = new PresignaturePool(new TestClock());
  const used = pool.turnOf(kind);
  using _place = await used.enter(new AbortController().signal);
  const other = { keyId: otherKey, quorum: QUORUM };
  const unused = pool.turnOf(other);
  pool.turnOf({ keyId, quorum: ['alice', 'charlie'] });
  assert.equal(pool.turnOf(kind), used);
  assert.notEqual(pool.turnOf(other), unused);
});

test('remembers only the most recent keys and quorums for which peers have requested presignatures', () => {
  const clock = new TestClock();
  const helped = new HelpedKinds(clock);
  const kinds = Array.from({ length: MAX_HELPED }, () => ({ keyId: randomBytes(16), quorum: QUORUM }));
  for (const each of kinds) helped.add(each);
  clock.pass(2);
  for (const each of [kinds[0]!, kind]) helped.add(each);
  assert.deepEqual(helped.ofLast(2), [...kinds.slice(2), kinds[0], kind]);
  assert.deepEqual(helped.ofLast(1), [kinds[0], kind]);
});
