// The portable platform gives the results of Node's, and the protocols run on it.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { platform as node } from '#src/core/platform/node.js';
import type { Platform } from '#src/core/platform/platform.js';
import { platform as portable } from '#src/core/platform/portable.js';

test('both platforms give the same results, also for parts of a buffer', async () => {
  const part = (length: number) =>
    fc.uint8Array({ minLength: length + 1, maxLength: length + 1 }).map((bytes) => bytes.subarray(1));
  const anyPart = fc.nat(300).chain(part);
  await fc.assert(
    fc.property(anyPart, part(32), part(48), fc.string({ unit: 'binary' }), (data, key, blocks, text) => {
      const results = (platform: Platform) => {
        const encrypt = platform.aesBlocks(key.subarray(16));
        const withMark = platform.toUtf8(`\ufeff${text}\ud800`);
        const bytes = [
          ...[
            platform.shake256(data, data.length + 1),
            platform.sha256(data),
            platform.hmacSha512(key, data),
          ],
          ...[platform.aesStream(key, data.length), encrypt(blocks), encrypt(key)],
          ...[withMark, platform.parseHex(node.toHex(data).toUpperCase())],
        ];
        return [
          bytes.map(platform.toHex),
          [
            platform.textsIn(data)(data.length >> 2, data.length),
            platform.textsIn(withMark)(0, withMark.length),
          ],
        ];
      };
      assert.deepEqual(results(portable), results(node));
    }),
  );
});

test('the portable generator fills more than Web Crypto does in one call', () => {
  const bytes = portable.fillRandom(new Uint8Array(70_000));
  for (const at of [0, 65_520, 69_968]) assert.ok(bytes.subarray(at, at + 32).some((byte) => byte !== 0));
});
