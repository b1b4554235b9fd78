/** What a daemon remembers of a person's decision beside its audit record. */
import type { AuditEvent } from '../../storage/audit/record.js';
import type { DaemonContext } from '../context.js';
import type { Daemon } from '../daemon.js';

/** Takes a record that the daemon has just made. */
export function rememberDecision(event: AuditEvent, context: DaemonContext, daemon: Daemon): void {
  if (event.event !== 'approval' && event.event !== 'rejection') return;
  const { id, person, decision, reason } = event;
  const own = daemon.initiator.list().find(({ request }) => request.id === id)?.request;
  const other = daemon.participant.list().find(({ request }) => request.id === id);
  const read = own ?? other?.valid;
  if (read !== undefined) context.kept.keep(read);
  const messages = event.event === 'rejection' ? event : (own ?? other?.request)?.facts;
  if (decision === 'rejected' && messages !== undefined)
    context.earlierRejections.add(messages, { id, person, time: context.clock.now().toISOString(), reason });
}
