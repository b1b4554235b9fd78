/** What a daemon remembers of a person's decision beside its audit record. */
import type { AuditEvent, AuditEventOf } from '../../storage/audit/record.js';
import type { DaemonContext } from '../context.js';
import type { Daemon } from '../daemon.js';

/** Whether the record says that an approver, or this party's operator, has rejected an open request. */
const isRejection = (event: AuditEventOf<'approval' | 'decided'>): boolean =>
  event.decision === 'rejected' && (event.event === 'approval' || event.by === 'user');

/** Takes a record that the daemon has just made. */
export function rememberDecision(event: AuditEvent, context: DaemonContext, daemon: Daemon): void {
  if ((event.event === 'approval' || event.event === 'decided') && isRejection(event)) {
    const { content } =
      daemon.initiator.find(event.id)?.request ?? daemon.participant.find(event.id)?.valid ?? {};
    if (content?.operation === 'approvals') daemon.exchange.proposalRejected(content.text);
  }
  if (event.event !== 'approval' && event.event !== 'rejection') return;
  const { id, person, decision, reason } = event;
  const read = daemon.initiator.find(id)?.request ?? daemon.participant.find(id)?.valid;
  if (read !== undefined) context.kept.keep(read);
  // After a restart only the log may have the request.
  const messages = event.event === 'rejection' ? event : context.audit.unfinished().get(id)?.request;
  if (decision === 'rejected' && messages !== undefined)
    context.earlierRejections.add(messages, { id, person, time: context.clock.now().toISOString(), reason });
}
