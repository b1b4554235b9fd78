/**
 * Tests that damaged or substituted files are refused with an error that names the file, and that nothing is
 * changed.
 */
import '../../../support/shortcuts.js';
import assert from 'node:assert/strict';
import {
  chmodSync,
  cpSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fromHex, randomBytes, Secret, toHex } from '#src/core/bytes.js';
import { decode, encode } from '#src/core/codec.js';
import { MpcError } from '#src/core/errors.js';
import { chooseKey } from '#src/signer/party/choose-key.js';
import { headerText, newHeader, parseHeader } from '#src/signer/storage/keystore/header.js';
import type { Keystore, SharingInfo } from '#src/signer/storage/keystore/keystore.js';
import { FILE_VERSION, open, seal } from '#src/signer/storage/keystore/sealed.js';
import { copyFolder } from '../../../support/storage/copy-folder.js';
import {
  COST,
  contents,
  openKeystore,
  PASSPHRASE,
  secretOf,
  temporaryFolder,
  testBackup,
  testKey,
  testSetup,
} from '../../../support/storage/stored-keys.js';

const { folder: root, remove } = temporaryFolder();
after(remove);
const live = Secret.live;
after(() => assert.equal(Secret.live, live, 'secrets are left'));

/** Creates a folder with one key that has two sharings, each with two pairwise setups. */
async function makeFolder(name: string, party = 'alice'): Promise<string> {
  const folder = join(root, name);
  using keystore = await openKeystore(folder, { party });
  const key = testKey();
  for (const epoch of [0, 1]) {
    using share = key.share(epoch, party);
    using first = testSetup(undefined, party, 40);
    using second = testSetup(undefined, party, 40);
    keystore.addSharing(share, 'keygen', first);
    keystore.addSetup(share.sharing.keyId, share.sharing.shid, second);
  }
  return folder;
}

const template = await makeFolder('template');
const names = (ending: string, folder = template): string[] =>
  readdirSync(folder).filter((name) => name.endsWith(ending));
const MANIFEST = names('.key')[0]!;
const SHARE = names('.share')[0]!;
const SETUP = names('.setup')[0]!;
/** The name of a temporary file, as left behind by a process that was killed while writing. */
const LEFTOVER = `.${SHARE}.12345678-1234-1234-1234-123456789abc.tmp`;

let count = 0;
function copyOfTemplate(): string {
  const folder = join(root, `copy-${count++}`);
  copyFolder(template, folder);
  return folder;
}

const snapshot = (folder: string): unknown =>
  readdirSync(folder, { withFileTypes: true })
    .filter((entry) => !/^lock\./.test(entry.name))
    .map((entry) => [entry.name, entry.isFile() ? readFileSync(join(folder, entry.name), 'hex') : 'other']);

const useAll = async (folder: string): Promise<void> => {
  using keystore = await openKeystore(folder, { create: false });
  for (const fault of keystore.faults) throw fault;
  contents(keystore);
};

/**
 * Asserts that opening the folder and reading all its keys fails with `message`, and leaves the folder
 * unchanged.
 */
async function assertRefused(folder: string, message: RegExp): Promise<void> {
  const before = snapshot(folder);
  await assert.rejects(useAll(folder), (error) => {
    assert.ok(error instanceof MpcError, String(error));
    assert.equal(error.code, 'FILE');
    assert.match(error.message, message);
    assert.ok(error.hint);
    return true;
  });
  assert.deepEqual(snapshot(folder), before);
}

const flipped = (bytes: Uint8Array, i: number): Uint8Array => bytes.with(i, bytes[i]! ^ (1 << (i % 8)));
const bytesOf = (path: string): Uint8Array => new Uint8Array(readFileSync(path));

test('detects a flipped bit in any byte of an encrypted file', () => {
  using key = Secret.random(32);
  const place = { party: 'alice', keyId: randomBytes(16), file: SHARE };
  const content = randomBytes(70);
  const file = seal(key, place, content);
  {
    const { version, content: read } = open(key, place, file)!;
    using _read = read;
    assert.deepEqual(read.bytes, content);
    assert.equal(version, FILE_VERSION);
  }
  for (let i = 0; i < file.length; i++)
    assert.equal(open(key, place, flipped(file, i)), undefined, `byte ${i}`);
  for (let i = 0; i < file.length; i++) assert.equal(open(key, place, file.subarray(0, i)), undefined);
  assert.equal(open(key, place, new Uint8Array([...file, 0])), undefined);
  using otherKey = Secret.random(32);
  assert.equal(open(otherKey, place, file), undefined);
  for (const other of [{ party: 'bob' }, { keyId: randomBytes(16) }, { file: SETUP }])
    assert.equal(open(key, { ...place, ...other }, file), undefined);
  // A truncated tag must be refused, because a shorter tag could be guessed.
  const fields = decode(file, 1000) as { sealed: Uint8Array };
  for (const length of [0, 4, 12, 15])
    assert.equal(
      open(key, place, encode({ ...fields, sealed: fields.sealed.slice(-length || 999) })),
      undefined,
    );
});

test('detects a flipped bit in any byte of the header', async () => {
  using passphrase = secretOf(PASSPHRASE);
  const { text, fileKey } = await newHeader('alice', passphrase, COST);
  fileKey.dispose();
  const bytes = new Uint8Array(Buffer.from(text));
  assert.equal(headerText(parseHeader(bytes, 'x')), text);
  for (let i = 0; i < bytes.length; i++)
    assert.throws(() => parseHeader(flipped(bytes, i), 'x'), { code: 'FILE' }, `byte ${i}`);
  for (const other of [
    text.slice(0, -1),
    `${text}\n`,
    `${text} `,
    JSON.stringify(JSON.parse(text)),
    '',
    '{}',
    'null',
    '[]',
  ])
    assert.throws(
      () => parseHeader(new Uint8Array(Buffer.from(other)), 'x'),
      { message: 'x is damaged' },
      other,
    );
});

test('refuses scrypt costs that are out of bounds, before deriving a key', async () => {
  using passphrase = secretOf(PASSPHRASE);
  const { text, fileKey } = await newHeader('alice', passphrase, COST);
  fileKey.dispose();
  const header = parseHeader(new Uint8Array(Buffer.from(text)), 'x');
  const withCost = (cost: object): Uint8Array =>
    new Uint8Array(Buffer.from(headerText({ ...header, kdf: { ...header.kdf, ...cost } })));
  for (const cost of [
    { N: 2 ** 13 },
    { N: 2 ** 14 + 1 },
    { N: 3 * 2 ** 14 },
    { N: 2 ** 21 },
    { N: 2 ** 20, r: 16 },
    { r: 4 },
    { r: 33 },
    { p: 0 },
    { p: 5 },
    { N: 2 ** 14 + 0.5 },
    { salt: 'ab'.repeat(31) },
    { name: 'pbkdf2' },
  ])
    assert.throws(() => parseHeader(withCost(cost), 'x'), { message: 'x is damaged' }, JSON.stringify(cost));
  for (const cost of [{ N: 2 ** 20 }, { N: 2 ** 19, r: 16 }, { p: 4 }])
    assert.equal(parseHeader(withCost(cost), 'x').kdf.name, 'scrypt');
});

test('refuses any file of the folder that has a flipped bit, or a missing or added byte', async () => {
  for (const name of ['keystore.json', MANIFEST, SHARE, SETUP]) {
    const whole = bytesOf(join(template, name));
    const alterations = [
      flipped(whole, 0),
      flipped(whole, Math.floor(Math.random() * whole.length)),
      flipped(whole, whole.length - 1),
      whole.subarray(0, whole.length - 1),
      new Uint8Array([...whole, 0]),
      new Uint8Array(0),
      new Uint8Array(whole.length),
    ];
    for (const altered of alterations) {
      const folder = copyOfTemplate();
      writeFileSync(join(folder, name), altered);
      await assertRefused(folder, new RegExp(`${name} (is damaged|was written by a newer version)`));
      rmSync(folder, { recursive: true });
    }
  }
});

test('refuses an oversized file without reading it', async () => {
  for (const name of ['keystore.json', MANIFEST, SHARE]) {
    const folder = copyOfTemplate();
    truncateSync(join(folder, name), 2 ** 32);
    await assert.rejects(useAll(folder), { code: 'FILE', message: /is longer than any such file$/ });
    rmSync(folder, { recursive: true });
  }
});

test('refuses files whose names were swapped', async () => {
  const [first, second] = names('.share');
  const [setup, otherSetup] = names('.setup');
  for (const [one, two] of [
    [first!, second!],
    [setup!, otherSetup!],
    [first!, setup!],
    [MANIFEST, first!],
  ] as const) {
    const folder = copyOfTemplate();
    renameSync(join(folder, one), join(folder, 'aside'));
    renameSync(join(folder, two), join(folder, one));
    renameSync(join(folder, 'aside'), join(folder, two));
    await assertRefused(folder, /is damaged, or belongs to another key, party or folder$/);
  }
});

test("refuses another party's folder, and files from another party or folder", async () => {
  const bobs = await makeFolder('bobs', 'bob');
  await assert.rejects(openKeystore(bobs), {
    code: 'FILE',
    message: `${bobs} holds the keys of another party, bob`,
  });
  const other = await makeFolder('other');
  for (const from of [bobs, other]) {
    const folder = copyOfTemplate();
    const foreign = names('.key', from)[0]!;
    cpSync(join(from, foreign), join(folder, foreign));
    await assertRefused(
      folder,
      new RegExp(`${foreign} is damaged, or belongs to another key, party or folder$`),
    );
    const renamed = copyOfTemplate();
    cpSync(join(from, foreign), join(renamed, MANIFEST));
    await assertRefused(renamed, new RegExp(`${MANIFEST} is damaged, or belongs to another`));
  }
  const header = copyOfTemplate();
  cpSync(join(other, 'keystore.json'), join(header, 'keystore.json'));
  await assertRefused(header, /is damaged, or belongs to another key, party or folder$/);
});

test('a missing header or share is an error, but a missing pairwise setup counts as erased', async () => {
  const headless = copyOfTemplate();
  rmSync(join(headless, 'keystore.json'));
  const message = /keystore.json does not exist$/;
  await assertRefused(headless, message);
  // Even with `create`, no new header is written in a folder that has keys.
  await assert.rejects(openKeystore(headless), { code: 'FILE', message });
  const shareless = copyOfTemplate();
  rmSync(join(shareless, SHARE));
  await assertRefused(shareless, /\.share does not exist$/);
  const folder = copyOfTemplate();
  rmSync(join(folder, SETUP));
  using keystore = await openKeystore(folder);
  const setups = keystore.keys()[0]!.sharings.map((each) => each.setups.length);
  assert.deepEqual(setups.toSorted(), [1, 2]);
  contents(keystore);
});

test('a damaged pairwise setup can be erased, and does not affect anything else', async () => {
  const folder = copyOfTemplate();
  writeFileSync(join(folder, SETUP), 'nonsense');
  using keystore = await openKeystore(folder);
  let refused = 0;
  for (const { keyId, sharings } of keystore.keys())
    for (const { sharing, setups } of sharings) {
      keystore.loadShare(keyId, sharing.shid)[Symbol.dispose]();
      for (const { id } of setups)
        try {
          keystore.loadSetup(keyId, sharing.shid, id)[Symbol.dispose]();
        } catch (error) {
          assert.ok(
            error instanceof MpcError && /delete this file, and a new pairwise setup/.test(error.hint!),
          );
          keystore.eraseSetup(keyId, sharing.shid, id);
          refused += 1;
        }
    }
  assert.equal(refused, 1);
  contents(keystore);
});

test('leaves a folder written by a newer version unchanged, including its temporary files', async () => {
  const header = copyOfTemplate();
  const path = join(header, 'keystore.json');
  writeFileSync(path, readFileSync(path, 'utf8').replace('"version": 1', '"version": 2'));
  writeFileSync(join(header, LEFTOVER), 'half of a file', { mode: 0o600 });
  await assertRefused(header, /keystore.json was written by a newer version of ecdsa-mpc$/);
  // A newer version changes a manifest before it writes any other file of the key.
  const folder = copyOfTemplate();
  writeFileSync(join(folder, LEFTOVER), 'half of a file', { mode: 0o600 });
  const fields = decode(bytesOf(join(folder, MANIFEST)), 10_000) as object;
  writeFileSync(join(folder, MANIFEST), encode({ ...fields, version: FILE_VERSION + 1 }));
  await assertRefused(folder, /\.key was written by a newer version of ecdsa-mpc$/);
});

test('a damaged manifest blocks only its own key, which works again once the file is restored', async () => {
  const folder = copyOfTemplate();
  using share = testKey().share(0);
  const { keyId, shid } = share.sharing;
  {
    using keystore = await openKeystore(folder);
    keystore.addSharing(share, 'keygen');
  }
  const whole = bytesOf(join(folder, MANIFEST));
  writeFileSync(join(folder, MANIFEST), flipped(whole, 200));
  writeFileSync(join(folder, LEFTOVER), 'half of a file', { mode: 0o600 });
  const before = snapshot(folder);
  const damagedId = fromHex(MANIFEST.slice(0, 32))!;
  using keystore = await openKeystore(folder);
  const fault = { code: 'FILE', message: new RegExp(`${MANIFEST} is damaged`) };
  assert.equal(keystore.faults.length, 1);
  assert.match(keystore.faults[0]!.message, fault.message);
  assert.deepEqual(
    keystore.list().map((each) => each.keyId),
    [keyId],
  );
  keystore.loadShare(keyId, shid)[Symbol.dispose]();
  assert.throws(() => keystore.key(damagedId), fault);
  assert.throws(() => keystore.find(MANIFEST.slice(0, 8)), fault);
  // A key must still be named, because the damaged key counts as a second one.
  assert.throws(() => chooseKey(keystore, undefined), { code: 'USAGE', message: /^there are 2 keys/ });
  assert.throws(() => chooseKey(keystore, 'treasury'), { hint: /; 1 cannot be read/ });
  assert.equal(chooseKey(keystore, toHex(keyId)).keyId, keyId);
  // Temporary files are kept, because they may help to restore the damaged file.
  assert.deepEqual(snapshot(folder), before);
  keystore.recordBackup(keyId, testBackup(share));

  writeFileSync(join(folder, MANIFEST), whole);
  assert.equal(keystore.key(damagedId)?.sharings.length, 2);
  assert.deepEqual(keystore.faults, []);
  assert.equal(keystore.list().length, 2);
});

test('the files of a damaged key can be moved away, and its share stored again', async () => {
  const folder = copyOfTemplate();
  using own = testKey().share(0);
  using other = testKey().share(0);
  {
    using keystore = await openKeystore(folder);
    for (const share of [own, other]) keystore.addSharing(share, 'keygen');
  }
  const id = toHex(own.sharing.keyId);
  writeFileSync(join(folder, `${id}.key`), 'nonsense');
  {
    using keystore = await openKeystore(folder);
    assert.match(keystore.faults[0]!.hint!, new RegExp(`move all files ${id}\\.\\* out of the folder`));
  }
  for (const name of readdirSync(folder)) if (name.startsWith(id)) rmSync(join(folder, name));
  using keystore = await openKeystore(folder);
  assert.deepEqual(keystore.faults, []);
  keystore.addSharing(own, 'backup');
  assert.equal(keystore.list().length, 3);
  contents(keystore);
});

test('a damaged share is found when it is first used', async () => {
  const folder = copyOfTemplate();
  writeFileSync(join(folder, SHARE), 'nonsense');
  using keystore = await openKeystore(folder);
  const [{ keyId, sharings } = assert.fail()] = keystore.keys();
  const isSound = ({ sharing }: SharingInfo): boolean => {
    try {
      keystore.loadShare(keyId, sharing.shid)[Symbol.dispose]();
      return true;
    } catch (error) {
      assert.match((error as Error).message, new RegExp(`${SHARE} is damaged`));
      return false;
    }
  };
  assert.deepEqual(sharings.map(isSound).toSorted(), [false, true]);
});

test('refuses files and folders that other users can read, and suggests the chmod command', async () => {
  for (const [name, mode] of [
    ['keystore.json', 0o640],
    [MANIFEST, 0o604],
    [SHARE, 0o660],
    [SETUP, 0o644],
  ] as const) {
    const folder = copyOfTemplate();
    chmodSync(join(folder, name), mode);
    const path = join(folder, name);
    await assert.rejects(useAll(folder), {
      code: 'FILE',
      message: `${path} is open to other users`,
      hint: `run: chmod 600 ${path}`,
    });
  }
  const folder = copyOfTemplate();
  chmodSync(folder, 0o750);
  const refusal = {
    code: 'FILE',
    message: `${folder} is open to other users`,
    hint: `run: chmod 700 ${folder}`,
  };
  await assert.rejects(openKeystore(folder), refusal);
  const empty = join(root, 'open');
  mkdirSync(empty, { mode: 0o755 });
  chmodSync(empty, 0o755);
  await assert.rejects(openKeystore(empty), { code: 'FILE', message: `${empty} is open to other users` });
  assert.deepEqual(readdirSync(empty), []);
});

test('files and folders of another user are refused', async (t) => {
  const folder = copyOfTemplate();
  const user = process.getuid?.();
  if (user === undefined) return t.skip('no users here');
  t.mock.method(process as { getuid: () => number }, 'getuid', () => user + 1);
  await assert.rejects(openKeystore(folder), {
    code: 'FILE',
    message: `${folder} belongs to another user (id ${user})`,
    hint: `run the command as that user: sudo -u '#${user}' ecdsa-mpc …, or make it yours: sudo chown -R ${user + 1} ${folder}`,
  });
});

test('refuses symbolic links and anything else that is not a regular file', async () => {
  for (const name of ['keystore.json', MANIFEST, SHARE, SETUP]) {
    const linked = copyOfTemplate();
    renameSync(join(linked, name), join(root, 'elsewhere'));
    symlinkSync(join(root, 'elsewhere'), join(linked, name));
    await assertRefused(linked, /is (a symbolic link|not a plain file)$/);
    const folder = copyOfTemplate();
    rmSync(join(folder, name));
    mkdirSync(join(folder, name), { mode: 0o700 });
    await assertRefused(folder, /is not a plain file$/);
  }
  const file = join(root, 'a file');
  writeFileSync(file, '');
  await assert.rejects(openKeystore(file), { code: 'FILE' });
});

test('removes the temporary files of a killed process, and keeps unknown files', async () => {
  const folder = copyOfTemplate();
  const twin = `.${MANIFEST}.12345678-1234-1234-1234-123456789abc.tmp`;
  writeFileSync(join(folder, LEFTOVER), 'half of a file', { mode: 0o600 });
  // After a crash between creating the hard link and removing the temporary name, the temporary file is the
  // real file, so it must not be overwritten.
  linkSync(join(folder, MANIFEST), join(folder, twin));
  const unknown = ['notes.txt', '.hidden.tmp', `${'ab'.repeat(16)}.${'cd'.repeat(16)}.share`];
  for (const name of unknown) writeFileSync(join(folder, name), 'mine', { mode: 0o600 });
  for (const _ of [1, 2]) {
    using keystore = await openKeystore(folder);
    contents(keystore);
  }
  const left = readdirSync(folder);
  assert.ok(!left.includes(LEFTOVER) && !left.includes(twin));
  for (const name of unknown) assert.equal(readFileSync(join(folder, name), 'utf8'), 'mine');
});

test('creates a missing folder only if asked to', async () => {
  const folder = join(root, 'nowhere', 'alice');
  await assert.rejects(openKeystore(folder, { create: false }), {
    code: 'FILE',
    message: `the state folder ${folder} does not exist`,
    hint: /mount its disk, or name another folder with --state.*ecdsa-mpc keygen/,
  });
  using short = secretOf('1234567');
  await assert.rejects(openKeystore(folder, { passphrase: short }), { code: 'USAGE' });
  assert.equal(readdirSync(root).includes('nowhere'), false);
});

test('while one process has the folder open, another is refused', async () => {
  const folder = copyOfTemplate();
  const keystore: Keystore = await openKeystore(folder);
  await assert.rejects(openKeystore(folder), { message: `${folder} is in use by process ${process.pid}` });
  keystore[Symbol.dispose]();
  (await openKeystore(folder))[Symbol.dispose]();
  using wrong = secretOf('wrong passphrase');
  await assert.rejects(openKeystore(folder, { passphrase: wrong }), { message: /^wrong passphrase/ });
  (await openKeystore(folder))[Symbol.dispose]();
});
