// Tests the conversion of the manifests of keys.
import assert from 'node:assert/strict';
import { chmodSync, copyFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { fromHex, Secret } from '#src/core/bytes.js';
import { decode, encode, type PlainData } from '#src/core/codec.js';
import { migrateKeyStore } from '#src/signer/migrations/migrate.js';
import { changePassphrase } from '#src/signer/party/change-passphrase.js';
import { isMadeSince, sharesSince } from '#src/signer/party/share-age.js';
import { refreshHints } from '#src/signer/service/describe/backup-hints.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { open, seal } from '#src/signer/storage/keystore/sealed.js';
import { COST, contents, secretOf, temporaryFolder } from '../../support/storage/stored-keys.js';
import { COPIED_AT, OldFolder } from './folders.js';

// Compiled tests run from dist/test, but the fixtures are in test/.
const fixture = fileURLToPath(new URL('../../../../test/fixtures/keystore-1', import.meta.url));
const { folder: root, remove } = temporaryFolder();
after(remove);

/** Copies the fixture and sets the file modes, which Git does not preserve. */
function copyOfFixture(copy = 'alice'): string {
  const folder = join(root, copy);
  mkdirSync(folder, { mode: 0o700 });
  for (const name of readdirSync(fixture)) {
    if (name === 'README.md' || name === 'contents.json') continue;
    copyFileSync(join(fixture, name), join(folder, name));
    chmodSync(join(folder, name), 0o600);
  }
  return folder;
}

test('a state folder of format 1 can be read and changed', async () => {
  const folder = copyOfFixture();
  const expected = JSON.parse(readFileSync(join(fixture, 'contents.json'), 'utf8'));
  using passphrase = secretOf('correct horse battery staple');
  {
    using keystore = await Keystore.open({ folder, party: 'alice', passphrase, create: false });
    await migrateKeyStore(keystore);
    assert.deepEqual(JSON.parse(JSON.stringify(contents(keystore))), expected);
    for (const { terms: attributes } of keystore.keys())
      assert.deepEqual([attributes.name, attributes.kinds, attributes.state], [null, ['bytes'], 'enabled']);
    const [{ keyId, sharings }] = expected;
    keystore.confirmSharing(fromHex(keyId)!, fromHex(sharings[0].shid)!);
  }
  using keystore = await Keystore.open({ folder, party: 'alice', passphrase, create: false });
  const [first, ...others] = expected;
  const confirmed = { ...first, sharings: [{ ...first.sharings[0], confirmed: true }] };
  assert.deepEqual(JSON.parse(JSON.stringify(contents(keystore))), [confirmed, ...others]);
});

test('the passphrase of a state folder of format 1 can be changed', async () => {
  using passphrase = secretOf('correct horse battery staple');
  using next = secretOf('the next passphrase');
  const options = {
    folder: copyOfFixture('changed'),
    party: 'alice',
    passphrase,
    create: false,
    scrypt: COST,
  };
  await changePassphrase(options, next);
  using keystore = await Keystore.open({ ...options, passphrase: next });
  await migrateKeyStore(keystore);
  assert.deepEqual(
    JSON.parse(JSON.stringify(contents(keystore))),
    JSON.parse(readFileSync(join(fixture, 'contents.json'), 'utf8')),
  );
});

test('a share without a date gets that of its file, which proves nothing, and keeps the mark of 0.1.0', async () => {
  const old = await OldFolder.copyOf('keystore-1');
  const live = Secret.live;
  await old.migrate();
  assert.equal(Secret.live, live);
  using store = old.openStore();
  const keys = store.list();
  assert.deepEqual(keys.map(sharesSince), [COPIED_AT, COPIED_AT]);
  for (const { sharings } of keys) assert.equal(isMadeSince(sharings[0]!, 0), false);
  assert.equal(
    refreshHints(
      store,
      keys.filter(({ sharings }) => sharings[0]!.origin !== 'backup'),
    ).length,
    1,
  );
});

type Fields = Record<string, PlainData>;

/** Changes the fields of the first manifest as release 0.3.0 would have, and returns the key's id. */
function changeManifest(old: OldFolder, change: (fields: Fields, sharing: Fields) => Fields): Uint8Array {
  const file = old.names(/\.key$/)[0]!;
  const identity = { party: old.party, keyId: fromHex(file.slice(0, 32))!, file };
  using content = open(old.fileKey, identity, readFileSync(join(old.path, file)))!.content;
  const fields = decode(content.bytes, 1e6) as Fields;
  const changed = encode(change(fields, (fields.sharings as Fields[])[0]!));
  folderOnDisk(old.path).replace(file, seal(old.fileKey, identity, changed, 3));
  return identity.keyId;
}

const DATE = '2999-01-01T00:00:00.999Z';

test('truncates an overlong date stored by version 0.3.0 to milliseconds', async () => {
  const old = await OldFolder.copyOf('release-0.3.0/alice');
  const long = DATE.replace('Z', `${'9'.repeat(2 ** 20)}Z`);
  const keyId = changeManifest(old, (fields, sharing) => ({
    ...fields,
    terms: { ...(fields.terms as Fields), deletedAt: long },
    sharings: [{ ...sharing, madeAt: long }],
  }));
  using store = old.openStore();
  await migrateKeyStore(store);
  const { terms, sharings } = store.key(keyId)!;
  assert.deepEqual([terms.deletedAt, sharings[0]!.madeAt, isMadeSince(sharings[0]!, 0)], [DATE, DATE, true]);
});

test('an old manifest that is invalid after its conversion counts as damaged, and is not replaced', async () => {
  const old = await OldFolder.copyOf('release-0.3.0/alice');
  changeManifest(old, (fields, { madeAt: _madeAt, ...sharing }) => ({
    ...fields,
    sharings: [{ ...sharing, parties: ['alice', 'mallory'] }],
  }));
  const [name] = old.names(/\.key$/);
  const before = old.bytes()[name!];
  using store = old.openStore();
  await migrateKeyStore(store);
  assert.match(store.faults[0]!.message, /is damaged/);
  assert.equal(old.bytes()[name!], before);
});
