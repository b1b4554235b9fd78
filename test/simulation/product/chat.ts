/**
 * The chat of one party. The product's own code decides what is posted about each request, and every message
 * arrives at once. The memory of reported requests survives restarts, but is not in the simulated journal,
 * whose writes would change the random timing of every history.
 */
import type { Settings } from '#src/config/settings.js';
import { asMpcError } from '#src/core/errors.js';
import type { ApprovalRequest } from '#src/daemon/approvals/approval-request.js';
import type { NotificationDetails } from '#src/endpoints/notifications/events.js';
import { type ReportedRequest, ReportedRequests } from '#src/endpoints/notifications/reported-requests.js';
import type { AuditEvent } from '#src/storage/audit/record.js';
import type { Life } from '../machine.js';
import type { Cluster } from './cluster.js';

export class Chat {
  readonly #party: string;
  readonly #cluster: Cluster;
  readonly #stored = new Map<string, ReportedRequest>();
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
    this.#requests = new ReportedRequests(
      { context, daemon, settings: context.settings as Settings },
      {
        table: {
          getIfIntact: (id) => stored.get(id),
          put: (id, entry) => void stored.set(id, entry),
          delete: (id) => void stored.delete(id),
          keys: () => [...stored.keys()],
        },
        announce: (details) => this.#post(details),
        hasReceiver: () => true,
        guard: (act) => this.#guard(act, life),
      },
    );
  }

  waits(request: ApprovalRequest): void {
    this.#guard(() => {
      this.#requests!.waits(request, true);
      this.#post({ event: 'waiting', id: request.id });
    });
  }

  recording(record: AuditEvent): void {
    this.#guard(() => this.#requests!.recording(record));
  }

  lost(): void {
    this.#stored.clear();
  }

  #post({ id, event, state, approver }: NotificationDetails): void {
    const says = state ?? (approver === undefined ? 'open' : 'rejected');
    this.#cluster.note({ type: 'posted', party: this.#party, id: id!, event, says });
  }

  #guard(act: () => void, life = this.#life): void {
    try {
      if (life?.end.signal.aborted === false) act();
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
