import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createRequire, syncBuiltinESMExports } from 'node:module';
import { basename, join } from 'node:path';
import { after, afterEach, beforeEach, test } from 'node:test';
import { equalBytes, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { allOf } from '#src/mpc/crypto/access/policy.js';
import { DEFAULT_ATTRIBUTES, type KeyAttributes } from '#src/policy/key-attributes.js';
import { KeyFiles } from '#src/signer/storage/keystore/key-files.js';
import { isStateFolder, type ListedKey } from '#src/signer/storage/keystore/keystore.js';
import type { KeyManifest } from '#src/signer/storage/keystore/manifest.js';
import {
  contents,
  openKeystore,
  secretOf,
  temporaryFolder,
  testBackup,
  testKey,
  testSetup,
} from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);
let live = 0;
beforeEach(() => {
  live = Secret.live;
});
afterEach(() => assert.equal(Secret.live, live, 'secrets are left'));

let count = 0;
const freshFolder = (): string => join(root, 'state', `alice-${count++}`);
test('keeps the records of stored shares, the first record and the eight newest others', async (t) => {
  const folder = freshFolder();
  const key = testKey();
  using share = key.share(20);
  const { keyId } = share.sharing;
  const other = (epoch: number) => ({ ...testBackup(share), epoch, shid: randomBytes(32) });
  const records = Array.from({ length: 40 }, (_, at) => (at === 20 ? testBackup(share) : other(at)));
  const epochsIn = ({ backups }: Pick<ListedKey, 'backups'>): number[] => backups.map(({ epoch }) => epoch);
  const kept = [0, 20, 32, 33, 34, 35, 36, 37, 38, 39];
  {
    using keystore = await openKeystore(folder);
    keystore.addSharing(share, 'refresh');
    for (const record of records) keystore.recordBackup(keyId, record);
    assert.deepEqual(epochsIn(keystore.key(keyId)!), kept);
    // Store all records, as version 0.4 did. This list ignores the filter that would shorten it.
    const { write } = KeyFiles.prototype;
    const unbounded = Object.assign([...records], { filter: () => records });
    t.mock.method(KeyFiles.prototype, 'write', function (this: KeyFiles, manifest: KeyManifest) {
      write.call(this, { ...manifest, backups: unbounded });
    });
    keystore.recordBackup(keyId, other(40));
    assert.equal(keystore.key(keyId)!.backups.length, 40);
  }
  using again = await openKeystore(folder);
  assert.deepEqual([epochsIn(again.list()[0]!), epochsIn(again.key(keyId)!)], [kept, kept]);
});

test('reads back what was stored, also after reopening', async () => {
  const folder = freshFolder();
  assert.equal(isStateFolder(folder), false);
  const key = testKey();
  using share = key.share(0);
  using setup = testSetup();
  using other = testKey('secp256k1').share(3);
  const { keyId, shid } = share.sharing;
  let before: unknown;
  {
    using keystore = await openKeystore(folder);
    assert.equal(keystore.party, 'alice');
    assert.equal(keystore.folder, folder);
    assert.deepEqual(keystore.keys(), []);
    assert.equal(keystore.key(keyId), undefined);
    keystore.addSharing(share, 'keygen', setup);
    keystore.addSharing(other, 'backup');
    keystore.confirmSharing(keyId, shid);
    keystore.recordBackup(keyId, testBackup(share));
    keystore.recordBackup(keyId, testBackup(share, 'second'));
    before = contents(keystore);

    assert.deepEqual(
      keystore.key(keyId)?.backups.map(({ label }) => label),
      ['backup-alice-1', 'second'],
    );
    using loaded = keystore.loadShare(keyId, shid);
    assert.deepEqual(loaded.x.bytes, share.x.bytes);
    assert.deepEqual(loaded.sharing.parties, share.sharing.parties);
    assert.deepEqual(loaded.sharing.history, share.sharing.history);
    assert.ok(loaded.sharing.publicKey.equals(share.sharing.publicKey));
    using read = keystore.loadSetup(keyId, shid, setup.info.id);
    assert.deepEqual(read.info, setup.info);
    assert.deepEqual([...read.seeds.keys()], ['charlie', 'bob']);
    for (const [peer, seed] of setup.seeds) assert.deepEqual(read.seeds.get(peer)!.bytes, seed.bytes);
    assert.deepEqual(read.state.bytes, setup.state.bytes);
  }
  assert.equal(isStateFolder(folder), true);
  using again = await openKeystore(folder, { create: false });
  assert.deepEqual(contents(again), before);
  const ids = again.keys().map((each) => Buffer.from(each.keyId).toString('hex'));
  assert.deepEqual(ids, ids.toSorted());
});

test('files are readable only by their owner, and only the expected files exist', async () => {
  const folder = freshFolder();
  using share = testKey().share(0);
  using setup = testSetup();
  using keystore = await openKeystore(folder);
  keystore.addSharing(share, 'keygen', setup);
  for (const path of [folder, join(root, 'state')]) assert.equal(statSync(path).mode & 0o777, 0o700);
  const names = readdirSync(folder);
  for (const name of names) assert.equal(statSync(join(folder, name)).mode & 0o777, 0o600, name);
  assert.deepEqual(names.map((name) => name.replace(/^[0-9a-f.]*/, '')).sort(), [
    'key',
    'keystore.json',
    'lock.1',
    'setup',
    'share',
  ]);
});

test('sorts sharings by epoch, and those of one epoch by the order of storing', async () => {
  using keystore = await openKeystore(freshFolder());
  const key = testKey();
  using a = key.share(1);
  using b = key.share(0);
  using c = key.share(1);
  using d = key.share(2);
  for (const each of [a, b, c, d]) keystore.addSharing(each, 'refresh');
  const order = keystore.keys()[0]!.sharings.map(({ sharing }) => sharing.shid);
  assert.deepEqual(
    order,
    [d, c, a, b].map(({ sharing }) => sharing.shid),
  );
});

test('confirming a sharing erases those of lower epochs, with their shares and pairwise setups', async () => {
  const folder = freshFolder();
  using keystore = await openKeystore(folder);
  const key = testKey();
  using old = key.share(0);
  using older = key.share(0);
  using wanted = key.share(1);
  using newer = key.share(2);
  using stranger = testKey().share(0);
  for (const each of [old, older, wanted, newer, stranger]) {
    using setup = testSetup();
    keystore.addSharing(each, 'refresh', setup);
  }
  const { keyId, shid } = wanted.sharing;
  keystore.confirmSharing(keyId, shid);
  const once = contents(keystore);
  keystore.confirmSharing(keyId, shid);
  assert.deepEqual(contents(keystore), once);
  const kept = keystore.key(keyId)!.sharings;
  assert.deepEqual(
    kept.map((each) => [each.sharing.shid, each.confirmed]),
    [
      [newer.sharing.shid, false],
      [shid, true],
    ],
  );
  assert.equal(keystore.keys().length, 2);
  assert.equal(readdirSync(folder).filter((name) => name.endsWith('.share')).length, 3);
  assert.equal(readdirSync(folder).filter((name) => name.endsWith('.setup')).length, 3);
  assert.throws(() => keystore.loadShare(keyId, old.sharing.shid), {
    code: 'FILE',
    message: /holds no sharing/,
  });
});

test('keeps several pairwise setups, newest first, and erases them one by one', async () => {
  const folder = freshFolder();
  using keystore = await openKeystore(folder);
  using share = testKey().share(0);
  const { keyId, shid } = share.sharing;
  keystore.addSharing(share, 'keygen');
  const add = (parties?: readonly string[]): Uint8Array => {
    using setup = testSetup(parties);
    keystore.addSetup(keyId, shid, setup);
    return setup.info.id;
  };
  const all = add();
  const withBob = add(['alice', 'bob']);
  const withCharlie = add(['charlie', 'alice']);
  const newest = add(['bob', 'alice']);
  const ids = () => keystore.key(keyId)!.sharings[0]!.setups.map(({ id }) => id);
  assert.deepEqual(ids(), [newest, withCharlie, withBob, all]);
  keystore.eraseSetup(keyId, shid, all);
  keystore.eraseSetup(keyId, shid, withBob);
  assert.deepEqual(ids(), [newest, withCharlie]);
  keystore.eraseSetup(keyId, shid, newest);
  keystore.eraseSetup(keyId, shid, newest);
  keystore.eraseSetup(keyId, new Uint8Array(32), newest);
  keystore.eraseSetup(new Uint8Array(16), shid, newest);
  assert.deepEqual(ids(), [withCharlie]);
  assert.equal(readdirSync(folder).filter((name) => name.endsWith('.setup')).length, 1);
  assert.throws(() => keystore.loadSetup(keyId, shid, newest), {
    code: 'FILE',
    message: /holds no pairwise setup/,
  });
});

test('refuses to store a sharing or a pairwise setup twice', async () => {
  using keystore = await openKeystore(freshFolder());
  using share = testKey().share(0);
  using setup = testSetup();
  const { keyId, shid } = share.sharing;
  keystore.addSharing(share, 'keygen', setup);
  const before = contents(keystore);
  assert.throws(() => keystore.addSharing(share, 'keygen'), {
    code: 'FILE',
    message: /holds the .* already$/,
  });
  assert.throws(() => keystore.addSetup(keyId, shid, setup), {
    code: 'FILE',
    message: /holds the .* already$/,
  });
  assert.deepEqual(contents(keystore), before);
});

test('finds a key by its name, its id, or the first digits of its id', async (context) => {
  const folder = freshFolder();
  const attributes: KeyAttributes = {
    name: 'treasury',
    kinds: ['ethereum', 'text'],
    state: 'enabled',
    deletedAt: null,
    number: 0,
  };
  using named = testKey().share(0);
  using other = testKey().share(0);
  const [id, otherId] = [named, other].map(({ sharing }) => toHex(sharing.keyId)) as [string, string];
  {
    using keystore = await openKeystore(folder);
    keystore.addSharing(named, 'keygen', undefined, attributes);
    keystore.addSharing(other, 'keygen');
    assert.throws(() => keystore.changeAttributes(other.sharing.keyId, attributes), {
      code: 'FILE',
      message: `the key ${id} has the name treasury already`,
    });
    keystore.changeAttributes(other.sharing.keyId, { ...attributes, name: 'payroll', number: 1 });
    keystore.changeAttributes(named.sharing.keyId, { ...attributes, state: 'disabled', number: 1 });
    for (const name of ['cafe', 'Treasury', '1st', 'a b', 'x'.repeat(41)])
      assert.throws(() => keystore.changeAttributes(other.sharing.keyId, { ...attributes, name }), name);
  }
  using keystore = await openKeystore(folder);
  const found = (text: string): string[] => keystore.find(text).map(({ keyId }) => toHex(keyId));
  assert.deepEqual(found('treasury'), [id]);
  assert.deepEqual(found('payroll'), [otherId]);
  // Looking up a name or a full id must not list all keys, so that it stays fast with thousands of keys.
  const { mock: readAll } = context.mock.method(KeyFiles.prototype, 'list');
  for (const text of ['treasury', 'payroll', id, otherId]) assert.equal(found(text).length, 1);
  assert.equal(readAll.callCount(), 0);
  for (const text of [id, id.slice(0, 12)]) assert.deepEqual(found(text), [id]);
  for (const text of ['treasur', 'nothing', `${id}0`]) assert.deepEqual(found(text), []);
  assert.equal(found('').length, 2);
  assert.deepEqual(keystore.key(named.sharing.keyId)?.terms, { ...attributes, state: 'disabled', number: 1 });
});

/**
 * Returns the files that `act` opens, lists or checks for, each as the node:fs function and the file name.
 */
function touchedBy(act: () => void): ReadonlySet<string> {
  const fs = createRequire(import.meta.url)('node:fs') as Record<string, (...args: unknown[]) => unknown>;
  const touched = new Set<string>();
  const originals = ['openSync', 'readdirSync', 'lstatSync', 'existsSync'].map(
    (name) => [name, fs[name]!] as const,
  );
  for (const [name, original] of originals)
    fs[name] = (...args) => {
      touched.add(`${name} ${basename(String(args[0]))}`);
      return original(...args);
    };
  syncBuiltinESMExports();
  try {
    act();
    return touched;
  } finally {
    Object.assign(fs, Object.fromEntries(originals));
    syncBuiltinESMExports();
  }
}

test('changing or using a key neither touches the files of other keys nor lists the folder', async () => {
  const folder = freshFolder();
  const others = Array.from({ length: 5 }, () => testKey().share(0));
  const ids = others.map(({ sharing }) => toHex(sharing.keyId));
  {
    using keystore = await openKeystore(folder);
    for (const [index, share] of others.entries()) {
      keystore.addSharing(share, 'keygen', undefined, { ...DEFAULT_ATTRIBUTES, name: `key-${index}` });
      share[Symbol.dispose]();
    }
  }
  using keystore = await openKeystore(folder);
  using share = testKey().share(0);
  using setup = testSetup();
  const { keyId, shid } = share.sharing;
  const touched = touchedBy(() => {
    keystore.addSharing(share, 'keygen', setup, { ...DEFAULT_ATTRIBUTES, name: 'new' });
    keystore.confirmSharing(keyId, shid);
    keystore.changeAttributes(keyId, { ...DEFAULT_ATTRIBUTES, name: 'newer', number: 1 });
    keystore.loadShare(keyId, shid)[Symbol.dispose]();
    const [found] = keystore.find('key-3');
    keystore.loadShare(found!.keyId, found!.sharings[0]!.sharing.shid)[Symbol.dispose]();
  });
  const named = (id: string): boolean => [...touched].some((name) => name.includes(id));
  assert.deepEqual(ids.filter(named), [ids[3]]);
  assert.ok(named(toHex(keyId)));
  assert.ok(![...touched].some((name) => name.startsWith('readdirSync')));
});

test('operations on a missing key throw an error that says so', async () => {
  using keystore = await openKeystore(freshFolder());
  using share = testKey().share(0);
  const { keyId, shid } = share.sharing;
  using setup = testSetup();
  const missing: readonly (() => unknown)[] = [
    () => keystore.loadShare(keyId, shid),
    () => keystore.confirmSharing(keyId, shid),
    () => keystore.addSetup(keyId, shid, setup),
    () => keystore.loadSetup(keyId, shid, setup.info.id),
    () => keystore.recordBackup(keyId, testBackup(share)),
  ];
  for (const call of missing) assert.throws(call, { code: 'FILE', message: /holds no key/ });
});

test('throws BUG for a share or a pairwise setup of the wrong parties', async () => {
  using keystore = await openKeystore(freshFolder());
  using bobs = testKey().share(0, 'bob');
  assert.throws(() => keystore.addSharing(bobs, 'keygen'), { code: 'BUG' });
  using share = testKey().share(0);
  for (const parties of [['bob', 'charlie'], ['alice', 'dave'], ['alice']]) {
    using setup = testSetup(parties);
    assert.throws(() => keystore.addSharing(share, 'keygen', setup), { code: 'BUG' }, parties.join());
  }
  using setup = testSetup();
  using short = Secret.random(31);
  for (const wrong of [
    { ...setup, seeds: new Map([...setup.seeds].slice(1)) },
    { ...setup, seeds: new Map([...setup.seeds, ['dave', short]]) },
    { ...setup, seeds: new Map([...setup.seeds, ['bob', short]]) },
  ])
    assert.throws(() => keystore.addSharing(share, 'keygen', wrong), { code: 'BUG' });
  assert.deepEqual(keystore.keys(), []);
});

test('refuses all changes after its lock was taken over or deleted', async () => {
  const folder = freshFolder();
  using share = testKey().share(0);
  using keystore = await openKeystore(folder);
  keystore.addSharing(share, 'keygen');
  const state = contents(keystore);
  const { keyId, shid } = share.sharing;
  const next = join(folder, 'lock.2');
  writeFileSync(next, '', { mode: 0o600 });
  assert.throws(() => keystore.confirmSharing(keyId, shid), /has been taken over by another process/);
  rmSync(next);
  rmSync(join(folder, 'lock.1'));
  assert.throws(() => keystore.confirmSharing(keyId, shid), /or its lock deleted/);
  assert.deepEqual(contents(keystore), state);
});

test('a closed key store throws on use', async () => {
  const keystore = await openKeystore(freshFolder());
  using share = testKey().share(0);
  keystore[Symbol.dispose]();
  keystore[Symbol.dispose]();
  assert.throws(() => keystore.keys(), { code: 'BUG' });
  assert.throws(() => keystore.addSharing(share, 'keygen'), { code: 'BUG' });
});

test('reports a wrong passphrase as wrong, not as damage', async () => {
  const folder = freshFolder();
  (await openKeystore(folder))[Symbol.dispose]();
  using wrong = secretOf('correct horse battery stable');
  await assert.rejects(openKeystore(folder, { passphrase: wrong }), {
    code: 'FILE',
    exitStatus: 2,
    message: `wrong passphrase for ${folder}`,
  });
  (await openKeystore(folder))[Symbol.dispose]();
});

test('a passphrase is the same in every normal form of Unicode', async () => {
  const forms = ['NFC', 'NFD'] as const;
  for (const made of forms) {
    const folder = freshFolder();
    using passphrase = secretOf('Zürich-Café'.normalize(made));
    (await openKeystore(folder, { passphrase }))[Symbol.dispose]();
    for (const given of forms) {
      using same = secretOf('Zürich-Café'.normalize(given));
      (await openKeystore(folder, { passphrase: same }))[Symbol.dispose]();
    }
  }
  // Bytes that are not valid UTF-8 are used unchanged.
  const folder = freshFolder();
  using bytes = Secret.own(new Uint8Array(12).fill(0xff));
  (await openKeystore(folder, { passphrase: bytes }))[Symbol.dispose]();
  (await openKeystore(folder, { passphrase: bytes }))[Symbol.dispose]();
});

const DECOMPOSED_HEADER = `{
  "format": "ecdsa-mpc keystore",
  "version": 1,
  "party": "alice",
  "kdf": {
    "name": "scrypt",
    "N": 16384,
    "r": 8,
    "p": 1,
    "salt": "5c4ea2a19ed562ac55f7ee6fde5d330cdb4fc64a24aa6d32d5fced41d6b324fd"
  },
  "check": "c295f2f11eb0e3dd6fb695fae7c29363",
  "sha256": "05c91f44073bc249855cb09941909574bfb03b512853a2468a11077110451fc3"
}
`;

test('a folder of version 0.1.0 opens with its passphrase in either Unicode normal form', async () => {
  const folder = freshFolder();
  mkdirSync(folder, { mode: 0o700 });
  // Version 0.1.0 created this header from the decomposed form of Zürich-Café.
  writeFileSync(join(folder, 'keystore.json'), DECOMPOSED_HEADER, { mode: 0o600 });
  for (const form of ['NFC', 'NFD']) {
    using passphrase = secretOf('Zürich-Café'.normalize(form));
    (await openKeystore(folder, { passphrase, create: false }))[Symbol.dispose]();
  }
});

test('stores a key with a deeply nested signing policy and 64 parties', async () => {
  using keystore = await openKeystore(freshFolder());
  const names = Array.from({ length: 64 }, (_, i) =>
    `party-${i}-with-a-name-of-32-letters`.slice(0, 32).replace(/-$/, 'x'),
  );
  const nested = names
    .slice(2)
    .reduce<unknown>((policy, name, i) => (i < 5 ? { and: [name, policy] } : policy), {
      threshold: 2,
      of: [...names.slice(0, 2), ...names.slice(7)],
    });
  const { parsePolicy } = await import('#src/mpc/crypto/access/policy.js');
  const policy = parsePolicy(nested, names);
  using share = testKey('secp256k1', policy).share(0, names[0]!);
  assert.throws(() => keystore.addSharing(share, 'keygen'), { code: 'BUG' });
  using own = await openKeystore(freshFolder(), { party: names[0]! });
  own.addSharing(share, 'keygen');
  assert.ok(equalBytes(own.keys()[0]!.keyId, share.sharing.keyId));
});

test('an erased key leaves no file, and its name is free', async () => {
  const folder = freshFolder();
  using keystore = await openKeystore(folder);
  const files = () => readdirSync(folder).filter((file) => /\.(key|share|setup)$/.test(file));
  const attributes = { ...DEFAULT_ATTRIBUTES, name: 'treasury' };
  for (const key of [testKey(), testKey()]) {
    using share = key.share(0);
    using next = key.share(1);
    using setup = testSetup();
    const { keyId } = share.sharing;
    keystore.addSharing(share, 'keygen', setup, attributes);
    keystore.addSharing(next, 'refresh');
    assert.equal(files().length, 4);
    keystore.eraseKey(keyId);
    assert.deepEqual([keystore.key(keyId), files()], [undefined, []]);
    keystore.eraseKey(keyId);
  }
});

test('finds a key that reuses the name of a key that the party has left, in either reading order', async () => {
  const attributes = { ...DEFAULT_ATTRIBUTES, name: 'treasury' };
  const keys = [testKey(), testKey()];
  for (const [left, held] of [keys, keys.toReversed()]) {
    const folder = freshFolder();
    using old = left!.share(0);
    using next = left!.share(1, 'bob', allOf(['bob', 'charlie']));
    using share = held!.share(0);
    {
      using keystore = await openKeystore(folder);
      keystore.addSharing(old, 'keygen', undefined, attributes);
      keystore.addSuccessor(next.sharing);
      keystore.confirmSharing(next.sharing.keyId, next.sharing.shid, { sid: randomBytes(32), proofs: [] });
      keystore.addSharing(share, 'keygen', undefined, attributes);
    }
    using keystore = await openKeystore(folder);
    assert.deepEqual(
      keystore.find('treasury').map(({ keyId }) => keyId),
      [share.sharing.keyId],
    );
  }
});

test('a party that leaves a key erases its share, but keeps the confirmation that others need', async () => {
  const folder = freshFolder();
  const key = testKey();
  using own = key.share(0);
  using next = key.share(1, 'bob', allOf(['bob', 'charlie']));
  using back = key.share(2);
  const { keyId, shid } = next.sharing;
  const confirmation = { sid: randomBytes(32), proofs: [] };
  {
    using keystore = await openKeystore(folder);
    keystore.addSharing(own, 'keygen', undefined, { ...DEFAULT_ATTRIBUTES, name: 'treasury' });
    keystore.addSuccessor(next.sharing);
    assert.equal(keystore.lastConfirmed(keyId), undefined);
    keystore.confirmSharing(keyId, shid, confirmation);
  }
  using keystore = await openKeystore(folder);
  assert.deepEqual([keystore.keys(), keystore.find('treasury')], [[], []]);
  assert.deepEqual(
    readdirSync(folder).filter((file) => file.endsWith('.share')),
    [],
  );
  const kept = keystore.lastConfirmed(keyId);
  assert.deepEqual([kept?.sharing.shid, kept?.confirmation], [shid, confirmation]);

  // The party rejoins the key. Meanwhile another key has taken its name.
  using other = testKey().share(0);
  keystore.addSharing(other, 'keygen', undefined, { ...DEFAULT_ATTRIBUTES, name: 'treasury' });
  keystore.addSharing(back, 'reshare');
  assert.deepEqual(keystore.lastConfirmed(keyId)?.sharing.shid, shid);
  keystore.confirmSharing(keyId, back.sharing.shid, confirmation);
  assert.deepEqual(keystore.lastConfirmed(keyId)?.sharing.shid, back.sharing.shid);
  keystore.eraseKey(keyId);
  assert.equal(keystore.lastConfirmed(keyId), undefined);
});
