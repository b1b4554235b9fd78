/**
 * Interrupts every kind of change at every call that modifies the disk. The result must be either the state
 * before the change or the state after it.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { existsSync, readdirSync, truncateSync } from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { Secret } from '#src/core/bytes.js';
import { MpcError } from '#src/core/errors.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { copyFolder } from '../../../support/storage/copy-folder.js';
import {
  type Call,
  DiskFault,
  type Fault,
  interceptChanges,
  onFaultyDisk,
} from '../../../support/storage/faulty-disk.js';
import {
  contents,
  openKeystore,
  temporaryFolder,
  testBackup,
  testKey,
  testSetup,
} from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);
const live = Secret.live;

const key = testKey();
const shares = { old: key.share(0), sibling: key.share(0), wanted: key.share(1), other: testKey().share(0) };
const setups = { old: testSetup(), sibling: testSetup(), wanted: testSetup(), fresh: testSetup() };
after(() => {
  for (const each of [...Object.values(shares), ...Object.values(setups)]) each[Symbol.dispose]();
  assert.equal(Secret.live, live, 'secrets are left');
});
const { keyId, shid } = shares.wanted.sharing;

/** A folder in which each of the changes below has an effect. */
const template = join(root, 'template');
{
  using keystore = await openKeystore(template);
  keystore.addSharing(shares.old, 'keygen', setups.old);
  keystore.confirmSharing(keyId, shares.old.sharing.shid);
  keystore.addSharing(shares.sibling, 'refresh', setups.sibling);
  keystore.addSharing(shares.wanted, 'refresh', setups.wanted);
}

const CHANGES: Readonly<Record<string, (keystore: Keystore) => void>> = {
  'adding a sharing of a new key': (keystore) => keystore.addSharing(shares.other, 'backup'),
  'adding a sharing with its pairwise setup': (keystore) =>
    keystore.addSharing(shares.other, 'refresh', setups.fresh),
  'confirming a sharing': (keystore) => keystore.confirmSharing(keyId, shid),
  'adding another pairwise setup': (keystore) => keystore.addSetup(keyId, shid, setups.fresh),
  'erasing a pairwise setup': (keystore) => keystore.eraseSetup(keyId, shid, setups.wanted.info.id),
  'erasing a key': (keystore) => keystore.eraseKey(keyId),
  'recording a backup': (keystore) => keystore.recordBackup(keyId, testBackup(shares.wanted)),
};

let count = 0;
function copyOfTemplate(): string {
  const folder = join(root, `copy-${count++}`);
  copyFolder(template, folder);
  return folder;
}

/** Releases the folder's lock, to simulate that its holder has exited. */
function forgetLock(folder: string): void {
  for (const name of readdirSync(folder)) if (/^lock\.\d+$/.test(name)) truncateSync(join(folder, name));
}

const secretFiles = (folder: string): string[] =>
  readdirSync(folder).filter((name) => /\.(share|setup|key|tmp)$/.test(name));

/**
 * Runs `change` with the injected `fault`. Returns the state that the same process sees, and the state that
 * is seen after reopening the folder.
 */
async function stateAfter(change: (keystore: Keystore) => void, fault?: Fault) {
  const folder = copyOfTemplate();
  const keystore = await openKeystore(folder);
  const { error, calls } = onFaultyDisk(() => change(keystore), fault);
  const stillOpen = fault?.kind === 'fails' || fault === undefined ? contents(keystore) : undefined;
  const filesThen = secretFiles(folder);
  keystore[Symbol.dispose]();
  forgetLock(folder);
  using again = await openKeystore(folder, { create: false });
  return { folder, error, calls, stillOpen, filesThen, state: contents(again), files: secretFiles(folder) };
}

/** Returns the number of files that a state needs: one for each key, each share and each pairwise setup. */
const filesNeeded = (state: unknown): number =>
  (state as { sharings: { setups: unknown[] }[] }[]).reduce(
    (sum, { sharings }) => sum + 1 + sharings.reduce((files, { setups: own }) => files + 1 + own.length, 0),
    0,
  );

/**
 * Throws unless every file is synced before it is renamed, and the folder is synced after every rename or
 * removal.
 */
function checkDurable(folder: string, calls: readonly Call[]): void {
  const unsynced = new Set<string>();
  for (const { name, args, path } of calls) {
    if (name === 'writeFileSync') unsynced.add(path);
    if (name === 'fsyncSync') unsynced.delete(path);
    if (name === 'renameSync') assert.ok(!unsynced.has(path), `${args[1]} is named before it is synced`);
    if (name === 'renameSync' || name === 'unlinkSync' || name === 'rmSync') unsynced.add(folder);
  }
  assert.deepEqual([...unsynced], [], 'not synced in the end');
}

const before = await (async () => {
  using keystore = await openKeystore(template);
  return contents(keystore);
})();

for (const [what, change] of Object.entries(CHANGES)) {
  test(`${what}: the change is atomic`, async (t) => {
    const whole = await stateAfter(change);
    assert.equal(whole.error, undefined);
    assert.notDeepEqual(whole.state, before);
    assert.deepEqual(whole.stillOpen, whole.state);
    checkDurable(whole.folder, whole.calls);

    const seen = { before: 0, after: 0 };
    const check = (state: unknown, place: string): void => {
      const side = JSON.stringify(state) === JSON.stringify(before) ? 'before' : 'after';
      if (side === 'after') assert.deepEqual(state, whole.state, place);
      seen[side] += 1;
    };
    for (const [at, { name }] of whole.calls.entries()) {
      const kinds: Fault['kind'][] = ['fails'];
      if (name === 'writeFileSync') kinds.push('dies writing');
      // Do not simulate a death at a sync, because a sync changes nothing that another process could see.
      else if (name !== 'fsyncSync') kinds.push('dies');
      for (const kind of kinds) {
        const place = `${kind} at ${at}, ${name}`;
        const { error, stillOpen, filesThen, state, files } = await stateAfter(change, { at, kind });
        // There may be no error, because overwriting a file before its removal is only best effort.
        if (error !== undefined) assert.ok(error instanceof MpcError && error.code === 'FILE', place);
        check(state, place);
        if (stillOpen !== undefined) {
          assert.deepEqual(stillOpen, state, place);
          // The files that a failed change has written are erased immediately.
          if (JSON.stringify(state) === JSON.stringify(before))
            assert.equal(filesThen.length, filesNeeded(state), `${place}: ${filesThen.join(' ')}`);
        }
        assert.equal(files.length, filesNeeded(state), `${place}: ${files.join(' ')}`);
      }
    }
    t.diagnostic(`${whole.calls.length} calls; left before ${seen.before} times, after ${seen.after}`);
    assert.ok(seen.before > 0 && (seen.after > 0 || what !== 'confirming a sharing'));
  });
}

test('an erased file is overwritten and synced before it is unlinked', async () => {
  for (const what of ['confirming a sharing', 'erasing a pairwise setup']) {
    const { calls } = await stateAfter(CHANGES[what]!);
    const erased = calls.filter(({ name }) => name === 'unlinkSync').map(({ path }) => path);
    assert.equal(erased.length, what === 'confirming a sharing' ? 4 : 1);
    for (const path of erased) {
      const own = calls.filter((call) => call.path === path);
      assert.deepEqual(
        own.map(({ name }) => name),
        ['openSync', 'writeFileSync', 'fsyncSync', 'unlinkSync'],
      );
      const zeros = own[1]!.args[1] as Uint8Array;
      assert.ok(zeros.length > 100 && zeros.every((byte) => byte === 0));
    }
  }
});

/** Whether opening the folder syncs it. */
async function isSyncedByOpening(folder: string): Promise<boolean> {
  const fs = createRequire(import.meta.url)('node:fs') as typeof import('node:fs');
  const { openSync, fsyncSync } = fs;
  let handle = -1;
  let synced = false;
  fs.openSync = (path, ...rest) => {
    const opened = openSync(path, ...rest);
    if (path === folder) handle = opened;
    return opened;
  };
  fs.fsyncSync = (which) => {
    fsyncSync(which);
    synced ||= which === handle;
  };
  syncBuiltinESMExports();
  try {
    using _keystore = await openKeystore(folder, { create: false });
    return synced;
  } finally {
    Object.assign(fs, { openSync, fsyncSync });
    syncBuiltinESMExports();
  }
}

test('syncs the folder before trusting its content, since the writer may have died before syncing', async () => {
  const folder = copyOfTemplate();
  forgetLock(folder);
  assert.ok(await isSyncedByOpening(folder));
  // The same process also syncs again, after a change that took effect but whose sync failed.
  using keystore = await openKeystore(folder, { create: false });
  const change = () => keystore.recordBackup(keyId, testBackup(shares.wanted));
  const last = onFaultyDisk(change).calls.findLastIndex(({ name }) => name === 'fsyncSync');
  const { error } = onFaultyDisk(change, { at: last, kind: 'fails' });
  assert.ok(error instanceof MpcError);
  const { calls } = onFaultyDisk(() => assert.equal(keystore.key(keyId)!.backups.length, 2));
  assert.deepEqual(
    calls.map(({ name, path }) => [name, path]),
    [['fsyncSync', folder]],
  );
});

test('opening a folder erases the files that an interrupted change left behind', async () => {
  // Kill a confirmation as soon as its manifest is on the disk. The files of all three sharings are then
  // still there.
  const interrupted = copyOfTemplate();
  const keystore = await openKeystore(interrupted);
  onFaultyDisk(() => CHANGES['confirming a sharing']!(keystore), { at: 4, kind: 'dies' });
  keystore[Symbol.dispose]();
  forgetLock(interrupted);
  const left = secretFiles(interrupted).length;
  const whole = await stateAfter(CHANGES['confirming a sharing']!);
  assert.equal(left, 7);
  {
    const copy = join(dirname(interrupted), 'partly-erased');
    copyFolder(interrupted, copy);
    using opened = await openKeystore(copy);
    assert.deepEqual(contents(opened), whole.state);
    assert.equal(secretFiles(copy).length, filesNeeded(whole.state));
  }
});

test('opening a folder completes its creation, if that was interrupted at any call', async () => {
  let calls = 1;
  for (let at = 0; at < calls; at += 1) {
    const folder = join(root, `made-${at}`);
    let count = 0;
    const restore = interceptChanges(({ args }, perform) => {
      count += 1;
      if (count > at) throw new DiskFault(`call ${at}`);
      return perform(...args);
    });
    await openKeystore(folder).then(
      (keystore) => keystore[Symbol.dispose](),
      (error) => assert.ok(error instanceof MpcError || error instanceof DiskFault, String(error)),
    );
    restore();
    if (count > at) calls = at + 2;
    if (existsSync(folder)) forgetLock(folder);
    using keystore = await openKeystore(folder);
    assert.deepEqual(keystore.keys(), []);
  }
  assert.ok(calls > 5, `only ${calls} calls were interrupted`);
});
