// Tests the reader of OpenSSH's private keys on files that ssh-keygen does not write.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { opensshKey } from '#src/apps/cli/openssh-key.js';

const number = (value: number): Buffer => Buffer.of(0, 0, 0, value);
const string = (value: string | Buffer): Buffer =>
  Buffer.concat([number(Buffer.byteLength(value)), Buffer.from(value)]);

test('a key type with a byte order mark before it is another type', async () => {
  const publicKey = Buffer.concat([string('\ufeffssh-ed25519'), string(Buffer.alloc(32))]);
  const fields = [string('none'), string('none'), string(''), number(1), string(publicKey), string('')];
  const base64 = Buffer.concat([Buffer.from('openssh-key-v1\0'), ...fields]).toString('base64');
  const pem = `-----BEGIN OPENSSH PRIVATE KEY-----\n${base64}\n-----END OPENSSH PRIVATE KEY-----\n`;
  await assert.rejects(
    opensshKey(pem, () => assert.fail('not encrypted')),
    /holds an OpenSSH key of the type/,
  );
});
