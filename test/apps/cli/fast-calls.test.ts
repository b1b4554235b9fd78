// A fault of V8 must abort neither a daemon, nor a program that uses the library.
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { LAUNCHER, start } from '../../support/processes/command.js';
import { REPOSITORY } from '../../support/repository.js';

const IMPORT = `import { discardCallerOf } from '${import.meta.resolve('../../support/processes/discarded-caller.js')}';`;
const makeFolder = clusterFolders();

test('comparing bytes survives a collection that discards the calling code', async () => {
  const input = `${IMPORT}
    discardCallerOf((await import('#src/core/bytes.js')).equalBytes);`;
  const { stdout, stderr } = await start(process.execPath, ['--input-type=module'], {
    input,
    cwd: REPOSITORY,
  }).ended;
  assert.equal(stdout, 'survived\n', stderr.slice(0, 200));
});

test('a daemon survives that in a call of C++', async () => {
  const parties = ['alice', 'bob'];
  const { cwd } = await makeFolder('fast-calls', parties, { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, parties, () => ({ approval: 'auto' }));
  const launcher = join(cwd, 'launcher.mjs');
  writeFileSync(
    launcher,
    `${IMPORT}
    import { timingSafeEqual } from 'node:crypto';
    process.on('SIGUSR2', () => discardCallerOf(timingSafeEqual));
    await import('${pathToFileURL(LAUNCHER)}');`,
  );
  daemons.install('alice', launcher);
  await daemons.start('alice');
  daemons.at('alice').child.kill('SIGUSR2');
  await daemons.at('alice').prints(/survived/);
  assert.equal((await daemons.call('alice', 'status', {})).party, 'alice');
});
