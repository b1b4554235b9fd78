/**
 * Tests the backups that earlier releases have written, without manifests. A quorum recovers from them,
 * signs, and gives the third party a new share.
 */
import '../support/shortcuts.js';
import assert from 'node:assert/strict';
import { cpSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertSigned, DaemonProcesses } from '../support/daemons/daemon-processes.js';
import { clusterFolders } from '../support/processes/cluster-folder.js';
import { reuseProcesses } from '../support/processes/reused-processes.js';
import { PARTIES } from '../support/released/release.js';
import { FIXTURES } from '../support/released/released-formats.js';
import { either } from '../support/torture.js';
import { until } from '../support/until.js';

reuseProcesses();
const makeFolder = clusterFolders();

const FIRST = 'backups-0.1.0';

// The short form takes only the last of these. test/apps/cli/released-files.test.ts opens the backups of each.
const LATER = readdirSync(FIXTURES).filter((name) => name.startsWith('release-'));

for (const release of [FIRST, ...either(LATER.slice(-1), LATER)])
  test(release, async () => {
    const { cwd } = await makeFolder(release, PARTIES, { multiplication: 'ot' });
    const daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({
      approval: 'auto',
      approveAlso: ['reshare'],
      presignatures: 0,
    }));
    for (const [self, peer] of Object.entries({ alice: 'bob', bob: 'alice' })) {
      const source = release === FIRST ? self : `${self}.backup`;
      cpSync(join(FIXTURES, release, source), join(cwd, 'backups', source), { recursive: true });
      const key = `--recovery-key=${join(FIXTURES, release, `${self}.key.pem`)}`;
      const { status, stderr } = await daemons.run(
        self,
        'backup',
        'recover',
        'backups',
        key,
        `--trust=${peer}`,
      );
      assert.equal(status, 0, stderr);
    }
    await daemons.startAll();
    await daemons.request('alice', 'terms', { name: 'restored', kinds: ['bytes'] });
    for (const self of ['alice', 'bob'])
      await until(async () => (await daemons.status(self)).recovery === undefined, 'the recovery');
    const params = { key: 'restored', items: [{ message: Buffer.from('hello') }], quorum: ['alice', 'bob'] };
    assertSigned(await daemons.request('alice', 'sign', params), 'hello');
    await daemons.request('alice', 'reshare', { lost: ['charlie'] });
    assertSigned(
      await daemons.request('alice', 'sign', { ...params, quorum: ['alice', 'charlie'] }),
      'hello',
    );
    await daemons.stopAll();
  });
