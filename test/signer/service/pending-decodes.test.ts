// A script that finds a request and approves it immediately must not fail because the daemon is still
// decoding that request.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import type { Clock } from '#src/core/clock.js';
import { MAX_WAIT_MILLIS, PendingDecodes } from '#src/signer/daemon/requests/pending-decodes.js';
import { DaemonsWithKey, nobody, signContent, type TestDaemon } from '../../support/daemons/daemons.js';
import { handleLine } from '../../support/daemons/params.js';
import { itemOf } from '../../support/storage/stores.js';

const shared = new DaemonsWithKey(['alice', 'bob'], 2);
after(() => shared[Symbol.dispose]());

test('a request that is still being decoded is listed with its content and can be approved', async () => {
  const { daemons, sharing } = await shared.make();
  await daemons.start('alice');
  const bob: TestDaemon = await daemons.start('bob', {
    approval: (request, signal) => bob.waiting.wait(request, signal),
  });
  const parts = { ...bob, approvals: bob.waiting, status: () => assert.fail('not asked for') };
  // The daemon handles other calls between decoding two messages, so many messages let the commands arrive
  // during the decoding.
  const items = Array.from({ length: 12 }, (_, at) => itemOf(Buffer.from(`message ${at}`)));
  const signed = daemons.at('alice').daemon.ask(signContent(sharing, { items }), nobody());
  while (bob.daemon.participant.pendingDecodes.isEmpty) await setImmediate();
  const { id } = bob.daemon.participant.list()[0]!.request;
  const [listed] = await Promise.all([
    handleLine(parts, { do: 'requests' }, nobody()),
    handleLine(parts, { do: 'approve', id }, nobody()),
  ]);
  assert.match(JSON.stringify(listed), /message 0/);
  assert.equal((await signed).signatures?.length, items.length);
});

test('the wait for pending decodes has a time limit', async () => {
  const timers: [number, () => void][] = [];
  const after: Clock['after'] = (millis, act) => {
    timers.push([millis, act]);
    return { [Symbol.dispose]: () => {} };
  };
  const pendingDecodes = new PendingDecodes({ now: () => new Date(), millis: () => 0, after });
  using _endless = pendingDecodes.begin();
  const ended = pendingDecodes.ended();
  assert.equal(timers[0]![0], MAX_WAIT_MILLIS);
  timers[0]![1]();
  await ended;
});
