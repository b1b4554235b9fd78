/**
 * Node.js parses some damaged keys, but then aborts the process when it is asked for their details. These
 * tests check that such keys are refused without a crash.
 */
import assert from 'node:assert/strict';
import { createPublicKey } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { readPrivateKey } from '#src/apps/cli/private-key-file.js';
import { placeholderCertificate } from '#src/apps/endpoints/pkcs11/certificates.js';
import { element } from '#src/core/der.js';
import { privateKeyFromPem, recipientFromPem } from '#src/mpc/backup/recipient.js';
import { publicKeyFromPem } from '#src/mpc/crypto/curve/pem.js';
import { certificateIn, readPrivateKey as readPartyKey } from '#src/signer/certificates/files.js';
import type { ClusterConfig } from '#src/signer/config/cluster.js';
import { isWeak } from '#src/signer/network/certificate.js';

const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const pemOf = (label: string, der: Uint8Array): string =>
  `-----BEGIN ${label}-----\n${Buffer.from(der).toString('base64')}\n-----END ${label}-----\n`;

test('a public key at infinity does not crash the process that reads it', () => {
  const der = hex('3019301306072a8648ce3d020106082a8648ce3d03010703020000');
  const pem = pemOf('PUBLIC KEY', der);
  assert.throws(() => publicKeyFromPem(pem), { code: 'FILE' });
  assert.throws(() => recipientFromPem(pem), { code: 'FILE' });
  assert.equal(isWeak(createPublicKey(pem)), false);
  const certificate = pemOf('CERTIFICATE', placeholderCertificate('alice', hex('01'), der).der);
  assert.throws(() => certificateIn(certificate, 'alice.crt', ''), { code: 'CERTIFICATE' });
});

for (const [what, bytes, point] of [
  ['whose point is at infinity', 32, 'a10403020000'],
  ['whose number is too long', 40, ''],
] as const)
  test(`a private key ${what} is refused`, async (context) => {
    const folder = mkdtempSync(join(tmpdir(), 'damaged-key-'));
    context.after(() => rmSync(folder, { recursive: true }));
    const number = element(4, Buffer.alloc(bytes, 1));
    const der = element(0x30, hex('020101'), number, hex(`a00a06082a8648ce3d030107${point}`));
    const [path, pem] = [join(folder, 'key.pem'), pemOf('EC PRIVATE KEY', der)];
    writeFileSync(path, pem, { mode: 0o600 });
    await assert.rejects(readPrivateKey(path, undefined), { code: 'FILE' });
    assert.throws(() => privateKeyFromPem(Buffer.from(pem)), { code: 'FILE' });
    assert.throws(() => readPartyKey({ path } as ClusterConfig, path, ''), { code: 'CERTIFICATE' });
  });
