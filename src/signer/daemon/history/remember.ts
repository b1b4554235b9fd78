/**
 * When a human decides on a request, the daemon writes an audit record. This file stores two more things: the
 * messages of the request, and whether they were rejected. It also notes the payment ids of each request.
 */
import type { AuditEvent, AuditEventOf } from '../../storage/audit/record.js';
import type { DaemonContext } from '../context.js';
import type { Daemon } from '../daemon.js';
import { paymentsOf } from './earlier-requests.js';

/** Whether the record says that an approver, or this party's operator, has rejected an unfinished request. */
const isRejection = (event: AuditEventOf<'approval' | 'decided'>): boolean =>
  event.decision === 'rejected' && (event.event === 'approval' || event.by === 'user');

/** Called before each audit record is written, while the log still has the request as open. */
export function forgetRejections(
  event: AuditEvent,
  { audit, rowStates, earlierRejections }: DaemonContext,
): void {
  if (event.event !== 'done') return;
  const { request, approvals = [] } = audit.unfinished().get(event.id) ?? {};
  if (!request?.paymentRequest || approvals.length === 0) return;
  if (approvals.some(({ decision }) => decision === 'rejected')) return;
  const states = rowStates.of(event.id, paymentsOf(request));
  earlierRejections.forget(request, (at) => states[at]?.is === 'signed');
}

/** Called with each audit record that the daemon has just written. */
export function rememberDecision(event: AuditEvent, context: DaemonContext, daemon: Daemon): void {
  if (event.event === 'requested') {
    context.earlierRequests.add(event.id, event);
    context.rowStates.add(event);
    if (event.paymentRequest)
      for (const earlier of context.earlierRequests.of(event.id, event).shared.keys())
        context.rowStates.noteReplaced(earlier, event.from);
  }
  if ((event.event === 'approval' || event.event === 'decided') && isRejection(event)) {
    const { content } =
      daemon.initiator.find(event.id)?.request ?? daemon.participant.find(event.id)?.valid ?? {};
    if (content?.operation === 'approvals') daemon.exchange.proposalRejected(content.text);
  }
  if (event.event !== 'approval' && event.event !== 'rejection') return;
  const { id, person, decision, reason } = event;
  const read = daemon.initiator.find(id)?.request ?? daemon.participant.find(id)?.valid;
  if (read !== undefined) context.kept.keep(read);
  // Take the hashes of the rejected messages from `event` or from the audit log. The request in memory
  // (`read`) may be gone after a restart.
  const messages = event.event === 'rejection' ? event : context.audit.unfinished().get(id)?.request;
  if (decision === 'rejected' && messages !== undefined)
    context.earlierRejections.add(messages, { id, person, time: context.clock.now().toISOString(), reason });
}
