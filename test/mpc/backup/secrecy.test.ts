// The kernel's faster methods read memory by their scalars. So they may get only what a backup publishes.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomBytes, Secret } from '#src/core/bytes.js';
import { createBackup, verifyBackup } from '#src/mpc/backup/backup.js';
import { parseBackup } from '#src/mpc/backup/backup-file.js';
import { PointKernel } from '#src/mpc/crypto/kernel/points.js';
import { inlineCompute } from '#src/mpc/protocol/compute/inline.js';
import { newRecoveryKey, sharedKey } from '../../support/protocol/backups.js';

test('only the verification of a backup multiplies as for public scalars', async (t) => {
  const methods = (['publicMultiplesOf', 'publicAgreements'] as const).map((name) =>
    t.mock.method(PointKernel.prototype, name),
  );
  const areUsed = (): boolean[] => methods.map(({ mock }) => mock.callCount() > 0);
  const { subject, x } = sharedKey('secp256k1');
  const { recipient } = await newRecoveryKey('hpke-p256');
  const compute = inlineCompute(randomBytes);
  using share = Secret.own(Uint8Array.from(x));
  const backup = parseBackup(await createBackup(compute, subject, share, recipient));
  assert.deepEqual(areUsed(), [false, false]);
  await verifyBackup(compute, backup);
  assert.deepEqual(areUsed(), [true, true]);
});
