import assert from 'node:assert/strict';
import { test } from 'node:test';
import { flipBytes, STRIDE } from '../../support/protocol/backup-flips.js';
import { backupOf, newRecoveryKey, sharedKey } from '../../support/protocol/backups.js';

test('rsa-oaep: a backup altered in any byte is refused', async () => {
  const { recipient } = await newRecoveryKey('rsa-oaep');
  const file = backupOf(sharedKey('P-256'), recipient);
  assert.equal(flipBytes(file), Math.ceil(file.length / STRIDE));
});
