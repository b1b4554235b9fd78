/**
 * Manages this party's durable requests, which survive their callers and restarts of the daemon. They are
 * stored in the journal, the daemon's key-value store on disk. A request is *open* until it has ended.
 *
 * Two events are written first to the journal and then to the audit log: a request becomes durable, and it
 * ends. Do not report such an event to a user until `context.synced()` has resolved. Only then are the writes
 * on disk.
 *
 * This folder stores durable requests and their results, and resumes them after a restart.
 */

import { whenAborted } from '../../../../core/abort-signal.js';
import { fromHex } from '../../../../core/bytes.js';
import { boundsOf } from '../../../../core/clock.js';
import { Semaphore } from '../../../../core/condition.js';
import { asMpcError, invariant, MpcError } from '../../../../core/errors.js';
import type { ResourceUsage } from '../../../../core/usage.js';
import type { NewKeyListener } from '../../../party/operation.js';
import { type OperationName, operationOf } from '../../../party/operations/table.js';
import { describeSharing } from '../../../party/sharing-facts.js';
import { inForce } from '../../../party/sharings.js';
import { commitStateOf } from '../../../storage/audit/commit-state.js';
import { riskFlagsIn } from '../../approvals/approval-request.js';
import type { DaemonContext } from '../../context.js';
import { encodeRequest } from '../../control-messages.js';
import type { ValidRequest } from '../../validate-request.js';
import { tooLateTo } from '../open-request.js';
import type { OwnRequest, RequestCaller, RequestEnd } from '../own-request.js';
import { afterStorageFailure, cancelled } from '../request-errors.js';
import { mayHaveTakenEffect, type RequestState } from '../states.js';
import type { CatalogueEntry, CatalogueLimits } from './catalogue.js';
import { failureFromAuditLog, missingRecord, type RequestFailure } from './reconcile.js';
import { RequestResumer, type RequestRunner } from './resuming.js';
import {
  type DurableRequest,
  DurableStore,
  nameOf,
  type RepetitionKey,
  type StoredEnd,
  type StoredOpenRequest,
} from './store.js';

/** The details of the API call that are stored with a durable request. */
export interface DurableOptions extends Pick<StoredOpenRequest, 'timeout' | 'backup'> {
  /** The id of the client (its `accessKeyId`). Missing if the caller is the operator. */
  readonly owner?: string | undefined;
  readonly repetition?: RepetitionKey | undefined;
  /**
   * Hashes of the API call, both as it was sent and in canonical form. A later call with the same idempotency
   * key counts as a retry only if it matches one of them.
   */
  readonly orders?: readonly string[] | undefined;
}

/** Gives access to the clients of a daemon. A client is identified by its `accessKeyId`. */
export interface ClientDirectory<Client> {
  withId(accessKeyId: string): Client | undefined;
  makerFor(client: Client): NewKeyListener;
  onRemoved: (accessKeyId: string) => void;
}

/**
 * Whether a request for this operation may be durable. A request that carries a private key may not, because
 * that key would have to be stored.
 */
export const mayBeDurable = (operation: OperationName): boolean =>
  operationOf(operation).privateKey === undefined;

export class DurableRequests {
  readonly #context: DaemonContext;
  readonly #daemon: RequestRunner;
  readonly #store: DurableStore;
  readonly #listeners: ((ended: DurableRequest) => void)[] = [];
  /** The callbacks that wait for a request to end, by request id. */
  readonly #waiting = new Map<string, Set<() => void>>();
  /** The locks that {@link turnOf} takes, by the hash that identifies the API call. */
  readonly #callLocks = new Map<string, Semaphore>();
  /**
   * When each request ended, by the monotonic clock. Kept only for requests that a retried API call can find
   * (those with a `name`).
   */
  readonly #endedAt = new WeakMap<CatalogueEntry, number>();
  #resuming: RequestResumer | undefined;
  #onResumed: () => void = () => {};
  /** Resolves when {@link resume} does. From then on, new durable requests may be opened. */
  readonly resumed = new Promise<void>((resolve) => {
    this.#onResumed = resolve;
  });

  /** Loads the index of all stored requests. The requests themselves continue only after {@link resume}. */
  constructor(context: DaemonContext, daemon: RequestRunner, limits?: CatalogueLimits) {
    this.#context = context;
    this.#daemon = daemon;
    this.#store = new DurableStore(context, limits);
    whenAborted(context.signal, () => {
      for (const id of [...this.#waiting.keys()]) this.#wake(id);
    });
  }

  /**
   * Registers a listener that is called when the final state of a request has been written to the journal. If
   * the daemon crashes at that moment, {@link resume} calls the listener again at the next start. So register
   * the listener before calling `resume`.
   */
  onEnd(listener: (ended: DurableRequest) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Repairs any differences between the journal and the audit log that a crash has left, and resumes the open
   * requests. If `clients` is given, the requests of removed clients are cancelled. Resolves after a short
   * time, even if many requests have not been resumed yet.
   */
  resume<Client>(clients?: ClientDirectory<Client>): Promise<void> {
    invariant(this.#resuming === undefined, 'lasting requests were resumed twice');
    const clientOf = (owner: string): Client | undefined => clients?.withId(owner);
    this.#resuming = new RequestResumer({
      context: this.#context,
      daemon: this.#daemon,
      store: this.#store,
      end: (id, failure) => this.#end(id, failure),
      makerOf: (owner) => {
        const client = clientOf(owner);
        return client === undefined ? undefined : clients?.makerFor(client);
      },
    });
    this.#reconcile();
    const open = this.#openEntries();
    if (clients !== undefined) {
      clients.onRemoved = (owner) => this.#endAllOf(owner);
      for (const owner of new Set(open.flatMap(({ owner }) => owner ?? [])))
        if (clientOf(owner) === undefined) this.#endAllOf(owner);
    }
    const begun = this.#resuming.begin(open);
    void begun.then(this.#onResumed);
    return begun;
  }

  /**
   * Opens a request that is durable from the start. See {@link RequestRunner.open}. Throws `UNREACHABLE` if
   * the client or operator that owns the request has used up its storage quota.
   */
  open(request: ValidRequest, caller: RequestCaller, durableOptions: DurableOptions = {}): OwnRequest {
    invariant(mayBeDurable(request.operation.name), 'a request with a private key was to last');
    caller.signal.throwIfAborted();
    const entry = this.#add(request, durableOptions);
    try {
      return this.#daemon.open(
        request,
        Object.assign({}, caller, { signal: this.#context.signal, isDurable: true }),
      );
    } catch (error) {
      try {
        this.#store.remove(entry);
        if (asMpcError(error).code === 'FILE') this.#context.sync();
      } catch (failure) {
        // The request may have been written to disk, and removing it has failed. So the request could still
        // run after a restart.
        throw afterStorageFailure(failure, entry.id);
      }
      throw error;
    }
  }

  /**
   * Makes an open request durable, and returns true. A key import never becomes durable, but also returns
   * true.
   *
   * Returns false in two cases. The caller must then wait for the request to end.
   *
   * - The request is already ending.
   * - The request's owner has used up its storage quota. This method then ends the request, unless this party
   *   has taken a step that it cannot undo, such as sending its partial signature.
   */
  makeDurable(own: OwnRequest, durableOptions: DurableOptions = {}): boolean {
    const { initiator } = this.#daemon;
    const { id, operation } = own.request;
    if (own.isDurable) return true;
    if (own.hasEnded || own.ending !== undefined) return false;
    if (!mayBeDurable(operation.name)) return true;
    try {
      this.#add(own.request, durableOptions);
    } catch (error) {
      if (!(error instanceof MpcError && error.code === 'UNREACHABLE')) throw error;
      if (own.commitState === 'uncommitted') initiator.giveUp(id, error);
      return false;
    }
    initiator.makeDurable(id);
    return true;
  }

  /**
   * Called just before the final state of any request of this party is written to the audit log. Stores the
   * result if the request is durable, and wakes the callers that wait for it.
   */
  ended({ id, operation }: ValidRequest, end: RequestEnd): void {
    if (end.state !== 'done')
      this.#storeEnd(id, end.state, { ...failedEnd(end.error, end.isByRules), refusal: end.refusal });
    else if (this.isOpen(id)) {
      const result = JSON.stringify(operationOf(operation.name).result.describe(end.outcome));
      this.#storeEnd(id, 'done', { parties: [...end.parties], result });
    }
    this.#wake(id);
  }

  /** Returns the index entry of a durable request, without reading the disk. */
  entry(id: string): CatalogueEntry | undefined {
    return this.#store.catalogue.get(id);
  }

  /**
   * Returns how many milliseconds ago the request `id` ended. Prefers the monotonic clock (`#endedAt`).
   * Otherwise counts from `at`, the stored end time. It counts only up to `earliest`, which ignores a recent
   * forward jump of the system clock.
   */
  millisSinceEnd(id: string, at: number): number {
    const { clock } = this.#context;
    const ended = this.#endedAt.get(this.entry(id)!);
    return ended === undefined ? Math.max(0, boundsOf(clock).earliest - at) : clock.millis() - ended;
  }

  usage(): Record<string, ResourceUsage> {
    return this.#store.catalogue.usage();
  }

  isOpen(id: string): boolean {
    const entry = this.entry(id);
    return entry !== undefined && entry.until === undefined;
  }

  stateOf({ id, state }: CatalogueEntry): RequestState {
    return state === 'waiting' && this.#daemon.initiator.find(id)?.state === 'running' ? 'running' : state;
  }

  /** Returns the entries that come after `last`, oldest first. */
  after(last?: CatalogueEntry): Iterable<CatalogueEntry> {
    return this.#store.catalogue.after(last);
  }

  /**
   * Reads the durable request `id`, whether it is open or has ended. Throws `FILE` if the journal is damaged.
   */
  find(id: string): DurableRequest | undefined {
    return this.#read(this.entry(id));
  }

  /**
   * Reads the request that an earlier, identical API call of `owner` has created. `repetition` identifies the
   * call by its idempotency key or by its hash. If several requests match, returns the latest. Throws
   * `UNDECIDED` if that request exists but cannot be read.
   */
  repeated(owner: string | undefined, repetition: RepetitionKey): DurableRequest | undefined {
    const id = this.idOf(owner, repetition);
    try {
      return id === undefined ? undefined : this.find(id);
    } catch (error) {
      throw afterStorageFailure(error, id);
    }
  }

  /** Returns the id of the request that {@link repeated} would return, without reading the disk. */
  idOf(owner: string | undefined, repetition: RepetitionKey): string | undefined {
    return this.#store.catalogue.named(nameOf(owner, repetition))?.id;
  }

  /**
   * Takes a lock that makes identical API calls run one after the other. Otherwise two of them could both
   * create a request. Take the lock before {@link repeated}, and hold it until the request is open. If
   * `signal` is aborted, rejects with its reason.
   */
  async turnOf(
    owner: string | undefined,
    repetition: RepetitionKey,
    signal: AbortSignal,
  ): Promise<Disposable> {
    signal.throwIfAborted();
    const name = nameOf(owner, repetition);
    const turn = this.#callLocks.getOrInsertComputed(name, () => new Semaphore(1));
    const lock = await turn.enter(signal);
    return {
      [Symbol.dispose]: () => {
        lock[Symbol.dispose]();
        if (turn.isUnused) this.#callLocks.delete(name);
      },
    };
  }

  /**
   * Waits until the request has ended, and returns it. The wait also ends when `limits.millis` have passed,
   * when `limits.signal` is aborted, or when the daemon exits. The returned request is then still open.
   */
  async wait(id: string, limits: WaitLimits = {}): Promise<DurableRequest | undefined> {
    if (this.isOpen(id)) await this.#untilEnded(id, limits);
    return this.find(id);
  }

  /**
   * Cancels an open request of this party, durable or not, and waits until it has ended. Throws `USAGE` if
   * the request is unknown or it is too late to cancel.
   */
  async cancel(id: string, reason?: string): Promise<void> {
    const { initiator } = this.#daemon;
    const own = initiator.find(id);
    if (own !== undefined) initiator.cancel(id, cancelled(reason));
    else if (this.isOpen(id)) {
      const logged = this.#context.audit.unfinished().get(id);
      const commitState = commitStateOf(logged);
      if (commitState !== 'uncommitted') throw tooLateTo('cancellation', id, commitState);
      this.#end(id, { state: 'cancelled', error: cancelled(reason) });
    }
    if (own?.hasEnded === false) await this.#untilEnded(id, {});
    const state = this.entry(id)?.state ?? own?.state;
    if (state !== 'cancelled') throw notCancelledError(state);
  }

  linkUp(): void {
    this.#resuming?.linkUp();
  }

  /** Stops resuming requests, because the daemon is stopping. Open requests stay in the journal. */
  stop(): void {
    this.#resuming?.stop();
  }

  #reconcile(): void {
    const { self, audit, record } = this.#context;
    for (const open of this.#store.leftOver) this.#notifyAndClose(open, this.find(open.id));
    for (const { id } of this.#openEntries()) {
      const end = audit.unfinished().has(id) ? undefined : audit.begun(self).endOf(id);
      if (end === undefined) continue;
      const { state, error } = failureFromAuditLog(id, this.find(id)!.facts.operation, end);
      this.#storeEnd(id, state, failedEnd(error));
    }
    for (const [id, logged] of [...audit.unfinished()])
      if (logged.request.from === self && logged.isDurable && !this.isOpen(id))
        record(missingRecord(id, logged, this.find(id)));
  }

  /** Ends the open requests of a client that was removed. */
  #endAllOf(owner: string): void {
    const error = new MpcError('FORBIDDEN', 'the client of the request was removed');
    for (const entry of this.#openEntries())
      if (entry.owner === owner) this.#end(entry.id, { state: 'cancelled', error });
  }

  #openEntries(): readonly CatalogueEntry[] {
    return [...this.after()].filter(({ until }) => until === undefined);
  }

  #read(entry: CatalogueEntry | undefined): DurableRequest | undefined {
    const request = entry && this.#store.read(entry);
    return request && { ...request, state: this.stateOf(request) };
  }

  #add(
    request: ValidRequest,
    { owner, repetition, orders = [], timeout, backup }: DurableOptions,
  ): CatalogueEntry {
    const { id, made, content, operation } = request;
    const { summary, client, note, key } = request.facts;
    const idempotencyKey =
      repetition && 'idempotencyKey' in repetition ? repetition.idempotencyKey : undefined;
    const facts = {
      operation: operation.name,
      summary,
      client,
      note,
      grave: riskFlagsIn(request.messages),
      since: made,
      idempotencyKey,
      orders: [...orders],
      isPayment: content.operation === 'sign' && content.items[0]!.payment ? (true as const) : undefined,
    };
    const name = repetition && nameOf(owner, repetition);
    return this.#store.add(
      { id, owner, key, name },
      { facts, content: encodeRequest(content), timeout, backup },
    );
  }

  /**
   * Ends an open request. If the request has not been resumed yet, the `Initiator` object does not know it,
   * and will not call {@link ended}. In that case, this method stores the final state itself.
   */
  #end(id: string, { state, error }: RequestFailure): void {
    const { initiator } = this.#daemon;
    if (!this.isOpen(id)) return;
    if (initiator.find(id) === undefined) {
      const logged = this.#context.audit.unfinished().get(id);
      if (logged !== undefined && logged.commitState !== 'uncommitted')
        this.#storeEnd(
          id,
          'undecided',
          failedEnd(
            logged.commitState === 'partial-released'
              ? failedAfterPartialError(error)
              : mayHaveTakenEffect(error),
          ),
        );
      else this.#storeEnd(id, state, failedEnd(error));
      this.#wake(id);
    }
    initiator.giveUp(id, error, state);
  }

  #storeEnd(id: string, state: RequestState, end: Omit<StoredEnd, 'at'>): void {
    const { clock, settings, rows, store } = this.#context;
    const open = this.entry(id);
    if (open === undefined || open.until !== undefined) return;
    const at = clock.now().getTime();
    const { latest } = boundsOf(clock);
    const isUsed = rows.isUsed(id);
    const stored = isUsed ? store.key(fromHex(open.key!)!) : undefined;
    const result = stored ? JSON.stringify(describeSharing(inForce(stored).sharing)) : end.result;
    this.#notifyAndClose(
      open,
      this.#store.end(
        open,
        isUsed ? 'done' : state,
        { at, ...end, result },
        latest + settings.keepResultsMillis,
        latest,
      ),
    );
    const ended = this.entry(id);
    if (ended?.name !== undefined) this.#endedAt.set(ended, clock.millis());
  }

  /**
   * Notifies the listeners of the result, and only then deletes the journal's entry for the open request.
   * After a crash in between, the entry is still there, so the listeners are notified again at the next
   * start.
   */
  #notifyAndClose(open: CatalogueEntry, ended: DurableRequest | undefined): void {
    if (ended !== undefined) for (const listener of this.#listeners) listener(ended);
    this.#store.close(open);
  }

  #untilEnded(id: string, { signal, millis }: WaitLimits): Promise<void> {
    const { clock, signal: ending } = this.#context;
    if (millis === 0 || signal?.aborted || ending.aborted) return Promise.resolve();
    const waiting = this.#waiting.getOrInsertComputed(id, () => new Set());
    return new Promise((resolve) => {
      const wake = (): void => {
        timer?.[Symbol.dispose]();
        stopListening();
        if (waiting.delete(wake) && waiting.size === 0) this.#waiting.delete(id);
        resolve();
      };
      const timer = millis === undefined ? undefined : clock.after(millis, wake);
      const stopListening = whenAborted(signal, wake);
      waiting.add(wake);
    });
  }

  #wake(id: string): void {
    for (const wake of this.#waiting.get(id) ?? []) wake();
  }
}

interface WaitLimits {
  readonly signal?: AbortSignal | undefined;
  readonly millis?: number | undefined;
}

const failedEnd = (
  { code, message, hint, culprits }: MpcError,
  isByRules = false,
): Omit<StoredEnd, 'at'> => ({
  error: { code, message, hint, culprits: [...culprits] },
  isByRules,
});

const failedAfterPartialError = ({ message }: MpcError): MpcError =>
  new MpcError('UNDECIDED', `this party has sent its partial signature, and then ${message}`, {
    hint: 'treat the message as signed until you know that it is not',
  });

function notCancelledError(state: RequestState | undefined): MpcError {
  if (state === undefined)
    return new MpcError('USAGE', 'this party has no open or durable request with that id', {
      hint: 'cancel a request at the party that has made it; any other party can reject it',
    });
  if (state === 'waiting' || state === 'running')
    return new MpcError('UNREACHABLE', 'the daemon is stopping', {
      hint: 'cancel the request after its start',
    });
  return new MpcError('USAGE', `the cancellation is too late: the state of the request is ${state}`);
}
