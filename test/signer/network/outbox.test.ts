import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { Outbox } from '#src/signer/network/outbox.js';

const body = (length: number, fill = 0): Uint8Array => new Uint8Array(length).fill(fill);

test('numbers messages from 1, returns each once, and removes acknowledged ones', () => {
  const outbox = new Outbox();
  outbox.add(body(1, 1));
  outbox.add(body(1, 2));
  assert.deepEqual(outbox.take(), { number: 1, body: body(1, 1) });
  assert.deepEqual(outbox.take(), { number: 2, body: body(1, 2) });
  assert.equal(outbox.take(), undefined);
  assert.equal(outbox.acknowledge(1), 1);
  assert.ok(!outbox.empty);
  assert.equal(outbox.acknowledge(2), 1);
  assert.ok(outbox.empty);
  assert.equal(outbox.bytes, 0);
});

test('returns unreceived messages again after a reconnect', () => {
  const outbox = new Outbox();
  for (let fill = 1; fill <= 3; fill += 1) outbox.add(body(1, fill));
  for (let count = 0; count < 3; count += 1) outbox.take();
  assert.ok(outbox.resume(1));
  assert.equal(outbox.take()?.number, 2);
  assert.equal(outbox.take()?.number, 3);
  assert.equal(outbox.take(), undefined);
});

test('rejects an acknowledgement of unsent messages, or one below an earlier acknowledgement', () => {
  const outbox = new Outbox();
  for (let count = 0; count < 3; count += 1) outbox.add(body(1));
  outbox.take();
  outbox.take();
  assert.equal(outbox.acknowledge(3), undefined);
  assert.equal(outbox.acknowledge(2), 2);
  assert.equal(outbox.acknowledge(1), undefined);
  assert.ok(!outbox.resume(0));
});

test('a late hello on an abandoned connection does not make the next hello look false', () => {
  const outbox = new Outbox();
  for (let fill = 1; fill <= 3; fill += 1) outbox.add(body(1, fill));
  for (let count = 0; count < 2; count += 1) outbox.take();
  assert.ok(outbox.resume(0));
  assert.ok(!outbox.resume(3));
  assert.ok(outbox.resume(2));
  assert.equal(outbox.take()?.number, 3);
});

test('counts the bytes of unacknowledged messages, including the overhead of each', () => {
  const outbox = new Outbox();
  for (let count = 0; count < 3; count += 1) outbox.add(body(1000));
  assert.ok(outbox.bytes >= 3000);
  while (outbox.take());
  assert.equal(outbox.acknowledge(2), 2);
  assert.equal(outbox.acknowledge(2), 0);
  assert.ok(outbox.bytes >= 1000 && outbox.bytes < 2000);
  outbox.acknowledge(3);
  assert.equal(outbox.bytes, 0);
  outbox.add(body(1));
  assert.ok(outbox.bytes >= 500);
});

test('clearing drops all messages and restarts the numbers at 1', () => {
  const outbox = new Outbox();
  outbox.add(body(900));
  outbox.take();
  outbox.clear();
  assert.ok(outbox.empty);
  assert.equal(outbox.bytes, 0);
  outbox.add(body(1, 7));
  assert.deepEqual(outbox.take(), { number: 1, body: body(1, 7) });
});

test('the receiver gets every message once and in order, however the connections break', async () => {
  const step = fc.oneof(
    fc.record({ act: fc.constant('add' as const), length: fc.integer({ min: 1, max: 400 }) }),
    fc.record({ act: fc.constant('deliver' as const), length: fc.integer({ min: 1, max: 4 }) }),
    fc.record({ act: fc.constantFrom('acknowledge' as const, 'cut' as const), length: fc.constant(0) }),
  );
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 60 }), (steps) => {
      const outbox = new Outbox();
      const received: number[] = [];
      const deliver = () => {
        const message = outbox.take();
        if (message === undefined) return false;
        if (message.number === received.length + 1) received.push(message.body.length);
        return true;
      };
      const sent: number[] = [];
      for (const { act, length } of steps) {
        if (act === 'add') {
          sent.push(length);
          outbox.add(body(length));
        } else if (act === 'deliver') for (let count = 0; count < length; count += 1) deliver();
        else if (act === 'cut') assert.ok(outbox.resume(received.length));
        else assert.notEqual(outbox.acknowledge(received.length), undefined);
      }
      while (!outbox.empty) {
        while (deliver());
        assert.notEqual(outbox.acknowledge(received.length), undefined);
      }
      assert.deepEqual(received, sent);
    }),
  );
});
