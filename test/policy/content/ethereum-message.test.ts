import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { hashMessage } from 'viem';
import { toHex } from '#src/core/bytes.js';
import { decodeMessage } from '#src/policy/content/content.js';
import { keyOn, refused, utf8 } from '../../support/input/content.js';

const context = { key: keyOn('secp256k1') };

test('computes the same digests as wallets (EIP-191)', async () => {
  const hello = await decodeMessage('ethereum-message', utf8('Hello World'), context);
  assert.equal(
    toHex(hello.digests[0]!.digest),
    'a1de988600a42c4b4ab089b619297c17d53cffae5d5120d82d8a92d0bb3b78f2',
  );
  assert.equal(hello.summary, 'the message "Hello World" with its Ethereum account');
  const readable = fc
    .string({ unit: 'grapheme' })
    .filter((text) => !/[^\P{Cc}\t\n]/u.test(text) && utf8(text).length !== 32);
  await fc.assert(
    fc.property(readable, async (text) => {
      const { digests } = await decodeMessage('ethereum-message', utf8(text), context);
      assert.equal(`0x${toHex(digests[0]!.digest)}`, hashMessage(text));
    }),
  );
});

test('rejects a message that is not a readable text', async () => {
  await refused('ethereum-message', new Uint8Array(33).fill(0xa5), context, /not valid UTF-8/);
  await refused('ethereum-message', utf8('a\u001b[2Jb'), context, /control character U\+001b/);
});

test('rejects every 32-byte message, even a readable text', async () => {
  for (const message of [
    utf8('approve the budget of next year.'),
    utf8('\u00e4'.repeat(16)),
    new Uint8Array(32),
  ])
    await refused('ethereum-message', message, context, /has 32 bytes/);
  for (const length of [31, 33]) await decodeMessage('ethereum-message', utf8('a'.repeat(length)), context);
});
