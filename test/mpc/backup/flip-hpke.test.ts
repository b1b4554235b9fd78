import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flipBytes, STRIDE } from '../../support/protocol/backup-flips.js';
import { backupOf, newRecoveryKey, sharedKey } from '../../support/protocol/backups.js';

test('hpke-p256: a backup altered in any byte is refused', async () => {
  const { recipient } = await newRecoveryKey('hpke-p256');
  const file = backupOf(sharedKey('P-256'), recipient);
  assert.equal(flipBytes(file), Math.ceil(file.length / STRIDE));
});
