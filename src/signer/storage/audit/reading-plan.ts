/**
 * Limits the memory use of `audit verify`, with a quick first pass over the files of all parties. The pass
 * sorts the files by time. It also finds the last file that mentions each "name". After that file, the
 * verifier can forget the name. A name is one of these:
 *
 * - a request id
 * - the id of a presignature
 * - the hash that links a file to the previous file
 *
 * To save memory, the table of names (`lastSteps`) works like a Bloom filter, and does not store the names
 * themselves. If two names collide, the verifier just keeps some data for longer than necessary.
 */
import { setImmediate } from 'node:timers/promises';
import { type PartyName, throwIfAborted } from '../../../core/errors.js';
import { trimmedLine } from '../../../core/saved-text.js';
import { readLines } from '../files/append.js';
import { sizeOf } from '../files/blocks.js';
import { isPlainFile } from '../files/files.js';
import { HashChainChecker, readLog } from './chain.js';
import { MAX_RECORD_BYTES, readRecord } from './record.js';

interface PlannedFile {
  /** The file's position among the given paths. */
  readonly index: number;
  /**
   * The number of lines at the time of the first pass. The verifier must not read lines that were appended
   * later, because the plan does not know the names in them.
   */
  lines: number;
}

export interface ReadingPlan {
  readonly files: readonly PlannedFile[];
  /** The parties that the logs belong to. Missing if there was no first pass. */
  readonly parties?: readonly PartyName[];
  /**
   * Whether a file after `files[step]` may mention `name`: a request id, a presignature, or the last hash of
   * a preceding file.
   */
  comesAfter(step: number, name: string): boolean;
}

/** Logs that are smaller than this in total need no first pass. */
const SMALL_BYTES = 16 * 2 ** 20;
/**
 * The table of names gets one slot for this many bytes of the largest log. That gives about eight slots for
 * each name.
 */
const LOG_BYTES_PER_SLOT = 160;
const MAX_STEP = 0xffff;

/**
 * Matches request ids and presignatures in the raw text. The pattern misses none, because a record is valid
 * only in one exact JSON spelling, without extra spaces or escapes.
 */
const NAMES = /"(?:id|presignature)":"(\w+)"|"presignatures":\["([\w",]+)"\]/g;

/**
 * Plans the order in which to read the files. Throws `FILE` if a file cannot be read, and the reason of
 * `signal` if it is aborted.
 */
export async function planReading(
  paths: readonly string[],
  signal?: AbortSignal,
  smallBytes = SMALL_BYTES,
): Promise<ReadingPlan> {
  const files = paths.map((_, index) => ({ index, lines: Infinity, time: '', previous: '' }));
  // A first pass needs regular files, because a pipe can be read only once.
  const isPossible = paths.length > 1 && paths.length <= MAX_STEP && paths.every(isPlainFile);
  if (!isPossible || paths.reduce((sum, path) => sum + sizeOf(path), 0) < smallBytes)
    return { files, comesAfter: () => true };

  const logs = new Map<PartyName | undefined, { time: string; bytes: number }>();
  for (const file of files) {
    const path = paths[file.index]!;
    const chain = new HashChainChecker();
    for await (const { record } of readLog(path, chain, signal)) {
      const { time = '', bytes = 0 } = logs.get(chain.party) ?? {};
      // Keep the files of one party in the given order, even if its clock went backwards.
      file.time = record !== undefined && record.time > time ? record.time : time;
      file.previous = record?.previous ?? '';
      logs.set(chain.party, { time: file.time, bytes: bytes + sizeOf(path) });
      break;
    }
  }
  files.sort((a, b) => Number(a.time > b.time) - Number(a.time < b.time));

  const largest = Math.max(SMALL_BYTES, ...Array.from(logs.values(), ({ bytes }) => bytes));
  const lastSteps = new Uint16Array(Math.ceil(largest / LOG_BYTES_PER_SLOT));
  for (const [step, file] of files.entries()) {
    const note = (name: string): void => {
      for (const slot of slotsOf(name, lastSteps.length)) lastSteps[slot] = step;
    };
    note(file.previous);
    file.lines = scan(paths[file.index]!, note);
    await setImmediate();
    throwIfAborted(signal);
  }
  return {
    files,
    parties: [...logs.keys()].filter((party) => party !== undefined),
    comesAfter: (step, name) => slotsOf(name, lastSteps.length).every((slot) => lastSteps[slot]! > step),
  };
}

/**
 * Passes all request ids and presignatures in the file to `note`. Returns the number of lines, not counting a
 * last line that is still being written.
 */
function scan(path: string, note: (name: string) => void): number {
  const decoder = new TextDecoder();
  let lines = 0;
  for (const { bytes, isWhole } of readLines(path, MAX_RECORD_BYTES)) {
    if (isWhole || bytes === undefined || typeof readRecord(trimmedLine(bytes)) !== 'string') lines += 1;
    for (const [, name, list] of decoder.decode(bytes).matchAll(NAMES))
      (name ?? list!).split('","').forEach(note);
  }
  return lines;
}

/** Hashes `name` to four positions in a table with `slots` entries. */
function slotsOf(name: string, slots: number): number[] {
  let first = 1;
  let stride = 2;
  for (let at = 0; at < name.length; at += 1) {
    first = Math.imul(first ^ name.charCodeAt(at), 0x01000193);
    stride = Math.imul(stride ^ (first >>> 13), 0x5bd1e995);
  }
  return [0, 1, 2, 3].map((n) => ((first >>> 0) + n * (stride >>> 0)) % slots);
}
