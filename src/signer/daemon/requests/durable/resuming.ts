/**
 * Resumes the stored durable requests after a restart. Only one request is resumed in each turn of the event
 * loop, so that new requests can be handled in between.
 */

import { setImmediate } from 'node:timers/promises';
import { pause } from '../../../../core/clock.js';
import { Condition } from '../../../../core/condition.js';
import { formatDuration, MAX_DURATION_MILLIS } from '../../../../core/duration.js';
import { asMpcError, invariant, MpcError } from '../../../../core/errors.js';
import { recipientFromText } from '../../../../mpc/backup/trustees-file.js';
import { newTarget } from '../../../party/backups/stored-backup.js';
import type { NewKeyListener, OperationOutcome } from '../../../party/operation.js';
import type { OperationRequest } from '../../../party/operations/table.js';
import { timeOf } from '../../../party/request-fields.js';
import { commitStateOf } from '../../../storage/audit/commit-state.js';
import type { UnfinishedRequest } from '../../../storage/audit/request-tracker.js';
import { isTransient } from '../../../storage/files/files.js';
import type { DaemonContext } from '../../context.js';
import type { ValidRequest } from '../../validate-request.js';
import type { Initiator } from '../initiator.js';
import { callAtTime, DOUBT_MILLIS, expiryOf, isPastInDoubt } from '../open-request.js';
import type { OwnRequest, RequestCaller } from '../own-request.js';
import { cancelled, notDone, timedOut } from '../request-errors.js';
import type { CatalogueEntry } from './catalogue.js';
import { failureFromAuditLog, type RequestFailure } from './reconcile.js';
import { contentOf, type DurableStore } from './store.js';

export interface RequestRunner {
  readonly initiator: Initiator;
  validate(content: OperationRequest): Promise<ValidRequest>;
  open(request: ValidRequest, caller: RequestCaller): OwnRequest;
  run(own: OwnRequest): Promise<OperationOutcome>;
}

/**
 * How long startup waits for the requests to be resumed. This is usually enough for all of them, so the API
 * does not list only some of the requests just after a start.
 */
const STARTUP_WAIT_MILLIS = 500;
/** The pause before another try after an I/O error. */
const RETRY_MILLIS = 1_000;

/**
 * A function that starts the timer for a request's `timeout`, which the requester has chosen. Undefined if no
 * timeout applies.
 */
type DeadlineStarter = (() => Disposable) | undefined;

export interface RequestResumerOptions {
  readonly context: DaemonContext;
  readonly daemon: RequestRunner;
  readonly store: DurableStore;
  /** Ends a durable request, whether it has been resumed or not. */
  readonly end: (id: string, failure: RequestFailure) => void;
  /**
   * For a request that creates a key: returns the callbacks that give the client `owner` access to the new
   * key.
   */
  readonly makerOf: (owner: string) => NewKeyListener | undefined;
}

export class RequestResumer {
  readonly #options: RequestResumerOptions;
  readonly #peerConnected = new Condition();
  readonly #stop = new AbortController();

  constructor(options: RequestResumerOptions) {
    this.#options = options;
  }

  /**
   * Starts to resume the requests. Resolves when all are resumed, or after {@link STARTUP_WAIT_MILLIS} if
   * that comes first. Any remaining requests are then resumed in the background. Never rejects.
   */
  begin(entries: readonly CatalogueEntry[]): Promise<void> {
    const { clock } = this.#options.context;
    const start = clock.millis();
    return new Promise((resolve) => {
      const resumeAll = async (): Promise<void> => {
        for (const entry of entries) {
          if (this.#isStopped) return;
          await new Promise<void>((next) => void this.#resume(entry, next).then(next));
          await setImmediate();
          if (clock.millis() - start > STARTUP_WAIT_MILLIS) resolve();
        }
      };
      void resumeAll().then(resolve);
    });
  }

  linkUp(): void {
    this.#peerConnected.changed();
  }

  /** Stops resuming. The remaining requests stay on disk for the next start. */
  stop(): void {
    this.#stop.abort();
  }

  get #isStopped(): boolean {
    return this.#stop.signal.aborted || this.#options.context.signal.aborted;
  }

  /**
   * Resumes one request and runs it until it ends. Calls `next` as soon as the next request may be resumed.
   */
  async #resume(entry: CatalogueEntry, next: () => void): Promise<void> {
    const { context, daemon, store, end } = this.#options;
    const isOpen = (): boolean => !this.#isStopped && store.catalogue.get(entry.id) === entry;
    if (!isOpen()) return;
    try {
      const { content, caller, deadline, limit = Infinity } = this.#read(entry);
      if (isUnsignedPaymentOf05(content, context.audit.unfinished().get(entry.id)))
        return end(entry.id, {
          state: 'cancelled',
          error: cancelled('its payments are asked for again after the upgrade'),
        });
      // If the request has expired by this party's clock, wait until peers have confirmed the current time.
      // Otherwise a daemon that starts with a wrong clock would expire all waiting requests.
      const expiry = Math.min(limit, expiryOf({ made: timeOf(content.nonce), content }, context));
      while (isPastInDoubt(context.clock, expiry)) {
        next();
        await pause(context.clock, DOUBT_MILLIS, this.#stop.signal);
      }
      await this.#waitForNewHolders(entry.id, content, next, deadline);
      const request = await daemon.validate(content);
      if (!isOpen()) return;
      invariant(request.id === entry.id, 'a stored request has another id');
      // Check the audit log again, because the request may have ended since startup. For example, an
      // approver's rejection may have arrived in the meantime.
      const { self, audit } = context;
      const ended = audit.unfinished().has(entry.id) ? undefined : audit.begun(self).endOf(entry.id);
      if (ended !== undefined) return end(entry.id, failureFromAuditLog(entry.id, content.operation, ended));
      const own = daemon.open(request, caller);
      using _deadline = deadline?.();
      next();
      // The error can be ignored. It is already stored as the request's result and in the audit log, and no
      // caller is waiting here.
      await daemon.run(own).catch(() => {});
    } catch (cause) {
      if (isTransient(cause)) context.clock.after(RETRY_MILLIS, () => void this.#resume(entry, next));
      else if (isOpen())
        this.#ignoringStorageErrors(() =>
          end(entry.id, { state: 'failed', error: notResumedError(asMpcError(cause)) }),
        );
    }
  }

  #read(entry: CatalogueEntry): {
    content: OperationRequest;
    caller: RequestCaller;
    deadline: DeadlineStarter;
    limit?: number;
  } {
    const { context, daemon, store, makerOf } = this.#options;
    const { id, owner } = entry;
    const stored = store.read(entry);
    invariant(stored?.content, 'an open request has no content');
    const { backup, timeout, facts } = stored;
    const content = contentOf(stored.content);
    const caller: RequestCaller = {
      emit: () => {},
      signal: context.signal,
      isResumed: true,
      backupTarget: backup && {
        recipient: recipientFromText(backup.to),
        fileOf: () => newTarget(backup).file,
      },
      maker: owner !== undefined && content.operation === 'keygen' ? makerOf(owner) : undefined,
    };
    // Ignore the caller's time limit if this party may already have sent its partial signature. The signature
    // may still be completed, and giving up would only leave the outcome unknown.
    if (timeout === undefined || context.audit.unfinished().get(id)?.commitState === 'partial-released')
      return { content, caller, deadline: undefined };
    const error = (): MpcError => notDone(formatDuration(timeout), daemon.initiator.find(id), context);
    const limit = facts.since + timeout;
    return { content, caller, limit, deadline: () => this.#expire(id, limit, error) };
  }

  /**
   * For a resharing, waits until all new holders are connected. The request names their TLS certificates.
   * Validation must compare those with the certificates on the connections, and so cannot run earlier.
   */
  async #waitForNewHolders(
    id: string,
    content: OperationRequest,
    next: () => void,
    deadline: DeadlineStarter,
  ): Promise<void> {
    if (content.operation !== 'reshare') return;
    const { context } = this.#options;
    const missing = (): string[] =>
      content.newcomers
        .map(({ party }) => party)
        .filter((party) => context.fingerprintOf(party) === undefined);
    if (missing().length === 0) return;
    next();
    const error = (): MpcError =>
      timedOut(`the request ${id} has waited too long`, missing(), context, 'ask again');
    using _expiry = this.#expire(id, expiryOf({ made: timeOf(content.nonce), content }, context), error);
    using _deadline = deadline?.();
    await this.#peerConnected.until(() => missing().length === 0, this.#stop.signal);
  }

  #expire(id: string, time: number, error: () => MpcError): Disposable {
    const { context, end } = this.#options;
    const expire = (): void => {
      if (!this.#isStopped) this.#ignoringStorageErrors(() => end(id, { state: 'expired', error: error() }));
    };
    // If `time` has already passed, expire the request synchronously. Otherwise the request could begin
    // before the timer fires.
    if (time <= context.clock.now().getTime()) expire();
    return callAtTime(context.clock, time, MAX_DURATION_MILLIS, expire);
  }

  /**
   * Runs `write`, and ignores storage errors. They need no handling here, because the daemon shuts down
   * anyway if it cannot write its stored requests or its audit log.
   */
  #ignoringStorageErrors(write: () => void): void {
    try {
      write();
    } catch (error) {
      if (!this.#options.context.signal.aborted && asMpcError(error).code !== 'FILE') throw error;
    }
  }
}

/** Such a request has a nonce that approvers would sign. Its payments get a payment request instead. */
function isUnsignedPaymentOf05(content: OperationRequest, logged: UnfinishedRequest | undefined): boolean {
  const tag = content.operation === 'sign' ? content.items[0]!.payment : undefined;
  return (
    tag !== undefined && (tag.terms ?? tag.replaces) === undefined && commitStateOf(logged) === 'uncommitted'
  );
}

const notResumedError = ({ code, message, hint, culprits }: MpcError): MpcError =>
  new MpcError(code, `the request cannot continue after a restart: ${message}`, { hint, culprits });
