// Tests that a party warns and falls back to BigInt if OpenSSL cannot do modular exponentiation.
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { freePort, HOST } from '../../signer/network/node.js';
import { command } from '../../support/processes/command.js';

const folder = mkdtempSync(join(tmpdir(), 'ecdsa-mpc-engine-'));
after(() => rmSync(folder, { recursive: true }));

/**
 * Imitates a runtime in which Node's DiffieHellman class is unavailable, for example because of FIPS mode.
 */
const WITHOUT_ENGINE = `
  require('node:crypto').createDiffieHellman = () => { throw new Error('unsupported'); };
  require('node:module').syncBuiltinESMExports();`;

before(async () => {
  writeFileSync(join(folder, 'without.cjs'), WITHOUT_ENGINE);
  const parties = await Promise.all(
    ['alice', 'bob'].map(async (name) => ({
      name,
      address: `${HOST}:${await freePort()}`,
      cert: `${name}-cert.pem`,
      key: `${name}-key.pem`,
    })),
  );
  writeFileSync(join(folder, 'cluster.json'), JSON.stringify({ ca_cert: 'rootCA.pem', parties }));
  assert.equal((await command(['certs'], { cwd: folder })).status, 0);
});

for (const [arithmetic, missing, warns] of [
  ['openssl', true, true],
  ['openssl', false, false],
  ['typescript', true, false],
] as const) {
  test(`the fallback is ${warns ? '' : 'not '}announced for ${arithmetic} with ${missing ? 'no' : 'an'} engine`, async () => {
    const preload = missing ? { NODE_OPTIONS: '--require ./without.cjs' } : {};
    const args = ['--self=alice', `--arithmetic=${arithmetic}`, '--connect-timeout=500ms'];
    const { status, stderr } = await command(args, {
      cwd: folder,
      env: { ...process.env, ...preload },
    });
    assert.equal(status, 3, stderr);
    const warnings = stderr.split('\n').filter((line) => line.includes('falls back to BigInt'));
    assert.equal(warnings.length, warns ? 1 : 0, stderr);
  });
}
