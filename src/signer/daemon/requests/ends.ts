/**
 * Publishes the end of each request to the console and the chat. The history gets the same
 * {@link RecordedEnd} from the audit log.
 *
 * Only the initiator knows that a request has ended without effect. If a request ends at another party, for
 * example by that party's refusal, other parties may still complete it. A listener can then await the
 * initiator's report, which this party asks for whenever the initiator connects.
 */
import type { PartyName } from '../../../core/errors.js';
import { legible } from '../../../core/untrusted.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import { endIn, type RecordedEnd } from '../../storage/audit/request-end.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_REASON } from '../control-messages.js';
import type { DurableRequests } from './durable/durable-requests.js';
import type { DurableRequest } from './durable/store.js';
import type { Participant } from './participant.js';
import { type EndState, isEnd, NO_RECORD, STATE_OF_END } from './states.js';

export interface RequestEnd extends RecordedEnd {
  readonly initiator: PartyName;
  readonly isInitiatorConnected: boolean;
  /** The state that the initiator has named. Undefined if the end is from this party's own records. */
  readonly reported: EndState | undefined;
}

export interface EndListener {
  /** The initiator of each request whose end the listener needs, even if it is not open here any more. */
  readonly awaited: ReadonlyMap<string, PartyName>;
  ended(end: RequestEnd): void;
}

interface Requests {
  readonly durable: Pick<DurableRequests, 'entry' | 'isOpen'>;
  readonly participant: Pick<Participant, 'askForEnds'>;
}

export class RequestEnds {
  readonly #listeners: EndListener[] = [];

  constructor(
    private readonly context: Pick<DaemonContext, 'self' | 'audit' | 'isUp'>,
    private readonly requests: Requests,
  ) {}

  /** Tells `listener` at once of the awaited ends that a crash has kept from it, and then of all ends. */
  follow(listener: EndListener): void {
    this.#listeners.push(listener);
    const { self, audit } = this.context;
    for (const [id, from] of [...listener.awaited]) {
      if (audit.begun(from).endOf(id) === 'done') this.#tell(listener, { id, state: 'done' });
      else if (from === self && !audit.unfinished().has(id) && !this.requests.durable.isOpen(id)) {
        // A durable request outlives a restart, so something else has ended it.
        const reason = this.requests.durable.entry(id) ? undefined : `the daemon of ${self} has restarted`;
        this.#tell(listener, { id, state: this.ofOwn(id) ?? 'failed', reason });
      }
    }
  }

  /** Returns the final state of this party's ended request `id`, or undefined if there is no record of it. */
  ofOwn(id: string): EndState | undefined {
    const begun = this.context.audit.begun(this.context.self);
    const end = begun.endOf(id);
    if (end !== undefined) return STATE_OF_END[end];
    // A durable request remembers a refusal by this party's own rules for longer than the audit log.
    return this.requests.durable.entry(id)?.state === 'rejected' ? 'rejected' : begun.failures.get(id);
  }

  awaitedFrom(peer: PartyName): string[] {
    return this.#listeners.flatMap(({ awaited }) =>
      [...awaited].flatMap(([id, from]) => (from === peer ? id : [])),
    );
  }

  /** Called with each audit record before it is written, while the log still has the request as open. */
  recording(record: AuditEvent): void {
    const end = endIn(record);
    if (end !== undefined) for (const listener of this.#listeners) this.#tell(listener, end);
    // The record `rejection` is for a request that is not open here, so its initiator may not report its end.
    if (record.event !== 'rejection' || record.from === this.context.self) return;
    if (this.#listeners.some(({ awaited }) => awaited.has(record.id)))
      this.requests.participant.askForEnds(record.from, [record.id]);
  }

  /**
   * Called when a durable request has ended in the journal. If a crash has kept the request out of the audit
   * log, and it ends before it is resumed, no audit record follows.
   */
  stored({ id, state, end }: DurableRequest): void {
    if (!isEnd(state) || this.context.audit.unfinished().has(id)) return;
    for (const listener of this.#listeners) this.#tell(listener, { id, state, reason: end?.error?.message });
  }

  reported(sender: PartyName, id: string, { state, code, reason }: ControlBody<'end'>): void {
    const why = legible(reason, MAX_REASON) || undefined;
    let end: RecordedEnd = { id, state, reason: state === 'done' ? undefined : why };
    // The initiator's word cannot take back a partial signature.
    if (state !== 'done' && this.context.audit.begun(sender).endOf(id) === 'signing')
      end = { id, state: 'undecided', reason: why };
    else if (code === NO_RECORD)
      end = { id, state: 'undecided', code, reason: `${sender} has no record of how the request ended` };
    for (const listener of this.#listeners) this.#tell(listener, end, { sender, state });
  }

  #tell(listener: EndListener, end: RecordedEnd, report?: { sender: PartyName; state: EndState }): void {
    const { audit, isUp } = this.context;
    const initiator = listener.awaited.get(end.id) ?? audit.unfinished().get(end.id)?.request.from;
    if (initiator === undefined || (report && report.sender !== initiator)) return;
    listener.ended({ ...end, initiator, isInitiatorConnected: isUp(initiator), reported: report?.state });
  }
}
