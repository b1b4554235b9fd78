// Tests signals that reach a daemon during startup.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { before, test } from 'node:test';
import { pathToFileURL } from 'node:url';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { REPOSITORY } from '../../support/repository.js';

const PARTIES = ['alice', 'bob'];
const LAUNCHER = join(REPOSITORY, 'scripts/ecdsa-mpc.js');
const makeFolder = clusterFolders();
let daemons: DaemonProcesses;

before(async () => {
  const { cwd } = await makeFolder('starting', PARTIES, { multiplication: 'ot' });
  daemons = await DaemonProcesses.prepare(cwd, PARTIES, () => ({ presignatures: 0 }));
});

/**
 * Installs a launcher for alice that, when `module` is loaded, runs `decision` and then sends `signal` to
 * its own process.
 */
function signalAt(module: string, signal: string, decision = ''): void {
  const hooks = `import fs from 'node:fs';
    export async function load(url, context, next) {
      if (url.endsWith('${module}')) { ${decision}; process.kill(process.pid, '${signal}'); }
      return next(url, context);
    }`;
  const launcher = join(daemons.cwd, 'signalled.mjs');
  writeFileSync(
    launcher,
    `(await import('node:module')).register(${JSON.stringify(`data:text/javascript,${encodeURIComponent(hooks)}`)});
    await import(${JSON.stringify(pathToFileURL(LAUNCHER))});`,
  );
  daemons.install('alice', launcher);
}

// The first module is loaded before the command line is parsed, and the second after the settings have been
// read.
for (const module of ['dist/apps/cli/main.js', 'dist/apps/serve/serve.js'])
  test(`a SIGHUP while ${module} loads does not kill the daemon, and still causes a reload`, async () => {
    daemons.configure('alice', { approval: 'manual' });
    const settings = JSON.stringify(join(daemons.stateOf('alice'), 'settings.json'));
    signalAt(module, 'SIGHUP', `fs.writeFileSync(${settings}, '{"approval":"auto"}')`);
    await daemons.start('alice');
    await daemons.at('alice').prints(/"event":"reloaded","party":"alice","approval":"auto"}/);
    assert.equal((await daemons.stop('alice')).status, 0);
  });

test('a SIGTERM during startup makes the daemon exit', async () => {
  signalAt('dist/apps/serve/serve.js', 'SIGTERM');
  const { status, stderr } = await daemons.run('alice', 'serve');
  assert.ok(status === 0 || status === 130, stderr);
});
