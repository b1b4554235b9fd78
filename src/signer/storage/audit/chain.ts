/**
 * Reads one file of an audit log and checks its hash chain: each record must have the next number, and
 * contain the hash of the previous record. The first record of a file either marks the start of a daemon
 * (`opened`), or follows the last record of an earlier file (`continued`).
 */
import { type PartyName, throwIfAborted } from '../../../core/errors.js';
import { trimmedLine } from '../../../core/saved-text.js';
import { type FileLine, readLines } from '../files/append.js';
import { newerVersion } from '../files/files.js';
import {
  type AuditRecord,
  type LogHead,
  MAX_RECORD_BYTES,
  NEWER_FORMAT_FAULT,
  readRecord,
  startOf,
} from './record.js';

/**
 * The result of reading a line. There are three cases:
 *
 * - A valid record: only `record` is set.
 * - A record that breaks the chain: both fields are set.
 * - A line that is not a record: only `fault` is set.
 */
export interface CheckedLine {
  readonly record?: AuditRecord | undefined;
  readonly fault?: string | undefined;
}

/**
 * Checks the hash chain of one file, line by line. After a record that breaks the chain, the check continues
 * from that record. Otherwise one modification would make all later lines invalid too.
 */
export class HashChainChecker {
  #party: PartyName | undefined;
  /**
   * The record that the next record must follow. Undefined if it is unknown, because the last line was not a
   * record.
   */
  #head: LogHead | undefined;
  #isFirst = true;

  /** If `party` is omitted, the first record determines which party the log belongs to. */
  constructor(party?: PartyName) {
    this.#party = party;
    this.#head = party === undefined ? undefined : startOf(party);
  }

  get party(): PartyName | undefined {
    return this.#party;
  }

  /** The last record, if it could be read. */
  get head(): LogHead | undefined {
    return this.#head;
  }

  read({ bytes }: Pick<FileLine, 'bytes'>): CheckedLine {
    const record = bytes === undefined ? `is longer than ${MAX_RECORD_BYTES} bytes` : readRecord(bytes);
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    if (typeof record === 'string') {
      this.#head = undefined;
      return { fault: record };
    }
    const problem = (isFirst ? this.#problemOfFirst(record) : undefined) ?? this.#problemOf(record);
    this.#head = { n: record.n, hash: record.hash };
    return { record, fault: problem };
  }

  #problemOfFirst(record: AuditRecord): string | undefined {
    if (record.event !== 'opened' && record.event !== 'continued')
      return 'is not the start of a daemon, with which a log begins';
    this.#party ??= record.party;
    this.#head =
      record.event === 'continued' ? { n: record.n - 1, hash: record.previous } : startOf(this.#party);
    return undefined;
  }

  #problemOf(record: AuditRecord): string | undefined {
    if (
      (record.event === 'opened' || record.event === 'continued') &&
      this.#party !== undefined &&
      record.party !== this.#party
    )
      return `is of the log of ${record.party}, not of ${this.#party}`;
    if (this.#head === undefined) return undefined;
    if (record.n !== this.#head.n + 1) return `has number ${record.n}, and should have ${this.#head.n + 1}`;
    if (record.previous !== this.#head.hash)
      return 'does not follow the record before it: a record was changed, removed, added or moved';
    return undefined;
  }
}

export interface LogLine extends CheckedLine {
  /** The line number, starting at 1. */
  readonly number: number;
  /**
   * The length of an incomplete last line. The daemon is still writing that line, or was killed while writing
   * it. Such a line counts neither as a record nor as an error.
   */
  readonly unfinishedBytes?: number;
}

/** The reader yields to the event loop after this many lines, so that an abort signal can interrupt it. */
const LINES_AT_ONCE = 1000;

const BRACE = 0x7b;
const WRAPPED =
  'is no record, but may be the rest of a wrapped line: use a copy with one line for each record';

/**
 * Yields the lines of the log at `path`, checked by `chain`. A daemon may be appending to the file meanwhile.
 * Other text encodings, empty lines and spaces around records are accepted, because copying a log can
 * introduce them.
 *
 * Throws `FILE` if the log cannot be read or was written by a newer version. Throws the reason of `signal` if
 * it is aborted.
 */
export async function* readLog(
  path: string,
  chain: HashChainChecker,
  signal?: AbortSignal,
): AsyncGenerator<LogLine> {
  let isInWrappedRecord = false;
  for (const line of readLines(path, MAX_RECORD_BYTES)) {
    const { number, isWhole } = line;
    if (number % LINES_AT_ONCE === 0) await new Promise((resolve) => setImmediate(resolve));
    throwIfAborted(signal);
    const bytes = line.bytes && trimmedLine(line.bytes);
    if (bytes?.length === 0) continue;
    if (!isWhole && bytes !== undefined && typeof readRecord(bytes) === 'string') {
      yield { number, unfinishedBytes: line.bytes!.length };
      return;
    }
    const read = chain.read({ bytes });
    if (read.fault === NEWER_FORMAT_FAULT) throw newerVersion(path);
    // An editor or a mail program may have wrapped a long record. The first part then starts with a brace but
    // is not a record, and the following lines have no opening brace.
    const isWrappedRest: boolean = isInWrappedRecord && read.record === undefined && bytes?.[0] !== BRACE;
    isInWrappedRecord = isWrappedRest || (read.record === undefined && bytes?.[0] === BRACE);
    yield isWrappedRest ? { number, fault: WRAPPED } : { number, ...read };
  }
}
