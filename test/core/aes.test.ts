// The generated AES gives what OpenSSL gives.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { generateAes } from '#src/core/aes.js';
import { toHex } from '#src/core/bytes.js';
import { platform as node } from '#src/core/platform/node.js';
import { platform as portable } from '#src/core/platform/portable.js';

/** More blocks enter the module's memory in pieces of this many. */
const PIECE = 1024;

test('any number of blocks is encrypted as in OpenSSL, also from a part of a buffer', () => {
  const aes = generateAes();
  for (const count of [0, 1, 7, 8, 9, PIECE - 1, PIECE, PIECE + 1, 70 * PIECE + 3]) {
    const data = node.shake256(node.toUtf8(`${count}`), 17 + 16 * count);
    const [key, blocks] = [data.slice(0, 16), data.subarray(17)];
    const encrypted = aes(portable.aesRoundKeys!(key), blocks);
    assert.ok(toHex(encrypted) === toHex(node.aesBlocks(key)(blocks)), `${count} blocks`);
  }
});
