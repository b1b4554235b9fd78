/** Tests that an audit record never reaches the disk without the journal changes that preceded it. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { MpcError } from '#src/core/errors.js';
import { Recorder } from '#src/signer/daemon/recorder.js';
import { AuditLog, auditFiles } from '#src/signer/storage/audit/log.js';
import { asksToSign, opened } from '../../support/storage/audit-logs.js';
import { FolderInMemory } from '../../support/storage/growing-folder.js';
import { temporaryFolder } from '../../support/storage/stored-keys.js';
import { until } from '../../support/until.js';
import { contentsOf, notesOf, openJournal } from '../storage/journal/journals.js';

/** Creates a recorder whose journal pauses in each background sync until the test lets it continue. */
function newRecorder(fullBytes?: number) {
  const { folder, remove } = temporaryFolder();
  const log = AuditLog.open(folder, 'alice', fullBytes);
  const disk = new FolderInMemory();
  const waiting: { readonly resolve: () => void; readonly reject: (error: Error) => void }[] = [];
  const later = (): Promise<void> => new Promise((resolve, reject) => waiting.push({ resolve, reject }));
  const atOnce = { write: (change: () => void) => change(), later };
  const journal = openJournal(disk.on(atOnce));
  after(() => {
    for (const each of [log, journal]) each[Symbol.dispose]();
    remove();
  });
  const errors: MpcError[] = [];
  const recorder = new Recorder({ log, journal, fatal: (error) => errors.push(error), pause: () => turn() });
  recorder.record(opened('alice'));
  recorder.sync();
  return {
    ...{ recorder, errors, notes: notesOf(journal) },
    both(n: number): void {
      notesOf(journal).put(`request ${n}`, 'its message');
      recorder.record(asksToSign(n));
    },
    syncOfJournal: () => until(() => waiting.length > 0, 'a sync').then(() => waiting.shift()!),
    recorded: (): number =>
      auditFiles(folder).flatMap((file) => readFileSync(file, 'utf8').match(/"event":"requested"/g) ?? [])
        .length,
    /** Simulates the worst possible power cut, and returns how many journal entries survive it. */
    afterPowerCut(): number {
      disk.cutPower((bound) => bound - 1);
      using next = openJournal(disk.on(atOnce));
      return contentsOf(next).length;
    },
  };
}

test('a journal write without an audit record is synced, and `synced` waits for it', async () => {
  const { recorder, notes, syncOfJournal, afterPowerCut } = newRecorder();
  await recorder.synced();
  notes.put('a', 'note');
  const synced = recorder.synced();
  const sync = await syncOfJournal();
  assert.equal(await Promise.race([synced, turn('waits')]), 'waits');
  sync.resolve();
  await synced;
  assert.equal(afterPowerCut(), 1);
});

test('an audit record is written only after earlier journal writes, even if it is added during a sync', async () => {
  const { recorder, both, syncOfJournal, recorded, afterPowerCut } = newRecorder();
  both(1);
  const first = recorder.synced();
  const sync = await syncOfJournal();
  assert.equal(recorded(), 0);
  both(2);
  sync.resolve();
  await first;
  await syncOfJournal();
  assert.deepEqual([recorded(), afterPowerCut()], [1, 1]);
});

test('a blocking sync writes the journal first, even during a background sync', async () => {
  const { recorder, both, syncOfJournal, recorded, afterPowerCut } = newRecorder();
  both(1);
  const first = recorder.synced();
  const sync = await syncOfJournal();
  both(2);
  recorder.sync();
  both(3);
  sync.resolve();
  await first;
  assert.deepEqual([recorded(), afterPowerCut()], [2, 2]);
});

test('the journal is written before the audit log starts a new file', () => {
  const { both, recorded, afterPowerCut } = newRecorder(400);
  both(1);
  both(2);
  assert.deepEqual([recorded(), afterPowerCut()], [1, 2]);
});

test('a journal failure shuts the daemon down, and later audit records are never written', async () => {
  const { recorder, errors, notes, both, syncOfJournal, recorded } = newRecorder();
  both(1);
  const synced = recorder.synced();
  (await syncOfJournal()).reject(new Error('the disk has failed'));
  await assert.rejects(synced);
  assert.throws(() => recorder.sync());
  assert.throws(() => notes.put('a', 'note'));
  assert.deepEqual([recorded(), errors.length], [0, 1]);
});
