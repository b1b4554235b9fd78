// Tests the PEM file of a private key.
import assert from 'node:assert/strict';
import { createPrivateKey } from 'node:crypto';
import { test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { curveByName } from '#src/mpc/crypto/curve/curve.js';
import { privateKeyPem } from '#src/mpc/crypto/curve/pem.js';
import { assertNotPooled } from '../../../support/secrets/buffer-pool.js';

const curve = curveByName('secp256k1');

test('OpenSSL reads the private key back', () => {
  using x = Secret.random(32);
  using pem = privateKeyPem(curve, x);
  const { d } = createPrivateKey(Buffer.from(pem.bytes)).export({ format: 'jwk' });
  assert.equal(d, Buffer.from(x.bytes).toString('base64url'));
});

test("writing a private key leaves no copy in Node's shared buffer pool", () => {
  using x = Secret.random(32);
  assertNotPooled(x.bytes, () => privateKeyPem(curve, x).dispose());
});
