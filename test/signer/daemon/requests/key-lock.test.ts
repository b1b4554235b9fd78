// Tests which operations may use a key at the same time.
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import { BusyError } from '#src/signer/daemon/busy-error.js';
import { KeyLock, KeyLocks } from '#src/signer/daemon/requests/key-lock.js';
import { TestClock } from '../../../support/daemons/clock.js';

const never = new AbortController().signal;
const options = { self: 'alice', clock: systemClock, maxMillis: 180_000 };

/** Whether `promise` has settled after all pending callbacks have run. */
async function isSettled(promise: Promise<unknown>): Promise<boolean> {
  let settled = false;
  const note = () => {
    settled = true;
  };
  promise.then(note, note);
  for (let i = 0; i < 5; i += 1) await new Promise(setImmediate);
  return settled;
}

test('several operations can share a key', async () => {
  const lock = new KeyLock(options);
  using _one = await lock.share(never);
  using _other = await lock.share(never);
  using _peers = lock.join();
});

test('while a key is reserved, this party starts no operation on it, but still joins those of peers', async () => {
  const lock = new KeyLock(options);
  const running = await lock.share(never);
  const reserved = lock.reserve('r', 'alice', never);
  const late = lock.share(never);
  assert.equal(await isSettled(reserved), false);
  using joined = lock.join();
  running[Symbol.dispose]();
  await reserved;
  assert.equal(await isSettled(late), false);
  const exclusive = lock.exclusive('r', never);
  assert.equal(await isSettled(exclusive), false);
  joined[Symbol.dispose]();
  const inside = await exclusive;
  assert.throws(() => lock.join(), BusyError);
  inside[Symbol.dispose]();
  assert.equal(await isSettled(late), false);
  lock.release('r');
  (await late)[Symbol.dispose]();
});

test('a key is reserved for one request at a time', async () => {
  const lock = new KeyLock(options);
  await lock.reserve('r', 'alice', never);
  await lock.reserve('r', 'alice', never);
  await assert.rejects(lock.reserve('s', 'alice', never), BusyError);
  await assert.rejects(lock.exclusive('s', never), BusyError);
  lock.release('s');
  await assert.rejects(lock.reserve('s', 'alice', never), BusyError);
  lock.release('r');
  await lock.reserve('s', 'alice', never);
});

test('the exclusive lock needs a reservation, and blocks new operations while it waits', async () => {
  const lock = new KeyLock(options);
  await lock.reserve('r', 'alice', never);
  lock.release('r');
  await assert.rejects(lock.exclusive('r', never), BusyError);
  const running = lock.join();
  await lock.reserve('r', 'alice', never);
  const exclusive = lock.exclusive('r', never);
  assert.throws(() => lock.join(), BusyError);
  running[Symbol.dispose]();
  (await exclusive)[Symbol.dispose]();
  lock.join();
});

test('waiting for the lock stops when the signal is aborted', async () => {
  const lock = new KeyLock(options);
  await lock.reserve('r', 'alice', never);
  using _running = lock.join();
  const ends = new AbortController();
  const waiting = [lock.share(ends.signal), lock.exclusive('r', ends.signal)];
  ends.abort(new Error('over'));
  for (const each of waiting) await assert.rejects(each, /over/);
  await assert.rejects(lock.share(ends.signal), /over/);
});

test('every key has its own lock, and reserved keys are listed', async () => {
  const locks = new KeyLocks(options);
  assert.equal(locks.of('a'), locks.of('a'));
  assert.notEqual(locks.of('a'), locks.of(undefined));
  await locks.of('a').reserve('r', 'alice', never);
  await locks.of(undefined).reserve('s', 'bob', never);
  assert.deepEqual(
    locks.list().map(({ key, id, from }) => [key, id, from]),
    [
      ['a', 'r', 'alice'],
      ['', 's', 'bob'],
    ],
  );
});

describe("a peer's time budget on a key", () => {
  const minute = 60_000;

  function limited() {
    const clock = new TestClock();
    return { clock, lock: new KeyLock({ self: 'alice', clock, maxMillis: 3 * minute }) };
  }

  test('is shared by all its requests, and refills within an hour', async () => {
    const { clock, lock } = limited();
    for (const id of ['q', 'r', 's']) {
      await lock.reserve(id, 'dave', never);
      clock.pass(minute / 2);
      lock.release(id);
    }
    let isExpired = false;
    await lock.reserve('t', 'dave', never, () => {
      isExpired = true;
    });
    clock.pass(1.6 * minute);
    assert.deepEqual([lock.reservation, isExpired], [undefined, true]);
    await assert.rejects(lock.reserve('u', 'dave', never), /dave has locked the key for too long/);
    await lock.reserve('v', 'bob', never);
    lock.release('v');
    clock.pass(60 * minute);
    await lock.reserve('u', 'dave', never);
  });

  test('is not charged for operations that succeed quickly, and never applies to this party itself', async () => {
    const { clock, lock } = limited();
    for (let i = 0; i < 100; i += 1) {
      await lock.reserve('r', 'dave', never);
      clock.pass(10_000);
      lock.release('r', true);
      await lock.reserve('r', 'alice', never);
      clock.pass(2 * minute);
      lock.release('r');
    }
  });
});
