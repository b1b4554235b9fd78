/** Where a party records what happens to its secrets: in the audit log, whether a daemon runs or a command. */
import { join } from 'node:path';
import type { PartyName } from '../core/errors.js';
import { AUDIT_FILE, AuditLog } from '../storage/audit/log.js';
import { type AuditEvent, FORMAT_VERSION } from '../storage/audit/record.js';
import { exists } from '../storage/files/files.js';
import type { EventSink } from './events.js';

export interface KeyLog {
  readonly audit: Pick<AuditLog, 'isVoid'>;
  readonly record: (event: AuditEvent) => void;
  /** Puts all records on the disk. Throws when it cannot. */
  readonly sync: () => void;
  /** Tells the user of this party. */
  readonly emit: EventSink;
}

/** For keys that never reach a disk. */
export const NO_LOG: KeyLog = { audit: { isVoid: () => false }, record() {}, sync() {}, emit() {} };

/** The audit log of a state folder, for a command that holds the folder. The file is opened only when it is needed. */
export class CommandLog implements KeyLog, Disposable {
  readonly #store: { readonly folder: string; readonly party: PartyName };
  readonly #version: string;
  #log: AuditLog | undefined;
  #hasRecords = false;

  /** `version` is that of this program. */
  constructor(
    store: { readonly folder: string; readonly party: PartyName },
    version: string,
    readonly emit: EventSink,
  ) {
    this.#store = store;
    this.#version = version;
  }

  readonly audit: KeyLog['audit'] = {
    isVoid: (setup) => exists(join(this.#store.folder, AUDIT_FILE)) && this.#open().isVoid(setup),
  };

  record(event: AuditEvent): void {
    const log = this.#open();
    const { party } = this.#store;
    if (!this.#hasRecords)
      log.append({ event: 'opened', party, version: this.#version, format: FORMAT_VERSION });
    this.#hasRecords = true;
    log.append(event);
  }

  sync(): void {
    this.#log?.sync();
  }

  [Symbol.dispose](): void {
    using log = this.#log;
    if (!this.#hasRecords) return;
    try {
      log?.append({ event: 'closed' });
      log?.sync();
    } catch {
      // All that matters was synced before it happened. A log without this end is that of a process that was killed.
    }
  }

  #open(): AuditLog {
    this.#log ??= AuditLog.open(this.#store.folder, this.#store.party);
    return this.#log;
  }
}
