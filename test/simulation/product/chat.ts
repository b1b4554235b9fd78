/**
 * The chat of one party. The product's own code decides what is posted about each request, and every message
 * arrives at once. The memory of reported requests survives restarts, but is not in the simulated journal,
 * whose writes would change the random timing of every history.
 */

import type { NotificationDetails } from '#src/apps/endpoints/notifications/events.js';
import { Reminders, type ReminderTimes } from '#src/apps/endpoints/notifications/reminders.js';
import {
  type ReportedRequest,
  ReportedRequests,
} from '#src/apps/endpoints/notifications/reported-requests.js';
import { asMpcError } from '#src/core/errors.js';
import type { Settings } from '#src/signer/config/settings.js';
import type { ApprovalRequest } from '#src/signer/daemon/approvals/approval-request.js';
import type { AuditEvent } from '#src/signer/storage/audit/record.js';
import type { Life } from '../machine.js';
import type { Cluster } from './cluster.js';

/** Few requests of a history wait for a day, so reminders come sooner than in the product. */
const TIMES: ReminderTimes = { distance: 20_000, quiet: 1_000, catchUp: 2_000, gap: 500 };

export class Chat {
  readonly #party: string;
  readonly #cluster: Cluster;
  readonly #stored = new Map<string, ReportedRequest>();
  readonly #marks = new Set<string>();
  /** The reminders so far, as `ID KIND`, and the requests whose end was posted. */
  readonly #reminded = new Set<string>();
  readonly #ended = new Set<string>();
  #reminders: Reminders | undefined;
  #life: Life | undefined;
  #requests: ReportedRequests | undefined;

  constructor(party: string, cluster: Cluster) {
    this.#party = party;
    this.#cluster = cluster;
  }

  started(life: Life): void {
    const { context, daemon } = life;
    const stored = this.#stored;
    this.#life = life;
    const source = { context, daemon, settings: context.settings as Settings };
    this.#reminders = new Reminders(
      source,
      {
        marks: { has: (mark) => this.#marks.has(mark), put: (mark) => void this.#marks.add(mark) },
        post: ({ request, details, done }) => {
          this.#checkReminder(request.id, details, life);
          done();
        },
        guard: (act) => this.#guard(act, life),
      },
      TIMES,
    );
    this.#requests = new ReportedRequests(source, {
      table: {
        getIfIntact: (id) => stored.get(id),
        put: (id, entry) => void stored.set(id, entry),
        delete: (id) => void stored.delete(id),
        keys: () => [...stored.keys()],
      },
      announce: (details) => this.#post(details),
      hasReceiver: () => true,
      guard: (act) => this.#guard(act, life),
    });
  }

  waits(request: ApprovalRequest, signal: AbortSignal): void {
    this.#guard(() => {
      this.#ended.delete(request.id);
      this.#reminders!.waits(request, { signal }, !this.#stored.has(request.id));
      this.#requests!.waits(request, true);
      this.#post({ event: 'waiting', id: request.id });
    });
  }

  recording(record: AuditEvent): void {
    this.#guard(() => this.#requests!.recording(record));
  }

  /** A real daemon aborts its signal at a fatal error. A simulated one is killed only after due timers. */
  exited(): void {
    this.#life = undefined;
  }

  lost(): void {
    for (const memory of [this.#stored, this.#marks, this.#reminded, this.#ended]) memory.clear();
  }

  #checkReminder(id: string, details: () => NotificationDetails, { context }: Life): void {
    this.#cluster.world.log(this.#party, `reminds of ${id.slice(0, 8)}`);
    if (this.#ended.has(id) || !context.audit.unfinished().has(id))
      throw new Error(`a reminder of the request ${id.slice(0, 8)}, which has ended`);
    const { reminder } = details();
    if (this.#reminded.has(`${id} ${reminder}`)) throw new Error(`a second reminder of ${id.slice(0, 8)}`);
    this.#reminded.add(`${id} ${reminder}`);
  }

  #post({ id, event, state, approver }: NotificationDetails): void {
    const says = state ?? (approver === undefined ? 'open' : 'rejected');
    if (says !== 'open') this.#ended.add(id!);
    this.#cluster.note({ type: 'posted', party: this.#party, id: id!, event, says });
  }

  #guard(act: () => void, life = this.#life): void {
    try {
      if (life === this.#life && life?.end.signal.aborted === false) act();
    } catch (cause) {
      const { code, message } = asMpcError(cause);
      if (code !== 'FILE')
        this.#cluster.note({ type: 'broke', party: this.#party, reason: `cannot notify: ${message}` });
    }
  }
}

/** Notes which requests are still open at the end of a run, and lets the ends of the others arrive. */
export async function closeChats(cluster: Cluster): Promise<void> {
  for (const { name: party, running } of cluster.sites)
    if (running)
      cluster.note({ type: 'last-open', party, ids: [...running.context.audit.unfinished().keys()] });
  await cluster.world.sleep(30_000);
}
