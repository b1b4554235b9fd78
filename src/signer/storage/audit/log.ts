/**
 * This folder writes and verifies the audit log. This file is the writer.
 *
 * The log is `audit.log` in the state folder. It holds every request, decision and signature in hash-chained
 * records. The daemon records an action before it performs the action. For example, it syncs the `signing`
 * record to disk first, and only then sends the partial signature.
 *
 * Records are only appended. So a crash can damage only the last write (a "torn write", see
 * signer/storage/files/last-write.ts), and the daemon has not yet acted on that write.
 *
 * A full file is renamed to `audit-DATE-N.log`, where N is the number of its last record. The next file
 * continues the hash chain. Its first records "carry over" all the state that the daemon still needs, such as
 * the requests that have not ended. A daemon therefore never needs the earlier files to start.
 */

import { dirname, join } from 'node:path';
import { type Clock, systemClock } from '../../../core/clock.js';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { AppendOnlyFile, type FileLine } from '../files/append.js';
import { BlockFile } from '../files/blocks.js';
import { displayPath, listFolder, newerVersion, putInPlace, SECRET } from '../files/files.js';
import { LastWrite } from '../files/last-write.js';
import type { BegunRequests } from './begun-requests.js';
import { HashChainChecker } from './chain.js';
import {
  type AuditEvent,
  type AuditEventOf,
  type AuditRecord,
  type LogHead,
  MAX_RECORD_BYTES,
  NEWER_FORMAT_FAULT,
  recordLine,
  startOf,
} from './record.js';
import { RequestTracker, type UnfinishedRequest } from './request-tracker.js';

export type { UnfinishedRequest } from './request-tracker.js';

export const AUDIT_FILE = 'audit.log';

/** The files of the log in `folder`, the oldest first. */
export const auditFiles = (folder: string): string[] =>
  listFolder(folder)
    .filter((name) => name === AUDIT_FILE || /^audit-.+\.log$/.test(name))
    .sort()
    .map((name) => join(folder, name));

/**
 * A file is full after this many bytes of new records. That is enough for about 10,000 signatures. A daemon
 * reads such a file in a second or two when it starts.
 */
const FULL_BYTES = 16 * 1024 * 1024;

/** The number of recent records that are kept in memory for display. */
const MAX_RECENT_RECORDS = 30;

const NEWLINE = Uint8Array.of(10);
const CR = 13;

/** The events at the start of a file that carry state over from the previous file. */
const CARRIED_EVENTS: ReadonlySet<AuditEvent['event']> = new Set(['continued', 'carried', 'begun']);

/** The open audit log of one party. Appends records, and tracks the state of the requests in them. */
export class AuditLog implements Disposable {
  /**
   * The clock for the records' timestamps. A daemon must use the same clock here as for its decisions. `audit
   * verify` repeats each decision with the recorded time, and could otherwise reach another result.
   */
  clock: Pick<Clock, 'now'> = systemClock;
  readonly #file: AppendOnlyFile;
  #requests = new RequestTracker();
  #head: LogHead;
  readonly #newest: AuditRecord[] = [];
  /** The length of the records at the start of the file that were carried over from the previous file. */
  #carriedBytes = 0;
  readonly #lastWrite: LastWrite;
  /** The last record that is known to be on the disk. */
  #durable: LogHead;

  private constructor(
    file: AppendOnlyFile,
    readonly party: PartyName,
    private readonly fullBytes: number,
  ) {
    this.#file = file;
    this.#head = this.#durable = startOf(party);
    this.#lastWrite = new LastWrite(dirname(file.path));
    file.beforeWrite = () => this.#lastWrite.note(this.#durable.hash);
  }

  /**
   * Opens the log of `party` in its state folder, and checks the whole hash chain. The caller must hold the
   * lock of the folder. If a crash left an incomplete last write, removes it and records the repair.
   *
   * Throws `FILE` if the chain is broken, if the log belongs to another party, or if a newer version wrote
   * it.
   */
  static open(folder: string, party: PartyName, fullBytes = FULL_BYTES): AuditLog {
    const file = AppendOnlyFile.open(join(folder, AUDIT_FILE));
    const log = new AuditLog(file, party, fullBytes);
    try {
      const tornBytes = log.#read();
      log.#durable = log.#head;
      if (tornBytes > 0) log.#repair(tornBytes);
      return log;
    } catch (error) {
      log[Symbol.dispose]();
      throw error;
    }
  }

  /** Reads all records. Returns the length of a torn write at the end of the file, or 0 if there is none. */
  #read(): number {
    const chain = new HashChainChecker(this.party);
    let end = 0;
    const hashes = [this.#head.hash];
    for (const line of this.#file.lines(MAX_RECORD_BYTES)) {
      const { record, fault: problem } = line.isWhole ? chain.read(line) : { fault: 'has no end' };
      if (record === undefined && this.#isTorn(line, end, hashes)) return this.#file.length - end;
      end = line.end;
      if (problem === NEWER_FORMAT_FAULT) throw newerVersion(this.#file.path);
      if (record === undefined || problem !== undefined)
        throw new MpcError('FILE', `${displayPath(this.#file.path)}: line ${line.number} ${problem}`, {
          hint: 'nothing was changed: find out what has changed the log, keep it, and move it out of the folder',
        });
      hashes.push(record.hash);
      this.#requests.take(record);
      this.#rememberRecent(record);
      this.#head = { n: record.n, hash: record.hash };
      if (!CARRIED_EVENTS.has(record.event)) continue;
      this.#carriedBytes = line.end;
      this.#newest.length = 0;
    }
    return 0;
  }

  /**
   * Whether a crash can explain the invalid line at offset `start`. `hashes` are the hashes of the valid
   * records before that line.
   *
   * A torn write can contain zero bytes, because its blocks reach the disk in any order. Zero bytes before
   * the last write must be other damage. The file `last-write` tells the two cases apart: it holds the hash
   * of the record just before the last write (`before`).
   */
  #isTorn({ bytes, isWhole }: FileLine, start: number, hashes: readonly string[]): boolean {
    using file = new BlockFile(this.#file.path);
    const before = (bytes ?? file.read(start, MAX_RECORD_BYTES)).includes(0)
      ? this.#lastWrite.read()
      : undefined;
    if (before !== undefined) return hashes.includes(before);
    // A crash never leaves a line that is longer than any record or that contains a CR. Such a line may come
    // from an editor that joined all records into one line, and must not be removed.
    return !isWhole && bytes !== undefined && !bytes.includes(CR);
  }

  #repair(bytes: number): void {
    using file = new BlockFile(this.#file.path);
    const torn = file.read(file.size - bytes, bytes);
    // If the bytes to remove include complete lines, first save them in a separate file. They might not be a
    // torn write at all, but the damaged records of real signatures.
    if (torn.includes('\n'))
      putInPlace(join(dirname(file.path), `torn-write-${this.#head.n}-${Date.now()}`), torn, SECRET);
    this.#file.cut(this.#file.length - bytes);
    // Do not record the repair in an empty log, because the first record must be the start of a daemon.
    if (this.#head.n === 0) return;
    // Stay in this file even if it is full. A new file would have a format that a previous version refuses.
    this.#write({ event: 'repaired', bytes });
    this.sync();
  }

  #rememberRecent(record: AuditRecord): void {
    if (CARRIED_EVENTS.has(record.event)) return;
    this.#newest.push(record);
    if (this.#newest.length > MAX_RECENT_RECORDS) this.#newest.shift();
  }

  /**
   * The last {@link MAX_RECENT_RECORDS} records, oldest first, without those that were carried over from an
   * earlier file.
   */
  get newest(): readonly AuditRecord[] {
    return this.#newest;
  }

  /** The last record. */
  get head(): LogHead {
    return this.#head;
  }

  /**
   * Returns the requests of the initiator `from` that must never start again. For each of them, this party
   * may have released its partial signature, or the request has reached a final state.
   */
  begun(
    from: PartyName,
  ): Pick<BegunRequests, 'has' | 'endOf' | 'forgotten' | 'rejections' | 'failures' | 'refusals'> {
    return this.#requests.begun(from);
  }

  /** Hash of the last approval policy that was in force, hex. */
  get approvalPolicy(): string | undefined {
    return this.#requests.approvalPolicy;
  }

  get approvalMode(): string | undefined {
    return this.#requests.approvalMode;
  }

  get policyText(): string | undefined {
    return this.#requests.policyText;
  }

  get policyRequest(): string | undefined {
    return this.#requests.policyRequest;
  }

  /**
   * Whether the pairwise setup with this id (hex) must never be used again, because a peer has failed a
   * security check. It may still be on the disk after a crash, or if this party could not erase it.
   */
  isVoid(setup: string): boolean {
    return this.#requests.isVoid(setup);
  }

  /** See {@link RequestTracker.failedChecks}. */
  failedChecks(): readonly AuditEventOf<'setup-void'>[] {
    return this.#requests.failedChecks();
  }

  /**
   * The requests that have not ended, by id. Just after a start, these are the requests that the previous
   * process left open.
   */
  unfinished(): ReadonlyMap<string, UnfinishedRequest> {
    return this.#requests.unfinished;
  }

  /**
   * Appends the record of `event`. The next {@link sync} writes it to the disk. Unprintable characters in the
   * event's `reason` are replaced by question marks. A log must begin with the event `opened`. After
   * `closed`, the next event must be `opened` again.
   *
   * If the file is full, this method calls `beforeWriting`, writes the pending records at once, and starts
   * the next file.
   *
   * Throws `BUG` and writes nothing if `audit verify` would report the event as an error.
   */
  append(event: AuditEvent, beforeWriting?: () => void): void {
    const problem = this.#requests.problemOfWriting(event);
    invariant(problem === undefined, `audit log: the record ${problem}`);
    invariant(event.event !== 'opened' || event.party === this.party, 'audit log: of another party');
    if (this.#isFull()) {
      beforeWriting?.();
      this.#rotate();
    }
    this.#write(event);
  }

  #write(event: AuditEvent): void {
    const { record, line, head } = recordLine(event, this.#head, this.clock.now());
    this.#file.append(line);
    this.#file.append(NEWLINE);
    this.#rememberRecent(record);
    this.#requests.take(event);
    this.#head = head;
  }

  /**
   * Writes all records to the disk and syncs them. Throws `FILE` if the log cannot be written. After such a
   * failure, this method and {@link append} keep throwing until the log is opened again.
   */
  sync(): void {
    this.#file.sync();
    this.#durable = this.#head;
  }

  /**
   * Like {@link sync}, but does not block the daemon. Waits for the promise `first`, and then writes the
   * records that were appended before this call. Do not call it again until the returned promise has settled.
   */
  async syncInBackground(first?: Promise<void>): Promise<void> {
    const head = this.#head;
    await this.#file.syncInBackground(first);
    if (head.n > this.#durable.n) this.#durable = head;
  }

  /**
   * Whether the next file must be started. Records that were carried over do not count towards the limit. If
   * they take more than {@link FULL_BYTES}, the limit rises to their size. Otherwise each file could consist
   * mostly of carried records.
   */
  #isFull(): boolean {
    const limit = this.#carriedBytes > FULL_BYTES ? this.#carriedBytes : this.fullBytes;
    return this.#file.length - this.#carriedBytes >= limit;
  }

  /** Archives the current file, and starts the next one. */
  #rotate(): void {
    const events = this.#requests.continued(this.party);
    const { bytes, head } = this.#linesOf(events);
    const name = `audit-${this.clock.now().toISOString().slice(0, 10)}-${String(this.#head.n).padStart(9, '0')}.log`;
    this.#file.replace(join(dirname(this.#file.path), name), bytes);
    this.#requests = new RequestTracker();
    for (const event of events) this.#requests.take(event);
    this.#head = head;
    this.#carriedBytes = bytes.length;
    this.#durable = head;
    // Point the file `last-write` at a record of the new log file. If it still named a record of the archived
    // file, `#isTorn` would not find that record, and would take a torn write for other damage.
    this.#lastWrite.note(head.hash, true);
  }

  #linesOf(events: readonly AuditEvent[]) {
    let head = this.#head;
    const parts = events.flatMap((event) => {
      const made = recordLine(event, head, this.clock.now());
      head = made.head;
      return [made.line, NEWLINE];
    });
    return { bytes: Buffer.concat(parts), head };
  }

  [Symbol.dispose](): void {
    this.#file[Symbol.dispose]();
    this.#lastWrite[Symbol.dispose]();
  }
}
