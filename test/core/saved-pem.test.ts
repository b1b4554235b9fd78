import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { test } from 'node:test';
import { savedPem } from '#src/core/saved-pem.js';
import { savedText } from '#src/core/saved-text.js';
import { pemForms } from '../support/input/saved-forms.js';

const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const PUBLIC = publicKey.export({ type: 'spki', format: 'pem' }).toString();
const ENCRYPTED = privateKey
  .export({ type: 'sec1', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' })
  .toString();

test('restores the PEM that OpenSSL wrote, for a single block, a chain and a key with headers', () => {
  for (const pem of [PUBLIC, PUBLIC + PUBLIC, ENCRYPTED])
    for (const [name, saved] of pemForms(pem)) assert.equal(savedPem(savedText(saved)), pem, name);
});

test('keeps the text around blocks, and leaves an incomplete block unchanged', () => {
  assert.equal(savedPem(`ann: ${PUBLIC}bye\n`), `ann: \n${PUBLIC}\nbye\n`);
  for (const text of [
    '{"a": 1}',
    PUBLIC.slice(0, -8),
    PUBLIC.replace('\n', '\n!'),
    PUBLIC.replace('END PUBLIC', 'END'),
  ])
    assert.equal(savedPem(text), text);
});
