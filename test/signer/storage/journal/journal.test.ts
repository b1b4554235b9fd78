/** Tests the journal on a real disk: storing values, expiry and compaction, and the detection of damage. */
import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { z } from 'zod';
import { Secret } from '#src/core/bytes.js';
import { bytesField, naturalField } from '#src/core/codec.js';
import type { MpcError } from '#src/core/errors.js';
import { OlderFormatError } from '#src/signer/storage/files/folder-version.js';
import { growingFolderOnDisk } from '#src/signer/storage/files/growing-folder.js';
import { FILE_HEAD, FRAME_MARK } from '#src/signer/storage/journal/format.js';
import { COMPACTION_MILLIS, type JournalOptions } from '#src/signer/storage/journal/journal.js';
import { Keystore } from '#src/signer/storage/keystore/keystore.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { FIXTURES } from '../../../support/released/released-formats.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';
import { until } from '../../../support/until.js';
import { contentsOf, keyOfStore, notesOf, openJournal } from './journals.js';

const FIRST = 'journal-00000001';

function newFolder() {
  const { folder, remove } = temporaryFolder();
  after(remove);
  const clock = new TestClock();
  const disk = growingFolderOnDisk(folder);
  const names = (): string[] => fs.readdirSync(folder).sort();
  const read = (name: string): Buffer => fs.readFileSync(join(folder, name));
  const open = (more?: Partial<JournalOptions>) => openJournal(disk, { clock, ...more });
  return {
    ...{ folder, disk, clock, names, read, open },
    write: (name: string, bytes: Uint8Array) => fs.writeFileSync(join(folder, name), bytes, { mode: 0o600 }),
    bytes: (): number => names().reduce((sum, name) => sum + read(name).length, 0),
    /** Puts each key, and syncs after each one. */
    fill(keys: readonly string[], more?: Partial<JournalOptions>): void {
      using journal = open(more);
      for (const key of keys) {
        notesOf(journal).put(key, `the note ${key}`);
        journal.sync();
      }
    },
    keys(): string[] {
      using journal = open();
      return contentsOf(journal).map(([key]) => key);
    },
    assertRefused(message: RegExp, more?: Partial<JournalOptions>): void {
      const before = names().map((name) => [name, read(name)]);
      assert.throws(() => open(more), { code: 'FILE', message, hint: /^nothing was changed/ });
      assert.deepEqual(
        names().map((name) => [name, read(name)]),
        before,
      );
    },
  };
}

/** The offsets of the frames of a file. */
function framesOf(bytes: Buffer): number[] {
  const offsets: number[] = [];
  for (let at = bytes.indexOf(FRAME_MARK); at >= 0; at = bytes.indexOf(FRAME_MARK, at + 1)) offsets.push(at);
  return offsets;
}

test('a journal that is never changed has no file and nothing to sync', async () => {
  const { open, names } = newFolder();
  using journal = open();
  notesOf(journal).delete('a');
  assert.deepEqual([contentsOf(journal), journal.syncInBackground()], [[], undefined]);
  journal.sync();
  await journal.compact();
  assert.deepEqual(names(), []);
});

test('values are readable before a sync, after it and after a restart, and are encrypted on the disk', async () => {
  const { folder, open, read } = newFolder();
  const schema = z.strictObject({
    r: naturalField(256),
    message: bytesField(2 ** 20),
    to: z.string().optional(),
  });
  const value = { r: 2n ** 255n, message: new Uint8Array(2 ** 20).fill(65), to: undefined };
  const live = Secret.live;
  {
    using journal = open();
    const table = journal.table('payments', schema);
    table.put('Zoë 💸', value);
    notesOf(journal).put('Zoë 💸', 'another table');
    assert.deepEqual(table.get('Zoë 💸'), value);
    await journal.syncInBackground();
    assert.deepEqual(table.get('Zoë 💸'), value);
    assert.throws(() => table.put('\ud800', value), { code: 'BUG' });
  }
  assert.equal(Secret.live, live);
  using journal = open();
  assert.deepEqual(journal.table('payments', schema).get('Zoë 💸'), value);
  assert.deepEqual(contentsOf(journal), [['Zoë 💸', 'another table']]);
  assert.throws(() => journal.table('notes', schema).get('Zoë 💸'), { code: 'FILE', message: /cannot read/ });
  for (const text of ['AAAAAAAA', 'Zoë', 'payments', 'another table']) assert.ok(!read(FIRST).includes(text));
  assert.equal(fs.statSync(join(folder, FIRST)).mode & 0o777, 0o600);
});

test('keys keep the order of their first puts through compactions and restarts', async () => {
  const { open, clock, keys } = newFolder();
  {
    using journal = open({ fullBytes: 200 });
    const notes = notesOf(journal);
    notes.put('expired', 'first', clock.now().getTime() + 1);
    for (const key of ['changed', 'deleted', 'kept']) notes.put(key, 'first');
    journal.sync();
    clock.pass(1);
    notes.delete('deleted');
    for (const key of ['deleted', 'expired', 'changed']) notes.put(key, 'second');
    journal.sync();
    assert.deepEqual(notes.keys(), ['changed', 'kept', 'deleted', 'expired']);
  }
  assert.deepEqual(keys(), ['changed', 'kept', 'deleted', 'expired']);
  {
    using journal = open();
    await journal.compact();
  }
  assert.deepEqual(keys(), ['changed', 'kept', 'deleted', 'expired']);
});

test('expired and deleted values are removed from the disk within an hour, and small files are merged', async () => {
  const { open, clock, names, bytes } = newFolder();
  using journal = open();
  const notes = notesOf(journal);
  const long = 'x'.repeat(10_000);
  for (let hour = 0; hour < 5; hour += 1) {
    notes.put(`kept ${hour}`, 'for ever');
    notes.put('deleted', long);
    notes.put('result', long, new Date(clock.now().getTime() + 1.5 * COMPACTION_MILLIS));
    journal.sync();
    notes.delete('deleted');
    for (const most of [12_000, 2_000]) {
      assert.ok(bytes() > most && notes.has('result'));
      clock.pass(COMPACTION_MILLIS);
      await until(() => names().length === 2 && bytes() < most, 'a compaction');
      await journal.compact();
    }
    assert.deepEqual([notes.has('result'), notes.get('result')], [false, undefined]);
  }
  assert.equal(contentsOf(journal).filter(([, note]) => note === 'for ever').length, 5);
});

test('compacts a minute after the start, and whenever several files have filled up', async () => {
  const { open, clock, names, fill } = newFolder();
  fill(['a', 'a']);
  using journal = open({ fullBytes: 1_000 });
  clock.pass(60_000);
  await until(() => names()[0] === `${FIRST}-00000001`, 'a compaction after the start');
  await journal.compact();
  for (let count = 0; count < 6; count += 1) {
    notesOf(journal).put('a', 'x'.repeat(1_000));
    journal.sync();
  }
  await until(() => names().length <= 3, 'a compaction without a timer');
  await journal.compact();
});

test('a compaction that cannot write warns, and the journal keeps working', async () => {
  const { disk, clock } = newFolder();
  const warnings: MpcError[] = [];
  const { stage } = growingFolderOnDisk(join(disk.path, 'no such folder'));
  using journal = openJournal({ ...disk, stage }, { clock, warn: (error) => warnings.push(error) });
  for (const note of ['first', 'second']) notesOf(journal).put('a', note);
  await journal.compact();
  clock.pass(COMPACTION_MILLIS);
  await until(() => warnings.length === 2, 'a second try');
  notesOf(journal).put('b', 'third');
  journal.sync();
  assert.deepEqual(contentsOf(journal), [
    ['a', 'second'],
    ['b', 'third'],
  ]);
});

test('discards a last write that is truncated anywhere, or contains a run of zeros', () => {
  const { fill, read, write, keys } = newFolder();
  fill(['a', 'b']);
  const whole = read(FIRST);
  const last = framesOf(whole).at(-1)!;
  const torn = [1, 15, 16, 50, whole.length - last - 1].flatMap((kept) => [
    whole.subarray(0, last + kept),
    ...(kept > 50 ? [] : [Buffer.from(whole).fill(0, last + kept)]),
  ]);
  for (const bytes of [...torn, Buffer.from(whole).fill(0, last, last + 40)]) {
    write(FIRST, bytes);
    fill(['c']);
    assert.deepEqual(keys(), ['a', 'c']);
  }
});

test('detects a change of any byte, and does not truncate the file because of it', () => {
  const { fill, read, write, open } = newFolder();
  fill(['a', 'b']);
  const whole = read(FIRST);
  for (let at = 0; at < whole.length; at += 1) {
    const changed = Buffer.from(whole);
    changed[at]! ^= 0x40;
    write(FIRST, changed);
    const readAll = (): void => {
      using journal = open();
      contentsOf(journal);
    };
    assert.throws(
      readAll,
      { code: 'FILE', message: /journal-00000001 is damaged/, hint: /move all files/ },
      `${at}`,
    );
    assert.deepEqual(read(FIRST), changed);
  }
});

test('detects frames that were dropped, swapped, repeated or zeroed, and swapped values', () => {
  const { fill, read, write, open, assertRefused } = newFolder();
  fill(['a', 'b', 'c']);
  const whole = read(FIRST);
  const offsets = framesOf(whole);
  const frames = offsets.map((at, index) => whole.subarray(at, offsets[index + 1]));
  const [start, a, b, c] = frames as [Buffer, Buffer, Buffer, Buffer];
  for (const changed of [
    [start, a, c],
    [start, b, a, c],
    [start, a, b, c, a],
    [start, a, Buffer.alloc(b.length), c],
    [],
  ]) {
    write(FIRST, Buffer.concat([FILE_HEAD, ...changed]));
    assertRefused(/is damaged at byte/);
  }
  write(FIRST, Buffer.concat([FILE_HEAD, start, a.subarray(0, -39), b.subarray(-39), b, c]));
  using journal = open();
  assert.throws(() => notesOf(journal).get('a'), { code: 'FILE', message: /is damaged at byte/ });
  assert.equal(notesOf(journal).get('b'), 'the note b');
});

/** Returns a folder whose journal has the notes `a` and `b`, and the header of version 2. */
function outdatedFolder() {
  const folder = newFolder();
  folder.fill(['a', 'b', 'b']);
  folder.write(
    FIRST,
    Buffer.concat([Buffer.from('ecdsa-mpc journal 2\n'), folder.read(FIRST).subarray(FILE_HEAD.length)]),
  );
  return folder;
}

test('an outdated journal can be read, but is neither changed nor compacted', async () => {
  const { open, read, names } = outdatedFolder();
  const before = read(FIRST);
  using journal = open();
  await journal.compact();
  assert.equal(notesOf(journal).get('a'), 'the note a');
  assert.throws(() => notesOf(journal).put('c', 'new'), OlderFormatError);
  assert.deepEqual([journal.isOutdated, names(), read(FIRST)], [true, [FIRST], before]);
});

test('an upgrade stores its changes together with the version, and the journal goes on', async () => {
  const { open } = outdatedFolder();
  const expected = [
    ['a', 'converted'],
    ['c', 'new'],
  ];
  {
    using journal = open();
    journal.upgrade(() => {
      notesOf(journal).put('a', 'converted');
      notesOf(journal).delete('b');
    });
    notesOf(journal).put('c', 'new');
    journal.sync();
    assert.deepEqual(contentsOf(journal), expected);
  }
  using journal = open();
  assert.deepEqual([journal.isOutdated, contentsOf(journal)], [false, expected]);
  await journal.compact();
  assert.deepEqual(contentsOf(journal), expected);
});

test('an upgrade that fails halfway, or syncs, stores nothing', () => {
  const { open, names } = outdatedFolder();
  using journal = open();
  const convert = (): void => {
    notesOf(journal).put('a', 'converted');
    journal.sync();
  };
  assert.throws(() => journal.upgrade(convert), { code: 'BUG' });
  assert.throws(() => journal.sync(), { code: 'BUG' });
  assert.deepEqual(names(), [FIRST]);
});

test('an upgrade also sees the values that have expired by the clock', () => {
  const { open, read, write, clock } = newFolder();
  {
    using journal = open();
    notesOf(journal).put('expired', 'note', clock.now().getTime() - 1);
    journal.sync();
  }
  write(FIRST, Buffer.concat([Buffer.from('ecdsa-mpc journal 5\n'), read(FIRST).subarray(FILE_HEAD.length)]));
  using journal = open();
  journal.upgrade(() => assert.deepEqual(notesOf(journal).keys(), ['expired']));
  assert.deepEqual(notesOf(journal).keys(), []);
});

test('refuses a file that is missing, truncated, from another folder or from a newer version', async () => {
  const { folder, fill, read, write, open, names, keys, assertRefused } = newFolder();
  fill(['a', 'b', 'c'], { fullBytes: 100 });
  const without = (name: string, check: () => void): void => {
    const bytes = read(name);
    fs.rmSync(join(folder, name));
    check();
    write(name, bytes);
  };
  for (const name of names().slice(0, -1))
    without(name, () => assertRefused(new RegExp(`${name} is missing`)));
  const whole = read(FIRST);
  for (const [bytes, message] of [
    [whole.subarray(0, framesOf(whole)[1]), /00001 has lost its end/],
    [whole.subarray(0, -1), /00001 is damaged/],
    [read('journal-00000002'), /00001 is damaged/],
    [Buffer.from('ecdsa-mpc journal 7\n'), /newer version/],
  ] as const)
    without(FIRST, () => {
      write(FIRST, bytes);
      assertRefused(message);
    });
  assertRefused(/belongs to another folder/, { deriveKey: keyOfStore('bob') });
  assert.deepEqual(keys(), ['a', 'b', 'c']);
  {
    using journal = open();
    await journal.compact();
  }
  without('journal-00000003', () => assertRefused(/00003 is missing/));
});

test('derives a different key for each store and each purpose', () => {
  using one = Keystore.inMemory('alice');
  using other = Keystore.inMemory('alice');
  const keys = [one.deriveKey('a'), one.deriveKey('a'), one.deriveKey('b'), other.deriveKey('a')];
  assert.equal(new Set(keys.map((key) => key.toBigint())).size, 3);
  for (const key of keys) key.dispose();
});

test('opens files of version 1', () => {
  const { open, write } = newFolder();
  const fixture = join(FIXTURES, 'journal-1');
  for (const name of fs.readdirSync(fixture)) write(name, fs.readFileSync(join(fixture, name)));
  using store = Keystore.inMemory('alice', undefined, Secret.own(new Uint8Array(32)));
  using journal = open({ deriveKey: (purpose) => store.deriveKey(purpose) });
  assert.deepEqual(contentsOf(journal), [
    ['a', 'first'],
    ['c', 'last'],
  ]);
});

test("refuses a value that does not match the table's schema, and keeps the earlier value", () => {
  using journal = newFolder().open();
  const table = journal.table('notes', z.string().max(5));
  table.put('one', 'short');
  assert.throws(() => table.put('one', 'too long'));
  assert.equal(table.get('one'), 'short');
});

test('putLast moves a key to the end, also after a restart', () => {
  const folder = newFolder();
  folder.fill(['a', 'b', 'c']);
  {
    using journal = folder.open();
    notesOf(journal).put('b', 'changed');
    notesOf(journal).putLast('a', 'changed');
    assert.deepEqual(notesOf(journal).keys(), ['b', 'c', 'a']);
    journal.sync();
  }
  assert.deepEqual(folder.keys(), ['b', 'c', 'a']);
});

test('a key and a text keep a byte order mark at their start', () => {
  const { open } = newFolder();
  {
    using journal = open();
    notesOf(journal).put('\ufeffkey', '\ufeffnote');
    journal.sync();
  }
  using journal = open();
  assert.deepEqual(contentsOf(journal), [['\ufeffkey', '\ufeffnote']]);
});
