/**
 * Re-encrypts the files of the journal (journal.ts) under new encryption keys, for a passphrase change. File
 * names, versions and offsets do not change.
 */
import type { GrowingFolder } from '../files/growing-folder.js';
import { FILE_HEAD, type JournalCipher } from './format.js';
import { JournalFiles } from './journal-files.js';
import { damagedFileError, SegmentReader } from './segment.js';

/** Yields the name and the new content of each file. Throws `FILE` if a file is damaged. */
export function* resealJournal(
  folder: GrowingFolder,
  from: JournalCipher,
  to: JournalCipher,
): Generator<[string, Uint8Array]> {
  // Opening the files also cleans up after a crash: it removes an incomplete last write, and deletes old
  // files that have already been rewritten (see compaction.ts).
  using files = new JournalFiles(folder, from, Number.POSITIVE_INFINITY);
  for (const segment of files.segments) {
    const reader = new SegmentReader(folder, from, segment);
    const parts = [reader.bytes(0, FILE_HEAD.length)];
    let offset = FILE_HEAD.length;
    for (const frame of reader.frames(false)) {
      let at = frame.values;
      const values = frame.changes
        .filter(({ length }) => length > 0)
        .map((change) => {
          const value = from.openValue(change, reader.bytes(at, change.length));
          if (value === undefined) throw damagedFileError(folder, segment.name, `is damaged at byte ${at}`);
          at += change.length;
          return to.sealValue(change, value);
        });
      parts.push(to.sealFrame({ file: segment.name, offset }, frame, values));
      offset = frame.end;
    }
    yield [segment.name, Buffer.concat(parts)];
  }
}
