/**
 * Writes the audit log and the journal of a daemon. The journal is a key-value store for state that must
 * survive a restart.
 *
 * Syncs to disk run in the background. Each sync covers all audit records and journal changes so far. Wait
 * for the sync before telling a peer or a user about a record or a change.
 *
 * The journal is written before the audit log. So if an audit record is on disk, all earlier journal changes
 * are too.
 */
import { asMpcError, type MpcError } from '../../core/errors.js';
import type { AuditLog } from '../storage/audit/log.js';
import type { AuditEvent } from '../storage/audit/record.js';
import type { Journal } from '../storage/journal/journal.js';

/** The interface through which the components of a daemon use the audit log. */
export interface Recording {
  readonly audit: Pick<
    AuditLog,
    'head' | 'newest' | 'begun' | 'unfinished' | 'approvalPolicy' | 'policyText' | 'policyRequest'
  >;
  /**
   * Appends a record to the audit log. Until the record is on disk, the daemon holds back its control
   * messages to its peers. (It can still tell them that its disk hangs.)
   *
   * If the record cannot be written, this function throws and shuts the daemon down. The daemon must not do
   * anything that it cannot record.
   */
  readonly record: Recorder['record'];
  /** See {@link Recorder.synced}. Await it before sending a partial signature or an answer to a user. */
  readonly synced: Recorder['synced'];
  /**
   * See {@link Recorder.sync}. It blocks, so use it only for rare records that must be on disk before a file
   * is written or erased.
   */
  readonly sync: Recorder['sync'];
}

export interface RecorderOptions {
  readonly log: Pick<AuditLog, 'append' | 'sync' | 'syncInBackground'>;
  readonly journal: Pick<Journal, 'onChange' | 'sync' | 'syncInBackground'>;
  /**
   * Called with a write error. This function must shut the daemon down, because the daemon must not do
   * anything that it cannot record.
   */
  readonly fatal: (error: MpcError) => void;
  /**
   * Awaited before each background sync, so that the code that is currently running can finish first. If that
   * code adds more records, the same sync covers them too.
   */
  readonly pause: () => Promise<void>;
}

export class Recorder {
  /** Called when a background sync begins. The result is disposed when the sync ends. */
  watch: (() => Disposable) | undefined;
  readonly #options: RecorderOptions;
  #running: Promise<void> | undefined;
  /** The next sync, which covers the records that were added after the running one began. */
  #next: Promise<void> | undefined;
  /** The first write error. Once it is set, nothing more can be recorded. */
  #failure: MpcError | undefined;

  constructor(options: RecorderOptions) {
    this.#options = options;
    options.journal.onChange = () => this.#planSync();
  }

  /**
   * Appends `event` to the audit log, and schedules a sync. Throws and shuts the daemon down if the record
   * cannot be written.
   */
  record(event: AuditEvent): void {
    this.#orFatal(() => this.#options.log.append(event, this.#syncJournal));
    this.#planSync();
  }

  /**
   * Resolves when all audit records and journal changes so far are on disk. If several callers wait, the
   * earliest one continues first. Rejects if the write fails, which also shuts the daemon down.
   */
  synced(): Promise<void> {
    return this.#next ?? this.#running ?? Promise.resolve();
  }

  /**
   * Writes all audit records and journal changes to disk before it returns. Throws and shuts the daemon down
   * if that fails.
   */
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
    // A rejection needs no handling here, because a failed sync has already shut the daemon down.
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
    // The blocking method `sync` may have failed while this background sync was running.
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
