/**
 * The interface through which a party records what happens to its secrets. The records go to the audit log,
 * whether or not the party runs as a daemon.
 */
import { join } from 'node:path';
import type { PartyName } from '../../core/errors.js';
import { AUDIT_FILE, AuditLog } from '../storage/audit/log.js';
import { type AuditEvent, FORMAT_VERSION } from '../storage/audit/record.js';
import { exists } from '../storage/files/files.js';
import type { EventSink } from './events.js';

export interface KeyLog {
  /** Says which pairwise setups must not be used, and which peers have failed the checks of those setups. */
  readonly audit: Pick<AuditLog, 'isVoid' | 'failedChecks'>;
  readonly record: (event: AuditEvent) => void;
  /** Syncs all records to the disk. Throws on failure. */
  readonly sync: () => void;
  /** Reports an event to this party's user. */
  readonly emit: EventSink;
}

/** A log that records nothing, for keys that are never stored. */
export const NO_LOG: KeyLog = {
  audit: { isVoid: () => false, failedChecks: () => [] },
  record() {},
  sync() {},
  emit() {},
};

/**
 * The audit log of a state folder, for a command that runs without a daemon. The command must hold the lock
 * on the folder. The log file is opened only when it is first needed.
 */
export class CommandLog implements KeyLog, Disposable {
  readonly #store: { readonly folder: string; readonly party: PartyName };
  readonly #version: string;
  #log: AuditLog | undefined;
  #hasRecords = false;

  /** `version` is the version of ecdsa-mpc. */
  constructor(
    store: { readonly folder: string; readonly party: PartyName },
    version: string,
    readonly emit: EventSink,
  ) {
    this.#store = store;
    this.#version = version;
  }

  readonly audit: KeyLog['audit'] = {
    isVoid: (setup) => this.#existing()?.isVoid(setup) ?? false,
    failedChecks: () => this.#existing()?.failedChecks() ?? [],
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
      // Ignore the error. Every important record was synced before the action that it describes. If the
      // record `closed` is missing, the log merely looks as if the process had been killed.
    }
  }

  /** Opens the log only if it exists, because a question must not create it. */
  #existing(): AuditLog | undefined {
    return exists(join(this.#store.folder, AUDIT_FILE)) ? this.#open() : undefined;
  }

  #open(): AuditLog {
    this.#log ??= AuditLog.open(this.#store.folder, this.#store.party);
    return this.#log;
  }
}
