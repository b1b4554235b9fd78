/**
 * The requests of this party that outlast their callers and the daemon. Each is put into the journal before the audit log records
 * that it lasts, and its end before the log records that end. Whoever tells a user of either must wait for `context.synced()`.
 */

import { whenAborted } from '../../../core/abort-signal.js';
import { boundsOf } from '../../../core/clock.js';
import { Semaphore } from '../../../core/condition.js';
import { asMpcError, invariant, MpcError } from '../../../core/errors.js';
import type { Usage } from '../../../core/usage.js';
import type { KeyMaker } from '../../../party/operations/operation.js';
import { type OperationName, operationOf } from '../../../party/operations/table.js';
import { graveIn } from '../../approvals/approval-request.js';
import type { DaemonContext } from '../../context.js';
import { encodeRequest } from '../../control-messages.js';
import { tooLateTo } from '../open-request.js';
import type { Caller, OwnRequest, RequestEnd } from '../own-request.js';
import { afterStorageFailure, cancelled } from '../request-errors.js';
import type { RequestState } from '../states.js';
import { mayHaveTakenEffect } from '../states.js';
import type { ValidRequest } from '../validate-request.js';
import type { Entry, Limits } from './catalogue.js';
import { type Failure, lostEnd, missingRecord } from './healing.js';
import { type Asking, Resuming } from './resuming.js';
import {
  type LastingRequest,
  LastingStore,
  nameOf,
  type Repetition,
  type StoredEnd,
  type StoredOpen,
} from './store.js';

/** What is stored of the caller of a lasting request. */
export interface Keeping extends Pick<StoredOpen, 'timeout' | 'backup'> {
  /** The access key id of the client. Missing for the operator. */
  readonly owner?: string | undefined;
  readonly repetition?: Repetition | undefined;
  /** The hashes of the forms of the order that count as a repetition. */
  readonly orders?: readonly string[] | undefined;
}

/** The clients of a daemon, by their access key ids. */
export interface Owners<Client> {
  withId(accessKeyId: string): Client | undefined;
  makerFor(client: Client): KeyMaker;
  onRemoved: (accessKeyId: string) => void;
}

/** An order that brings a private key never lasts: the key would have to be stored. */
export const mayLast = (operation: OperationName): boolean => operationOf(operation).privateKey === undefined;

export class LastingRequests {
  readonly #context: DaemonContext;
  readonly #daemon: Asking;
  readonly #store: LastingStore;
  readonly #listeners: ((ended: LastingRequest) => void)[] = [];
  /** Those who wait for the end of a request, by its id. */
  readonly #waiting = new Map<string, Set<() => void>>();
  /** By the name of a repetition. */
  readonly #turns = new Map<string, Semaphore>();
  /** When requests that can be repeated have ended, by the clock that nobody sets. */
  readonly #endedAt = new WeakMap<Entry, number>();
  #resuming: Resuming | undefined;

  /** Knows all stored requests at once. They go on after {@link resume}. */
  constructor(context: DaemonContext, daemon: Asking, limits?: Limits) {
    this.#context = context;
    this.#daemon = daemon;
    this.#store = new LastingStore(context, limits);
    whenAborted(context.signal, () => {
      for (const id of [...this.#waiting.keys()]) this.#wake(id);
    });
  }

  /**
   * Has `listener` called when an end has been put into the journal. After a crash at that moment it is called again at the next
   * start, so it must be registered before {@link resume}.
   */
  onEnd(listener: (ended: LastingRequest) => void): void {
    this.#listeners.push(listener);
  }

  /**
   * Heals what a crash has left between journal and audit log, and takes up the open requests. With `clients`, those of a removed
   * client end. Resolves soon, even if many requests are still to follow.
   */
  resume<Client>(clients?: Owners<Client>): Promise<void> {
    invariant(this.#resuming === undefined, 'lasting requests were resumed twice');
    const clientOf = (owner: string): Client | undefined => clients?.withId(owner);
    this.#resuming = new Resuming({
      context: this.#context,
      daemon: this.#daemon,
      store: this.#store,
      end: (id, failure) => this.#end(id, failure),
      makerOf: (owner) => {
        const client = clientOf(owner);
        return client === undefined ? undefined : clients?.makerFor(client);
      },
    });
    this.#heal();
    const open = this.#openEntries();
    if (clients !== undefined) {
      clients.onRemoved = (owner) => this.#endAllOf(owner);
      for (const owner of new Set(open.flatMap(({ owner }) => owner ?? [])))
        if (clientOf(owner) === undefined) this.#endAllOf(owner);
    }
    return this.#resuming.begin(open);
  }

  /** Opens a request that lasts from its first moment; see {@link Asking.open}. Throws `UNREACHABLE` when its owner has no room. */
  open(request: ValidRequest, caller: Caller, keeping: Keeping = {}): OwnRequest {
    invariant(mayLast(request.operation.name), 'a request with a private key was to last');
    caller.signal.throwIfAborted();
    const entry = this.#add(request, keeping);
    try {
      return this.#daemon.open(request, { ...caller, signal: this.#context.signal, lasts: true });
    } catch (error) {
      try {
        this.#store.remove(entry);
        if (asMpcError(error).code === 'FILE') this.#context.sync();
      } catch (failure) {
        // The request may be on the disk, and its removal is not.
        throw afterStorageFailure(failure, entry.id);
      }
      throw error;
    }
  }

  /**
   * Makes an open request last, unless it is an import. Returns false when its caller must wait for its end instead: the request is
   * ending, or is ended here because its owner has no room.
   */
  keep(own: OwnRequest, keeping: Keeping = {}): boolean {
    const { initiator } = this.#daemon;
    const { id, operation } = own.request;
    if (own.lasts) return true;
    if (own.hasEnded || own.ending !== undefined) return false;
    if (!mayLast(operation.name)) return true;
    try {
      this.#add(own.request, keeping);
    } catch (error) {
      if (!(error instanceof MpcError && error.code === 'UNREACHABLE')) throw error;
      if (!own.isCommitted) initiator.giveUp(id, error);
      return false;
    }
    initiator.keep(id);
    return true;
  }

  /** A request of this party, lasting or not, is about to record its end. */
  ended({ id, operation }: ValidRequest, end: RequestEnd): void {
    if (end.state !== 'done') this.#keepEnd(id, end.state, failedEnd(end.error, end.isByRules));
    else if (this.isOpen(id)) {
      const result = JSON.stringify(operationOf(operation.name).result.describe(end.outcome));
      this.#keepEnd(id, 'done', { parties: [...end.parties], result });
    }
    this.#wake(id);
  }

  /** What is known of a lasting request without reading the disk. */
  entry(id: string): Entry | undefined {
    return this.#store.catalogue.get(id);
  }

  /** How long ago the request `id` has ended, whose stored end has the time `at`. A clock that is set forward makes it no longer. */
  millisSinceEnd(id: string, at: number): number {
    const { clock } = this.#context;
    const ended = this.#endedAt.get(this.entry(id)!);
    return ended === undefined ? Math.max(0, boundsOf(clock).earliest - at) : clock.millis() - ended;
  }

  usage(): Record<string, Usage> {
    return this.#store.catalogue.usage();
  }

  isOpen(id: string): boolean {
    const entry = this.entry(id);
    return entry !== undefined && entry.until === undefined;
  }

  stateOf({ id, state }: Entry): RequestState {
    return state === 'waiting' && this.#daemon.initiator.find(id)?.state === 'running' ? 'running' : state;
  }

  /** The entries that come after `last`, the oldest first. */
  after(last?: Entry): Iterable<Entry> {
    return this.#store.catalogue.after(last);
  }

  /** The lasting request of that id, open or ended. Throws `FILE` when the journal is damaged. */
  find(id: string): LastingRequest | undefined {
    return this.#read(this.entry(id));
  }

  /** The latest request of `owner` with that idempotency key or order. Throws `UNDECIDED` when it cannot be read. */
  repeated(owner: string | undefined, repetition: Repetition): LastingRequest | undefined {
    const id = this.idOf(owner, repetition);
    try {
      return id === undefined ? undefined : this.find(id);
    } catch (error) {
      throw afterStorageFailure(error, id);
    }
  }

  /** Its id, without reading the disk. */
  idOf(owner: string | undefined, repetition: Repetition): string | undefined {
    return this.#store.catalogue.named(nameOf(owner, repetition))?.id;
  }

  /** Lets one of equal orders in at a time, from its look at {@link repeated} until it is open. Rejects with the signal's reason. */
  async turnOf(owner: string | undefined, repetition: Repetition, signal: AbortSignal): Promise<Disposable> {
    signal.throwIfAborted();
    const name = nameOf(owner, repetition);
    const turn = this.#turns.get(name) ?? new Semaphore(1);
    this.#turns.set(name, turn);
    const place = await turn.enter(signal);
    return {
      [Symbol.dispose]: () => {
        place[Symbol.dispose]();
        if (turn.isUnused) this.#turns.delete(name);
      },
    };
  }

  /** The request when it has ended. It is still open after so many milliseconds, when `signal` is aborted, or the daemon ends. */
  async wait(id: string, patience: Patience = {}): Promise<LastingRequest | undefined> {
    if (this.isOpen(id)) await this.#untilEnded(id, patience);
    return this.find(id);
  }

  /** Withdraws an open request of this party, lasting or not, and waits for its end. Throws `USAGE` when it is unknown or too late. */
  async cancel(id: string, reason?: string): Promise<void> {
    const { initiator } = this.#daemon;
    const own = initiator.find(id);
    if (own !== undefined) initiator.cancel(id, cancelled(reason));
    else if (this.isOpen(id)) {
      const logged = this.#context.audit.unfinished().get(id);
      if (logged?.isCommitted) throw tooLateTo('cancellation', id, logged.hasBegun);
      this.#end(id, { state: 'cancelled', error: cancelled(reason) });
    }
    if (own?.hasEnded === false) await this.#untilEnded(id, {});
    const state = this.entry(id)?.state ?? own?.state;
    if (state !== 'cancelled') throw notCancelled(state);
  }

  linkUp(): void {
    this.#resuming?.linkUp();
  }

  /** The daemon stops. Open requests stay in the journal. */
  stop(): void {
    this.#resuming?.stop();
  }

  #heal(): void {
    const { self, audit, record } = this.#context;
    for (const open of this.#store.leftOver) this.#tell(open, this.find(open.id));
    for (const { id } of this.#openEntries()) {
      const end = audit.unfinished().has(id) ? undefined : audit.begun(self).endOf(id);
      if (end === undefined) continue;
      const { state, error } = lostEnd(id, this.find(id)!.facts.operation, end);
      this.#keepEnd(id, state, failedEnd(error));
    }
    for (const [id, logged] of [...audit.unfinished()])
      if (logged.request.from === self && logged.lasts && !this.isOpen(id))
        record(missingRecord(id, logged, this.find(id)));
  }

  /** Ends the open requests of a client that was removed. */
  #endAllOf(owner: string): void {
    const error = new MpcError('FORBIDDEN', 'the client of the request was removed');
    for (const entry of this.#openEntries())
      if (entry.owner === owner) this.#end(entry.id, { state: 'cancelled', error });
  }

  #openEntries(): readonly Entry[] {
    return [...this.after()].filter(({ until }) => until === undefined);
  }

  #read(entry: Entry | undefined): LastingRequest | undefined {
    const request = entry && this.#store.read(entry);
    return request && { ...request, state: this.stateOf(request) };
  }

  #add(request: ValidRequest, { owner, repetition, orders = [], timeout, backup }: Keeping): Entry {
    const { id, made, content, operation } = request;
    const { summary, client, note, key } = request.facts;
    const idempotencyKey =
      repetition && 'idempotencyKey' in repetition ? repetition.idempotencyKey : undefined;
    const facts = {
      operation: operation.name,
      summary,
      client,
      note,
      grave: graveIn(request.messages),
      since: made,
      idempotencyKey,
      orders: [...orders],
    };
    const name = repetition && nameOf(owner, repetition);
    return this.#store.add(
      { id, owner, key, name },
      { facts, content: encodeRequest(content), timeout, backup },
    );
  }

  /** Ends an open request. One that is not resumed has no caller, whom the initiator would tell. */
  #end(id: string, { state, error }: Failure): void {
    const { initiator } = this.#daemon;
    if (!this.isOpen(id)) return;
    if (initiator.find(id) === undefined) {
      const logged = this.#context.audit.unfinished().get(id);
      if (logged?.isCommitted)
        this.#keepEnd(
          id,
          'undecided',
          failedEnd(logged.hasBegun ? afterPartial(error) : mayHaveTakenEffect(error)),
        );
      else this.#keepEnd(id, state, failedEnd(error));
      this.#wake(id);
    }
    initiator.giveUp(id, error, state);
  }

  #keepEnd(id: string, state: RequestState, end: Omit<StoredEnd, 'at'>): void {
    const { clock, settings } = this.#context;
    const open = this.entry(id);
    if (open === undefined || open.until !== undefined) return;
    const at = clock.now().getTime();
    const { latest } = boundsOf(clock);
    this.#tell(
      open,
      this.#store.end(open, state, { at, ...end }, latest + settings.keepResultsMillis, latest),
    );
    const ended = this.entry(id);
    if (ended?.name !== undefined) this.#endedAt.set(ended, clock.millis());
  }

  /** The open entry stays until the listeners have been told. So a start sees whether they may have missed the end. */
  #tell(open: Entry, ended: LastingRequest | undefined): void {
    if (ended !== undefined) for (const listener of this.#listeners) listener(ended);
    this.#store.close(open);
  }

  #untilEnded(id: string, { signal, millis }: Patience): Promise<void> {
    const { clock, signal: ending } = this.#context;
    if (millis === 0 || signal?.aborted || ending.aborted) return Promise.resolve();
    const waiting = this.#waiting.get(id) ?? new Set();
    this.#waiting.set(id, waiting);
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

/** How long somebody waits. */
interface Patience {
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

const afterPartial = ({ message }: MpcError): MpcError =>
  new MpcError('UNDECIDED', `this party has sent its partial signature, and then ${message}`, {
    hint: 'treat the message as signed until you know that it is not',
  });

function notCancelled(state: RequestState | undefined): MpcError {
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
