// Tests that the Paillier setup which each release has stored still signs. A valid signature alone would not
// show that, because signers silently make a new setup when they cannot use a stored one. Each of the
// two signers has another arithmetic.
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ARITHMETICS } from '#src/core/arithmetic-choice.js';
import { resultIn } from '../../support/daemons/daemon-processes.js';
import { clusterFolders, eventsIn } from '../../support/processes/cluster-folder.js';
import { command, type Ended } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { isSigned, type ReportedKey } from '../../support/protocol/signatures.js';
import { COMMITS } from '../../support/released/checkout.js';
import { FIXTURES } from '../../support/released/released-formats.js';
import { restoreState } from '../../support/released/state-folders.js';
import { either } from '../../support/torture.js';

reuseProcesses();

const PARTIES = ['alice', 'bob'];
const SIGN = ['--connect-timeout=1m', '--json', 'sign', '--message=hello'];
const makeFolder = clusterFolders();

/** Returns the names of the files with pairwise setups. Each name has the id of its setup. */
const setupsIn = (state: string): string[] => readdirSync(state).filter((file) => file.endsWith('.setup'));

const releases = Object.keys(COMMITS);

for (const release of either([releases[0]!, releases.at(-1)!], releases))
  test(`a key of version ${release} signs with its stored Paillier setup`, async () => {
    const fixture = join(FIXTURES, `paillier-${release}`);
    const { cwd } = await makeFolder(release, PARTIES, { multiplication: 'paillier' });
    const stateOf = (self: string): string => join(cwd, 'state', self);
    for (const self of PARTIES) restoreState(join(fixture, self), stateOf(self));
    writeFileSync(join(cwd, 'passphrase'), 'a passphrase for tests\n', { mode: 0o600 });
    const env = { ...process.env, ECDSA_MPC_PASSPHRASE_FILE: join(cwd, 'passphrase') };
    const sign = (self: string): Promise<Ended> =>
      command([`--self=${self}`, `--arithmetic=${ARITHMETICS[PARTIES.indexOf(self)]}`, ...SIGN], {
        cwd,
        env,
      });

    const ended = await Promise.all(PARTIES.map(sign));

    const key: ReportedKey = JSON.parse(readFileSync(join(fixture, 'key.json'), 'utf8'));
    assert.ok(isSigned(key, 'hello', resultIn(ended[0]!).signatures![0]!.signature));
    for (const [at, self] of PARTIES.entries()) {
      const { status, stdout, stderr } = ended[at]!;
      assert.equal(status, 0, stderr);
      assert.ok(!eventsIn(stdout).some((line) => 'event' in line && line.event === 'setup'), stdout);
      const stored = setupsIn(join(fixture, self));
      assert.equal(stored.length, 1);
      assert.deepEqual(setupsIn(stateOf(self)), stored);
    }
  });
