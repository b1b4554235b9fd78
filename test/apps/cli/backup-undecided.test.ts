// Tests commands without a daemon at a party that has neither a recovery key nor declined backups.
import '../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { declineBackups } from '../../support/backups/settings.js';
import { errorIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command, type Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { COST, PASSPHRASE, secretOf } from '../../support/storage/stored-keys.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const makeFolder = clusterFolders();

test('a command refuses new shares before it waits for its peers, and still signs', async () => {
  const { cwd } = await makeFolder('undecided', PARTIES, { curve: 'Ed25519' });
  const settingsOf = (party: string): string => join(cwd, 'state', party, 'settings.json');
  const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(cwd, 'passphrase') };
  writeFileSync(env.ECDSA_MPC_PASSPHRASE_FILE, `${PASSPHRASE}\n`, { mode: 0o600 });
  const run = (self: string, ...args: string[]): Promise<Ended> =>
    command([`--self=${self}`, '--json', ...args], { cwd, env, storedPrimes: true });
  const together = async (...args: string[]): Promise<void> => {
    const ended = await Promise.all(PARTIES.map((self) => run(self, '--connect-timeout=1m', ...args)));
    for (const { status, stdout, stderr } of ended) assert.equal(status, 0, stdout + stderr);
  };
  for (const party of PARTIES) {
    using passphrase = secretOf(PASSPHRASE);
    const folder = join(cwd, 'state', party);
    using _keystore = await Keystore.open({ folder, party, passphrase, create: true, scrypt: COST });
    declineBackups(settingsOf(party));
  }
  await together('keygen');
  rmSync(settingsOf('bob'));

  for (const args of [['keygen'], ['refresh'], ['refresh', '--all']]) {
    const { code, message } = errorIn(await run('bob', '--connect-timeout=1s', ...args));
    assert.equal(code, 'CONFIG', `${args}: ${message}`);
    assert.match(message, /backup setup/);
  }
  await together('sign', '--message=hello');
});
