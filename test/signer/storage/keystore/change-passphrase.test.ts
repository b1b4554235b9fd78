/** A passphrase change is atomic, wherever it is interrupted. */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import {
  appendFileSync,
  copyFileSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { z } from 'zod';
import { systemClock } from '#src/core/clock.js';
import { changePassphrase } from '#src/signer/party/change-passphrase.js';
import { growingFolderOnDisk } from '#src/signer/storage/files/growing-folder.js';
import { Journal } from '#src/signer/storage/journal/journal.js';
import { type Keystore, type KeystoreOptions, OWN_FILES } from '#src/signer/storage/keystore/keystore.js';
import { unlockFolder } from '#src/signer/storage/keystore/opening.js';
import { DiskFault, halfOf, interceptChanges } from '../../../support/storage/faulty-disk.js';
import {
  COST,
  contents,
  openKeystore,
  PASSPHRASE,
  secretOf,
  temporaryFolder,
  testKey,
  testSetup,
} from '../../../support/storage/stored-keys.js';
import { either } from '../../../support/torture.js';

const NEXT = 'the next passphrase';
const { folder: root, remove } = temporaryFolder();
after(remove);
const original = join(root, 'original');
let expected: unknown;

const access = (folder: string, text: string): KeystoreOptions => ({
  folder,
  party: 'alice',
  passphrase: secretOf(text),
  create: false,
  scrypt: COST,
});
const change = (folder: string, from = PASSPHRASE): Promise<void> =>
  changePassphrase(access(folder, from), secretOf(NEXT));
const opens = (folder: string, text: string): Promise<boolean> =>
  unlockFolder(access(folder, text)).then(
    () => true,
    () => false,
  );
const filesIn = (folder: string): string[] => readdirSync(folder).filter((name) => !name.startsWith('lock.'));

const journalOf = (store: Keystore): Journal =>
  Journal.open({
    folder: growingFolderOnDisk(store.folder),
    deriveKey: (purpose) => store.deriveKey(purpose),
    clock: systemClock,
    pause: async () => {},
    warn: assert.fail,
  });

async function everything(folder: string, text: string): Promise<unknown> {
  using store = await openKeystore(folder, access(folder, text));
  using journal = journalOf(store);
  const table = journal.table('test', z.string());
  return [
    contents(store),
    OWN_FILES.map((file) => store.readOwn(file)!.bytes),
    table.keys().map((key) => [key, table.get(key)]),
    filesIn(folder),
  ];
}

function copy(): string {
  const folder = mkdtempSync(join(root, 'copy-'));
  for (const name of filesIn(original)) copyFileSync(join(original, name), join(folder, name));
  return folder;
}

before(async () => {
  {
    using store = await openKeystore(original);
    store.addSharing(testKey().share(0), 'keygen', testSetup());
    for (const file of OWN_FILES) store.writeOwn(file, secretOf(file));
    using journal = journalOf(store);
    const table = journal.table('test', z.string());
    for (const key of ['a', 'b', 'a']) table.put(key, key);
    await journal.compact();
    table.delete('b');
    table.put('c', 'c');
    journal.sync();
  }
  expected = await everything(original, PASSPHRASE);
});

test('only the new passphrase opens the files, even with a copy of the old header', async () => {
  const folder = copy();
  await assert.rejects(change(folder, 'a wrong one'), /wrong passphrase/);
  appendFileSync(join(folder, 'journal-00000002'), 'torn');
  await change(folder);
  assert.deepEqual(await everything(folder, NEXT), expected);
  await assert.rejects(everything(folder, PASSPHRASE), /wrong passphrase/);
  copyFileSync(join(original, 'keystore.json'), join(folder, 'keystore.json'));
  await assert.rejects(everything(folder, PASSPHRASE), /damaged/);
});

for (const kind of either(['dies'], ['dies', 'fails']))
  test(`all files open with one of the two passphrases if the process ${kind} at any call that changes the disk`, async (t) => {
    const outcomes: boolean[] = [];
    for (let at = 0, calls = 1; calls >= at; at += 1) {
      const folder = copy();
      calls = 0;
      const restore = interceptChanges(({ name, args }, perform) => {
        const number = calls++;
        if (number === at && args[1] instanceof Uint8Array) perform(args[0], halfOf(args[1]));
        if (number === at || (number > at && kind === 'dies')) throw new DiskFault(name);
        return name === 'fsyncSync' ? undefined : perform(...args);
      });
      const isDone = await change(folder).then(
        () => true,
        () => false,
      );
      restore();
      // Remove the lock, because a dead process would not hold it.
      for (const name of readdirSync(folder)) if (name.startsWith('lock.')) rmSync(join(folder, name));
      const isChanged = await opens(folder, NEXT);
      assert.ok(isChanged || !isDone);
      assert.deepEqual(await everything(folder, isChanged ? NEXT : PASSPHRASE), expected, `call ${at}`);
      outcomes.push(isChanged);
    }
    assert.equal(new Set(outcomes).size, 2);
    t.diagnostic(`${outcomes.length} points, commit at ${outcomes.indexOf(true)}`);
  });

test('the old passphrase stays in force if a file is damaged, or is corrupted while being written', async () => {
  const garbled = (bytes: Uint8Array): Uint8Array => bytes.with(-20, bytes.at(-20)! ^ 1);
  for (const name of filesIn(original)) {
    const folder = copy();
    const restore = interceptChanges(({ args, path }, perform) =>
      args[1] instanceof Uint8Array && path.includes(`/.${name.replace('keystore.json', 'header')}.`)
        ? perform(args[0], garbled(args[1]))
        : perform(...args),
    );
    await assert.rejects(change(folder).finally(restore), /differs from what was written/, name);
    // Skip the journal's last file, because damage at its end may count as a torn write.
    if (name !== 'journal-00000002') {
      writeFileSync(join(folder, name), garbled(readFileSync(join(folder, name))));
      await assert.rejects(change(folder), /damaged|newer version/, name);
      copyFileSync(join(original, name), join(folder, name));
    }
    assert.ok(!existsSync(join(folder, 'passphrase-change')));
    assert.deepEqual(await everything(folder, PASSPHRASE), expected);
  }
});

test('refuses to change a folder that is in use', async () => {
  using store = await openKeystore(copy());
  await assert.rejects(change(store.folder), /in use/);
});
