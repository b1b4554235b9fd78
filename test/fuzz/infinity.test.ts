/** Node.js reads the point at infinity as a public key, and ends the process when it is asked for the details of that key. */
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { test } from 'node:test';
import { publicKeyFromPem } from '#src/crypto/curve/ecdsa.js';
import { isWeak } from '#src/network/certificate.js';

const der = Buffer.from('3019301306072a8648ce3d020106082a8648ce3d03010703020000', 'hex');
const pem = `-----BEGIN PUBLIC KEY-----\n${der.toString('base64')}\n-----END PUBLIC KEY-----\n`;

test('the point at infinity ends no process that reads a key', () => {
  assert.throws(() => publicKeyFromPem(pem), { code: 'FILE' });
  assert.equal(isWeak(createPublicKey(pem)), false);
});
