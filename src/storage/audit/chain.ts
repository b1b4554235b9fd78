/**
 * Reads a file of a log and checks its chain: each record follows the one before. The first is the start of a daemon, or
 * follows the last record of an earlier file.
 */
import { type PartyName, throwIfAborted } from '../../core/errors.js';
import { trimmedLine } from '../../core/saved-text.js';
import { type Line, readLines } from '../files/append.js';
import { newerVersion } from '../files/files.js';
import { type AuditRecord, type Head, MAX_RECORD_BYTES, NEWER, readRecord, startOf } from './record.js';

/** What a line holds: a record, a record in the wrong place (with `fault`), or none (only `fault`). */
export interface ReadLine {
  readonly record?: AuditRecord | undefined;
  readonly fault?: string | undefined;
}

/** Checks one log, line by line. After a fault it trusts what the faulty line says, so that one change is one fault. */
export class Chain {
  #party: PartyName | undefined;
  /** The next record must follow it. `undefined`: unknown, because the last line was no record. */
  #head: Head | undefined;
  #isFirst = true;

  /** Without `party` the first record tells whose log it is. */
  constructor(party?: PartyName) {
    this.#party = party;
    this.#head = party === undefined ? undefined : startOf(party);
  }

  get party(): PartyName | undefined {
    return this.#party;
  }

  /** The last record, if it could be read. */
  get head(): Head | undefined {
    return this.#head;
  }

  read({ bytes }: Pick<Line, 'bytes'>): ReadLine {
    const record = bytes === undefined ? `is longer than ${MAX_RECORD_BYTES} bytes` : readRecord(bytes);
    const isFirst = this.#isFirst;
    this.#isFirst = false;
    if (typeof record === 'string') {
      this.#head = undefined;
      return { fault: record };
    }
    const fault = (isFirst ? this.#faultOfFirst(record) : undefined) ?? this.#faultOf(record);
    this.#head = { n: record.n, hash: record.hash };
    return { record, fault };
  }

  #faultOfFirst(record: AuditRecord): string | undefined {
    if (record.event !== 'opened' && record.event !== 'continued')
      return 'is not the start of a daemon, with which a log begins';
    this.#party ??= record.party;
    this.#head =
      record.event === 'continued' ? { n: record.n - 1, hash: record.previous } : startOf(this.#party);
    return undefined;
  }

  #faultOf(record: AuditRecord): string | undefined {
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

export interface LogLine extends ReadLine {
  /** From 1. */
  readonly number: number;
  /** Bytes of a last line without end: it is being written, or its writer was killed. Neither a record nor a fault. */
  readonly unfinishedBytes?: number;
}

/** After so many lines the event loop runs, so that a signal can interrupt. */
const LINES_AT_ONCE = 1000;

const BRACE = 0x7b;
const WRAPPED =
  'is no record, but may be the rest of a wrapped line: use a copy with one line for each record';

/**
 * The lines of the log at `path`, read by `chain`; a daemon may go on writing it. A copy may have another
 * encoding, empty lines, and spaces around its records. Throws `FILE` when the log cannot be
 * read or a newer version has written it, and the reason of `signal`.
 */
export async function* readLog(path: string, chain: Chain, signal?: AbortSignal): AsyncGenerator<LogLine> {
  let isCut = false;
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
    if (read.fault === NEWER) throw newerVersion(path);
    const isRest: boolean = isCut && read.record === undefined && bytes?.[0] !== BRACE;
    isCut = isRest || (read.record === undefined && bytes?.[0] === BRACE);
    yield isRest ? { number, fault: WRAPPED } : { number, ...read };
  }
}
