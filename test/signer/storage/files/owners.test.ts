/**
 * Tests who may use files that belong to root or to other users, and who owns the files that a command run by
 * root writes.
 */
import assert from 'node:assert/strict';
import fs, {
  chmodSync,
  chownSync,
  lchownSync,
  mkdirSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { moveInPlace, PUBLIC, putInPlace, SECRET, writeNewFile } from '#src/signer/storage/files/files.js';
import {
  checkPrivateFile,
  checkPrivateFolder,
  checkUnalterable,
  isOpenToOthers,
} from '#src/signer/storage/files/private.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';

const { folder, remove } = temporaryFolder();
after(remove);
const USER = 12_345;

const isRoot = process.getuid?.() === 0;
const asUser = (t: TestContext, user: number): void => {
  t.mock.method(process as { getuid: () => number }, 'getuid', () => user);
};

test('a file written by root gets the owner of the old file or of the folder', { skip: !isRoot }, () => {
  const home = join(folder, 'certs');
  mkdirSync(home);
  chownSync(home, USER, USER);
  const ownerOf = (name: string): number => statSync(join(home, name)).uid;
  writeNewFile(join(home, 'alice-key.pem'), 'key', SECRET);
  assert.equal(ownerOf('alice-key.pem'), USER);
  chownSync(join(home, 'alice-key.pem'), USER + 1, USER + 1);
  putInPlace(join(home, 'alice-key.pem'), 'next', SECRET, join(home, 'kept.pem'));
  assert.deepEqual([ownerOf('alice-key.pem'), ownerOf('kept.pem')], [USER + 1, USER + 1]);
  writeFileSync(join(home, 'new.pem'), 'made by root');
  moveInPlace(join(home, 'new.pem'), join(home, 'alice-key.pem'));
  assert.equal(ownerOf('alice-key.pem'), USER + 1);
  writeNewFile(join(folder, 'own'), '', PUBLIC);
  assert.equal(statSync(join(folder, 'own')).uid, 0);
});

test("the hint does not advise root to take over a user's files", { skip: !isRoot }, () => {
  const state = join(folder, 'state');
  mkdirSync(state, { mode: 0o700 });
  chownSync(state, USER, USER);
  for (const check of [checkPrivateFolder, checkUnalterable])
    assert.throws(() => check(state), {
      message: /belongs to another user \(id 12345\)/,
      hint: "run the command as that user: sudo -u '#12345' ecdsa-mpc …",
    });
});

test('a non-root process accepts a group-readable secret that belongs to root', { skip: !isRoot }, (t) => {
  const path = join(folder, 'tls.key');
  writeFileSync(path, 'key');
  // Kubernetes mounts secrets with the owner root and the mode 0440.
  chmodSync(path, 0o440);
  assert.equal(isOpenToOthers(path), true);
  asUser(t, USER);
  assert.equal(isOpenToOthers(path), false);
  for (const mode of [0o460, 0o444, 0o442]) {
    chmodSync(path, mode);
    assert.equal(isOpenToOthers(path), true, mode.toString(8));
  }
  chmodSync(path, 0o440);
  chownSync(path, USER, USER);
  assert.equal(isOpenToOthers(path), true);
});

/** Creates the file `secret` in a folder that looks like a Kubernetes volume of a pod with an `fsGroup`. */
function mounted(name: string, folderMode: number, mode: number): string {
  const volume = join(folder, name);
  mkdirSync(join(volume, '..2026_01_01'), { recursive: true });
  writeFileSync(join(volume, '..2026_01_01', 'secret'), 'a passphrase');
  symlinkSync('..2026_01_01', join(volume, '..data'));
  symlinkSync('..data/secret', join(volume, 'secret'));
  for (const path of [volume, join(volume, 'secret')]) chownSync(path, 0, USER);
  chmodSync(join(volume, '..2026_01_01'), 0o2755);
  chmodSync(volume, folderMode);
  chmodSync(join(volume, 'secret'), mode);
  return join(volume, 'secret');
}

/** Makes every folder look as if it were mounted read-only. */
function mountReadOnly(t: TestContext): void {
  const { mock } = t.mock.method(fs, 'accessSync', () => {
    throw Object.assign(new Error('read-only file system'), { code: 'EROFS' });
  });
  syncBuiltinESMExports();
  t.after(() => {
    mock.restore();
    syncBuiltinESMExports();
  });
}

test('a non-root process accepts secrets from Kubernetes volumes', { skip: !isRoot }, (t) => {
  chmodSync(folder, 0o755);
  const [own, open, plain, forged] = [
    mounted('users', 0o1777, 0o400),
    mounted('open', 0o3777, 0o444),
    mounted('plain', 0o2777, 0o440),
    mounted('forged', 0o2777, 0o440),
  ];
  chownSync(own, USER, USER);
  lchownSync(join(folder, 'forged', '..data'), USER, USER);
  const sound = [own, plain, mounted('sticky', 0o3777, 0o440), mounted('default', 0o3777, 0o640)];
  asUser(t, USER);
  // A copy of a volume on a writable disk is refused, because anyone could replace its symbolic links.
  assert.throws(() => checkUnalterable(plain), /plain can be changed by other users/);
  mountReadOnly(t);
  for (const path of [...sound, join(folder, 'plain', '..2026_01_01', 'secret')]) {
    checkUnalterable(path);
    checkPrivateFile(path, 'a hint');
  }
  assert.throws(() => checkPrivateFile(open, 'a hint'), {
    message: /is open to other users/,
    hint: /defaultMode: 0440/,
  });
  assert.throws(() => checkUnalterable(forged), /forged can be changed by other users/);
  assert.throws(() => checkPrivateFile(forged, 'a hint'), /is not a plain file/);
  chmodSync(plain, 0o460);
  assert.throws(() => checkPrivateFile(plain, 'a hint'), /can be changed by other users/);
});
