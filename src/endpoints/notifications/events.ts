/**
 * Derives the events that approvers and operators should be notified of. The events have two receivers: the
 * webhook of a chat service, and the operator's script that the setting `notify` names.
 */
import type { NotificationEvent } from '../../config/notification-settings.js';
import type { Settings } from '../../config/settings.js';
import type { Payment } from '../../core/payment.js';
import { type ApprovalRequest, riskFlagsIn } from '../../daemon/approvals/approval-request.js';
import type { PublicContext } from '../../daemon/context.js';
import type { Daemon } from '../../daemon/daemon.js';
import { nameOfKey } from '../../daemon/host.js';
import { findRequest } from '../../service/open-requests.js';
import type { AuditEvent } from '../../storage/audit/record.js';
import type { Notification } from './message.js';

export interface NotificationSource {
  readonly context: PublicContext;
  readonly daemon: Daemon;
  readonly settings: Settings;
}
export type NotificationDetails = Omit<Notification, 'party' | 'time' | 'link'> & {
  readonly event: NotificationEvent;
};

const PAGES: Readonly<Record<NotificationEvent, string>> = {
  waiting: 'requests',
  rejected: 'history',
  denied: 'history',
  frozen: 'keys',
  suspended: 'people',
  'backup-failed': 'keys',
  'limit-problem': 'people',
  paid: 'payments',
  'payment-failed': 'payments',
  'payment-undecided': 'payments',
};

/** A message lists at most this many of a request's payments. */
const MAX_LISTED_PAYMENTS = 5;

export function notificationOf(
  { context, settings }: NotificationSource,
  details: NotificationDetails,
  at: number,
): Notification {
  const { self, store, policyApprovals } = context;
  const { event, id, key } = details;
  const consoles = policyApprovals.file.policy?.consoles;
  const origin = consoles?.get(self) ?? settings.console?.origin ?? consoles?.values().next().value;
  return {
    party: self,
    time: new Date(at).toISOString(),
    ...details,
    keyName: (key && nameOfKey(store, key)) ?? details.keyName,
    link: origin && `${origin}/#/${PAGES[event]}${id === undefined ? '' : `/${id}`}`,
  };
}

/**
 * Collects the details of a request from the daemon's memory and from the audit log. Either source may lack
 * the request: it may already be gone from memory, or it may not be in the audit log yet.
 */
function aboutRequest(
  { context, daemon }: NotificationSource,
  id: string,
): Omit<NotificationDetails, 'event'> {
  const open = findRequest(daemon, context.self, id);
  const { from, client, operation, key, keyName } = context.audit.unfinished().get(id)?.request ?? {};
  const { facts, total, messages = [] } = open?.valid ?? {};
  const summary = messages.length === 1 ? messages[0]!.summary : facts?.summary;
  const payments = messages.flatMap((read) =>
    read.payment ? { ...read.payment, summary: read.summary } : [],
  );
  return {
    id,
    from,
    client,
    operation,
    summary,
    total,
    payments: payments.length === 0 ? undefined : payments.slice(0, MAX_LISTED_PAYMENTS),
    morePayments: payments.slice(MAX_LISTED_PAYMENTS).length || undefined,
    grave: riskFlagsIn(messages),
    note: facts?.note,
    key,
    keyName,
  };
}

export function waitingEvent(source: NotificationSource, request: ApprovalRequest): NotificationDetails {
  const { self, policyApprovals } = source.context;
  const { id, from, client, operation, key } = request;
  const details = { event: 'waiting', ...aboutRequest(source, id), from, client, operation, key } as const;
  return policyApprovals.decides(operation)
    ? { ...details, approvers: policyApprovals.judge(request).people }
    : { ...details, approvers: [], operator: self };
}

/** Returns the event for a payment that has ended. */
export function paymentEvent(payment: Payment): NotificationDetails {
  const { state, party: from, client, note, key, keyName, reason } = payment;
  const event = state === 'paid' ? 'paid' : state === 'failed' ? 'payment-failed' : 'payment-undecided';
  return { event, payment, from, client, note, key, keyName, reason };
}

/**
 * Returns the notification event, if any, for an audit record that is about to be written. One rejection can
 * cause several audit records, so the caller must remove duplicate events.
 */
export function eventOf(source: NotificationSource, record: AuditEvent): NotificationDetails | undefined {
  const { self } = source.context;
  switch (record.event) {
    case 'freeze':
      return {
        event: 'frozen',
        key: record.key,
        approver: record.person,
        operator: record.person ? undefined : self,
      };
    case 'suspension':
      if (!record.suspended || record.lifting !== undefined) return undefined;
      return { event: 'suspended', approver: record.person, operator: record.by, reason: record.reason };
    case 'rejection': {
      const { id, from, client, operation, key, person, reason } = record;
      return { event: 'rejected', id, from, client, operation, key, approver: person, reason };
    }
    case 'approval':
      if (record.decision === 'approved') return undefined;
      return {
        event: 'rejected',
        ...aboutRequest(source, record.id),
        approver: record.person,
        reason: record.reason,
      };
    case 'decided': {
      // A rejection with `by: 'rule'` means that the request has failed a built-in check, for example because
      // this party has no share of the key. Nobody has decided to reject it, so nothing is reported.
      if (record.decision === 'approved' || record.by === 'rule') return undefined;
      const details = { ...aboutRequest(source, record.id), reason: record.reason };
      return record.by === 'user'
        ? { event: 'rejected', ...details, operator: self }
        : { event: 'denied', ...details };
    }
    case 'failed':
      if (record.state !== 'rejected') return undefined;
      return { event: 'rejected', ...aboutRequest(source, record.id), reason: record.reason };
    default:
      return undefined;
  }
}
