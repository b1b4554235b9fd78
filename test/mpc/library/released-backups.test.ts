// The backups of each release open for ever, in Node.js and with the arithmetic of browsers.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { recoverShare, recoveryPublicKey, verifyBackup } from '#src/mpc/library/protocol.js';
import { assertValid, Team } from '../../support/protocol/library.js';
import { RELEASED_BACKUPS } from '../../support/protocol/library-backups.js';
import '../../support/protocol/shortcuts.js';

for (const { what, curve, publicKey, backup, recoveryKey, alice, bob, ...keys } of RELEASED_BACKUPS) {
  test(`a backup of 0.7.0 verifies and opens: ${what}`, async () => {
    assert.deepEqual(recoveryPublicKey(recoveryKey), keys.recoveryPublicKey);
    await verifyBackup({ backup, holder: 'alice', share: bob, ...keys });
    assert.deepEqual(await recoverShare({ backup, recoveryKey }), alice);
  });

  test(`the share in a backup of 0.7.0 signs: ${what}`, async () => {
    using team = new Team();
    team.disks.set('alice', await recoverShare({ backup, recoveryKey })).set('bob', bob);
    assertValid(curve, publicKey, await team.sign());
  });
}

test('with the condition `browser`, too', () => {
  const options = ['--conditions=browser', '--test-reporter=tap', '--test-name-pattern=verifies and opens'];
  const output = execFileSync(process.execPath, [...options, fileURLToPath(import.meta.url)], {
    env: { ...process.env, NODE_TEST_CONTEXT: undefined },
    encoding: 'utf8',
  });
  assert.match(output, /^# pass 2$/m);
});
