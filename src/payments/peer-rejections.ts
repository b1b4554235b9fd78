/**
 * Ends a call when an approver has rejected a peer's request for some of its rows. That peer may be lost, or
 * another party may have taken the call over. Left open, its rows could be repeated, and the other approvers
 * would be asked again.
 */
import type { PartyName } from '../core/errors.js';
import type { Explanation } from '../core/payment.js';
import { nameOf, type Order } from '../daemon/claims/claim.js';
import { callOf, rejectedWith } from './call-ends.js';
import type { Jobs } from './jobs.js';
import type { Orphans } from './orphans.js';
import { type PaymentParts, TAKEOVER_MILLIS } from './parts.js';
import type { Queues } from './queues.js';

/** A peer chooses the call of its orders, and could name the call of a key that it does not hold. */
function keyAndCallOf(order: Order): string | undefined {
  const call = callOf(order);
  return call === undefined ? undefined : `${order.key} ${call}`;
}

export class PeerRejections {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #queues: Queues;
  readonly #orphans: Orphans;

  constructor(parts: PaymentParts, jobs: Jobs, queues: Queues, orphans: Orphans) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#queues = queues;
    this.#orphans = orphans;
  }

  /**
   * Closes the rows of the rejected request (`names`), and all open rows of the same calls. The latter end
   * even if a rejected row has already been sent.
   */
  rejected(names: readonly string[], from: PartyName, reason: string): void {
    const { store } = this.#parts.claims;
    const rejected = names.flatMap((name) => store.get(name)?.order ?? []);
    for (const order of rejected) this.#close(order, from, { cause: 'rejected', reason });
    const byCall = new Map(rejected.toReversed().map((order) => [keyAndCallOf(order), order]));
    byCall.delete(undefined);
    const rest = new Set([...this.#orphans.waiting, ...this.#jobs.all.map(({ name }) => name)]);
    for (const name of names) rest.delete(name);
    for (const name of rest) {
      try {
        const order = store.get(name)?.order ?? this.#jobs.get(name)?.order;
        const failed = order && byCall.get(keyAndCallOf(order));
        if (failed !== undefined) this.#close(order!, from, rejectedWith(failed, reason));
      } catch (cause) {
        // The unreadable claim may belong to any call, and must not keep the other rows open.
        this.#parts.warn(cause);
      }
    }
  }

  /** If `from` is connected and still leads the payment, it gets some time to close the payment itself. */
  #close(order: Order, from: PartyName, closing: Explanation): void {
    const { claims, service } = this.#parts;
    const { clock, isUp } = service.context;
    const name = nameOf(order);
    const { isChosen, promised } = claims.store.get(name) ?? {};
    if (isChosen || claims.copies.holdersOf(order.key).length === 0) return;
    const job =
      this.#jobs.get(name) ??
      this.#jobs.add({ order, owner: '', since: clock.now().getTime(), call: name, isForPeer: true });
    const asked = closing.cause === 'rejected' ? { order: { ...job.order, asked: true } as const } : {};
    this.#jobs.move(job, { is: 'cancelled', ...closing }, closing.reason, asked);
    job.pausedUntil = promised?.party === from && isUp(from) ? clock.millis() + TAKEOVER_MILLIS : 0;
    job.followedAt = undefined;
    // A holder that has missed the request cannot tell that the rejection is about this payment. If `from` is
    // lost during the pause, that holder must follow this party, and not take the payment over.
    claims.led.set(name, Infinity);
    this.#queues.add(job);
  }
}
