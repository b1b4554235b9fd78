/**
 * The monthly files of the history. For example, `history/2026-11.jsonl` in the state folder holds the
 * requests that ended in that month (UTC).
 */
import { join } from 'node:path';
import { BlockFile } from '../files/blocks.js';
import { exists, listFolder } from '../files/files.js';
import { type AnyHistoryLine, lineIn } from './entry.js';

export const historyFolder = (stateFolder: string): string => join(stateFolder, 'history');

/** Returns the month (`YYYY-MM`) of an ISO 8601 time. */
export const monthOf = (time: string): string => time.slice(0, 7);

export const monthFile = (stateFolder: string, month: string): string =>
  join(historyFolder(stateFolder), `${month}.jsonl`);

function rethrow(error: unknown): void {
  throw error;
}

/** The months that have a file, the newest first. */
export function monthsIn(stateFolder: string, unreadable = rethrow): string[] {
  const folder = historyFolder(stateFolder);
  try {
    return (exists(folder) ? listFolder(folder) : [])
      .filter((name) => /^\d{4}-\d\d\.jsonl$/.test(name))
      .map(monthOf)
      .sort()
      .reverse();
  } catch (error) {
    unreadable(error);
    return [];
  }
}

/** Returns the last valid line of a file. Throws `FILE` if the file cannot be read. */
function lastLineOf(path: string): AnyHistoryLine | undefined {
  using file = new BlockFile(path);
  for (const block of file.backwards())
    for (const text of block.toString().split('\n').reverse()) {
      const line = lineIn(text);
      if (line !== undefined) return line;
    }
  return undefined;
}

/**
 * Returns the line that was written last. Checks every month, because a clock that jumped back can put that
 * line into an earlier month.
 */
export function newestLine(stateFolder: string, unreadable = rethrow): AnyHistoryLine | undefined {
  let newest: AnyHistoryLine | undefined;
  for (const month of monthsIn(stateFolder, unreadable))
    try {
      const last = lastLineOf(monthFile(stateFolder, month));
      if (last !== undefined && last.n > (newest?.n ?? 0)) newest = last;
    } catch (error) {
      unreadable(error);
    }
  return newest;
}
