// Tests `backup prune`, and that old backups are not read by a drill or a recovery.
import '../../support/shortcuts.js';
import '../../support/backups/short-proofs.js';
import assert from 'node:assert/strict';
import { readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { randomBytes } from '#src/core/bytes.js';
import { printId } from '#src/mpc/protocol/key-share.js';
import { backupStem } from '#src/signer/party/backups/backup-folder.js';
import { type BackupManifest, manifestName, manifestText } from '#src/signer/party/backups/manifest-file.js';
import { runDrill } from '#src/signer/party/recovery/drill.js';
import { readBackupFolder } from '#src/signer/party/recovery/folder.js';
import { splitByAge } from '#src/signer/party/recovery/listing.js';
import { type PruneJob, pruneFolder } from '#src/signer/party/recovery/prune.js';
import { withoutBackupProofs } from '../../simulation/stand-ins.js';
import {
  backupFile,
  backupFolders,
  type Known,
  manifestFile,
  manifestOf,
  newKey,
  PARTIES,
  publicPemOf,
  REAL,
} from '../../support/backups/folders.js';
import { clusterFolders } from '../../support/processes/cluster-folder.js';
import { command, unfolded } from '../../support/processes/command.js';
import { reuseProcesses } from '../../support/processes/reused-processes.js';
import { newRecoveryKey } from '../../support/protocol/backups.js';

reuseProcesses();

type Files = Record<string, string>;

const makeCluster = clusterFolders();
const folderOf = backupFolders();
const recoveryKey = await newRecoveryKey('hpke-p256');
const recoveryKeys = new Map([['alice', recoveryKey]]);
for (const party of ['bob', 'charlie']) recoveryKeys.set(party, await newRecoveryKey('hpke-p256'));
const sharingAt = newKey();
const [first, second, current, failed] = [sharingAt(0), sharingAt(1), sharingAt(2), sharingAt(3)];
const MANIFEST = manifestName('alice', current.sharing.keyId);

const nameOf = ({ sharing }: Known, party = 'alice'): string => `${backupStem(party, sharing)}.backup`;

async function backupsOf(party: string, sharings: readonly Known[], hasProof = false): Promise<Files> {
  const files: Files = {};
  for (const known of sharings)
    files[nameOf(known, party)] = await backupFile(known, recoveryKeys.get(party)!.recipient, {
      party,
      hasProof,
    });
  return files;
}

/** Returns the backup and the manifest of a party whose current sharing is `known`. */
const filesAt = async (
  party: string,
  known: Known,
  fields: Partial<BackupManifest> = {},
  hasProof = false,
): Promise<Files> => ({
  ...(await backupsOf(party, [known], hasProof)),
  [manifestName(party, known.sharing.keyId)]: manifestFile(known, { party, ...fields }),
});

const copiesAt = (
  known: Known,
  parties = ['alice', 'bob'],
  fields = {},
  hasProof = false,
): Promise<string[]> =>
  Promise.all(parties.map(async (party) => folderOf(await filesAt(party, known, fields, hasProof))));

const old = await backupsOf('alice', [first, second]);
const own = { ...old, ...(await filesAt('alice', current, {}, true)) };
const copies = await copiesAt(current, ['alice', 'bob'], {}, true);
const compute = withoutBackupProofs(randomBytes);

const jobOf = (folder: string, fields: Partial<PruneJob>): PruneJob => ({
  ...{ party: 'alice', folder, copies, compute, signal: new AbortController().signal },
  ...fields,
});

/** Prunes a folder with these files. Returns the names of the deleted files, and why others are kept. */
async function pruned(files: Files, fields: Partial<PruneJob> = {}): Promise<[string[], string]> {
  const folder = folderOf(files);
  const keys = await pruneFolder(jobOf(folder, fields));
  const left = readdirSync(folder);
  return [
    Object.keys(files).filter((name) => !left.includes(name)),
    keys.map(({ reason }) => reason ?? '').join(''),
  ];
}

test("deletes only the party's readable backups from before the confirmed epoch, whatever their names", async () => {
  const others = {
    ...(await backupsOf('alice', [failed, sharingAt(2), newKey()(0)])),
    ...(await backupsOf('bob', [first])),
    [nameOf(sharingAt(0))]: own[nameOf(current)]!,
    [nameOf(sharingAt(1))]: 'damaged',
    'notes.txt': 'keep this folder',
  };
  const files = { ...own, ...others, 'by-hand.hex': old[nameOf(first)]! };
  assert.deepEqual(await pruned(files), [[...Object.keys(old), 'by-hand.hex'], '']);
  assert.deepEqual(await pruned(files, { dryRun: true }), [[], '']);
  const unconfirmed = manifestFile(current, { confirmation: null });
  assert.deepEqual(await pruned({ ...own, [MANIFEST]: unconfirmed }), [[], '']);
});

test('deletes nothing if the copies fail the drill, even for another key', async () => {
  const folder = folderOf(own);
  for (const fields of [
    { copies: copies.slice(1) },
    { copies: [...copies, ...(await copiesAt(newKey()(0), ['bob']))] },
    { copies: await copiesAt(current), compute: undefined },
  ])
    await assert.rejects(pruneFolder(jobOf(folder, fields)), /nothing was deleted, because the copies fail/);
  assert.deepEqual(readdirSync(folder).sort(), Object.keys(own).sort());
});

test('keeps the backups of a key whose current shares are not in the copies', async () => {
  for (const [given, reason] of [
    [await copiesAt(second), 'the copies rebuild epoch 1, but this folder is at epoch 2'],
    [await copiesAt(failed), 'the copies rebuild epoch 3, but this folder is at epoch 2'],
    [await copiesAt(sharingAt(2)), 'the copies have other shares of epoch 2 than this folder'],
    [await copiesAt(newKey()(2)), 'the copies do not rebuild this key'],
    [
      [...copies, ...(await copiesAt(second, ['charlie']))],
      'the copies have no backup of epoch 2 from charlie',
    ],
  ] as const)
    assert.deepEqual(await pruned(own, { copies: given }), [[], reason]);
  assert.deepEqual(await pruned(own, { copies: [...copies, ...(await copiesAt(second))] }), [
    Object.keys(old),
    '',
  ]);
});

test('keeps the backups of a key whose current backup in the folder is missing or has no proof', async () => {
  const later = await backupsOf('alice', [failed], true);
  for (const backup of [later, await backupsOf('alice', [current])])
    assert.deepEqual(
      await pruned({ ...old, [MANIFEST]: own[MANIFEST]!, ...backup }, { compute: undefined }),
      [[], 'this folder has no valid backup of epoch 2'],
    );
});

test('keeps the backups of another import with its own chain code, but not those without one', async () => {
  const [imported, ofFirstRelease] = [sharingAt(1, { chainCode: randomBytes(32) }), sharingAt(0, null)];
  const [deleted, reason] = await pruned({
    ...own,
    ...(await backupsOf('alice', [imported, ofFirstRelease])),
  });
  assert.deepEqual(deleted, [...Object.keys(old), nameOf(ofFirstRelease)]);
  assert.match(reason, /another import/);
});

test('keeps the last backup of a deleted key', async () => {
  const attributes = { ...REAL, state: 'pending-deletion', deletedAt: '2021-01-01T00:00:00.000Z' } as const;
  const given = [...(await copiesAt(current, PARTIES, { attributes })), ...(await copiesAt(newKey()(0)))];
  const files = { ...old, ...(await filesAt('alice', current, { attributes })) };
  assert.deepEqual(await pruned(files, { copies: given }), [Object.keys(old), '']);
});

test('a party that has left a key deletes its backups only if the copies rebuild the key without it', async () => {
  const reshared = sharingAt(2, {}, ['bob', 'charlie']);
  const files = { ...old, [MANIFEST]: manifestText(manifestOf(reshared, { attributes: null })) };
  for (const known of [reshared, sharingAt(7, {}, ['bob', 'charlie'])])
    assert.deepEqual(await pruned(files, { copies: await copiesAt(known, ['bob', 'charlie']) }), [
      Object.keys(old),
      '',
    ]);
  assert.deepEqual((await pruned(files, { copies: await copiesAt(second) }))[0], []);
});

test('refuses the folder itself as a copy, under any path', async () => {
  const [folder, parent] = [folderOf(own), folderOf()];
  symlinkSync(folder, join(parent, 'alice'));
  for (const [pruning, copy] of [
    [folder, folder],
    [folder, parent],
    [parent, folder],
  ] as const)
    await assert.rejects(pruneFolder(jobOf(pruning, { copies: [copy, copies[1]!] })), /is no copy/);
});

test('an interrupted run leaves a folder that passes the drill, and the next run finishes', async (t) => {
  const folder = folderOf(own);
  const { signal } = new AbortController();
  t.mock.getter(signal, 'aborted', () => readdirSync(folder).length < Object.keys(own).length);
  await assert.rejects(pruneFolder(jobOf(folder, { signal })));
  assert.equal((await runDrill([folder, copies[1]!], { compute })).error, undefined);
  assert.equal((await pruneFolder(jobOf(folder, {})))[0]!.deleted, 1);
});

test('the command prunes the configured folder, and exits with 5 while the copies are old', async () => {
  const { cwd } = await makeCluster('prune', PARTIES);
  const folder = folderOf(own);
  writeFileSync(join(cwd, 'recovery.pem'), publicPemOf(recoveryKey));
  const settings = JSON.stringify({ backup: { to: 'recovery.pem', folder } });
  writeFileSync(join(cwd, 'settings.json'), settings, { mode: 0o600 });
  const run = (...args: string[]) => command(['backup', 'prune', ...args], { cwd });
  const asAlice = ['--self=alice', '--settings=settings.json', '--copies'];
  const stale = await run(...asAlice, ...(await copiesAt(second, ['alice', 'bob'], {}, true)));
  assert.equal(stale.status, 5, stale.stderr);
  assert.match(unfolded(stale), /the superseded backups of treasury are still needed/);
  const dry = await run('--folder', folder, '--dry-run', '--json', '--copies', ...copies);
  assert.equal(JSON.parse(dry.stdout).deleted, 2, dry.stderr);
  const done = await run(...asAlice, ...copies);
  assert.equal(done.status, 0, done.stderr);
  assert.match(done.stdout, /✓ treasury: deleted 2 superseded backups; epoch 2 is current/);
  assert.deepEqual(readdirSync(folder).sort(), [MANIFEST, nameOf(current)].sort());
});

const oldNames = (count: number): string[] =>
  Array.from(
    { length: count },
    (_, epoch) => `alice-${printId(current.sharing.keyId).slice(0, 8)}-epoch-${epoch}-00000000.backup`,
  );

test('reads only the four newest of the backups whose names show that they are superseded', async () => {
  // Each of these files is reported as damaged if it is read.
  const names = oldNames(30);
  const damaged = Object.fromEntries(names.map((name) => [name, 'damaged']));
  const folder = folderOf({ ...damaged, ...(await filesAt('alice', sharingAt(30))) });
  for (const party of ['alice', '']) assert.equal(readBackupFolder(folder, party).unread.length, 26);
  const { keys, skipped, ignored } = readBackupFolder(folder, 'alice');
  assert.deepEqual(
    [keys.length, skipped.map(({ file }) => file), ignored],
    [1, names.slice(-4).map((name) => join(folder, name)), 30],
  );
});

test('reads a backup if any manifest that fits its name may need it', () => {
  const names = oldNames(30);
  const late = manifestOf(sharingAt(30));
  const unreadWith = (other: BackupManifest | undefined): number =>
    splitByAge(
      names,
      new Map([
        [MANIFEST.replace(/.\.manifest/, 'f.manifest'), other],
        ['late.manifest', late],
      ]),
    ).unread.length;
  const others = [late, manifestOf(sharingAt(10)), { ...late, confirmation: null }, undefined];
  assert.deepEqual(others.map(unreadWith), [26, 6, 0, 0]);
});
