/**
 * Writes the audit log and the journal of a daemon. One sync puts all records and changes that wait on the disk, while the
 * daemon goes on. Until then nothing leaves this party that could tell of them. The journal is always written first, so that no
 * record is on the disk without the changes that were made before it.
 */
import { asMpcError, type MpcError } from '../core/errors.js';
import type { AuditLog } from '../storage/audit/log.js';
import type { AuditEvent } from '../storage/audit/record.js';
import type { Journal } from '../storage/journal/journal.js';

/** The audit log, as the parts of a daemon use it. */
export interface Recording {
  /** The log, to read. */
  readonly audit: Pick<
    AuditLog,
    'head' | 'newest' | 'begun' | 'unfinished' | 'approvalPolicy' | 'policyRequest'
  >;
  /**
   * Writes to the log. The record is on the disk before a control message leaves. If the record cannot be written, this throws
   * and ends the daemon: what is not recorded must not be done.
   */
  readonly record: Recorder['record'];
  /** As {@link Recorder.synced}: before a partial signature or an answer to a user leaves. */
  readonly synced: Recorder['synced'];
  /** As {@link Recorder.sync}: for rare records, before a file is written or erased. */
  readonly sync: Recorder['sync'];
}

export interface RecorderOptions {
  readonly log: Pick<AuditLog, 'append' | 'sync' | 'syncInBackground'>;
  readonly journal: Pick<Journal, 'onChange' | 'sync' | 'syncInBackground'>;
  /** Told of an error that ends the daemon: what is not recorded must not be done. */
  readonly fatal: (error: MpcError) => void;
  /** Resolves when what is being done now is over: it may have more to record. */
  readonly pause: () => Promise<void>;
}

export class Recorder {
  /** Called when a background sync begins. The result is disposed at its end. */
  watch: (() => Disposable) | undefined;
  readonly #options: RecorderOptions;
  /** The sync that runs, and the one after it, which is for records that came since. */
  #running: Promise<void> | undefined;
  #next: Promise<void> | undefined;
  /** Why nothing more can be recorded. */
  #failure: MpcError | undefined;

  constructor(options: RecorderOptions) {
    this.#options = options;
    options.journal.onChange = () => this.#planSync();
  }

  /** Records `event`, which the next sync puts on the disk. Throws and ends the daemon if nothing can be recorded. */
  record(event: AuditEvent): void {
    this.#orFatal(() => this.#options.log.append(event, this.#syncJournal));
    this.#planSync();
  }

  /**
   * Resolves when all records and changes so far are on the disk. What waits for it goes on in the order in which it was called. Rejects
   * when they cannot be written, which ends the daemon.
   */
  synced(): Promise<void> {
    return this.#next ?? this.#running ?? Promise.resolve();
  }

  /** Puts all records and changes on the disk before it returns. If it cannot, it throws and ends the daemon. */
  sync(): void {
    this.#orFatal(() => {
      this.#syncJournal();
      this.#options.log.sync();
    });
  }

  readonly #syncJournal = (): void => this.#options.journal.sync();

  #planSync(): void {
    if (this.#next !== undefined) return;
    this.#next = this.#syncAfter(this.#running);
    // It has ended the daemon.
    this.#next.catch(() => {});
  }

  async #syncAfter(running: Promise<void> | undefined): Promise<void> {
    await running;
    using _watch = this.watch?.();
    await this.#options.pause();
    this.#running = this.#next;
    this.#next = undefined;
    try {
      const { journal, log } = this.#options;
      await log.syncInBackground(journal.syncInBackground());
    } catch (cause) {
      throw this.#fail(cause);
    }
    // A call of `sync` may have failed in the meantime.
    if (this.#failure !== undefined) throw this.#failure;
    this.#running = undefined;
  }

  #orFatal(act: () => void): void {
    if (this.#failure !== undefined) throw this.#failure;
    try {
      act();
    } catch (cause) {
      throw this.#fail(cause);
    }
  }

  #fail(cause: unknown): MpcError {
    if (this.#failure === undefined) {
      this.#failure = asMpcError(cause);
      this.#options.fatal(this.#failure);
    }
    return this.#failure;
  }
}
