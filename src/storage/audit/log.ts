/**
 * The audit log that a daemon writes, `audit.log` in the state folder: every request, decision and signature, in records
 * that are chained by their hashes (record.ts). One `sync` makes all records durable that were appended before. So the log
 * knows everything that happens: first it says that this party signs, then the partial signature is sent.
 *
 * Nothing is ever overwritten. A crash can tear only the last write (last-write.ts), and nothing was done because of it. A
 * file that is full is kept as `audit-DATE-N.log`, N being the number of its last record. The next one follows its last record, and begins with all
 * that the daemon has to know of it, so that no daemon reads the earlier files again.
 */

import { dirname, join } from 'node:path';
import { type Clock, systemClock } from '../../core/clock.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { AppendedFile, type Line } from '../files/append.js';
import { BlockFile } from '../files/blocks.js';
import { displayPath, listFolder, newerVersion, putInPlace, SECRET } from '../files/files.js';
import { LastWrite } from '../files/last-write.js';
import type { BegunRequests } from './begun-requests.js';
import { Chain } from './chain.js';
import {
  type AuditEvent,
  type AuditRecord,
  type Head,
  MAX_RECORD_BYTES,
  NEWER,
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

/** After so many bytes of new records a file is full: some 10,000 signatures, which a start reads in a second or two. */
const FULL_BYTES = 16 * 1024 * 1024;

/** So many records are kept for people who look at them. */
const NEWEST = 30;

const NEWLINE = Uint8Array.of(10);
const CR = 13;

/** Events with which a file begins that continues another. */
const CARRIED: ReadonlySet<AuditEvent['event']> = new Set(['continued', 'carried', 'begun']);

export class AuditLog implements Disposable {
  /** A daemon sets its own clock: `audit verify` judges each decision by the time of its record. */
  clock: Pick<Clock, 'now'> = systemClock;
  readonly #file: AppendedFile;
  #requests = new RequestTracker();
  #head: Head;
  readonly #newest: AuditRecord[] = [];
  /** Length of what the file has taken over from the one before. */
  #carriedBytes = 0;
  readonly #lastWrite: LastWrite;
  /** The last record that is known to be on the disk. */
  #durable: Head;

  private constructor(
    file: AppendedFile,
    readonly party: PartyName,
    private readonly fullBytes: number,
  ) {
    this.#file = file;
    this.#head = this.#durable = startOf(party);
    this.#lastWrite = new LastWrite(dirname(file.path));
    file.beforeWrite = () => this.#lastWrite.note(this.#durable.hash);
  }

  /**
   * Opens the log of `party` in its state folder and checks the whole chain. The caller holds the lock of the folder. Cuts
   * off what a crash has left of the last write, and records that. Throws `FILE` when the chain is broken, or the log is of
   * another party or of a newer version.
   */
  static open(folder: string, party: PartyName, fullBytes = FULL_BYTES): AuditLog {
    const file = AppendedFile.open(join(folder, AUDIT_FILE));
    const log = new AuditLog(file, party, fullBytes);
    try {
      const left = log.#read();
      log.#durable = log.#head;
      if (left > 0) log.#repair(left);
      return log;
    } catch (error) {
      log[Symbol.dispose]();
      throw error;
    }
  }

  /** Reads all records. Returns the number of bytes after the last one. */
  #read(): number {
    const chain = new Chain(this.party);
    let end = 0;
    const hashes = [this.#head.hash];
    for (const line of this.#file.lines(MAX_RECORD_BYTES)) {
      const { record, fault } = line.isWhole ? chain.read(line) : { fault: 'has no end' };
      if (record === undefined && this.#isTorn(line, end, hashes)) return this.#file.length - end;
      end = line.end;
      if (fault === NEWER) throw newerVersion(this.#file.path);
      if (record === undefined || fault !== undefined)
        throw new MpcError('FILE', `${displayPath(this.#file.path)}: line ${line.number} ${fault}`, {
          hint: 'nothing was changed: find out what has changed the log, keep it, and move it out of the folder',
        });
      hashes.push(record.hash);
      this.#requests.take(record);
      this.#keep(record);
      this.#head = { n: record.n, hash: record.hash };
      if (!CARRIED.has(record.event)) continue;
      this.#carriedBytes = line.end;
      this.#newest.length = 0;
    }
    return 0;
  }

  /** Whether a crash explains the invalid line at the offset `start`. The blocks of a write reach the disk in any order. */
  #isTorn({ bytes, isWhole }: Line, start: number, hashes: readonly string[]): boolean {
    using file = new BlockFile(this.#file.path);
    const before = (bytes ?? file.read(start, MAX_RECORD_BYTES)).includes(0)
      ? this.#lastWrite.read()
      : undefined;
    if (before !== undefined) return hashes.includes(before);
    // No crash leaves a line that is longer than any record, or a CR: an editor may have made one line of all records.
    return !isWhole && bytes !== undefined && !bytes.includes(CR);
  }

  #repair(bytes: number): void {
    using file = new BlockFile(this.#file.path);
    const torn = file.read(file.size - bytes, bytes);
    // Whole lines are kept: if the zeros are damage after all, they may tell of signatures.
    if (torn.includes('\n'))
      putInPlace(join(dirname(file.path), `torn-write-${this.#head.n}-${Date.now()}`), torn, SECRET);
    this.#file.cut(this.#file.length - bytes);
    // The first record of a log is the start of a daemon, never a repair.
    if (this.#head.n === 0) return;
    this.append({ event: 'repaired', bytes });
    this.sync();
  }

  #keep(record: AuditRecord): void {
    if (CARRIED.has(record.event)) return;
    this.#newest.push(record);
    if (this.#newest.length > NEWEST) this.#newest.shift();
  }

  /** The last {@link NEWEST} records, the oldest first, without those that repeat an earlier file. */
  get newest(): readonly AuditRecord[] {
    return this.#newest;
  }

  /** The last record. */
  get head(): Head {
    return this.#head;
  }

  /** Requests of `from` that must never begin again: this party may have sent its partial signature, or their end is final. */
  begun(from: PartyName): Pick<BegunRequests, 'has' | 'endOf' | 'forgotten' | 'rejections'> {
    return this.#requests.begun(from);
  }

  /** Hash of the last approval policy that was in force, hex. */
  get approvalPolicy(): string | undefined {
    return this.#requests.approvalPolicy;
  }

  get policyRequest(): string | undefined {
    return this.#requests.policyRequest;
  }

  /** Whether a failed check has voided the set-up with this identifier, hex, and it could not be erased. */
  isVoid(setup: string): boolean {
    return this.#requests.isVoid(setup);
  }

  /** Requests that have not ended, by id. After a start they are those that a crash has interrupted. */
  unfinished(): ReadonlyMap<string, UnfinishedRequest> {
    return this.#requests.unfinished;
  }

  /**
   * Appends the record of `event`, which is written by the next {@link sync}. Unprintable characters of a reason become
   * question marks. The first event is `opened`, also after `closed`. Throws `BUG` and writes nothing for an event that
   * `audit verify` would report as a fault. A file that is full is written at once, after a call of `beforeWriting`.
   */
  append(event: AuditEvent, beforeWriting?: () => void): void {
    const fault = this.#requests.whyNotWritten(event);
    invariant(fault === undefined, `audit log: the record ${fault}`);
    invariant(event.event !== 'opened' || event.party === this.party, 'audit log: of another party');
    if (this.#isFull()) {
      beforeWriting?.();
      this.#continue();
    }
    const { record, line, head } = recordLine(event, this.#head, this.clock.now());
    this.#file.append(line);
    this.#file.append(NEWLINE);
    this.#keep(record);
    this.#requests.take(event);
    this.#head = head;
  }

  /**
   * Writes all records, durably. Throws `FILE` when the log cannot be written, and then always until it is opened again, as
   * {@link append} does, too.
   */
  sync(): void {
    this.#file.sync();
    this.#durable = this.#head;
  }

  /** The same, while the daemon goes on, for all records so far and after `first`. Call it again only when it has settled. */
  async syncInBackground(first?: Promise<void>): Promise<void> {
    const head = this.#head;
    await this.#file.syncInBackground(first);
    if (head.n > this.#durable.n) this.#durable = head;
  }

  /** With many open requests a file takes more, so that at most half of all that is written is a repetition. */
  #isFull(): boolean {
    const limit = this.#carriedBytes > FULL_BYTES ? this.#carriedBytes : this.fullBytes;
    return this.#file.length - this.#carriedBytes >= limit;
  }

  /** Begins the next file. */
  #continue(): void {
    const events = this.#requests.continued(this.party);
    const { bytes, head } = this.#linesOf(events);
    const name = `audit-${this.clock.now().toISOString().slice(0, 10)}-${String(this.#head.n).padStart(9, '0')}.log`;
    this.#file.replace(join(dirname(this.#file.path), name), bytes);
    this.#requests = new RequestTracker();
    for (const event of events) this.#requests.take(event);
    this.#head = head;
    this.#carriedBytes = bytes.length;
    this.#durable = head;
    // A mark in the earlier file would explain no torn write in this one.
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
