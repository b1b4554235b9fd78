/**
 * Reads in the files of the audit log which requests have ended after the newest line of the history. So no crash loses a
 * line or doubles one. The chain of the records is not checked: `audit verify` does that.
 */
import { join } from 'node:path';
import { jsonOf } from '../../core/json.js';
import { AUDIT_FILE, auditFiles } from '../audit/log.js';
import type { AuditRecord } from '../audit/record.js';
import { BlockFile } from '../files/blocks.js';
import { exists } from '../files/files.js';
import { ENDING, Ends, type KeyNames, type NewLine as NewEnd, type NewUpdate, updateOf } from './ends.js';
import type { Line } from './entry.js';

export type NewLine = NewEnd | NewUpdate;

/** The newest line of the history. */
type Mark = Pick<Line, 'time' | 'record'>;

/** A file of the log. Its first record tells it from others, whatever name the file has by now. */
interface LogFile {
  readonly file: BlockFile;
  readonly first: AuditRecord;
}

/** Whether a record of one file comes after the mark. */
type IsNew = (record: Pick<AuditRecord, 'n' | 'time'>) => boolean;

const FIRST_RECORD_BYTES = 1024;

function recordIn(text: string): AuditRecord | undefined {
  try {
    const record = jsonOf(text, 'the audit log', 'FILE') as AuditRecord | null | undefined;
    return typeof record?.hash === 'string' && typeof record.time === 'string' ? record : undefined;
  } catch {
    return undefined;
  }
}

function logFile(file: BlockFile): LogFile | undefined {
  const first = recordIn(file.read(0, FIRST_RECORD_BYTES).toString().split('\n', 1)[0]!);
  return first && { file, first };
}

/** The files of the log, the newest first. Each is open until the next one is asked for. */
function* newestFirst(folder: string): Generator<LogFile> {
  const seen = new Set<string>();
  const current = join(folder, AUDIT_FILE);
  // The kept files are listed when the present one is open, so that a daemon which begins its next file hides none.
  function* paths(): Generator<string> {
    yield current;
    yield* auditFiles(folder)
      .filter((path) => path !== current)
      .reverse();
  }
  for (const path of paths()) {
    if (!exists(path)) continue;
    using file = new BlockFile(path);
    const log = logFile(file);
    if (log === undefined || seen.has(log.first.hash)) continue;
    seen.add(log.first.hash);
    yield log;
  }
}

/** Looks for the record of the mark. `undefined`: the file lacks it. Otherwise, whether a request ends after it. */
function endsAfter({ record: [, hash] }: Mark, file: BlockFile): boolean | undefined {
  let hasEnd = false;
  for (const block of file.backwards()) {
    const at = block.indexOf(`"hash":"${hash}`);
    hasEnd ||= ENDING.test(block.toString('latin1', Math.max(0, at)));
    if (at >= 0) return hasEnd;
  }
  return undefined;
}

/** The files of the log that may have records after the mark, the newest first. */
function* filesAfter(
  folder: string,
  mark: Mark | undefined,
): Generator<LogFile & { readonly isNew: IsNew; readonly hasEnd: boolean }> {
  for (const log of newestFirst(folder)) {
    if (mark === undefined) {
      yield { ...log, isNew: () => true, hasEnd: true };
      continue;
    }
    const hasEnd = endsAfter(mark, log.file);
    // A log that has begun anew, or has come back from an old image, has other records under the same numbers.
    const isNew: IsNew = ({ n, time }) => n > mark.record[0] || (hasEnd === undefined && time > mark.time);
    const isLast = hasEnd !== undefined || !isNew(log.first);
    yield { ...log, isNew, hasEnd: hasEnd ?? true };
    if (isLast) return;
  }
}

function lineOf(ends: Ends, record: AuditRecord): NewLine | undefined {
  try {
    return record.event === 'transaction' ? updateOf(record) : ends.take(record);
  } catch {
    // A kept file may be damaged.
    return undefined;
  }
}

/**
 * The lines that the history lacks: a list for each file of the log, the newest file first. Empty lists come between, so that
 * the caller can pause. Throws `FILE`.
 */
export function* unwrittenLines(
  folder: string,
  mark: Mark | undefined,
  nameOf?: KeyNames,
): Generator<readonly NewLine[]> {
  for (const { file, isNew, hasEnd } of filesAfter(folder, mark)) {
    if (!hasEnd) continue;
    const ends = new Ends(nameOf);
    const lines: NewLine[] = [];
    for (const block of file.forwards(0)) {
      for (const text of block.toString().split('\n')) {
        const record = recordIn(text);
        const line = record && lineOf(ends, record);
        if (line !== undefined && isNew(record!)) lines.push(line);
      }
      yield [];
    }
    yield lines;
  }
}

/** How far a file of the log has been read. */
interface Place {
  offset: number;
  readonly isNew: IsNew;
}

/** Follows the log of a running daemon, from a mark on. */
export class LogFollower {
  readonly #folder: string;
  readonly #ends: Ends;
  /** By the hash of a file's first record. */
  readonly #places = new Map<string, Place>();
  /** The paths of kept files that have nothing more to tell. */
  readonly #finished: Set<string>;
  /** The hash of the first record of `audit.log`, once all earlier files are finished. */
  #current: string | undefined;

  /** Throws `FILE`. */
  constructor(folder: string, mark: Mark | undefined, nameOf: KeyNames) {
    this.#folder = folder;
    this.#ends = new Ends(nameOf);
    this.#finished = new Set(auditFiles(folder));
    for (const { file, first, isNew } of filesAfter(folder, mark)) {
      this.#finished.delete(file.path);
      this.#places.set(first.hash, { offset: 0, isNew });
    }
  }

  /** The next lines, the oldest first, up to the record `last` of `audit.log`: a list for each block. Throws `FILE`. */
  *read(last: number): Generator<readonly NewLine[]> {
    using file = new BlockFile(join(this.#folder, AUDIT_FILE));
    const current = logFile(file);
    if (current === undefined) return;
    if (current.first.hash !== this.#current) yield* this.#readKept(file.path);
    this.#current = current.first.hash;
    yield* this.#readFile(current, last);
  }

  *#readKept(current: string): Generator<readonly NewLine[]> {
    for (const path of auditFiles(this.#folder)) {
      if (path === current || this.#finished.has(path) || !exists(path)) continue;
      using file = new BlockFile(path);
      const kept = logFile(file);
      if (kept !== undefined) yield* this.#readFile(kept, Number.POSITIVE_INFINITY);
      this.#finished.add(path);
    }
  }

  *#readFile({ file, first }: LogFile, last: number): Generator<readonly NewLine[]> {
    const place = this.#places.get(first.hash) ?? { offset: 0, isNew: () => true };
    this.#places.set(first.hash, place);
    for (const block of file.forwards(place.offset)) {
      const lines: NewLine[] = [];
      let start = 0;
      while (start < block.length) {
        const end = block.indexOf(10, start) + 1 || block.length;
        const record = recordIn(block.toString('utf8', start, end));
        if (record !== undefined && record.n > last) break;
        const line = record && lineOf(this.#ends, record);
        if (line !== undefined && place.isNew(record!)) lines.push(line);
        start = end;
      }
      place.offset += start;
      yield lines;
      if (start < block.length) return;
    }
  }
}
