/**
 * Brings the history of ended requests up to date from the audit log.
 *
 * Each history line names the audit record that produced it. The audit record that produced the newest line
 * is called the "mark". Reading always resumes after the mark, so a crash neither loses nor duplicates a
 * line.
 *
 * The hash chain of the log is not checked here. `audit verify` does that.
 */
import { join } from 'node:path';
import { jsonOf } from '../../../core/json.js';
import { AUDIT_FILE, auditFiles } from '../audit/log.js';
import type { AuditRecord } from '../audit/record.js';
import { BlockFile } from '../files/blocks.js';
import { exists } from '../files/files.js';
import type { HistoryLine } from './entry.js';
import {
  HistoryLineBuilder,
  type KeyNames,
  LINE_PRODUCING_RECORD,
  type NewRequestLine as NewEnd,
  type NewUpdate,
  updateOf,
} from './line-builder.js';
import { type NewPaymentLine, paymentLineOf } from './payments.js';

export type NewHistoryLine = NewEnd | NewUpdate | NewPaymentLine;

/** The point at which reading resumes: the time and the audit record of the newest history line. */
type ResumeMark = Pick<HistoryLine, 'time' | 'record'>;

/** A file of the audit log. Its first record identifies it, even after the file is renamed. */
interface LogFile {
  readonly file: BlockFile;
  readonly first: AuditRecord;
}

/** Whether a record comes after the mark. Each log file gets its own such test (see `filesAfter`). */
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

/** Yields the files of the audit log, newest first. Each file stays open until the next one is requested. */
function* newestFirst(folder: string): Generator<LogFile> {
  const seen = new Set<string>();
  const current = join(folder, AUDIT_FILE);
  // List the archived files only after the current file is open. In the opposite order, the daemon could
  // archive the current file between the two steps, and that file would be missed.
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

/**
 * Whether the file has a record after the mark that produces a history line, such as the end of a request.
 * Returns undefined if the mark is not in this file.
 */
function endsAfter({ record: [, hash] }: ResumeMark, file: BlockFile): boolean | undefined {
  let hasEnd = false;
  for (const block of file.backwards()) {
    const at = block.indexOf(`"hash":"${hash}`);
    hasEnd ||= LINE_PRODUCING_RECORD.test(block.toString('latin1', Math.max(0, at)));
    if (at >= 0) return hasEnd;
  }
  return undefined;
}

/** Yields the files of the audit log that may have records after the mark, newest first. */
function* filesAfter(
  folder: string,
  mark: ResumeMark | undefined,
): Generator<LogFile & { readonly isNew: IsNew; readonly hasEnd: boolean }> {
  for (const log of newestFirst(folder)) {
    if (mark === undefined) {
      yield { ...log, isNew: () => true, hasEnd: true };
      continue;
    }
    const hasEnd = endsAfter(mark, log.file);
    // Normally a record is new if its number is higher than the mark's. But if the mark is not in this file
    // (`hasEnd` is undefined), the log may have been restarted or restored, with lower numbers. In that case
    // a later time also makes a record new.
    const isNew: IsNew = ({ n, time }) => n > mark.record[0] || (hasEnd === undefined && time > mark.time);
    const isLast = hasEnd !== undefined || !isNew(log.first);
    yield { ...log, isNew, hasEnd: hasEnd ?? true };
    if (isLast) return;
  }
}

function lineOf(lineBuilder: HistoryLineBuilder, record: AuditRecord): NewHistoryLine | undefined {
  try {
    if (record.event === 'transaction') return updateOf(record);
    const line = lineBuilder.take(record);
    return record.event === 'payment' ? paymentLineOf(record) : line;
  } catch {
    // Skip a malformed record. Records are not validated here, and an archived file may be damaged.
    return undefined;
  }
}

/**
 * Yields the lines that the history lacks, as one list for each file of the audit log, newest file first.
 * Also yields empty lists in between, to give the caller a chance to pause. Throws `FILE` if a file cannot be
 * read.
 */
export function* unwrittenLines(
  folder: string,
  mark: ResumeMark | undefined,
  nameOf?: KeyNames,
): Generator<readonly NewHistoryLine[]> {
  for (const { file, isNew, hasEnd } of filesAfter(folder, mark)) {
    if (!hasEnd) continue;
    const lineBuilder = new HistoryLineBuilder(nameOf);
    const lines: NewHistoryLine[] = [];
    for (const block of file.forwards(0)) {
      for (const text of block.toString().split('\n')) {
        const record = recordIn(text);
        const line = record && lineOf(lineBuilder, record);
        if (line !== undefined && isNew(record!)) lines.push(line);
      }
      yield [];
    }
    yield lines;
  }
}

/**
 * Yields provisional lines for the open payment requests of which rows may be signed. The newest file of the
 * log has all open requests. Pauses and throws like {@link unwrittenLines}.
 */
export function* provisionalLines(folder: string): Generator<readonly NewEnd[]> {
  for (const { file } of newestFirst(folder)) {
    const lineBuilder = new HistoryLineBuilder();
    let last: AuditRecord | undefined;
    for (const block of file.forwards(0)) {
      if (last !== undefined || block.includes('"paymentRequest"'))
        for (const text of block.toString().split('\n')) {
          const record = recordIn(text);
          if (record !== undefined) lineOf(lineBuilder, record);
          last = record ?? last;
        }
      yield [];
    }
    if (last !== undefined)
      yield lineBuilder.provisionalEnds(last).flatMap((end) => lineBuilder.take(end) ?? []);
    return;
  }
}

/** How far a file of the log has been read. */
interface ReadPosition {
  offset: number;
  readonly isNew: IsNew;
}

/** Follows the audit log of a running daemon as it grows, starting after the mark. */
export class LogFollower {
  readonly #folder: string;
  readonly #lineBuilder: HistoryLineBuilder;
  /** The read position in each file, by the hash of the file's first record. */
  readonly #positions = new Map<string, ReadPosition>();
  /** The paths of the archived files that have no unread records. */
  readonly #finished: Set<string>;
  /** The hash of the first record of `audit.log`. Set once all earlier files have been read. */
  #current: string | undefined;

  /** Throws `FILE` if the audit log cannot be read. */
  constructor(folder: string, mark: ResumeMark | undefined, nameOf: KeyNames) {
    this.#folder = folder;
    this.#lineBuilder = new HistoryLineBuilder(nameOf);
    this.#finished = new Set(auditFiles(folder));
    for (const { file, first, isNew } of filesAfter(folder, mark)) {
      this.#finished.delete(file.path);
      this.#positions.set(first.hash, { offset: 0, isNew });
    }
  }

  /**
   * Yields the next history lines, oldest first, as one list for each block that is read from a file. In
   * `audit.log`, stops after the record whose number is `last`. Throws `FILE` if a file cannot be read.
   */
  *read(last: number): Generator<readonly NewHistoryLine[]> {
    using file = new BlockFile(join(this.#folder, AUDIT_FILE));
    const current = logFile(file);
    if (current === undefined) return;
    if (current.first.hash !== this.#current) yield* this.#readArchived(file.path);
    this.#current = current.first.hash;
    yield* this.#readFile(current, last);
  }

  *#readArchived(current: string): Generator<readonly NewHistoryLine[]> {
    for (const path of auditFiles(this.#folder)) {
      if (path === current || this.#finished.has(path) || !exists(path)) continue;
      using file = new BlockFile(path);
      const kept = logFile(file);
      if (kept !== undefined) yield* this.#readFile(kept, Number.POSITIVE_INFINITY);
      this.#finished.add(path);
    }
  }

  *#readFile({ file, first }: LogFile, last: number): Generator<readonly NewHistoryLine[]> {
    const position = this.#positions.getOrInsertComputed(first.hash, () => ({
      offset: 0,
      isNew: () => true,
    }));
    for (const block of file.forwards(position.offset)) {
      const lines: NewHistoryLine[] = [];
      let start = 0;
      while (start < block.length) {
        const end = block.indexOf(10, start) + 1 || block.length;
        const record = recordIn(block.toString('utf8', start, end));
        if (record !== undefined && record.n > last) break;
        const line = record && lineOf(this.#lineBuilder, record);
        if (line !== undefined && position.isNew(record!)) lines.push(line);
        start = end;
      }
      position.offset += start;
      yield lines;
      if (start < block.length) return;
    }
  }
}
