// Tests that an interrupted party exits within a second, even while it searches for primes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { LAUNCHER, startCommand } from '../support/processes/command.js';
import { either } from '../support/torture.js';

const makeFolder = clusterFolders();

test('a party that is waiting for its peers exits within a second of an interruption', async () => {
  const { cwd } = await makeFolder('interrupted', ['alice', 'bob']);
  for (const afterMillis of either([0, 400], [0, 50, 100, 200, 400])) {
    // Naming the launcher turns off the tests' fast start, which loads modules without heeding signals.
    const party = startCommand(['--self=alice', '--json'], { cwd, launcher: LAUNCHER });
    await party.prints(/"listening"/);
    await sleep(afterMillis);
    const start = performance.now();
    party.child.kill('SIGINT');
    const { status, stderr } = await party.ended;
    const millis = Math.round(performance.now() - start);
    assert.equal(status, 130, stderr);
    assert.ok(millis < 1000, `it took ${millis} ms, interrupted ${afterMillis} ms after it began to listen`);
  }
});
