/**
 * Remembers the outcome of peers' requests that have ended early at this party, for example by its own
 * refusal. The audit log and the history then stop at that refusal, although other parties may still complete
 * the request. The initiator reports the outcome later, and the console shows it beside the refusal.
 */
import { z } from 'zod';
import type { PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import type { PublicContext } from '../../daemon/context.js';
import type { ControlBody } from '../../daemon/control-messages.js';
import type { Daemon } from '../../daemon/daemon.js';
import type { EndListener } from '../../daemon/requests/participant.js';
import { END_STATES, type EndState, NO_RECORD } from '../../daemon/requests/states.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import { endIn } from '../../storage/audit/request-end.js';

const MAX_REMEMBERED = 10_000;

/** `state` is missing until the initiator `from` has reported it. */
export const reportedEndSchema = z.strictObject({ from: z.string(), state: z.enum(END_STATES).optional() });

const tableOf = memoized((context: PublicContext) =>
  context.journal.table('reported ends', reportedEndSchema),
);

/** Returns the final state that the initiator has reported for a request that had already ended here. */
export const reportedEndOf = (context: PublicContext, id: string): EndState | undefined =>
  tableOf(context).getIfIntact(id)?.state;

export class ReportedEnds implements EndListener {
  readonly #context: PublicContext;
  /** The remembered requests, oldest first. Each has its initiator for as long as the report is missing. */
  readonly #awaited = new Map<string, PartyName | undefined>();

  constructor({ context, daemon }: { readonly context: PublicContext; readonly daemon: Daemon }) {
    this.#context = context;
    const table = tableOf(context);
    for (const id of table.keys()) {
      const entry = table.getIfIntact(id);
      this.#awaited.set(id, entry?.state === undefined ? entry?.from : undefined);
    }
    daemon.participant.endListeners.add(this);
  }

  /** Called with each audit record, before it is written. */
  recording(record: AuditEvent): void {
    const end = endIn(record);
    if (end === undefined || end.isInterrupted || end.state === 'done' || end.state === 'undecided') return;
    // A party records `PEER_ABORTED` when the initiator reports the end, so no further report will come.
    if (end.code === 'PEER_ABORTED') return;
    const { self, audit } = this.#context;
    const from = audit.unfinished().get(end.id)?.request.from;
    if (from === undefined || from === self) return;
    const table = tableOf(this.#context);
    table.put(end.id, { from });
    if (this.#awaited.set(end.id, from).size <= MAX_REMEMBERED) return;
    const [oldest] = this.#awaited.keys();
    this.#awaited.delete(oldest!);
    table.delete(oldest!);
  }

  awaited(peer: PartyName): string[] {
    return [...this.#awaited].flatMap(([id, from]) => (from === peer ? id : []));
  }

  reported(from: PartyName, id: string, { state, code }: ControlBody<'end'>): void {
    if (this.#awaited.get(id) !== from) return;
    this.#awaited.set(id, undefined);
    tableOf(this.#context).put(id, { from, state: code === NO_RECORD ? 'undecided' : state });
  }
}
