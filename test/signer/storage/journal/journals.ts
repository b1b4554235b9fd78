/** Helpers that open journals for tests, with a fixed encryption key and a test clock. */
import { createHash } from 'node:crypto';
import { setImmediate as turn } from 'node:timers/promises';
import { z } from 'zod';
import { Secret } from '#src/core/bytes.js';
import type { GrowingFolder } from '#src/signer/storage/files/growing-folder.js';
import { Journal, type JournalOptions, type JournalTable } from '#src/signer/storage/journal/journal.js';
import { TestClock } from '../../../support/daemons/clock.js';

export const keyOfStore =
  (store: string): JournalOptions['deriveKey'] =>
  (purpose) =>
    Secret.own(createHash('sha256').update(`${store} ${purpose}`).digest());

export const openJournal = (folder: GrowingFolder, more: Partial<JournalOptions> = {}): Journal =>
  Journal.open({
    folder,
    deriveKey: keyOfStore('alice'),
    clock: new TestClock(),
    pause: () => turn(),
    warn: (error) => {
      throw error;
    },
    ...more,
  });

export const notesOf = (journal: Journal): JournalTable<string> => journal.table('notes', z.string());

/** Returns the keys and values of the table `notes`, in order. */
export function contentsOf(journal: Journal): [string, string | undefined][] {
  const notes = notesOf(journal);
  return notes.keys().map((key) => [key, notes.get(key)]);
}
