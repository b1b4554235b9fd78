import assert from 'node:assert/strict';
import { createPrivateKey, createPublicKey } from 'node:crypto';
import { test } from 'node:test';
import { MpcError } from '#src/core/errors.js';
import { RECIPIENT_KEY_TYPES } from '#src/mpc/backup/recipient.js';
import { makeKeyPair } from '#src/signer/party/backups/recovery-key.js';

test('generates a matching key pair of either type', async () => {
  for (const type of RECIPIENT_KEY_TYPES) {
    const { publicPem, privatePem } = await makeKeyPair(type, new AbortController().signal);
    using secret = privatePem;
    const key = createPrivateKey(Buffer.from(secret.bytes));
    assert.equal(createPublicKey(key).export({ type: 'spki', format: 'pem' }), publicPem);
    assert.equal(key.asymmetricKeyType, type === 'p256' ? 'ec' : 'rsa');
  }
});

test('rejects with the abort reason, whether aborted before or during key generation', async () => {
  const reason = new MpcError('INTERRUPTED', 'given up');
  await assert.rejects(makeKeyPair('rsa-3072', AbortSignal.abort(reason)), reason);
  const controller = new AbortController();
  const made = makeKeyPair('rsa-3072', controller.signal);
  controller.abort(reason);
  await assert.rejects(made, reason);
});
