// Tests what happens when old data reaches a folder that has been migrated, and when a folder is too new.
import assert from 'node:assert/strict';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Enrolments } from '#src/signer/approvals/people/enrolments.js';
import { readSpendingFile } from '#src/signer/approvals/spending/spending-file.js';
import { readChange } from '#src/signer/daemon/approvals/stored-changes.js';
import { migrateKeyStore } from '#src/signer/migrations/migrate.js';
import { RecoveryState } from '#src/signer/party/backups/losses.js';
import { changePassphrase } from '#src/signer/party/change-passphrase.js';
import { Freezes } from '#src/signer/party/freezes/freezes.js';
import { readClients } from '#src/signer/service/clients/clients-file.js';
import { folderOnDisk, type SecretFolder } from '#src/signer/storage/files/folder.js';
import { FOLDER_VERSION, OlderFormatError, VERSION_FILE } from '#src/signer/storage/files/folder-version.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { COST, openKeystore, PASSPHRASE, secretOf } from '../../support/storage/stored-keys.js';
import { OldFolder } from './folders.js';

type Reader = (store: Keystore, folder: SecretFolder, name: string) => unknown;

const READERS: readonly (readonly [fixture: string, file: RegExp, read: Reader])[] = [
  ['release-0.7.0/alice', /^people\.json$/, (_, folder) => new Enrolments({ self: 'alice' }, folder)],
  ['release-0.7.0/alice', /^clients$/, readClients],
  ['release-0.4.0/alice', /^spending\.json$/, (_, folder) => readSpendingFile(folder, { id: '', since: 0 })],
  ['release-0.3.0/alice', /\.change$/, (_, folder, name) => readChange(folder, /-(\w+)\./.exec(name)![1]!)],
  ['daemons-0.3.0/alice', /^freezes$/, (store) => new Freezes(store)],
  ['daemons-0.4.0/recovered', /^losses$/, (store) => new RecoveryState(store)],
];

for (const [fixture, file, read] of READERS)
  test(`an old copy of ${file} is refused, and opens once the hint is followed`, async () => {
    const old = await OldFolder.copyOf(fixture);
    const name = old.names(file)[0]!;
    await old.migrate();
    const expected = old.contents();
    old.putBack(name);
    await old.migrate();
    using store = old.openStore();
    const reading = (): unknown => read(store, folderOnDisk(old.path), name);
    assert.throws(reading, { code: 'FILE', message: /older version/, hint: /remove .*version\.json/ });
    rmSync(join(old.path, VERSION_FILE));
    await old.migrate();
    reading();
    assert.deepEqual(old.contents(), expected);
  });

test('an old copy of the journal is converted by the next start', async () => {
  const old = await OldFolder.copyOf('payments-0.5.0/alice');
  const files = old.names(/^journal-/);
  await old.migrate();
  const expected = old.contents();
  for (const name of old.names(/^journal-/)) rmSync(join(old.path, name));
  old.putBack(...files);
  await old.migrate();
  using store = old.openStore();
  using journal = old.openJournal(store);
  assert.deepEqual([journal.isOutdated, old.contents()], [false, expected]);
});

test('a damaged key is skipped, and is converted once it is repaired', async () => {
  const whole = await OldFolder.copyOf('keystore-1');
  await whole.migrate();
  const old = await OldFolder.copyOf('keystore-1');
  const name = old.names(/\.key$/)[0]!;
  writeFileSync(join(old.path, name), 'damaged');
  await old.migrate();
  {
    using store = old.openStore();
    assert.deepEqual([store.list().length, store.faults.length, store.hasOutdatedKeys], [1, 1, false]);
    assert.equal(readFileSync(join(old.path, name), 'utf8'), 'damaged');
    old.putBack(name);
    assert.throws(() => store.find(name.slice(0, 32)), OlderFormatError);
  }
  await old.migrate();
  assert.deepEqual(old.contents(), whole.contents());
});

test('a command converts keys, freezes and losses, and leaves the other files to the daemon', async () => {
  for (const [fixture, converted] of [
    ['release-0.2.0/alice', /\.key$/],
    ['daemons-0.3.0/alice', /^freezes$/],
    ['daemons-0.3.0/recovered', /^losses$/],
    ['daemons-0.7.0/alice', /^$/],
    ['daemons-0.7.0/recovered', /^$/],
  ] as const) {
    const old = await OldFolder.copyOf(fixture);
    using store = old.openStore();
    const before = old.bytes();
    await migrateKeyStore(store);
    const changed = Object.entries(old.bytes()).flatMap(([name, bytes]) =>
      bytes === before[name] ? [] : [name],
    );
    assert.deepEqual(changed, old.names(converted), fixture);
  }
});

test('a damaged file stops no migration, and is left as it is', async () => {
  const old = await OldFolder.copyOf('release-0.3.0/alice');
  const names = [...old.names(/\.change$/), 'clients', 'freezes', 'losses', 'people.json', 'spending.json'];
  for (const name of names) folderOnDisk(old.path).replace(name, Buffer.from('damaged'));
  await old.migrate();
  for (const name of names) assert.equal(readFileSync(join(old.path, name), 'utf8'), 'damaged');
});

test('a folder of a newer version, or with a damaged version, is refused and not changed', async () => {
  const old = await OldFolder.copyOf('release-0.7.0/alice');
  using passphrase = secretOf(PASSPHRASE);
  const options = { folder: old.path, party: 'alice', passphrase, create: false, scrypt: COST };
  const withoutLocks = (): unknown =>
    Object.entries(old.bytes()).filter(([name]) => !name.startsWith('lock.'));
  for (const [text, message] of [
    [JSON.stringify({ version: FOLDER_VERSION + 1, more: true }), /newer version/],
    ['{"vers', /version\.json is damaged/],
  ] as const) {
    folderOnDisk(old.path).replace(VERSION_FILE, Buffer.from(text));
    const before = withoutLocks();
    await assert.rejects(openKeystore(old.path), { code: 'FILE', message });
    await assert.rejects(changePassphrase(options, passphrase), { code: 'FILE', message });
    assert.deepEqual(withoutLocks(), before);
  }
});
