// The backups of each release open for ever, in Node.js and with the arithmetic of browsers.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { backupOf, recoverShare, recoveryPublicKey, verifyBackup } from '#src/mpc/library/protocol.js';
import { assertValid, sharingsIn, Team } from '../../support/protocol/library.js';
import { changed, RELEASED_BACKUPS } from '../../support/protocol/library-backups.js';
import '../../support/protocol/shortcuts.js';

for (const {
  release,
  what,
  curve,
  publicKey,
  backup,
  recoveryKey,
  alice,
  bob,
  ...keys
} of RELEASED_BACKUPS) {
  test(`a backup of ${release} verifies and opens: ${what}`, async () => {
    assert.deepEqual(recoveryPublicKey(recoveryKey), keys.recoveryPublicKey);
    await verifyBackup({ backup, holder: 'alice', share: bob, ...keys });
    await verifyBackup({ backup, holder: 'alice', publicKey, ...keys });
    assert.deepEqual(await recoverShare({ backup, recoveryKey }), alice);
  });

  test(`the share in a backup of ${release} signs, and is backed up by a refresh: ${what}`, async () => {
    using team = new Team();
    team.disks.set('alice', await recoverShare({ backup, recoveryKey })).set('bob', bob);
    assertValid(curve, publicKey, await team.sign());
    // The fixtures have the shares of two holders only.
    if (what.startsWith('2 of 3')) return;
    const recoveryPublicKeys = { alice: keys.recoveryPublicKey, bob: null };
    await team.refresh(release === '0.7.0' ? { recoveryPublicKeys } : {});
    const renewed = backupOf(team.saved('bob'), 'alice');
    assert.deepEqual(await recoverShare({ backup: renewed, recoveryKey }), team.saved('alice'));
  });
}

test('nobody without the shares can flag, drop, add or reorder anything in a backup of 0.7.0', async () => {
  interface Version1 {
    readonly pending: boolean;
    readonly sharings: { readonly signature: { readonly A: Uint8Array; readonly z: Uint8Array } }[];
  }
  const { backup, recoveryKey, recoveryPublicKey, publicKey } = RELEASED_BACKUPS.find(
    ({ release, alice }) => release === '0.7.0' && sharingsIn(alice).length > 1,
  )!;
  const changes: ((content: Version1) => unknown)[] = [
    (content) => Object.assign(content, { pending: !content.pending }),
    (content) => Object.assign(content, { self: 'carol' }),
    ({ sharings }) => sharings.shift(),
    ({ sharings }) => sharings.reverse(),
    ({ sharings }) => sharings.push(sharings[0]!),
    ({ sharings }) => sharings[1]!.signature.A.fill(0),
    ({ sharings }) => sharings[1]!.signature.z.fill(1),
  ];
  const refusal = { code: 'BACKUP', message: /wrong proof/ };
  for (const forged of changes.map((change) => changed(backup, change))) {
    await assert.rejects(
      verifyBackup({ backup: forged, holder: 'alice', publicKey, recoveryPublicKey }),
      refusal,
    );
    await assert.rejects(recoverShare({ backup: forged, recoveryKey }), refusal);
  }
});

test('with the condition `browser`, too', () => {
  const options = ['--conditions=browser', '--test-reporter=tap', '--test-name-pattern=verifies and opens'];
  const output = execFileSync(process.execPath, [...options, fileURLToPath(import.meta.url)], {
    env: { ...process.env, NODE_TEST_CONTEXT: undefined },
    encoding: 'utf8',
  });
  assert.match(output, /^# pass 4$/m);
});
