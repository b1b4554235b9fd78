// Tests that a daemon which cannot start writes nothing, so that a previous version can still use its folder.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { serve } from '#src/apps/serve/serve.js';
import { clusterParty, loadCluster } from '#src/signer/config/cluster.js';
import { loadSettings } from '#src/signer/config/settings.js';
import { freePort } from '../../signer/network/node.js';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { openKeystore } from '../../support/storage/stored-keys.js';

const makeFolder = clusterFolders();

test('a start that fails on a port or on the configuration leaves the state folder as it was', async (t) => {
  const { cwd } = await makeFolder('failed-start', ['alice', 'bob'], { multiplication: 'ot' });
  const daemons = await DaemonProcesses.prepare(cwd, ['alice'], () => ({}));
  const [stateFolder, cluster] = [daemons.stateOf('alice'), loadCluster(join(cwd, 'cluster.json'))];
  using store = await openKeystore(stateFolder);
  const contents = (): string[][] =>
    readdirSync(stateFolder)
      .map((name) => [name, readFileSync(join(stateFolder, name), 'hex')])
      .filter(([, content]) => content !== '');

  async function fails(given: object, expected: RegExp): Promise<void> {
    daemons.configure('alice', given);
    const files = { cluster, settings: loadSettings({ stateFolder, file: undefined }) };
    const before = contents();
    const serving = serve({
      ...{ ...files, store, self: 'alice', version: '0.0.0', timeoutMillis: 1_000, signal: t.signal },
      read: () => files,
      emit: () => {},
      logger: { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} },
      becomeService: () => assert.fail('the daemon has started'),
    });
    await assert.rejects(serving, { message: expected });
    assert.deepEqual(contents(), before, String(expected));
  }

  const address = `127.0.0.1:${await freePort()}`;
  await fails({ monitor: address, api: { address } }, /EADDRINUSE/);
  await fails({ api: { address: clusterParty(cluster, 'alice').address } }, /listen|in use/);
  await fails({ monitor: { address, token: 'no-token' } }, /no-token/);
  await fails(
    { console: { address, origin: 'https://a.example', cert: 'no-cert', key: 'no-key' } },
    /no-key/,
  );
  await fails({ backup: { to: 'keystore.json' } }, /list of trustees/);
  await fails({ sshAgent: { socket: 'keystore.json' } }, /not a socket/);
  await fails(
    { pkcs11: { socket: 'p.sock', keys: ['k'], certificates: ['no-certificates'] } },
    /no-certificates/,
  );

  writeFileSync(join(stateFolder, 'approvals.json'), '{}', { mode: 0o600 });
  await fails({}, /approvals\.json/);
  rmSync(join(stateFolder, 'approvals.json'));

  const { host, port } = clusterParty(cluster, 'alice');
  const squatter = createServer().listen(port, host);
  t.after(() => squatter.close());
  await once(squatter, 'listening');
  await fails({}, /listen|in use/);
});
