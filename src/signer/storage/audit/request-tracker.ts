/**
 * Tracks the state of each request through one file of an audit log, and checks the order of the request's
 * records. The writer and the verifier of the log both apply these rules:
 *
 * - A request is *open* from its first record until it ends.
 * - An ended request may start again, unless its signing has begun or its end is final (see `finalEndOf`).
 * - The initiator may propose several quorums in turn. This party decides once on each proposal.
 * - The signing of a request begins at most once, with presignatures that no other request has used.
 */

import type { PartyName } from '../../../core/errors.js';
import { BegunRequests, type FinalEnd } from './begun-requests.js';
import type { CommitState } from './commit-state.js';
import { predatesIds } from './old-formats.js';
import { type AuditEvent, type AuditEventOf, FORMAT_VERSION } from './record.js';

/**
 * The fields of a request that must be equal in all records that contain them, with their labels for error
 * messages.
 */
const COMPARED_FIELDS = {
  from: 'asked for by',
  operation: 'operation',
  key: 'key',
  epoch: 'epoch',
  quorum: 'quorum',
  receivers: 'receivers',
  items: 'messages',
  digests: 'digests',
  messageHash: 'message hash',
  presignatures: 'presignatures',
  presignature: 'presignature',
  signatures: 'signatures',
  signature: 'signature',
} as const;
type ComparedField = keyof typeof COMPARED_FIELDS;
const NAMES = Object.keys(COMPARED_FIELDS) as ComparedField[];

export type ComparedFields = Partial<Record<ComparedField, string>>;

export function comparedFieldsOf(event: AuditEvent): ComparedFields {
  // Skip these events, because their `signature` is an approver's, not the result of the request.
  if (event.event === 'approval' || event.event === 'rejection') return {};
  const fields = event as Partial<Record<ComparedField, unknown>>;
  const facts: ComparedFields = {};
  for (const name of NAMES) if (fields[name] !== undefined) facts[name] = String(fields[name]);
  return facts;
}

/** Describes the first field that differs. A field that only one side has does not count as different. */
export function difference(fields: ComparedFields, before: ComparedFields): string | undefined {
  const name = NAMES.find(
    (each) => fields[each] !== undefined && before[each] !== undefined && fields[each] !== before[each],
  );
  return name === undefined ? undefined : `${COMPARED_FIELDS[name]} ${fields[name]}, and not ${before[name]}`;
}

/**
 * The presignatures in a `signing` record. The oldest logs have the field `presignature` instead of a list.
 */
export const presignaturesOf = ({
  presignatures,
  presignature,
}: AuditEventOf<'signing'>): readonly string[] =>
  presignatures ?? (presignature === undefined ? [] : [presignature]);

export interface UnfinishedRequest {
  /** The request. Its `quorum` and `receivers` are those of the latest proposal. */
  readonly request: AuditEventOf<'requested' | 'carried'>;
  readonly isApproved: boolean;
  /** Who approved the request at this party, such as the operator or the approval policy. */
  readonly by?: AuditEventOf<'decided'>['by'] | undefined;
  /** The rule of the approval policy that allowed the request. */
  readonly rule?: string | undefined;
  readonly rules?: string[] | undefined;
  /** The fields that this party decoded from the messages, if the log records them. */
  readonly read?: AuditEventOf<'facts'> | undefined;
  /** Whether the request is durable, and so survives restarts of the daemons. */
  readonly isDurable: boolean;
  /** The approvals and rejections by approvers. */
  readonly approvals: readonly AuditEventOf<'approval'>[];
  readonly commitState: CommitState;
}

interface TrackedRequest extends UnfinishedRequest {
  request: UnfinishedRequest['request'];
  isApproved: boolean;
  by?: UnfinishedRequest['by'];
  rule?: string | undefined;
  rules?: string[] | undefined;
  read?: UnfinishedRequest['read'];
  isDurable: boolean;
  commitState: CommitState;
  readonly facts: ComparedFields;
  readonly approvals: AuditEventOf<'approval'>[];
}

/** The operation that creates signatures. It is the only one whose records have additional rules. */
const SIGN = 'sign';

/** Events that may come in any state of an open request. */
const AT_ANY_TIME: ReadonlySet<AuditEvent['event']> = new Set(['failed', 'approval', 'lasting', 'facts']);

/** Maps events that belong to a single operation to that operation. */
const OPERATIONS: Readonly<Partial<Record<AuditEvent['event'], string>>> = {
  signing: SIGN,
  signed: SIGN,

  refreshed: 'refresh',
  generated: 'keygen',
};

export class RequestTracker {
  readonly #unfinished = new Map<string, TrackedRequest>();
  /**
   * The requests that must never start again, with one set for each initiator. A full set drops its oldest
   * ids, and then refuses all requests that are as old as those. If the set were shared, one initiator could
   * fill it and so get the requests of other initiators refused.
   */
  readonly #begun = new Map<PartyName, BegunRequests>();
  readonly #presignatures = new Set<string>();
  #approvalPolicy: AuditEventOf<'approval-policy'> | undefined;
  #settings: AuditEventOf<'settings'> | undefined;
  /** The records of {@link failedChecks}, by the id of their pairwise setup. */
  readonly #voidSetups = new Map<string, AuditEventOf<'setup-void'>>();
  #isRunning = false;
  #signatures = 0;
  #undecided = 0;

  /**
   * The number of requests that have ended with a signature, even if only other parties received the
   * signature.
   */
  get signatures(): number {
    return this.#signatures;
  }

  /**
   * The number of signing requests that ended with an unknown outcome: another party may have a signature
   * that is not in this log.
   */
  get undecided(): number {
    return this.#undecided;
  }

  /** Returns the requests of the initiator `from` that must not start again. */
  begun(from: PartyName): BegunRequests {
    const begun = this.#begun.get(from) ?? new BegunRequests();
    this.#begun.set(from, begun);
    return begun;
  }

  /** Hash of the last approval policy that was in force. */
  get approvalPolicy(): string | undefined {
    return this.#approvalPolicy?.policy;
  }

  /** The approval mode of the last daemon. Undefined if it has recorded none. */
  get approvalMode(): string | undefined {
    return this.#settings?.approval;
  }

  get policyText(): string | undefined {
    return this.#approvalPolicy?.text;
  }

  /** The id of the request that introduced the last approval policy, if there was one. */
  get policyRequest(): string | undefined {
    return this.#approvalPolicy?.request;
  }

  /**
   * Whether this pairwise setup must never be used again, because a peer failed a security check of the
   * setup. True until its key is reshared or erased.
   */
  isVoid(setup: string): boolean {
    return this.#voidSetups.has(setup);
  }

  /** The records of peers' failed checks, for the keys that were neither reshared nor erased since. */
  failedChecks(): readonly AuditEventOf<'setup-void'>[] {
    return [...this.#voidSetups.values()];
  }

  /** The requests that have not ended, by id, oldest first. */
  get unfinished(): ReadonlyMap<string, UnfinishedRequest> {
    return this.#unfinished;
  }

  /**
   * Returns the records that start the next file of the log. They repeat all state that is still needed, so a
   * new tracker does not have to read the earlier files.
   */
  continued(party: PartyName): AuditEvent[] {
    const carried = [...this.#unfinished.values()].flatMap(
      ({ request, isApproved, commitState, by, rule, rules, read, isDurable, approvals }): AuditEvent[] => [
        {
          ...request,
          event: 'carried',
          approved: isApproved,
          signing: commitState === 'partial-released',
          by,
          rule,
          rules,
          lasts: isDurable || undefined,
          committed: commitState === 'committed' || undefined,
        },
        ...(read === undefined ? [] : [read]),
        ...approvals,
      ],
    );
    const begun = [...this.#begun].flatMap(([from, each]) =>
      each.lists().map((requests, at): AuditEvent => {
        const record = { event: 'begun', from, forgotten: each.forgotten, requests } as const;
        if (at > 0 || each.rejections.size === 0) return record;
        return { ...record, rejections: Array.from(each.rejections, ([id, signed]) => ({ id, ...signed })) };
      }),
    );
    const policy = this.#approvalPolicy === undefined ? [] : [this.#approvalPolicy];
    return [
      { event: 'continued', party, format: FORMAT_VERSION },
      ...policy,
      ...(this.#settings === undefined ? [] : [this.#settings]),
      ...this.#voidSetups.values(),
      ...carried,
      ...begun,
    ];
  }

  /**
   * Returns the reason why `event` must not be written next, if there is one. This is stricter than
   * {@link problemOf}: it also refuses a `signing` record after an approver's rejection. Logs of early
   * versions may contain that sequence, so {@link problemOf} must accept it.
   */
  problemOfWriting(event: AuditEvent): string | undefined {
    const decisions = event.event === 'signing' ? this.#unfinished.get(event.id)?.approvals : undefined;
    return decisions?.some(({ decision }) => decision === 'rejected')
      ? 'is signing after a rejection'
      : this.problemOf(event);
  }

  /** Returns the reason why `event` is invalid as the next record, or undefined if it is valid. */
  problemOf(event: AuditEvent): string | undefined {
    if (['opened', 'repaired', 'continued'].includes(event.event)) return undefined;
    if (!this.#isRunning) return `is ${event.event}, while no daemon runs`;
    if (!('id' in event)) return undefined;
    const { id } = event;
    const open = this.#unfinished.get(id);
    if (event.event === 'requested' || event.event === 'carried')
      return open !== undefined || this.begun(event.from).has(id)
        ? `asks for ${id} a second time`
        : undefined;
    if (event.event === 'rejection') return open && `is rejection, and ${id} is open`;
    if (open === undefined) return `is ${event.event}, and ${id} has ended, or nobody has asked for it`;
    const differs = difference(comparedFieldsOf(event), fixedFieldsFor(event, open));
    return differs === undefined ? this.#problemWithin(event, open) : `says of ${id}: ${differs}`;
  }

  #problemWithin(event: AuditEvent & { id: string }, open: TrackedRequest): string | undefined {
    const { id } = event;
    const { operation } = open.request;
    if (AT_ANY_TIME.has(event.event)) return undefined;
    // A payment request is done if other requests have signed any of its rows, however it has ended.
    if (open.request.paymentRequest !== undefined && (event.event === 'done' || event.event === 'signing'))
      return event.event === 'signing' || event.signatures ? `signs the payment request ${id}` : undefined;
    if (event.event === 'proposed' || ('unneeded' in event && event.unneeded))
      return open.commitState === 'partial-released' || 'signatures' in event
        ? `is ${event.event}, and this party takes part in the signing of ${id}`
        : undefined;
    if (event.event === 'decided') return open.isApproved ? `decides on ${id} a second time` : undefined;
    if ((OPERATIONS[event.event] ?? operation) !== operation)
      return `is ${event.event}, and ${id} asks for ${operation}`;
    // A durable request may have an unknown outcome (`undecided`) even without a `signing` record. That
    // record is lost if the initiator signs and is then restored from an older copy of its state folder.
    if (event.event === 'undecided' && (open.isDurable || open.commitState !== 'uncommitted'))
      return undefined;
    if (event.event === 'committed' && operation === SIGN) return `is committed, and ${id} asks for ${SIGN}`;
    if (
      event.event === 'done' &&
      open.commitState !== 'uncommitted' &&
      operation !== SIGN &&
      event.signatures === undefined
    )
      return undefined;
    if (!open.isApproved) return `is ${event.event}, and ${id} is not approved`;
    if (event.event === 'signing') return this.#problemOfSigning(event, open);
    if (operation === SIGN)
      return open.commitState === 'partial-released'
        ? undefined
        : `is ${event.event}, and the signing of ${id} has not begun`;
    return 'signatures' in event && event.signatures !== undefined
      ? `has a signature, and ${id} asks for ${operation}`
      : undefined;
  }

  #problemOfSigning(event: AuditEventOf<'signing'>, { commitState }: TrackedRequest): string | undefined {
    if (commitState === 'partial-released') return `begins the signing of ${event.id} a second time`;
    const used = presignaturesOf(event);
    const again = used.find((name, at) => this.#presignatures.has(name) || used.indexOf(name) !== at);
    return again === undefined ? undefined : `uses the presignature ${again} a second time`;
  }

  /**
   * Updates the state with `event`, even if the event is invalid. An invalid event may still show that a
   * request or a presignature was used, and then it must count as used.
   */
  take(event: AuditEvent): void {
    if (event.event === 'opened' || event.event === 'continued') this.#isRunning = true;
    if (event.event === 'closed') this.#isRunning = false;
    if (event.event === 'opened' || event.event === 'settings') this.#settings = settingsOf(event);
    if (event.event === 'begun') {
      this.begun(event.from).addList(event.requests, event.forgotten);
      for (const rejection of event.rejections ?? []) this.begun(event.from).addRejection(rejection);
    }
    if (event.event === 'approval-policy') this.#approvalPolicy = event;
    if (event.event === 'command-signed') this.#signatures += 1;
    if (event.event === 'setup-void') this.#voidSetups.set(event.setup, event);
    // A refresh has no `holders` record, and must not count: it may run on a schedule, or at the request of
    // the cheating peer without anybody's approval.
    if (event.event === 'holders' || event.event === 'erased')
      for (const { key, setup } of this.failedChecks()) if (key === event.key) this.#voidSetups.delete(setup);
    if (!('id' in event)) return;
    if (event.event === 'signing') for (const name of presignaturesOf(event)) this.#presignatures.add(name);
    const open = this.#unfinished.get(event.id);
    const isSigning = open?.request.operation === SIGN && open.request.paymentRequest === undefined;
    if (event.event === 'undecided' && !event.unneeded && isSigning) this.#undecided += 1;
    if (event.event === 'requested' || event.event === 'carried') this.#open(event);
    else if (event.event === 'rejection') this.#markRejected(event, event);
    else if (open !== undefined) this.#takeWithin(event, open);
  }

  #takeWithin(event: AuditEvent & { id: string }, open: TrackedRequest): void {
    if (event.event === 'approval') {
      open.approvals.push(event);
      if (event.decision === 'rejected') this.#markRejected(open.request, event);
    } else if (event.event === 'lasting') open.isDurable = true;
    else if (event.event === 'facts') open.read = event;
    else if (event.event === 'committed') takeGate(event, open);
    else if (event.event === 'proposed') {
      takeQuorum(event, open);
      open.isApproved = false;
      open.by = undefined;
      open.rule = undefined;
      open.rules = undefined;
    } else if (event.event === 'signing') {
      this.#forbidRestart(open.request, 'signing');
      takeQuorum(event, open);
      takeGate(event, open);
      Object.assign(open.facts, comparedFieldsOf(event));
    } else if (event.event === 'decided' && event.decision === 'approved') {
      open.isApproved = true;
      open.by = event.by;
      open.rule = event.rule;
      open.rules = event.rules;
    } else {
      if (['done', 'signed'].includes(event.event) && open.commitState === 'partial-released')
        this.#signatures += 1;
      const end = predatesIds(open.request) ? undefined : finalEndOf(event);
      if (end !== undefined) this.#forbidRestart(open.request, end);
      else if (event.event === 'failed' || event.event === 'decided')
        this.begun(open.request.from).addFailure(event.id, event.event === 'failed' ? 'failed' : 'rejected');
      const { from, operation } = open.request;
      const isRefused = event.event === 'decided' || (event.event === 'failed' && event.state === 'rejected');
      if (isRefused && operation !== 'sign')
        this.begun(from).addRefusal(event.id, { operation, reason: event.reason });
      this.#unfinished.delete(event.id);
    }
  }

  /**
   * Makes an approver's rejection final. Otherwise a peer could send the request again, with only the
   * approvals of the other approvers.
   */
  #markRejected(request: RequestReference, rejection: AuditEventOf<'approval' | 'rejection'>): void {
    this.#forbidRestart(request, 'rejected');
    this.begun(request.from).addRejection(rejection);
  }

  #forbidRestart({ from, id, made }: RequestReference, end: FinalEnd): void {
    this.begun(from).add(id, made, end);
  }

  /**
   * Opens a request. A request that has ended may be opened again under the same id, unless it must never
   * start again (see {@link begun}).
   */
  #open(request: UnfinishedRequest['request']): void {
    if (this.#unfinished.has(request.id) || this.begun(request.from).has(request.id)) return;
    const carried = request.event === 'carried' ? request : undefined;
    this.#unfinished.set(request.id, {
      request,
      facts: comparedFieldsOf(request),
      isApproved: carried?.approved ?? false,
      by: carried?.by,
      rule: carried?.rule,
      rules: carried?.rules,
      isDurable: carried?.lasts ?? false,
      commitState: carried?.signing ? 'partial-released' : carried?.committed ? 'committed' : 'uncommitted',
      approvals: [],
    });
  }
}

const settingsOf = ({
  approval,
  facts = false,
}: AuditEventOf<'opened' | 'settings'>): AuditEventOf<'settings'> | undefined =>
  approval && { event: 'settings', approval, facts };

type RequestReference = Pick<UnfinishedRequest['request'], 'from' | 'id' | 'made'>;

/**
 * Returns the fields of the request that `event` must not contradict.
 *
 * Normally these include the quorum. But a request with the field `receiver` has no fixed quorum. Two events
 * may then name a new quorum:
 *
 * - `proposed`, always.
 * - `signing`, if the approval policy or the requester (`asker`) approved the request. Any other approval,
 *   such as the operator's, is valid for one quorum only.
 */
function fixedFieldsFor({ event }: AuditEvent, { request, facts, by }: TrackedRequest): ComparedFields {
  if (request.receiver === undefined) return facts;
  const mayChangeQuorum =
    event === 'proposed' || (event === 'signing' && (by === 'policy' || by === 'asker'));
  if (!mayChangeQuorum) return facts;
  const { quorum: _, receivers: _all, ...others } = facts;
  return request.receiver === 'all' ? others : { ...others, receivers: request.receiver };
}

function takeGate({ event, rule, rules }: AuditEventOf<'signing' | 'committed'>, open: TrackedRequest): void {
  if (event === 'signing') open.commitState = 'partial-released';
  else if (open.commitState === 'uncommitted') open.commitState = 'committed';
  if (rule === undefined) return;
  open.rule = rule;
  open.rules = rules;
}

function takeQuorum({ quorum, receivers }: AuditEventOf<'proposed' | 'signing'>, open: TrackedRequest): void {
  if (open.request.receiver === undefined || quorum === undefined || receivers === undefined) return;
  open.request = { ...open.request, quorum, receivers };
  Object.assign(open.facts, { quorum: String(quorum), receivers: String(receivers) });
}

/**
 * Returns the final state that the last record of a request implies. Returns undefined if the request may be
 * sent again.
 */
function finalEndOf(event: AuditEvent): FinalEnd | undefined {
  switch (event.event) {
    case 'done':
      return 'done';
    case 'undecided':
      return 'signing';
    case 'failed':
      return event.state;
    case 'decided':
      return event.by === 'user' ? 'refused' : undefined;
    default:
      return undefined;
  }
}
