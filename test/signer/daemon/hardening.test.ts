// Tests the flags with which services start Node.js.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { get } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { DaemonProcesses } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { SERVICE_FLAGS } from '../../support/processes/command.js';
import { REPOSITORY } from '../../support/repository.js';
import { freePort, HOST } from '../network/node.js';

const makeFolder = clusterFolders();

test('the unit, the container and the pod start Node.js with the flags of the tested daemons', () => {
  for (const file of [
    'scripts/ecdsa-mpc@.service',
    'examples/docker/Dockerfile',
    'examples/kubernetes/party.yaml',
  ]) {
    const text = readFileSync(join(REPOSITORY, file), 'utf8').replace(/[",]/g, '');
    assert.equal(/\bnode((?: --\S+)+)/.exec(text)?.[1]?.trim(), SERVICE_FLAGS.join(' '), file);
  }
});

// With `--disable-proto=throw`, this header causes an uncaught exception in the HTTP server of Node.js.
test('a hardened daemon survives the header `__proto__`, and Node.js prints no warning', async () => {
  const { cwd } = await makeFolder('hardened', ['alice', 'bob']);
  const monitor = `${HOST}:${await freePort()}`;
  const daemons = await DaemonProcesses.prepare(cwd, ['alice'], () => ({ monitor }));
  await daemons.start('alice');
  assert.deepEqual(daemons.at('alice').child.spawnargs.slice(1, 1 + SERVICE_FLAGS.length), SERVICE_FLAGS);
  const request = get(`http://${monitor}/metrics`, { headers: Object.fromEntries([['__proto__', 'x']]) });
  const [response] = await once(request, 'response');
  assert.equal(response.resume().statusCode, 200);
  const { status, stderr } = await daemons.stop('alice');
  assert.equal(status, 0);
  assert.doesNotMatch(stderr, /\(node:\d+\)/);
});
