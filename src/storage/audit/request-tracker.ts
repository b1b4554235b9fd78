/**
 * The state of each request, as one file of a log tells it. A request is made once, decided once, and ends once. Its signing
 * begins at most once, with a presignature that no other request has used. The same rules hold for writing and verifying.
 */
import type { PartyName } from '../../core/errors.js';
import { BegunRequests } from './begun-requests.js';
import { type AuditEvent, type AuditEventOf, FORMAT_VERSION } from './record.js';

/** Facts of a request that must be the same wherever they are told, with their names for people. */
const FACTS = {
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
type Fact = keyof typeof FACTS;
const NAMES = Object.keys(FACTS) as Fact[];

export type Facts = Partial<Record<Fact, string>>;

/** What an event tells of its request. */
export function factsOf(event: AuditEvent): Facts {
  // The signature in it is that of a person.
  if (event.event === 'approval') return {};
  const told = event as Partial<Record<Fact, unknown>>;
  const facts: Facts = {};
  for (const name of NAMES) if (told[name] !== undefined) facts[name] = String(told[name]);
  return facts;
}

/** The first fact that differs, in words. Facts that only one side tells do not differ. */
export function difference(told: Facts, before: Facts): string | undefined {
  const name = NAMES.find(
    (each) => told[each] !== undefined && before[each] !== undefined && told[each] !== before[each],
  );
  return name === undefined ? undefined : `${FACTS[name]} ${told[name]}, and not ${before[name]}`;
}

/** The presignatures that a signing uses, in any format. */
export const presignaturesOf = ({
  presignatures,
  presignature,
}: AuditEventOf<'signing'>): readonly string[] =>
  presignatures ?? (presignature === undefined ? [] : [presignature]);

/** A request that has not ended. */
export interface UnfinishedRequest {
  readonly request: AuditEventOf<'requested' | 'carried'>;
  readonly isApproved: boolean;
  /** Whether this party may have sent its share of the signature. */
  readonly hasBegun: boolean;
}

interface Open extends UnfinishedRequest {
  isApproved: boolean;
  hasBegun: boolean;
  readonly facts: Facts;
  readonly approvals: AuditEventOf<'approval'>[];
}

/** The operation that makes signatures: the only one with rules of its own. */
const SIGN = 'sign';

/** Events of one operation only. */
const OPERATIONS: Readonly<Partial<Record<AuditEvent['event'], string>>> = {
  signing: SIGN,
  signed: SIGN,
  undecided: SIGN,
  refreshed: 'refresh',
  generated: 'keygen',
};

export class RequestTracker {
  readonly #unfinished = new Map<string, Open>();
  /** By initiator, so that none can make this party forget requests of others, or refuse them. */
  readonly #begun = new Map<PartyName, BegunRequests>();
  readonly #presignatures = new Set<string>();
  #approvalPolicy: AuditEventOf<'approval-policy'> | undefined;
  /** Void set-ups that could not be erased, by identifier. */
  readonly #void = new Map<string, AuditEventOf<'setup-void'>>();
  #isRunning = false;
  #signatures = 0;
  #undecided = 0;

  /** How many requests have ended with a signature, here or at other receivers. */
  get signatures(): number {
    return this.#signatures;
  }

  /** How many have ended while another party may have a signature that this log does not know. */
  get undecided(): number {
    return this.#undecided;
  }

  /** Requests of `from` for which this party may have sent its share of the signature, or which a person has rejected. */
  begun(from: PartyName): BegunRequests {
    const begun = this.#begun.get(from) ?? new BegunRequests();
    this.#begun.set(from, begun);
    return begun;
  }

  /** Hash of the last approval policy that was in force. */
  get approvalPolicy(): string | undefined {
    return this.#approvalPolicy?.policy;
  }

  /** Whether a failed check has voided this set-up, and it may still be on the disk. */
  isVoid(setup: string): boolean {
    return this.#void.has(setup);
  }

  /** By id, the oldest first. */
  get unfinished(): ReadonlyMap<string, UnfinishedRequest> {
    return this.#unfinished;
  }

  /** The records with which the next file of the log begins. A tracker that takes them knows all that is needed of this one. */
  continued(party: PartyName): AuditEvent[] {
    const carried = [...this.#unfinished.values()].flatMap(
      ({ request, isApproved, hasBegun, approvals }): AuditEvent[] => [
        { ...request, event: 'carried', approved: isApproved, signing: hasBegun },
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
      ...this.#void.values(),
      ...carried,
      ...begun,
    ];
  }

  /** Why `event` must not come now, in words. */
  faultOf(event: AuditEvent): string | undefined {
    if (['opened', 'repaired', 'continued'].includes(event.event)) return undefined;
    if (!this.#isRunning) return `is ${event.event}, while no daemon runs`;
    if (!('id' in event)) return undefined;
    const { id } = event;
    const open = this.#unfinished.get(id);
    if (event.event === 'requested' || event.event === 'carried')
      return open !== undefined || this.begun(event.from).has(id)
        ? `asks for ${id} a second time`
        : undefined;
    if (open === undefined) return `is ${event.event}, and ${id} has ended, or nobody has asked for it`;
    const differs = difference(factsOf(event), open.facts);
    return differs === undefined ? this.#faultWithin(event, open) : `says of ${id}: ${differs}`;
  }

  #faultWithin(event: AuditEvent & { id: string }, open: Open): string | undefined {
    const { id } = event;
    const { operation } = open.request;
    if (event.event === 'failed' || event.event === 'approval') return undefined;
    if (event.event === 'decided') return open.isApproved ? `decides on ${id} a second time` : undefined;
    if ((OPERATIONS[event.event] ?? operation) !== operation)
      return `is ${event.event}, and ${id} asks for ${operation}`;
    if (!open.isApproved) return `is ${event.event}, and ${id} is not approved`;
    if (event.event === 'signing') return this.#faultOfSigning(event, open);
    if (operation === SIGN)
      return open.hasBegun ? undefined : `is ${event.event}, and the signing of ${id} has not begun`;
    return 'signatures' in event && event.signatures !== undefined
      ? `has a signature, and ${id} asks for ${operation}`
      : undefined;
  }

  #faultOfSigning(event: AuditEventOf<'signing'>, { hasBegun }: Open): string | undefined {
    if (hasBegun) return `begins the signing of ${event.id} a second time`;
    const used = presignaturesOf(event);
    const again = used.find((name, at) => this.#presignatures.has(name) || used.indexOf(name) !== at);
    return again === undefined ? undefined : `uses the presignature ${again} a second time`;
  }

  /** Takes note of `event`, even of a faulty one: what may have been used counts as used. */
  take(event: AuditEvent): void {
    if (event.event === 'opened' || event.event === 'continued') this.#isRunning = true;
    if (event.event === 'closed') this.#isRunning = false;
    if (event.event === 'begun') {
      this.begun(event.from).addList(event.requests, event.forgotten);
      for (const rejection of event.rejections ?? []) this.begun(event.from).addRejection(rejection);
    }
    if (event.event === 'approval-policy') this.#approvalPolicy = event;
    if (event.event === 'setup-void' && !event.erased) this.#void.set(event.setup, event);
    if (!('id' in event)) return;
    const { id } = event;
    const open = this.#unfinished.get(id);
    if (event.event === 'requested' || event.event === 'carried') this.#open(event);
    else if (event.event === 'approval') {
      open?.approvals.push(event);
      if (event.decision !== 'rejected' || open === undefined) return;
      this.#neverAgain(open.request);
      this.begun(open.request.from).addRejection(event);
    } else if (event.event === 'signing') {
      for (const name of presignaturesOf(event)) this.#presignatures.add(name);
      if (open === undefined) return;
      this.#neverAgain(open.request);
      open.hasBegun = true;
      Object.assign(open.facts, factsOf(event));
    } else if (event.event === 'decided' && event.decision === 'approved') {
      if (open !== undefined) open.isApproved = true;
    } else {
      if (['done', 'signed'].includes(event.event) && open?.hasBegun) this.#signatures += 1;
      if (event.event === 'undecided') this.#undecided += 1;
      this.#unfinished.delete(id);
    }
  }

  /** A peer could ask again after the rejection of a person, and bring the approvals of others once more. */
  #neverAgain({ from, id, made }: UnfinishedRequest['request']): void {
    this.begun(from).add(id, made);
  }

  /** A request that has ended may be made again under the same id, unless it is one of {@link begun}. */
  #open(request: UnfinishedRequest['request']): void {
    if (this.#unfinished.has(request.id) || this.begun(request.from).has(request.id)) return;
    const { approved: isApproved, signing: hasBegun } =
      request.event === 'carried' ? request : { approved: false, signing: false };
    const facts = factsOf(request);
    this.#unfinished.set(request.id, { request, facts, isApproved, hasBegun, approvals: [] });
  }
}
