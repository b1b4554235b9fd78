// Tests the list of running operations.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { RunningOperations } from '#src/signer/daemon/requests/running-operations.js';
import { TestClock } from '../../../support/daemons/clock.js';

const never = new AbortController().signal;

test('an operation is listed with its progress until it ends, and its duration is reported', async () => {
  const took: { readonly operation: string; readonly millis: number }[] = [];
  const clock = new TestClock();
  const running = new RunningOperations(clock, (operation, millis) => took.push({ operation, millis }));
  await running.ended(never);
  const entry = running.enter({ id: 'r', operation: 'sign', key: 'k' });
  const [{ since, ...first }] = running.list() as [ReturnType<typeof running.list>[0]];
  assert.deepEqual(since, clock.now());
  assert.deepEqual(first, {
    id: 'r',
    operation: 'sign',
    key: 'k',
    stage: 'beginning',
    done: 0,
    total: 1,
  });
  entry.progress('presign', 2, 5);
  const [{ stage, done, total }] = running.list() as [ReturnType<typeof running.list>[0]];
  assert.deepEqual({ stage, done, total }, { stage: 'presign', done: 2, total: 5 });
  clock.pass(20);
  const ended = running.ended(never);
  {
    // One request can be listed twice, because an attempt may still be ending when the next one begins.
    using _other = running.enter({ id: 'r', operation: 'sign', key: 'k' });
    assert.equal(running.list().length, 2);
    entry[Symbol.dispose]();
    assert.equal(running.list().length, 1);
  }
  await ended;
  entry.progress('too late', 1, 1);
  assert.deepEqual(running.list(), []);
  assert.deepEqual(took, [
    { operation: 'sign', millis: 20 },
    { operation: 'sign', millis: 0 },
  ]);
});

test('waiting for all operations to end stops when the signal is aborted', async () => {
  const running = new RunningOperations(new TestClock());
  using _entry = running.enter({ id: 'p', operation: 'presign' });
  const ends = new AbortController();
  const ended = running.ended(ends.signal);
  const late = new MpcError('TIMEOUT', 'it took too long');
  ends.abort(late);
  await assert.rejects(ended, late);
});
