/**
 * Approvals and rejections. The audit log stores both. An approval lives as long as its request. A rejection is relayed for 31 days, also
 * to holders that never saw the request: otherwise its initiator could show them the approvals alone.
 */

import { z } from 'zod';
import {
  checkPersonalApproval,
  checkRejection,
  type PersonalApproval,
  personalDecisionSchema,
} from '../../approvals/assertion.js';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { partiesOf } from '../../config/cluster.js';
import { ruleOperationOf } from '../../config/operations.js';
import { boundsOf } from '../../core/clock.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { partiesField } from '../../party/operations/fields.js';
import type { RequestFacts } from '../../party/operations/operation.js';
import { madeOf, requestId } from '../../storage/audit/request-id.js';
import type { Table } from '../../storage/journal/journal.js';
import { MAX_APPROVALS } from '../control-messages.js';
import { type DecidedRequests, holdersOfKey, policyOf, type StatementsContext } from './context.js';
import type { Prohibitions } from './prohibitions.js';
import { identitySchema, type StatementOf, type StatementRules } from './statement.js';

/** No approval counts for longer, so neither does a request. */
const MAX_MILLIS = 31 * 24 * 3_600_000;

/** How far an initiator's clock may be ahead. Requests of a later time would make this party forget, and refuse, present ones. */
const AHEAD_MILLIS = 5 * 60_000;

/** Most rejections by one approver that are taken from peers while their requests could still be open. */
export const MAX_RELAYED = 1_024;

export const relayedRejection = z.strictObject({
  message: z.strictObject({ request: identitySchema, approval: personalDecisionSchema }),
  peers: partiesField,
});

export interface CheckedApproval {
  readonly approval: PersonalApproval;
  /** The party at whose console it was given. */
  readonly console: PartyName;
}

interface Open {
  readonly operation: string;
  /** The approval policy that was in force when the request came. */
  readonly policy: ApprovalPolicy | undefined;
  /** Whether approvals go to the audit log. */
  isLogged: boolean;
  /** By approver and console. */
  given?: Map<string, CheckedApproval>;
  /** How many approvals each approver has given, also those that no longer count. */
  counts?: Map<string, number>;
  rejection?: CheckedApproval;
}

export class Decisions {
  readonly #context: StatementsContext;
  readonly #requests: DecidedRequests;
  readonly #prohibitions: Prohibitions;
  readonly #open = new Map<string, Open>();
  /** The predecessors of the open requests that have some. */
  readonly #predecessors = new Map<string, readonly string[]>();
  /** By the id of the request. */
  readonly #relayed: Table<z.output<typeof relayedRejection>>;
  /** By approver: when this daemon stored or read each of those, the oldest first. */
  readonly #quotas = new Map<string, Map<string, number>>();

  constructor(context: StatementsContext, requests: DecidedRequests, prohibitions: Prohibitions) {
    this.#context = context;
    this.#requests = requests;
    this.#prohibitions = prohibitions;
    this.#relayed = context.journal.table('rejections', relayedRejection);
    for (const { id, approval } of this.rejections()) this.#quotaOf(approval).set(id, context.clock.millis());
  }

  readonly approval: StatementRules<StatementOf<'approval'>> = {
    subject: ({ id }) => id,
    slot: ({ approval }) => approval.signature,
    take: (statement, sender) => this.#takeApproval(statement, sender),
    audience: ({ id }, sender) => this.#requests.peersOf(id).filter((peer) => peer !== sender),
    apply: ({ id }, isNew) => isNew && this.#requests.review(id),
  };

  readonly rejection: StatementRules<StatementOf<'rejection'>> = {
    subject: ({ id }) => id,
    slot: ({ approval }) => approval.person,
    take: (statement, sender) => this.#takeRejection(statement, sender),
    audience: ({ id }, sender) =>
      [...new Set([...this.#requests.peersOf(id), ...(this.#relayed.get(id)?.peers ?? [])])].filter(
        (peer) => peer !== sender,
      ),
    apply: ({ id, approval }, isNew) => {
      const rejection = isNew ? approval : this.rejectionOf(id)?.approval;
      if (rejection === undefined) return;
      for (const successor of this.#successorsOf(id))
        if (!this.#context.audit.unfinished().get(successor)?.isCommitted)
          this.#requests.refuse(successor, rejection);
      this.#requests.refuse(id, rejection);
    },
  };

  /** Decisions on the request are taken until the result is disposed. It inherits the rejections of its predecessors. */
  open(
    id: string,
    operation: string,
    asked?: { readonly from: PartyName; readonly facts: RequestFacts },
  ): Disposable {
    const open: Open = { operation, policy: this.#context.policyApprovals.file.policy, isLogged: false };
    this.#open.set(id, open);
    if (asked?.facts.predecessors !== undefined) {
      this.#predecessors.set(id, asked.facts.predecessors);
      const [approval] = asked.facts.predecessors.flatMap(
        (each) => this.#storedRejection(asked.from, each) ?? [],
      );
      if (approval !== undefined) open.rejection = { approval, console: this.#context.self };
    }
    return {
      [Symbol.dispose]: () => {
        if (this.#open.get(id) !== open) return;
        this.#open.delete(id);
        this.#predecessors.delete(id);
      },
    };
  }

  /** The request is in the audit log, and the approval policy decides on it. Its approvals go there, too. */
  logged(id: string): void {
    const open = this.#open.get(id);
    if (open === undefined) throw notOpen();
    open.isLogged = true;
    for (const { approval } of open.given?.values() ?? []) this.#record(id, approval);
  }

  /** The approvals of the request that count now. */
  approvalsOf(id: string): readonly CheckedApproval[] {
    const given = this.#open.get(id)?.given;
    return given === undefined ? [] : [...given.values()].filter(({ approval }) => !this.#whyNot(approval));
  }

  rejectionOf(id: string): CheckedApproval | undefined {
    return this.#open.get(id)?.rejection;
  }

  /** The approvals of these requests, also those that count only by a peer's clock or suspensions. */
  approvals(ids: Iterable<string> = this.#open.keys()): StatementOf<'approval'>[] {
    const all: StatementOf<'approval'>[] = [];
    for (const id of ids)
      for (const { approval } of this.#open.get(id)?.given?.values() ?? [])
        if (approval.policy === policyOf(this.#context).hash) all.push({ type: 'approval', id, approval });
    return all;
  }

  rejections(): StatementOf<'rejection'>[] {
    return this.#relayed.keys().flatMap((id) => {
      const relayed = this.#relayed.get(id);
      return relayed === undefined ? [] : [{ type: 'rejection', id, ...relayed.message }];
    });
  }

  #storedRejection(from: PartyName, id: string): PersonalApproval | undefined {
    return (
      this.#context.audit.begun(from).rejections.get(id) ?? this.#relayed.getIfIntact(id)?.message.approval
    );
  }

  #successorsOf(id: string): string[] {
    return [...this.#predecessors].flatMap(([successor, ids]) => (ids.includes(id) ? successor : []));
  }

  #whyNot(approval: PersonalApproval): string | undefined {
    if (approval.until <= this.#context.clock.now().getTime()) return 'it has expired';
    if (approval.policy !== policyOf(this.#context).hash) return 'it names another approval policy';
    return this.#prohibitions.whyVoid(approval);
  }

  #takeApproval({ id, approval }: StatementOf<'approval'>, sender: PartyName): boolean {
    const { self, audit, clock, emit } = this.#context;
    const { person, decision, signature } = approval;
    const open = this.#open.get(id);
    if (open === undefined && sender === self) throw notOpen();
    // An initiator sends the approvals with its request. The end may be in the log while the session closes.
    if (open === undefined || (open.isLogged && !audit.unfinished().has(id))) return false;
    open.given ??= new Map();
    const isKnown = [...open.given.values()].some((each) => each.approval.signature === signature);
    if (isKnown || decision !== 'approved') return false;
    const uncounted = (why: string): MpcError =>
      new MpcError('FORBIDDEN', `the approval of ${person} does not count: ${why}`);
    if (approval.until - clock.now().getTime() > MAX_MILLIS)
      throw uncounted('it would count for more than 31 days');
    const console = checkPersonalApproval(policyOf(this.#context), id, approval);
    const why = this.#whyNot(approval);
    if (why !== undefined) {
      if (sender === self) this.#prohibitions.prefer(person);
      throw uncounted(why);
    }
    const earlier = open.given.get(`${person} ${console}`);
    // While one counts, another would only fill the log. A peer's is deferred: the earlier one may be about to expire here, too.
    if (earlier !== undefined && !this.#whyNot(earlier.approval)) {
      if (sender === self) return false;
      throw uncounted('an earlier one still counts');
    }
    if (earlier === undefined && open.given.size >= MAX_APPROVALS)
      throw uncounted(`the request has ${MAX_APPROVALS} approvals already`);
    // A peer with one passkey could fill the log with approvals that expire at once.
    open.counts ??= new Map();
    const count = open.counts.get(person) ?? 0;
    if (count >= MAX_APPROVALS) throw uncounted(`they have approved the request ${count} times`);
    open.counts.set(person, count + 1);
    open.given.set(`${person} ${console}`, { approval, console });
    emit({ event: 'approval', party: self, id, person, console, decision });
    if (open.isLogged) this.#record(id, approval);
    return true;
  }

  /** A rejection counts whatever time and approval policy it names, and whoever decides at this party. */
  #takeRejection(statement: StatementOf<'rejection'>, sender: PartyName): boolean {
    const { self, audit, emit } = this.#context;
    const { id, approval, request } = statement;
    const { person, decision } = approval;
    const [open, logged] = [this.#open.get(id), audit.unfinished().get(id)];
    if (open === undefined && sender === self) throw notOpen();
    const operation = (open ?? logged?.request ?? request)?.operation;
    if (operation === undefined || decision !== 'rejected') return false;
    if (request !== undefined && requestId(request) !== id) return false;
    if (open === undefined && (logged ? logged.approvals.some(isRejection) : this.#hasEnded(statement)))
      return false;
    // The approver may have been removed while the rejection was on its way.
    const policy = open?.policy?.hash === approval.policy ? open.policy : policyOf(this.#context);
    const console = checkRejection(policy, id, approval);
    if (open?.rejection !== undefined) return false;
    // Otherwise a stolen passkey could prevent its own removal, and keep its freezes in force.
    if (ruleOperationOf(operation) === 'approvals' && this.#prohibitions.suspended.has(person)) {
      if (sender !== self) return false;
      const what = operation === 'unfreeze' ? 'the lifting of a freeze' : 'a change of the approval policy';
      throw new MpcError('FORBIDDEN', `${person} is suspended, and cannot reject ${what}`);
    }
    const hasRoom = this.#makeRoom(approval) || sender === self;
    if (open === undefined && logged === undefined) this.#checkUnseen(statement, hasRoom);
    const known = this.#requests.record(id);
    if (known !== undefined) statement.request = known.request;
    if (hasRoom) this.#keep(statement, known?.holders);
    if (open !== undefined) {
      open.rejection = { approval, console };
      emit({ event: 'approval', party: self, id, person, console, decision });
    }
    for (const successor of this.#successorsOf(id))
      this.#open.get(successor)!.rejection ??= { approval, console };
    if (audit.unfinished().has(id)) this.#record(id, approval);
    else if (open === undefined)
      this.#context.record({
        event: 'rejection',
        id,
        made: madeOf(request!.nonce),
        ...request!,
        ...approval,
      });
    return true;
  }

  /** Whether a request that is not open here can never begin here, and neither can a successor that its rejection would stop. */
  #hasEnded({ id, request }: StatementOf<'rejection'>): boolean {
    const { audit, cluster, clock, settings } = this.#context;
    if (request === undefined || !partiesOf(cluster).includes(request.from)) return true;
    const begun = audit.begun(request.from);
    const [end, made] = [begun.endOf(id), madeOf(request.nonce)];
    if (end === undefined && made > begun.forgotten) return false;
    if (end === 'done' || end === 'signing' || this.#storedRejection(request.from, id)) return true;
    // Only the transactions of clients are moved, and a successor expires when the first request would have.
    const isMovable = request.client !== undefined && request.items?.[0]?.startsWith('ethereum ');
    const mayFollow = isMovable && boundsOf(clock).earliest < made + settings.requestTimeoutMillis;
    return !mayFollow && this.#successorsOf(id).length === 0;
  }

  /** A peer with one passkey could fill the log with rejections of invented requests. */
  #checkUnseen({ request, approval }: StatementOf<'rejection'>, hasRoom: boolean): void {
    if (!hasRoom) throw new MpcError('FORBIDDEN', `${approval.person} has rejected too many requests`);
    if (madeOf(request!.nonce) > this.#context.clock.now().getTime() + AHEAD_MILLIS)
      throw new MpcError('FORBIDDEN', 'the rejected request is dated in the future');
  }

  /** Whether the approver's quota has room. Rejections of requests that have expired give way. */
  #makeRoom(approval: PersonalApproval): boolean {
    const { clock, settings } = this.#context;
    const quota = this.#quotaOf(approval);
    for (const [id, since] of quota) {
      if (quota.size < MAX_RELAYED || clock.millis() - since < settings.requestTimeoutMillis) break;
      quota.delete(id);
      this.#relayed.delete(id);
    }
    return quota.size < MAX_RELAYED;
  }

  #quotaOf({ person }: PersonalApproval): Map<string, number> {
    if (!this.#quotas.has(person)) this.#quotas.set(person, new Map());
    return this.#quotas.get(person)!;
  }

  #keep(
    { id, request, approval }: StatementOf<'rejection'>,
    holders: readonly PartyName[] | undefined,
  ): void {
    const { clock, cluster } = this.#context;
    if (request === undefined) return;
    const ofKey = request.operation === 'sign' && holdersOfKey(this.#context, request.key ?? '');
    const peers = [...new Set([request.from, ...(holders ?? (ofKey || partiesOf(cluster)))])].toSorted();
    this.#relayed.put(id, { message: { request, approval }, peers }, clock.now().getTime() + MAX_MILLIS);
    this.#quotaOf(approval).set(id, clock.millis());
  }

  /** The log has the decisions already that were given before a restart. */
  #record(id: string, approval: PersonalApproval): void {
    const { audit, record } = this.#context;
    const logged = audit.unfinished().get(id)?.approvals;
    if (!logged?.some(({ signature }) => signature === approval.signature))
      record({ event: 'approval', id, ...approval });
  }
}

export const isRejection = ({ decision }: PersonalApproval): boolean => decision === 'rejected';

const notOpen = (): MpcError =>
  new MpcError('USAGE', 'there is no open request of that id', {
    hint: 'list the open requests: ecdsa-mpc requests',
  });
