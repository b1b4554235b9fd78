// A signer records `signing` before its partial signature leaves, and the attempt can fail in between.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeFrame } from '#src/mpc/protocol/session/frames.js';
import { Distant } from './distant.js';

test('a signer whose partial signature never left does not record a failure of what others have signed', async () => {
  await using distant = await Distant.start();
  const { machines, wires, world } = distant.run;
  // Alice never hears that bob is ready, so she stays free to sign with carol. Bob waits for his disk.
  wires.liars.set('bob', {
    says: (sent) => {
      const frame = decodeFrame(sent as Uint8Array);
      if (frame.kind !== 'round' || frame.round !== 'ready') return [sent];
      machines.get('bob')!.stalledUntil = world.time + 300_000;
      return [];
    },
    hears: (bytes) => bytes,
  });
  const asked = distant.ask();
  await distant.timeOf(asked);
  assert.ifError(asked.error);
  await distant.pass(400_000);
  assert.deepEqual(distant.recordsOf('carol', asked), ['requested', 'decided', 'signing', 'done']);
  assert.deepEqual(distant.recordsOf('bob', asked), ['requested', 'decided', 'signing', 'undecided']);
});
