import assert from 'node:assert/strict';
import { Writable } from 'node:stream';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { writeTogether } from '#src/signer/network/write-together.js';

test('writes from one turn of the event loop are sent in one piece, and ending the stream flushes them', async () => {
  const pieces: string[] = [];
  const stream = new Writable({
    writev(chunks, done) {
      pieces.push(chunks.map(({ chunk }) => chunk).join(''));
      done();
    },
  });
  const write = async (letters: string): Promise<void> => {
    for (const letter of letters) {
      writeTogether(stream);
      stream.write(letter);
      await Promise.resolve();
    }
  };
  await write('abc');
  await setImmediate();
  assert.deepEqual(pieces, ['abc']);
  await write('de');
  stream.end('f');
  assert.deepEqual(pieces, ['abc', 'def']);
});
