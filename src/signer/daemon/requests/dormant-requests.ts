/**
 * Tracks dormant requests. A request is dormant if it is a peer's durable request that was unfinished when
 * this daemon last exited. After the restart, only the audit log describes the request. The log lacks the
 * messages to sign, so the request cannot run.
 *
 * The request stays dormant until it expires, or until its initiator resends it or reports its result.
 */
import { MpcError, type PartyName } from '../../../core/errors.js';
import { isOperation, operationOf } from '../../party/operations/table.js';
import type { UnfinishedRequest } from '../../storage/audit/request-tracker.js';
import type { ControlBody } from '../control-messages.js';
import { callAtTime, expiryOf, lifetimeOf } from './open-request.js';
import type { ParticipantContext } from './peer-request.js';
import { reportedEnding, unneededRecord } from './peer-requests.js';
import { failureRecord } from './request-errors.js';
import type { FailedState } from './states.js';

type DormantRequestsContext = Pick<
  ParticipantContext,
  'self' | 'audit' | 'record' | 'clock' | 'settings' | 'partials'
>;

export class DormantRequests implements Disposable {
  readonly #context: DormantRequestsContext;
  /** The expiry timer of each dormant request, by request id. */
  readonly #timers = new Map<string, Disposable>();

  constructor(context: DormantRequestsContext) {
    const { self, audit, clock } = context;
    this.#context = context;
    for (const [id, { request, isDurable }] of audit.unfinished()) {
      if (!isDurable || request.from === self) continue;
      const expire = (): void =>
        this.fail(id, new MpcError('TIMEOUT', `${request.from} has not come back in time`), 'expired');
      const time = expiryOf({ ...request, made: request.made ?? 0 }, context);
      this.#timers.set(id, callAtTime(clock, time, lifetimeOf(request, context.settings), expire));
    }
  }

  find(id: string): UnfinishedRequest | undefined {
    return this.#timers.has(id) ? this.#context.audit.unfinished().get(id) : undefined;
  }

  idsOf(from: PartyName): string[] {
    return [...this.#timers.keys()].filter((id) => this.find(id)?.request.from === from);
  }

  /** Stops tracking a request, because its initiator has sent it again or because it has ended. */
  forget(id: string): void {
    this.#timers.get(id)?.[Symbol.dispose]();
    this.#timers.delete(id);
  }

  /** Ends a dormant request, because its initiator `from` has reported the request's final state. */
  end(from: PartyName, id: string, report: ControlBody<'end'>): void {
    const logged = this.find(id);
    if (logged?.request.from !== from) return;
    const { state } = report;
    const { error } = reportedEnding(from, report);
    if (logged.commitState === 'partial-released') this.fail(id, error, 'failed', report);
    else if (state !== 'done' && state !== 'undecided') this.fail(id, error, state);
    else if (logged.commitState === 'committed') this.fail(id, error, 'undecided');
    else if (!this.#mayBeUnneeded(logged, state)) this.fail(id, error, 'failed');
    else {
      this.forget(id);
      this.#context.record(unneededRecord(id, report));
    }
  }

  fail(id: string, error: MpcError, state: FailedState | 'undecided', report?: ControlBody<'end'>): void {
    const { record, partials } = this.#context;
    const logged = this.find(id);
    this.forget(id);
    if (logged !== undefined)
      record(
        logged.commitState === 'partial-released'
          ? partials.endRecord(id, report, error)
          : failureRecord(id, error, state),
      );
  }

  [Symbol.dispose](): void {
    for (const id of [...this.#timers.keys()]) this.forget(id);
  }

  /** Whether it is plausible that other parties have executed the request without this party. */
  #mayBeUnneeded({ request }: UnfinishedRequest, state: 'done' | 'undecided'): boolean {
    const { operation, quorum, receiver } = request;
    if (!isOperation(operation) || operationOf(operation).choice === undefined) return false;
    // `receiver` is set if the request lets any quorum sign. `quorum` is then only a proposal.
    return quorum === undefined
      ? state === 'done'
      : receiver !== undefined || !quorum.includes(this.#context.self);
  }
}
