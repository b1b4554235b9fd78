/**
 * Sends this party's requests to its peers. Each peer accepts only a limited number and total size of open
 * (unfinished) requests from this party. That limit is the *quota*. A request that does not fit is held back.
 * It is sent when the peer's `ended` messages for earlier requests have freed enough of the quota.
 */

import type { PartyName } from '../../../core/errors.js';
import { type ResourceUsage, usageOfLargestUser } from '../../../core/usage.js';
import {
  fitsClientQuota,
  fitsQuota,
  MAX_OPEN,
  MAX_OPEN_BYTES,
  type RequestLoad,
} from '../control-messages.js';
import type { InitiatorContext, OwnRequest } from './own-request.js';

/**
 * How many held-back requests are sent at a time, for example to a peer that reconnects. Sending them in
 * slices keeps new requests from waiting behind thousands of old ones.
 */
const SLICE = 100;
const SLICE_MILLIS = 20;

/**
 * The part of the quota that is reserved for requests that need no approver. Requests that wait for approvers
 * may not use it.
 */
const RESERVE: RequestLoad = { count: 1_000, bytes: 2 * 1024 * 1024 };

/**
 * Names a queue of held-back requests. Each requester (a client or the operator) has two queues. One is for
 * requests that wait for approvers (`isToAll`). The other is for all other requests, so that these are not
 * stuck behind the waiting ones. Use of the quota is counted per queue.
 */
type RequesterKey = string;

const requesterOf = (own: OwnRequest, isToAll = own.quorumTracker.isToAll): RequesterKey =>
  `${clientOf(own) ?? ''} ${isToAll}`;

/** Policy changes count as a client of their own. A few large ones must not keep payments from the peers. */
const clientOf = ({ request: { facts, operation } }: OwnRequest): string | undefined =>
  operation.name === 'approvals' ? '(policy changes)' : facts.client;

/** Tracks how much of its quota this party uses at one peer, and which requests are held back. */
class PeerQuota {
  readonly #open = new Map<string, { readonly requester: RequesterKey; readonly bytes: number }>();
  readonly #all: RequestLoad = { count: 0, bytes: 0 };
  readonly #requesters = new Map<RequesterKey, RequestLoad>();
  /** The held-back requests, by queue, oldest first. */
  readonly kept = new Map<RequesterKey, Set<OwnRequest>>();
  /**
   * True if a held-back request did not fit in the quota. Meanwhile, new requests are held back too, so that
   * they do not overtake that request.
   */
  isFull = false;
  nextSlice: Disposable | undefined;

  /**
   * Counts the request towards the quota, unless it is already counted. Returns:
   *
   * - `taken`: the request is counted and may be sent.
   * - `full`: the request does not fit in the quota. All queues must wait.
   * - `share`: only this request's queue must wait. Either the request would use {@link RESERVE} and may not,
   *   or its client has too many open requests.
   */
  take(request: OwnRequest): 'taken' | 'full' | 'share' {
    const { id, bytes } = request.request;
    if (this.#open.has(id)) return 'taken';
    const requester = requesterOf(request);
    const own = this.#requesters.get(requester) ?? { count: 0, bytes: 0 };
    const reserved = { count: this.#all.count + RESERVE.count, bytes: this.#all.bytes + RESERVE.bytes };
    if (request.quorumTracker.isToAll && !fitsQuota(reserved, bytes)) return 'share';
    if (!fitsQuota(this.#all, bytes)) return 'full';
    if (clientOf(request) !== undefined && !fitsClientQuota(own, this.#all, bytes)) return 'share';
    this.#open.set(id, { requester, bytes });
    this.#requesters.set(requester, own);
    this.#count(own, 1, bytes);
    return 'taken';
  }

  free(id: string): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    this.#open.delete(id);
    const own = this.#requesters.get(open.requester)!;
    this.#count(own, -1, -open.bytes);
    if (own.count === 0) this.#requesters.delete(open.requester);
  }

  usage(by: keyof RequestLoad, limit: number): ResourceUsage {
    return usageOfLargestUser(
      Array.from(this.#requesters.values(), (own) => own[by]),
      limit - RESERVE[by],
    );
  }

  holdBack(own: OwnRequest): void {
    const requester = requesterOf(own);
    this.kept.set(requester, (this.kept.get(requester) ?? new Set()).add(own));
  }

  drop(own: OwnRequest): void {
    if (this.kept.size === 0) return;
    // The request may have begun to wait for approvers after it was held back. It is then still in the
    // requester's other queue, so look in both.
    for (const requester of [requesterOf(own), requesterOf(own, false)]) {
      const kept = this.kept.get(requester);
      if (kept?.delete(own) && kept.size === 0) this.kept.delete(requester);
    }
  }

  #count(own: RequestLoad, count: number, bytes: number): void {
    for (const load of [own, this.#all]) {
      load.count += count;
      load.bytes += bytes;
    }
  }
}

export class Announcer {
  readonly #context: InitiatorContext;
  readonly #quotas = new Map<PartyName, PeerQuota>();

  constructor(context: InitiatorContext) {
    this.#context = context;
  }

  /**
   * Sends the request to `peer`, with the quorum that is proposed to that peer. Holds the request back if the
   * peer is not connected, or if the request does not fit in the quota.
   */
  announce(own: OwnRequest, peer: PartyName): void {
    const quota = this.#quotaAt(peer);
    const mayTryNow = this.#context.isUp(peer) && (!quota.isFull || own.notified.has(peer));
    const quotaResult = mayTryNow ? quota.take(own) : undefined;
    if (quotaResult === 'taken') this.#send(own, peer, quota);
    else quota.holdBack(own);
    if (quotaResult === 'full') quota.isFull = true;
  }

  usage(): Record<string, ResourceUsage> {
    return Object.fromEntries(
      [...this.#quotas].flatMap(([peer, quota]) => [
        [`requests_at:${peer}`, quota.usage('count', MAX_OPEN)],
        [`request_bytes_at:${peer}`, quota.usage('bytes', MAX_OPEN_BYTES)],
      ]),
    );
  }

  linkUp(peer: PartyName): void {
    this.#sendHeldBack(peer);
  }

  /**
   * Called when `peer` has restarted or has been unreachable for too long, and so has forgotten this party's
   * requests. Resets the quota at that peer, and queues the requests in `asked` to be sent again.
   */
  lost(peer: PartyName, asked: readonly OwnRequest[]): void {
    this.#quotas.get(peer)?.nextSlice?.[Symbol.dispose]();
    this.#quotas.delete(peer);
    const quota = this.#quotaAt(peer);
    for (const own of asked) quota.holdBack(own);
  }

  /**
   * Called when the request `id` has ended at `peer`. Frees the quota that the request used, and sends the
   * held-back requests that fit.
   */
  ended(peer: PartyName, id: string): void {
    const quota = this.#quotaAt(peer);
    quota.free(id);
    if (quota.nextSlice === undefined) this.#sendHeldBack(peer);
  }

  /**
   * Removes the request from all lists of held-back requests. It is sent only if {@link announce} is called
   * for it again.
   */
  forget(own: OwnRequest): void {
    for (const [peer, quota] of this.#quotas) {
      quota.drop(own);
      if (quota.isFull && quota.nextSlice === undefined) this.#sendHeldBack(peer);
    }
  }

  #quotaAt(peer: PartyName): PeerQuota {
    return this.#quotas.getOrInsertComputed(peer, () => new PeerQuota());
  }

  /** Sends held-back requests, taking one from each queue in turn. */
  #sendHeldBack(peer: PartyName): void {
    const { isUp, clock, signal } = this.#context;
    const quota = this.#quotaAt(peer);
    quota.nextSlice?.[Symbol.dispose]();
    quota.nextSlice = undefined;
    quota.isFull = false;
    if (quota.kept.size === 0 || !isUp(peer) || signal.aborted) return;
    const requesterQueues = [...quota.kept.values()];
    for (let sent = 0; requesterQueues.length > 0 && !quota.isFull;) {
      if (sent === SLICE) {
        quota.nextSlice = clock.after(SLICE_MILLIS, () => this.#sendHeldBack(peer));
        return;
      }
      const kept = requesterQueues.shift()!;
      const [own] = kept;
      const quotaResult = quota.take(own!);
      quota.isFull = quotaResult === 'full';
      if (quotaResult !== 'taken') continue;
      this.#send(own!, peer, quota);
      sent += 1;
      if (kept.size > 0) requesterQueues.push(kept);
    }
  }

  #send(own: OwnRequest, peer: PartyName, quota: PeerQuota): void {
    const { post } = this.#context;
    const { id, content } = own.quorumTracker.asked.get(peer)!;
    quota.drop(own);
    own.sentTo(peer);
    post(peer, 'request', { content, lasts: own.isDurable, toAll: own.quorumTracker.isToAll });
    if (own.approvalsWantedBy.length > 0)
      post(peer, 'approvals-wanted', { id: own.id, by: [...own.approvalsWantedBy] });
    this.#context.decisions.sendApprovals(peer, id);
  }
}
