/** An in-memory folder for a journal, on a simulated machine whose power can be cut. */
import assert from 'node:assert/strict';
import type { GrowingFile, GrowingFolder } from '#src/signer/storage/files/growing-folder.js';

export interface MachineOfFolder {
  /**
   * Applies one change to the disk. Throws if the machine crashes, which can happen before or after the
   * change.
   */
  readonly write: (change: () => void) => void;
  /** Called before each read. Throws if the disk fails. */
  readonly read?: () => void;
  /** Resolves when the disk has had time for a sync. */
  readonly later: () => Promise<void>;
}

export class FolderInMemory {
  /** For each file with unsynced data: the number of bytes that are synced, and so survive a power cut. */
  readonly #durable = new Map<string, number>();

  /** The arrays in `files` are never modified in place, so a copy of the map is a snapshot of the disk. */
  constructor(readonly files = new Map<string, Uint8Array>()) {}

  /**
   * Simulates a power cut, which loses the end of each file's unsynced data. `below(n)` must return a number
   * from 0 to n − 1, and chooses how many bytes are lost: from none to all unsynced bytes.
   */
  cutPower(below: (bound: number) => number): void {
    for (const [name, durable] of this.#durable) {
      const bytes = this.files.get(name);
      if (bytes) this.files.set(name, bytes.subarray(0, bytes.length - below(bytes.length - durable + 1)));
    }
    this.#durable.clear();
  }

  /** Returns the view of the folder for one process on `machine`. */
  on(machine: MachineOfFolder): GrowingFolder {
    const { files } = this;
    const create = (name: string, contents: Uint8Array): void =>
      machine.write(() => files.set(name, contents));
    return {
      path: 'disk',
      list: () => [...files.keys()],
      lengthOf: (name) => files.get(name)!.length,
      read: (name, offset, length) => {
        machine.read?.();
        return Uint8Array.from(files.get(name)!.subarray(offset, offset + length));
      },
      create,
      open: (name) => this.#open(name, machine),
      stage: async (name, contents) => {
        await machine.later();
        return { place: () => create(name, contents), [Symbol.dispose]: () => {} };
      },
      remove: (name) => machine.write(() => files.delete(name)),
    };
  }

  #open(name: string, { write, later }: MachineOfFolder): GrowingFile {
    const { files } = this;
    const durable = this.#durable;
    const length = (): number => files.get(name)?.length ?? 0;
    const sync = (upTo: number): void => {
      if (upTo > (durable.get(name) ?? upTo))
        write(() => (upTo === length() ? durable.delete(name) : durable.set(name, upTo)));
    };
    return {
      get length(): number {
        return length();
      },
      append: (bytes) =>
        write(() => {
          assert.ok(!durable.has(name), 'two writes could be torn at once');
          durable.set(name, length());
          files.set(name, Buffer.concat([files.get(name)!, bytes]));
        }),
      sync: () => sync(length()),
      syncInBackground: async () => {
        const upTo = length();
        await later();
        sync(upTo);
      },
      cut: (kept) =>
        write(() => {
          files.set(name, files.get(name)!.subarray(0, kept));
          durable.delete(name);
        }),
      [Symbol.dispose]: () => {},
    };
  }
}
