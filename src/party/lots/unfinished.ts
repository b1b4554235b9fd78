/**
 * Notes the epochs with which a renewal of all keys has begun, until no key is left. No key shows whether its shares are new enough,
 * so the next run learns from this note which keys are done. A lost or damaged note costs only time.
 */

import { z } from 'zod';
import { jsonOf } from '../../core/json.js';
import { printId } from '../../protocol/key-share.js';
import { isTransient } from '../../storage/files/files.js';
import { folderOnDisk, type SecretFolder } from '../../storage/files/folder.js';
import type { Keystore, ListedKey } from '../../storage/keystore/keystore.js';
import { inForce } from '../sharings.js';

const FILE = 'unfinished-lot.json';
const MAX_BYTES = 16 * 1024 * 1024;

/** A later run is a new one: one key that always fails must not keep the others from being renewed. */
const VALID_MILLIS = 24 * 3_600_000;

export const noteSchema = z.strictObject({
  version: z.literal(1),
  since: z.iso.datetime(),
  epochs: z.record(z.string(), z.int()),
});
type Note = z.output<typeof noteSchema>;

export class UnfinishedLot {
  readonly #folder: SecretFolder;
  readonly #note: Note;
  readonly #isNew: boolean;

  /** Goes on with the note of an earlier run, unless the user wants all keys `again`. */
  constructor(store: Keystore, now: Date, again: boolean) {
    this.#folder = folderOnDisk(store.folder);
    const found = again ? undefined : this.#read(now);
    const epochs = store.list().map((key) => [printId(key.keyId), inForce(key).sharing.epoch]);
    this.#isNew = found === undefined;
    this.#note = found ?? { version: 1, since: now.toISOString(), epochs: Object.fromEntries(epochs) };
  }

  /** Why the key needs no work, if it has got new shares since the earlier run began. */
  whyDone(key: ListedKey): string | undefined {
    const { since, epochs } = this.#note;
    const isDone = inForce(key).sharing.epoch > (epochs[printId(key.keyId)] ?? Number.POSITIVE_INFINITY);
    return isDone
      ? `renewed since an unfinished run began at ${since}; --again takes such keys, too`
      : undefined;
  }

  begin(): void {
    if (this.#isNew) this.#folder.replace(FILE, Buffer.from(JSON.stringify(this.#note)));
  }

  finish(): void {
    if (this.#folder.has(FILE)) this.#folder.remove(FILE);
  }

  #read(now: Date): Note | undefined {
    try {
      const bytes = this.#folder.read(FILE, MAX_BYTES, 'delete the file');
      const note = noteSchema.parse(jsonOf(new TextDecoder().decode(bytes), FILE, 'FILE'));
      const age = now.getTime() - Date.parse(note.since);
      return age >= 0 && age < VALID_MILLIS ? note : undefined;
    } catch (error) {
      if (isTransient(error)) throw error;
      return undefined;
    }
  }
}
