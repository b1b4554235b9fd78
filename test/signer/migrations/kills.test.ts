// Migrates the state folders of every release, and kills the migration at each write. The tests compare whole
// folders, so they cover every step.
import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { test } from 'node:test';
import { Enrolments } from '#src/signer/approvals/people/enrolments.js';
import { readSpendingFile } from '#src/signer/approvals/spending/spending-file.js';
import { readChange } from '#src/signer/daemon/approvals/stored-changes.js';
import { RecoveryState } from '#src/signer/party/backups/losses.js';
import { Freezes } from '#src/signer/party/freezes/freezes.js';
import { readClients } from '#src/signer/service/clients/clients-file.js';
import { folderOnDisk } from '#src/signer/storage/files/folder.js';
import { JOURNAL_TABLES } from '../../support/released/journal-tables.js';
import { type Fault, onFaultyDisk } from '../../support/storage/faulty-disk.js';
import { contents } from '../../support/storage/stored-keys.js';
import { either } from '../../support/torture.js';
import { OldFolder, RELEASED_FOLDERS } from './folders.js';

/** Reads everything with the readers of the daemon, which throw for an old or damaged format. */
function assertReadable(old: OldFolder): void {
  using store = old.openStore();
  using journal = old.openJournal(store);
  const folder = folderOnDisk(old.path);
  contents(store);
  assert.deepEqual([store.faults, journal.isOutdated], [[], false]);
  assert.equal(store.keys().length + store.departed().length, old.names(/\.key$/).length);
  new Freezes(store);
  new RecoveryState(store);
  new Enrolments({ self: old.party }, folder);
  readClients(store);
  readSpendingFile(folder, { id: '0'.repeat(16), since: 0 });
  for (const name of old.names(/\.change$/)) assert.ok(readChange(folder, /-(\w+)\./.exec(name)![1]!));
  for (const [name, schema] of Object.entries(JOURNAL_TABLES)) {
    const table = journal.table(name, schema);
    for (const key of table.keys()) table.get(key);
  }
}

for (const fixture of either(
  RELEASED_FOLDERS.filter((name) => !/^paillier-0\.[3-7]|bob|charlie/.test(name)),
  RELEASED_FOLDERS,
))
  test(`${fixture} is readable after its migration, and the next start writes nothing`, async () => {
    const folder = await OldFolder.copyOf(fixture);
    await folder.migrate();
    assertReadable(folder);
    assert.deepEqual(await folder.migrate(onFaultyDisk), { calls: [] });
  });

/** Together, these folders need every step. */
const TYPICAL = [
  'keystore-1',
  'release-0.2.0/alice',
  'daemons-0.3.0/alice',
  'daemons-0.3.0/recovered',
  'payments-0.5.0/alice',
];

/** The folders of 0.8.0 have the present formats, so nothing is written to them. */
const OUTDATED = RELEASED_FOLDERS.filter((name) => !name.includes('-0.8.0/'));

for (const fixture of either(TYPICAL, OUTDATED))
  test(`${fixture} loses nothing if its migration is killed at any write, and the next start goes on`, async () => {
    const undisturbed = await OldFolder.copyOf(fixture);
    const { calls, error } = await undisturbed.migrate(onFaultyDisk);
    assert.ifError(error);
    assert.match(calls.findLast(({ name }) => name === 'renameSync')!.path, /version\.json/);
    const expected = undisturbed.contents();
    const faults = calls.flatMap(({ name }, at): Fault[] =>
      (name === 'writeFileSync' ? (['dies', 'dies writing'] as const) : (['dies'] as const)).map((kind) => ({
        at,
        kind,
      })),
    );
    for (const fault of faults) {
      const folder = await OldFolder.copyOf(fixture);
      const killed = await folder.migrate((write) => onFaultyDisk(write, fault));
      assert.ok(killed.error, `call ${fault.at} was not reached`);
      await folder.migrate();
      assert.deepEqual(folder.contents(), expected, `${fault.kind} at call ${fault.at}`);
      rmSync(folder.path, { recursive: true });
    }
  });
