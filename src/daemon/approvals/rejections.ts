/**
 * Carries a person's rejection from its console to every holder, until each has acknowledged it. A holder stores the rejection
 * also of a request that it does not know. Otherwise an initiator could show the approvals alone to a party that was away.
 */
import { z } from 'zod';
import { checkRejection, type PersonalApproval, personalDecisionSchema } from '../../approvals/assertion.js';
import { partiesOf } from '../../config/cluster.js';
import { fromHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { partiesField } from '../../party/operations/fields.js';
import { madeOf, requestId } from '../../storage/audit/request-id.js';
import type { Shelf } from '../../storage/journal/journal.js';
import type { DaemonContext } from '../context.js';
import { CONTROL_SCHEMAS, type ControlBody } from '../control-messages.js';
import type { DormantRequests } from '../requests/dormant-requests.js';
import { rejectionReason } from '../requests/logged-decisions.js';
import { type AnyRequest, identityOf } from '../requests/validate-request.js';

/** No approval counts for longer, so neither does a request. */
const KEEP_MILLIS = 31 * 24 * 3_600_000;

/** How often a rejection is sent again to a peer that is up, and has not acknowledged it. */
const AGAIN_MILLIS = 60_000;

/** A peer with one passkey could fill the log with rejections of invented requests. So many are stored at once, and then one in each such time. */
const BURST = 128;
const STORE_MILLIS = 10_000;

/** How far an initiator's clock may be ahead. Requests of a later time would make this party forget, and refuse, present ones. */
const AHEAD_MILLIS = 5 * 60_000;

export const unacknowledged = z.strictObject({
  message: CONTROL_SCHEMAS.rejection.extend({ approval: personalDecisionSchema }),
  peers: partiesField,
});

type Context = Pick<
  DaemonContext,
  | 'self'
  | 'cluster'
  | 'policyApprovals'
  | 'isUp'
  | 'post'
  | 'clock'
  | 'signal'
  | 'audit'
  | 'record'
  | 'journal'
>;

export class Rejections {
  readonly #context: Context;
  readonly #dormant: DormantRequests;
  /** Rejections that were given at this party's console, by the id of their request. */
  readonly #sent: Shelf<z.output<typeof unacknowledged>>;
  /** When each peer has its whole burst again, in milliseconds of the clock. */
  readonly #restedAt = new Map<PartyName, number>();
  #timer: Disposable | undefined;

  constructor(context: Context, dormant: DormantRequests) {
    this.#context = context;
    this.#dormant = dormant;
    this.#sent = context.journal.shelf('rejections', unacknowledged);
  }

  /** Sends the `holders` a rejection that was given here. */
  spread(request: AnyRequest, holders: readonly PartyName[], approval: PersonalApproval): void {
    const peers = holders.filter((name) => name !== this.#context.self);
    if (peers.length === 0 || this.#sent.has(request.id)) return;
    const fields = Object.entries(identityOf(request)).filter(([, value]) => value !== undefined);
    const message = { request: Object.fromEntries(fields) as ControlBody<'rejection'>['request'], approval };
    this.#keep(request.id, { message, peers });
    for (const peer of peers) this.#send(peer, message);
  }

  /** Sends `peer` the rejections that it has not acknowledged. Without a peer, sends all that are not acknowledged. */
  sendAgain(peer?: PartyName): void {
    for (const id of this.#sent.keys()) {
      const sent = this.#sent.get(id);
      for (const each of sent?.peers ?? []) if (each === (peer ?? each)) this.#send(each, sent!.message);
    }
  }

  acknowledged(peer: PartyName, id: string): void {
    const sent = this.#sent.get(id);
    if (!sent?.peers.includes(peer)) return;
    const peers = sent.peers.filter((name) => name !== peer);
    if (peers.length === 0) this.#sent.delete(id);
    else this.#keep(id, { ...sent, peers });
  }

  /**
   * Stores the rejection of a request that is not open in this daemon, and acknowledges it. One that cannot be stored now is sent
   * again later. Throws `FORBIDDEN` when its proof does not hold here.
   */
  store(peer: PartyName, { request, approval }: ControlBody<'rejection'>): void {
    const { audit, record, cluster, clock } = this.#context;
    const id = requestId(request);
    const made = madeOf(request.nonce);
    if (!partiesOf(cluster).includes(request.from))
      throw new MpcError('FORBIDDEN', 'a stranger has asked for the request');
    const begun = audit.begun(request.from);
    if (audit.unfinished().has(id)) {
      if (!this.storeLogged(id, approval)) return;
    } else if (!(begun.has(id) || made <= begun.forgotten) && this.#counts(request.operation, approval)) {
      if (made > clock.now().getTime() + AHEAD_MILLIS || !this.#takeTurn(peer)) return;
      if (!this.#isProved(id, approval)) return;
      record({ event: 'rejection', id, made, ...request, ...approval });
    }
    this.acknowledge(peer, id);
  }

  /**
   * Stores the rejection of a lasting request that only the audit log has open. A request of this party finds the rejection there
   * when it is resumed. Returns false when the rejection must come again. Throws as {@link store} does.
   */
  storeLogged(id: string, approval: PersonalApproval): boolean {
    const { audit, record } = this.#context;
    const logged = audit.unfinished().get(id);
    if (logged === undefined || !this.#counts(logged.request.operation, approval)) return true;
    if (!this.#isProved(id, approval)) return false;
    if (
      !logged.approvals.some(({ person, decision }) => person === approval.person && decision === 'rejected')
    )
      record({ event: 'approval', id, ...approval });
    this.#dormant.fail(id, new MpcError('REJECTED', rejectionReason(approval)), 'rejected');
    return true;
  }

  /** Tells `peer` that this party needs the rejection of the request `id` no more. */
  acknowledge(peer: PartyName, id: string): void {
    this.#context.post(peer, 'rejection-stored', { id: fromHex(id)! });
  }

  /** Throws `FORBIDDEN` for a false proof. Without a policy nothing is proved, and no approval of a person counts here, either. */
  #isProved(id: string, approval: PersonalApproval): boolean {
    const { policy } = this.#context.policyApprovals.file;
    if (policy === undefined) return false;
    checkRejection(policy, id, approval);
    return true;
  }

  /** A suspended person cannot reject a change of the approval policy. */
  #counts(operation: string, { person }: PersonalApproval): boolean {
    return operation !== 'approvals' || !this.#context.policyApprovals.people.suspended.has(person);
  }

  #keep(id: string, sent: z.output<typeof unacknowledged>): void {
    this.#sent.put(id, sent, this.#context.clock.now().getTime() + KEEP_MILLIS);
  }

  #send(peer: PartyName, message: ControlBody<'rejection'>): void {
    const { isUp, post, clock, signal } = this.#context;
    if (!isUp(peer)) return;
    post(peer, 'rejection', message);
    this.#timer ??= clock.after(AGAIN_MILLIS, () => {
      this.#timer = undefined;
      if (!signal.aborted) this.sendAgain();
    });
  }

  #takeTurn(peer: PartyName): boolean {
    const now = this.#context.clock.millis();
    const restedAt = Math.max(this.#restedAt.get(peer) ?? now, now) + STORE_MILLIS;
    if (restedAt - now > BURST * STORE_MILLIS) return false;
    this.#restedAt.set(peer, restedAt);
    return true;
  }
}
