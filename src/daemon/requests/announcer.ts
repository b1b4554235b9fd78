/**
 * Sends the requests of this party to its peers, as far as each peer has room for them. What does not fit is kept, and sent in
 * order when the peer has `ended` earlier requests.
 */

import type { PartyName } from '../../core/errors.js';
import { fullestShare, type Usage } from '../../core/usage.js';
import { hasRoom, type Load, leavesRoom, MAX_OPEN, MAX_OPEN_BYTES } from '../control-messages.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';

/** A peer that comes back gets so many kept requests at a time, so that new requests need not wait behind thousands. */
const SLICE = 100;
const SLICE_MILLIS = 20;

/** Requests that wait for people leave so much room free, for requests that need nobody. */
const RESERVE: Load = { count: 1_000, bytes: 2 * 1024 * 1024 };

/** A client or the operator. Their requests that wait for people count apart, and so hold up none of their other requests. */
type Asker = string;

const askerOf = ({ request, quorumTracker }: OwnRequest, isToAll = quorumTracker.isToAll): Asker =>
  `${request.facts.client ?? ''} ${isToAll}`;

/** The requests of this party that may be open at one peer. */
class Quota {
  readonly #open = new Map<string, { readonly asker: Asker; readonly bytes: number }>();
  readonly #all: Load = { count: 0, bytes: 0 };
  readonly #askers = new Map<Asker, Load>();
  /** Requests that the peer has not got, the oldest first. */
  readonly kept = new Map<Asker, Set<OwnRequest>>();
  /** Whether the oldest kept request found no room. Then no other may pass it. */
  isFull = false;
  nextSlice: Disposable | undefined;

  /** Takes room for the request, unless it has some. `share`: its asker has used its share of the room. */
  take(request: OwnRequest): 'taken' | 'full' | 'share' {
    const { id, bytes, facts } = request.request;
    if (this.#open.has(id)) return 'taken';
    const asker = askerOf(request);
    const own = this.#askers.get(asker) ?? { count: 0, bytes: 0 };
    const reserved = { count: this.#all.count + RESERVE.count, bytes: this.#all.bytes + RESERVE.bytes };
    if (request.quorumTracker.isToAll && !hasRoom(reserved, bytes)) return 'share';
    if (!hasRoom(this.#all, bytes)) return 'full';
    if (facts.client !== undefined && !leavesRoom(own, this.#all, bytes)) return 'share';
    this.#open.set(id, { asker, bytes });
    this.#askers.set(asker, own);
    this.#count(own, 1, bytes);
    return 'taken';
  }

  free(id: string): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    this.#open.delete(id);
    const own = this.#askers.get(open.asker)!;
    this.#count(own, -1, -open.bytes);
    if (own.count === 0) this.#askers.delete(open.asker);
  }

  usage(by: keyof Load, limit: number): Usage {
    return fullestShare(
      Array.from(this.#askers.values(), (own) => own[by]),
      limit - RESERVE[by],
    );
  }

  keep(own: OwnRequest): void {
    const asker = askerOf(own);
    this.kept.set(asker, (this.kept.get(asker) ?? new Set()).add(own));
  }

  drop(own: OwnRequest): void {
    if (this.kept.size === 0) return;
    // The request may have been kept before it began to wait for people.
    for (const asker of [askerOf(own), askerOf(own, false)]) {
      const kept = this.kept.get(asker);
      if (kept?.delete(own) && kept.size === 0) this.kept.delete(asker);
    }
  }

  #count(own: Load, count: number, bytes: number): void {
    for (const load of [own, this.#all]) {
      load.count += count;
      load.bytes += bytes;
    }
  }
}

export class Announcer {
  readonly #context: InitiatorContext;
  readonly #quotas = new Map<PartyName, Quota>();

  constructor(context: InitiatorContext) {
    this.#context = context;
  }

  /** Sends `peer` its proposal of the request, now or when it can be sent. */
  announce(own: OwnRequest, peer: PartyName): void {
    const quota = this.#quotaAt(peer);
    const isNext = this.#context.isUp(peer) && (!quota.isFull || own.notified.has(peer));
    const found = isNext ? quota.take(own) : undefined;
    if (found === 'taken') this.#send(own, peer, quota);
    else quota.keep(own);
    if (found === 'full') quota.isFull = true;
  }

  usage(): Record<string, Usage> {
    return Object.fromEntries(
      [...this.#quotas].flatMap(([peer, quota]) => [
        [`requests_at:${peer}`, quota.usage('count', MAX_OPEN)],
        [`request_bytes_at:${peer}`, quota.usage('bytes', MAX_OPEN_BYTES)],
      ]),
    );
  }

  linkUp(peer: PartyName): void {
    this.#sendKept(peer);
  }

  /** `peer` has forgotten all requests. Those that are `asked` of it are sent again. */
  lost(peer: PartyName, asked: readonly OwnRequest[]): void {
    this.#quotas.get(peer)?.nextSlice?.[Symbol.dispose]();
    this.#quotas.delete(peer);
    const quota = this.#quotaAt(peer);
    for (const own of asked) quota.keep(own);
  }

  /** The request `id` is over at `peer`. Another one can take its place. */
  ended(peer: PartyName, id: string): void {
    const quota = this.#quotaAt(peer);
    quota.free(id);
    if (quota.nextSlice === undefined) this.#sendKept(peer);
  }

  /** The request is sent to nobody any more, unless it is announced again. */
  forget(own: OwnRequest): void {
    for (const [peer, quota] of this.#quotas) {
      quota.drop(own);
      if (quota.isFull && quota.nextSlice === undefined) this.#sendKept(peer);
    }
  }

  #quotaAt(peer: PartyName): Quota {
    const quota = this.#quotas.get(peer) ?? new Quota();
    this.#quotas.set(peer, quota);
    return quota;
  }

  /** Sends kept requests, one of each asker in turn. */
  #sendKept(peer: PartyName): void {
    const { isUp, clock, signal } = this.#context;
    const quota = this.#quotaAt(peer);
    quota.nextSlice?.[Symbol.dispose]();
    quota.nextSlice = undefined;
    quota.isFull = false;
    if (quota.kept.size === 0 || !isUp(peer) || signal.aborted) return;
    const turns = [...quota.kept.values()];
    for (let sent = 0; turns.length > 0 && !quota.isFull; ) {
      if (sent === SLICE) {
        quota.nextSlice = clock.after(SLICE_MILLIS, () => this.#sendKept(peer));
        return;
      }
      const kept = turns.shift()!;
      const [own] = kept;
      const found = quota.take(own!);
      quota.isFull = found === 'full';
      if (found !== 'taken') continue;
      this.#send(own!, peer, quota);
      sent += 1;
      if (kept.size > 0) turns.push(kept);
    }
  }

  #send(own: OwnRequest, peer: PartyName, quota: Quota): void {
    const { post } = this.#context;
    const { id, content } = own.quorumTracker.asked.get(peer)!;
    quota.drop(own);
    own.sentTo(peer);
    post(peer, 'request', { content, lasts: own.lasts, toAll: own.quorumTracker.isToAll });
    if (own.approvalsWantedBy.length > 0)
      post(peer, 'approvals-wanted', { id: own.id, by: [...own.approvalsWantedBy] });
    this.#context.statements.share(peer, id);
  }
}
