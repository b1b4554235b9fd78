// Tests that an interrupted party exits promptly, even while it searches for primes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { startCommand } from '../../support/processes/command.js';
import { either } from '../../support/torture.js';

const makeFolder = clusterFolders();

test('a party that is waiting for its peers exits promptly after an interruption', async () => {
  const { cwd } = await makeFolder('interrupted', ['alice', 'bob']);
  for (const afterMillis of either([0, 400], [0, 50, 100, 200, 400])) {
    const launched = performance.now();
    const party = startCommand(['--self=alice', '--json'], { cwd });
    await party.prints(/"listening"/);
    // Node.js 24 heeds no signal while it loads the protocols. That takes about as long as the start did,
    // which depends on how busy the machine is.
    const limit = 1000 + either(4, 1) * (performance.now() - launched);
    await sleep(afterMillis);
    const start = performance.now();
    party.child.kill('SIGINT');
    const { status, stderr } = await party.ended;
    const millis = Math.round(performance.now() - start);
    assert.equal(status, 130, stderr);
    assert.ok(millis < limit, `it took ${millis} ms, interrupted ${afterMillis} ms after it began to listen`);
  }
});
