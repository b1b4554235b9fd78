// Tests a Solana transfer that is built byte by byte. The other cases are in solana.test.ts, which needs
// Solana's libraries to be installed.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { base58 } from '@scure/base';
import { decodeMessage } from '#src/policy/content/content.js';
import { keyOn, refused } from '../../support/input/content.js';

const key = keyOn('Ed25519');
const context = { key };
const PAYEE = Buffer.alloc(32, 2);
const SYSTEM_PROGRAM = Buffer.alloc(32);
const BLOCK_HASH = Buffer.alloc(32, 3);

const TRANSFER = Buffer.concat([
  // One signer, no read-only signer, one other read-only account; three accounts in all.
  Uint8Array.of(1, 0, 1, 3),
  key.publicKey([])!.subarray(1),
  PAYEE,
  SYSTEM_PROGRAM,
  BLOCK_HASH,
  // One instruction: program 2, the two accounts 0 and 1, and 12 bytes of data.
  Uint8Array.of(1, 2, 2, 0, 1, 12),
  // Transfer 1,500,000,000 lamports.
  Buffer.from('02000000002f685900000000', 'hex'),
]);

test('a transfer shows its amount and its recipient', async () => {
  const { summary } = await decodeMessage('solana', TRANSFER, context);
  assert.match(summary, /\b1\.5 SOL/);
  assert.ok(summary.includes(base58.encode(PAYEE)), summary);
});

test('rejects a transfer that is truncated, has a trailing byte, or is for another key', async () => {
  for (let length = 1; length < TRANSFER.length; length += 1)
    await refused('solana', TRANSFER.subarray(0, length), context, /./);
  await refused('solana', Uint8Array.of(...TRANSFER, 0), context, /./);
  await refused('solana', TRANSFER, { ...context, key: keyOn('Ed25519', 8n) }, /sign/);
});
