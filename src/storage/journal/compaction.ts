/**
 * Compaction takes expired, deleted and overwritten values off the disk, and joins small files. It works in short steps, between
 * which the daemon goes on. Each new file takes the place of its group of files by one rename.
 *
 * The oldest files are rewritten first. So a deletion leaves the disk only after the value that it deletes, and a crash at any
 * moment brings no value back.
 */
import type { Entry } from './entries.js';
import { type Change, FILE_HEAD } from './format.js';
import type { JournalFiles } from './journal-files.js';
import { Segment, SegmentReader } from './segment.js';

/** So many entries are looked at in one step: some milliseconds. */
const STEP = 4_096;
/** Opening a frame takes as long as looking at so many entries. */
const FRAME_COST = 16;

/** A value that is still needed. */
interface Kept {
  readonly change: Change;
  readonly entry: Entry;
  readonly sealed: Uint8Array;
}

/** Compacts all files once. Rejects with `FILE` when a file cannot be read or written; no value is lost then. */
export async function compact(files: JournalFiles, now: number, pause: () => Promise<void>): Promise<void> {
  let work = 0;
  /** Does all `steps`, with pauses. Tells whether the journal is still open. */
  const inSteps = async (steps: Iterable<void>): Promise<boolean> => {
    for (const _ of steps) {
      if (++work % STEP !== 0) continue;
      await pause();
      if (files.isClosed) return false;
    }
    return true;
  };
  if (!(await inSteps(files.entries.expire(now)))) return;
  if ((files.segments.at(-1)?.unneeded ?? 0) > 0) files.beginNext();
  // The deletions in these files concern only values that are counted as unneeded by now.
  for (const group of groupsOf(files.segments.slice(0, -1), files.fullBytes)) {
    if (group.length === 1 && group[0]!.isCompact && group[0]!.unneeded === 0) continue;
    const kept: Kept[] = [];
    if (!(await inSteps(collect(files, group, kept)))) return;
    await rewrite(files, group, kept);
    if (files.isClosed) return;
  }
}

/** Neighbouring files whose needed values fit into one file. */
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

/** Adds the values of `group` that are still needed to `kept`. Yields after each bit of work. */
function* collect(files: JournalFiles, group: readonly Segment[], kept: Kept[]): Generator<void> {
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

async function rewrite(files: JournalFiles, group: readonly Segment[], kept: readonly Kept[]): Promise<void> {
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
      // The key may have changed since its value was collected.
      if (files.entries.of(change.table).get(change.key) !== entry) segment.unneeded += change.length;
    }
  });
}
