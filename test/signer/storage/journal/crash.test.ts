/**
 * After a kill or a power failure at any write, the journal is in a state that it had at some point since its
 * last sync.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { type GrowingFolder, growingFolderOnDisk } from '#src/signer/storage/files/growing-folder.js';
import type { Journal } from '#src/signer/storage/journal/journal.js';
import { Dice } from '../../../simulation/world.js';
import { TestClock } from '../../../support/daemons/clock.js';
import { halfOf, interceptChanges } from '../../../support/storage/faulty-disk.js';
import { FolderInMemory } from '../../../support/storage/growing-folder.js';
import { temporaryFolder } from '../../../support/storage/stored-keys.js';
import { either } from '../../../support/torture.js';
import { contentsOf, notesOf, openJournal } from './journals.js';

const fullBytes = 500;
const KILLED = new Error('killed');

type State = Map<string, { readonly note: string; readonly until: number }>;

/** A workload of random changes, with syncs and compactions that run concurrently. */
class Work {
  readonly clock = new TestClock();
  /** The expected state after each change. `#synced` counts the changes that are certainly durable. */
  readonly #states: State[] = [new Map()];
  #synced = 0;
  readonly #dice: Dice;

  constructor(seed: number) {
    this.#dice = new Dice(seed);
  }

  /**
   * Runs the workload, and returns without an error if the simulated machine dies. Fails if the journal's
   * content differs from the expected state.
   */
  async run(folder: GrowingFolder, steps: number, isDead: () => boolean): Promise<void> {
    using journal = openJournal(folder, { fullBytes, clock: this.clock, warn: () => assert.ok(isDead()) });
    let syncing: Promise<void> | undefined;
    try {
      for (let step = 0; step < steps && !isDead(); step += 1) {
        this.#change(journal);
        assert.deepEqual(contentsOf(journal), this.#visible(this.#states.at(-1)!));
        const count = this.#states.length - 1;
        const noteSynced = (): void => {
          this.#synced = Math.max(this.#synced, count);
        };
        const choice = this.#dice.below(8);
        if (choice === 0) {
          journal.sync();
          noteSynced();
        } else if (choice < 5)
          syncing ??= journal
            .syncInBackground()
            ?.then(noteSynced, () => assert.ok(isDead()))
            .finally(() => (syncing = undefined));
        else if (choice === 5) void journal.compact();
        await turn();
      }
    } catch (error) {
      if (!isDead()) throw error;
    }
    await syncing;
    await journal.compact();
  }

  #change(journal: Journal): void {
    const dice = this.#dice;
    this.clock.pass(1);
    const now = this.clock.now().getTime();
    const state: State = new Map([...this.#states.at(-1)!].filter(([, { until }]) => until > now));
    this.#states.push(state);
    const key = `key ${dice.below(6)}`;
    if (dice.oneIn(3)) {
      state.delete(key);
      notesOf(journal).delete(key);
      return;
    }
    const note = `note ${this.#states.length}`.padEnd(dice.below(200));
    const until = dice.oneIn(3) ? now + 3 : Number.POSITIVE_INFINITY;
    state.set(key, { note, until });
    notesOf(journal).put(key, note, until);
  }

  #visible(state: State): [string, string][] {
    const now = this.clock.now().getTime();
    return [...state].filter(([, { until }]) => until > now).map(([key, { note }]) => [key, note]);
  }

  /**
   * Asserts that the reopened journal is in one of the states since the last sync, and accepts further
   * changes.
   */
  async assertRecovered(folder: GrowingFolder, where: string): Promise<void> {
    const open = (): Journal => openJournal(folder, { fullBytes, clock: this.clock });
    let found: ReturnType<typeof contentsOf>;
    {
      using journal = open();
      found = contentsOf(journal);
      const possible = this.#states.slice(this.#synced).map((state) => this.#visible(state));
      assert.ok(
        possible.some((state) => isDeepStrictEqual(state, found)),
        where,
      );
      notesOf(journal).put('after', 'the crash');
      await journal.compact();
      journal.sync();
    }
    using journal = open();
    assert.deepEqual(contentsOf(journal), [...found, ['after', 'the crash']], where);
  }
}

test('a power failure at any write loses nothing that was synced, and restores no deleted value', async () => {
  for (let seed = 0; seed < either(2, 200); seed += 1)
    for (let at = 0, isDead = true; isDead; at += 1) {
      const [disk, work, dice] = [new FolderInMemory(), new Work(seed), new Dice(at)];
      let moments = 0;
      isDead = false;
      const moment = (): void => {
        isDead ||= moments++ === at;
        if (isDead) throw KILLED;
      };
      const write = (change: () => void): void => {
        moment();
        change();
        moment();
      };
      const pauses = new Dice(seed);
      const later = async (): Promise<void> => {
        for (let turns = pauses.below(4); turns >= 0; turns -= 1) await turn();
      };
      await work.run(disk.on({ write, later }), 40, () => isDead);
      disk.cutPower((bound) => dice.below(bound));
      await work.assertRecovered(
        disk.on({ write: (change) => change(), later: async () => {} }),
        `${seed}, ${at}`,
      );
      assert.ok(isDead || at > 30);
    }
});

test('a compaction drops an old value only after its replacement is durable', async () => {
  const disk = new FolderInMemory();
  const folder = disk.on({ write: (change) => change(), later: () => turn() });
  {
    using journal = openJournal(folder, { fullBytes: 200 });
    const notes = notesOf(journal);
    for (const key of ['changed', 'other']) {
      notes.put(key, 'first'.padEnd(key === 'other' ? 0 : 200));
      journal.sync();
    }
    notes.put('changed', 'second');
    await journal.compact();
  }
  disk.cutPower((bound) => bound - 1);
  using journal = openJournal(folder);
  assert.equal(notesOf(journal).get('changed'), 'second');
});

test('a kill at any call on a real disk, even in the middle of a write, loses nothing that was synced', async () => {
  for (let at = 0, isDead = true; isDead; at += 1) {
    const { folder, remove } = temporaryFolder();
    const work = new Work(1);
    let calls = 0;
    isDead = false;
    const restore = interceptChanges(({ name, args }, perform) => {
      if (calls++ === at) {
        isDead = true;
        if (name === 'writeFileSync') perform(args[0], halfOf(args[1] as Uint8Array));
      }
      if (isDead) throw KILLED;
      // Skip the syncs to save time. A kill loses nothing that was written, even without them.
      return name.endsWith('syncSync') ? undefined : perform(...args);
    });
    await work.run(growingFolderOnDisk(folder), either(14, 60), () => isDead).finally(restore);
    await work.assertRecovered(growingFolderOnDisk(folder), `call ${at}`);
    assert.ok(isDead || at > 30);
    remove();
  }
});
