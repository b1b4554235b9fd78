/** Tests how long reports of two machines under one name are shown, and which are ignored. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '#src/core/clock.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { SHOWN_MILLIS, TwoMachines } from '#src/signer/daemon/two-machines.js';

test('a report names its witnesses until it is old, is not passed on, and must name a party', () => {
  let now = 0;
  const [posted, warned]: [string[], string[]] = [[], []];
  const cluster = {
    parties: ['alice', 'bob', 'carol'].map((name) => ({ name })),
  } as unknown as ClusterConfig;
  const clock = { ...systemClock, millis: (): number => now };
  const reports = new TwoMachines(
    { self: 'alice', cluster, clock, isUp: () => true, post: (to) => void posted.push(to) },
    ({ party }) => void warned.push(party),
  );
  reports.reported('carol', 'mallory');
  reports.reported('carol', 'bob');
  now += 1;
  reports.seen('bob');
  assert.deepEqual(reports.list(), [{ party: 'bob', seenBy: ['alice', 'carol'] }]);
  assert.deepEqual([posted, warned], [['bob', 'carol'], ['bob']]);
  now = SHOWN_MILLIS;
  assert.deepEqual(reports.list(), [{ party: 'bob', seenBy: ['alice'] }]);
  now += 1;
  assert.deepEqual(reports.list(), []);
});
