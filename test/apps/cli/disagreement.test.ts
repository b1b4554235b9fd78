// Tests parties that were started with conflicting options. They run as processes that connect over TLS on
// loopback.
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { clusterFolders, clusterJson } from '../../support/processes/cluster-folder.js';
import { command } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';

reuseProcesses();

const makeFolder = clusterFolders();

test('parties that were started with conflicting options all exit with status 4 and say what differs', async () => {
  const parties = ['alice', 'bob', 'charlie'];
  const { cwd, ports } = await makeFolder('different', parties);
  // Provide a recovery key, because each party would otherwise start to generate one.
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  writeFileSync(join(cwd, 'safe.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
  const shared = ['--json', '--timeout=10m', '--backup-key=safe.pem', '--quorum=bob,charlie'];
  const run = (self: string, ...args: string[]) =>
    command([`--self=${self}`, ...shared, ...args], { cwd, storedPrimes: true });
  const cases = [
    { args: ['--message=another'], field: 'message' },
    { args: ['--quorum=alice,bob'], field: 'quorum' },
    { args: ['--multiplication=ot'], field: 'multiplication' },
    { fields: { curve: 'secp256k1' }, field: 'curve' },
    { fields: { policy: { and: ['charlie', { or: ['alice', 'bob'] }] } }, field: 'policy' },
  ];
  for (const { args = [], fields = {}, field } of cases) {
    writeFileSync(
      join(cwd, 'cluster.json'),
      clusterJson(parties, ports, { policy: { threshold: 2, of: parties } }),
    );
    writeFileSync(
      join(cwd, 'other.json'),
      clusterJson(parties, ports, { policy: { threshold: 2, of: parties }, ...fields }),
    );
    const ended = await Promise.all([
      run('alice'),
      run('bob'),
      run('charlie', '--config=other.json', ...args),
    ]);
    for (const [index, { status, stderr }] of ended.entries()) {
      const context = `${field}, ${parties[index]}: ${stderr}`;
      assert.equal(status, 4, context);
      assert.match(stderr, new RegExp(field), context);
      assert.match(stderr, index === 2 ? /alice|bob/ : /charlie/, context);
    }
  }
});
