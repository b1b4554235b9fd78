/**
 * Compaction rewrites the files of the journal, the daemon's key-value store (journal.ts). It removes
 * expired, deleted and overwritten values from the disk, and merges small files. It works in short steps, so
 * that the daemon keeps running in between. Each new file replaces a group of consecutive old files, and
 * takes effect with a single rename.
 *
 * Deleting a value appends a deletion marker, while the value stays where it is. Compaction rewrites the
 * oldest files first, so it removes the value before the marker. In the opposite order, a crash in between
 * would bring the deleted value back.
 */
import type { JournalEntry } from './entries.js';
import { FILE_HEAD, type JournalChange } from './format.js';
import type { JournalFiles } from './journal-files.js';
import { Segment, SegmentReader } from './segment.js';

/** The number of entries that one step examines. A step takes a few milliseconds. */
const STEP = 4_096;
/**
 * Decrypting one frame (a batch of changes, see format.ts) counts as much work as examining this many
 * entries.
 */
const FRAME_COST = 16;

/** A value that is still needed. */
interface LiveValue {
  readonly change: JournalChange;
  readonly entry: JournalEntry;
  readonly sealed: Uint8Array;
}

/**
 * Compacts all files once. Rejects with `FILE` when a file cannot be read or written; no value is lost then.
 */
export async function compact(files: JournalFiles, now: number, pause: () => Promise<void>): Promise<void> {
  let work = 0;
  /** Runs all `steps`, with pauses in between. Returns false if the journal was closed during a pause. */
  const inSteps = async (steps: Iterable<void>): Promise<boolean> => {
    for (const _ of steps) {
      if (++work % STEP !== 0) continue;
      await pause();
      if (files.isClosed) return false;
    }
    return true;
  };
  if (!(await inSteps(files.entries.expire(now)))) return;
  // The last file is open for appending, and is never rewritten. If it holds unneeded bytes, start a new last
  // file.
  if ((files.segments.at(-1)?.unneeded ?? 0) > 0) files.beginNext();
  // Deletion markers are not copied, because this loop also removes the deleted values. A deleted value
  // counts as `unneeded`, so its file is never skipped.
  for (const group of groupsOf(files.segments.slice(0, -1), files.fullBytes)) {
    if (group.length === 1 && group[0]!.isCompact && group[0]!.unneeded === 0) continue;
    const kept: LiveValue[] = [];
    if (!(await inSteps(collect(files, group, kept)))) return;
    await rewrite(files, group, kept);
    if (files.isClosed) return;
  }
}

/** Splits the files into groups of consecutive files whose needed values fit into one file. */
function groupsOf(segments: readonly Segment[], fullBytes: number): Segment[][] {
  const groups: Segment[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const segment of segments) {
    const needed = Math.max(0, segment.length - segment.unneeded);
    if (bytes + needed > fullBytes) {
      groups.push([]);
      bytes = 0;
    }
    groups.at(-1)!.push(segment);
    bytes += needed;
  }
  return groups;
}

/** Adds the values of `group` that are still needed to `kept`. Yields after each unit of work. */
function* collect(files: JournalFiles, group: readonly Segment[], kept: LiveValue[]): Generator<void> {
  for (const segment of group) {
    const reader = new SegmentReader(files.folder, files.seals, segment);
    for (const { changes, values } of reader.frames(false)) {
      let at = values;
      for (const change of changes) {
        const entry = files.entries.of(change.table).get(change.key);
        if (entry?.serial === change.serial)
          kept.push({ change, entry, sealed: Buffer.from(reader.bytes(at, change.length)) });
        at += change.length;
        yield;
      }
      for (let cost = 0; cost < FRAME_COST; cost += 1) yield;
    }
  }
}

async function rewrite(
  files: JournalFiles,
  group: readonly Segment[],
  kept: readonly LiveValue[],
): Promise<void> {
  const segment = new Segment(group[0]!.first, group.at(-1)!.last, true);
  const frame = files.seals.sealFrame(
    { file: segment.name, offset: FILE_HEAD.length },
    { follows: 0, nextSerial: 0, changes: kept.map(({ change }) => change) },
    kept.map(({ sealed }) => sealed),
  );
  segment.length = FILE_HEAD.length + frame.length;
  using staged = await files.folder.stage(segment.name, Buffer.concat([FILE_HEAD, frame]));
  if (files.isClosed) return;
  files.replace(group, segment, staged, () => {
    let at = segment.length;
    for (const { change, entry } of kept.toReversed()) {
      at -= change.length;
      entry.segment = segment;
      entry.at = at;
      // The key may have been overwritten or deleted since its value was collected. The copy is then already
      // unneeded.
      if (files.entries.of(change.table).get(change.key) !== entry) segment.unneeded += change.length;
    }
  });
}
