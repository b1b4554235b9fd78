// Tests the rules that apply to all message types: which types can share a key, which messages are always
// rejected, and how a decoded message is displayed.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { toHex } from '#src/core/bytes.js';
import type { CurveName } from '#src/mpc/crypto/curve/names.js';
import {
  checkKinds,
  decodeMessage,
  describe,
  isMessageTypeName,
  MESSAGE_TYPES,
  type MessageTypeName,
} from '#src/policy/content/content.js';
import type { MessageType } from '#src/policy/content/message-type.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';
import { modulesIn, packagesIn } from '../../support/processes/loaded-packages.js';

const p256 = { key: keyOn('P-256') };
const secp256k1 = { key: keyOn('secp256k1') };

test('message types with the same hash can share a key only if their messages cannot be confused', () => {
  const together =
    (names: readonly MessageTypeName[], curve: CurveName = 'secp256k1') =>
    () =>
      checkKinds(names, curve);
  for (const name of Object.keys(MESSAGE_TYPES) as MessageTypeName[])
    together([name], MESSAGE_TYPES[name].curves?.[0])();
  const rivals: readonly (readonly MessageTypeName[])[] = [
    ['digest', 'bytes'],
    ['text', 'digest'],
    ['bytes', 'text'],
    ['bytes', 'jwt'],
    ['bytes', 'certificate', 'ethereum'],
    ['ethereum', 'digest'],
    ['bitcoin', 'digest'],
  ];
  for (const names of rivals) {
    assert.throws(together(names), { code: 'USAGE', message: /must not sign/ });
    assert.throws(together(names.toReversed()), { code: 'USAGE', message: /must not sign/ });
  }
  const friends: readonly (readonly MessageTypeName[])[] = [
    ['text', 'jwt', 'certificate', 'certificate-request'],
    ['ethereum', 'ethereum-message', 'ethereum-typed-data', 'bitcoin', 'text'],
    ['bytes', 'ethereum', 'bitcoin'],
  ];
  for (const names of friends) together(names)();
  assert.throws(together(['ssh', 'text']), { code: 'USAGE', message: /key on secp256k1 cannot sign ssh/ });
  assert.throws(together([]), { code: 'USAGE' });
  assert.throws(together(['text', 'text']), { code: 'USAGE', message: /twice/ });
});

test('docs/reference/message-types.md lists every message type', () => {
  const root = join(dirname(fileURLToPath(import.meta.url)), '..', '..', '..', '..');
  const rows = readFileSync(join(root, 'docs/reference/message-types.md'), 'utf8').matchAll(
    /^\| `([a-z-]+)` \| .* \| (.*) \| (.*) \|$/gm,
  );
  const listed = [...rows].map(([, name, hash, curves]) => [name, hash, curves]);
  const kinds = Object.entries<MessageType>(MESSAGE_TYPES).map(([name, { hash, curves }]) => [
    name,
    hash,
    curves?.join(', ') ?? 'P-256, secp256k1',
  ]);
  assert.deepEqual(listed, kinds);
});

test('loads libraries when a message needs them, and not with the table of message types', () => {
  const hooks = import.meta.resolve('../../support/processes/loaded-modules.js');
  const source = `await import('${import.meta.resolve('#src/policy/content/content.js')}')`;
  const options = ['--import', hooks, '--input-type=module', '--eval', source];
  const output = execFileSync(process.execPath, options, { encoding: 'utf8' });
  assert.ok(modulesIn(output).includes('policy/content/x509/certificate'));
  // This one small package is loaded at startup, because configuration files can contain Solana addresses.
  assert.deepEqual(packagesIn(output), ['@scure/base']);
});

test('recognises only the exact names of message types', () => {
  assert.ok(isMessageTypeName('text'));
  for (const name of ['Text', '', 'toString', '__proto__']) assert.ok(!isMessageTypeName(name), name);
});

test('rejects a 32-byte message if its signature could authorise a Bitcoin payment', async () => {
  // By brute force, an attacker could find a payment whose hash is a readable text like this one.
  const message = utf8('approve the budget of next year.');
  assert.equal(message.length, 32);
  for (const kind of ['bytes', 'text'] as const) {
    await refused(kind, message, secp256k1, /32 bytes.*Bitcoin/);
    await decodeMessage(kind, message, p256);
    await decodeMessage(kind, message.subarray(1), secp256k1);
  }
});

test('bytes are shown as text or in hex, with their size and hash', async () => {
  const binary = await decodeMessage('bytes', Uint8Array.of(0xff, 0, 1), p256);
  const hash = createHash('sha256')
    .update(Uint8Array.of(0xff, 0, 1))
    .digest('hex');
  assert.deepEqual(describe(binary, 100), [
    `3 bytes with SHA-256 ${hash}`,
    '  size:    3 bytes',
    `  SHA-256: ${hash}`,
    '  in hex:  ff0001',
  ]);
  assert.deepEqual(
    binary.digests.map(({ digest, path }) => [toHex(digest), path]),
    [[hash, []]],
  );
  const text = await decodeMessage('bytes', utf8('hello\u001b[2J'), { ...p256, path: [0, 5] });
  assert.deepEqual(text.fields.at(-1), { name: 'as text', value: 'hello\\u{1b}[2J' });
  assert.deepEqual(text.digests[0]?.path, [0, 5]);
  const long = await decodeMessage('bytes', new Uint8Array(2000).fill(0xff), p256);
  assert.match(long.fields.at(-1)?.value ?? '', /too long to read/);
});

test('shows a whole text with unusual characters escaped, and rejects control characters', async () => {
  const decoded = await decodeMessage('text', utf8('Pay bob.\n\tThanks, \u0430lice'), p256);
  assert.deepEqual(describe(decoded), [
    'the text "Pay bob.\\u{a}\\u{9}Thanks, \\u{430}lice"',
    '  text:',
    '    | Pay bob.',
    '    | \\u{9}Thanks, \\u{430}lice',
  ]);
  assert.equal(
    toHex(decoded.digests[0]!.digest),
    createHash('sha256').update('Pay bob.\n\tThanks, \u0430lice').digest('hex'),
  );
  for (const control of ['\u0000', '\r', '\u001b', '\u007f', '\u0085'])
    await refused('text', utf8(`Pay ${control} bob`), p256, /control character U\+00/);
  await refused('text', Uint8Array.of(0x61, 0xff), p256, /not valid UTF-8/);
});

test('the hint for binary data does not suggest converting it to UTF-8', async () => {
  for (const [message, hint] of [
    [Buffer.from('PK\x03\x04\x14\0\xff', 'latin1'), /list of checksums.*message type bytes/],
    [Buffer.concat([utf8('a.txt'), Buffer.alloc(507)]), /list of checksums.*message type bytes/],
    [Buffer.from('Z\xfcrich\r\n', 'latin1'), /convert the text/],
    [Buffer.from('\ufeffZ\xfcrich', 'utf16le'), /save the text as UTF-8/],
  ] as const)
    await assert.rejects(decodeMessage('text', message, p256), { hint });
});

test('a raw digest must have 32 bytes, and its summary says that the message is unknown', async () => {
  const digest = createHash('sha256').update('x').digest();
  const decoded = await decodeMessage('digest', digest, secp256k1);
  assert.match(decoded.summary, /^the bare digest [0-9a-f]{64}; nobody can show you/);
  assert.deepEqual(decoded.digests, [{ digest: new Uint8Array(digest), path: [] }]);
  await refused('digest', digest.subarray(1), secp256k1, /32 bytes/);
});
