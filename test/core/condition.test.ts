// Tests waiting for a condition, and for a slot of a semaphore.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Condition, Semaphore } from '#src/core/condition.js';
import { MpcError } from '#src/core/errors.js';

const never = new AbortController().signal;
const over = new MpcError('INTERRUPTED', 'it is over');

test('only one of several waiters takes a free resource', async () => {
  const condition = new Condition();
  let free = 0;
  const taken: string[] = [];
  const take = (who: string) =>
    condition
      .until(() => {
        if (free === 0) return false;
        free -= 1;
        return true;
      }, never)
      .then(() => void taken.push(who));
  const both = [take('one'), take('other')];
  free = 1;
  condition.changed();
  await both[0];
  await new Promise(setImmediate);
  assert.deepEqual(taken, ['one']);
  free = 1;
  condition.changed();
  await both[1];
});

test('an aborted signal rejects all waiters, also right after a change', async () => {
  const condition = new Condition();
  const ends = new AbortController();
  const waiting = [condition.until(() => false, ends.signal), condition.until(() => false, ends.signal)];
  condition.changed();
  ends.abort(over);
  for (const each of waiting) await assert.rejects(each, over);
  await assert.rejects(
    condition.until(() => true, ends.signal),
    over,
  );
});

test('a free slot goes to the longest waiter, and no other waiter is woken', async (context) => {
  const places = new Semaphore(1);
  const { signal } = new AbortController();
  const leaving = new AbortController();
  const { mock: listening } = context.mock.method(signal, 'addEventListener');
  const first = await places.enter(signal);
  const entered: number[] = [];
  const enter = async (number: number, until = signal): Promise<Disposable> => {
    const place = await places.enter(until);
    entered.push(number);
    return place;
  };
  const gone = enter(0, leaving.signal);
  const waiting = [1, 2, 3].map((number) => enter(number));
  leaving.abort(over);
  await assert.rejects(gone, over);
  first[Symbol.dispose]();
  const second = await waiting[0]!;
  second[Symbol.dispose]();
  second[Symbol.dispose]();
  await waiting[1];
  await new Promise(setImmediate);
  assert.deepEqual(entered, [1, 2]);
  assert.equal(listening.callCount(), 3);
});
