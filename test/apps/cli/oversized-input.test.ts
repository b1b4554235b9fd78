// Tests that oversized files are refused without being read, and that endless input is cut off at a limit.
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { messagesOf } from '#src/apps/cli/messages.js';
import { readBytes } from '#src/signer/storage/files/files.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);

function fileOf(mebibytes: number): string {
  const path = join(folder, String(mebibytes));
  fs.writeFileSync(path, '');
  fs.truncateSync(path, mebibytes * 2 ** 20);
  return path;
}

const read = (isForDaemon: boolean, ...sizes: number[]): Promise<Uint8Array[]> =>
  messagesOf({ messageFile: sizes.map(fileOf) }, new AbortController().signal, async () => isForDaemon);

test('an oversized file is not read', async ({ mock }) => {
  const reads = mock.method(fs, 'readSync');
  syncBuiltinESMExports();
  assert.throws(() => readBytes(fileOf(2)), { code: 'FILE', message: /too large/ });
  await assert.rejects(read(true, 250), { code: 'USAGE', message: /at most 1 MiB/ });
  for (const isForDaemon of [true, false]) await assert.rejects(read(isForDaemon, 257), { code: 'FILE' });
  assert.equal(reads.mock.callCount(), 0);
  reads.mock.restore();
  syncBuiltinESMExports();
});

test('the size limit for a daemon applies to all files together', async () => {
  await assert.rejects(read(true, 5, 5), { code: 'USAGE' });
  assert.equal((await read(false, 5, 9)).length, 2);
});

test('a pipe is read only up to the limit, as a message and as an answer', () => {
  for (const [module, call] of [
    ['messages', "m.messagesOf({ messageFile: ['-'] }, signal, async () => true)"],
    ['answers', "new m.Answers(signal).ask('')"],
  ]) {
    const script = `const { signal } = new AbortController();
      import('${import.meta.resolve(`#src/apps/cli/${module}.js`)}').then((m) => ${call}).catch((error) => process.exit(error.exitStatus))`;
    assert.equal(
      spawnSync(process.execPath, ['-e', script], { input: Buffer.alloc(9 * 2 ** 20, 'x') }).status,
      2,
      module,
    );
  }
});
