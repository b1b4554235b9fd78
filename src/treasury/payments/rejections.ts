/**
 * Ends a call when an approver has rejected a request for some of its rows. Every holder that has the request
 * does so, because its party may be lost, or another party may have taken the call over. Left open, the rows
 * could be paid alone, or be repeated, so that the other approvers would be asked again.
 */
import { groupsOf } from '../../core/collections.js';
import type { PartyName } from '../../core/errors.js';
import { nameOf, type Order } from '../../signer/daemon/extension/claim.js';
import type { Explanation } from '../../signer/public-types/payment.js';
import { rejectedWith } from './call-ends.js';
import type { Jobs } from './jobs.js';
import type { Orphans } from './orphans.js';
import { type PaymentParts, TAKEOVER_MILLIS } from './parts.js';
import type { Queues } from './queues.js';

/** A peer chooses the calls that its orders name, and could name one of a key that it does not hold. */
const keyAndCallOf = ({ key }: Order, call: string | undefined): string | undefined =>
  call === undefined ? undefined : `${key} ${call}`;

export class Rejections {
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
   * Closes the rows of the rejected request (`names`), and all open rows of the same calls and of the calls
   * that those have repeated. The latter end even if a rejected row has already been sent.
   */
  rejected(names: readonly string[], from: PartyName, reason: string): void {
    const rejected: Order[] = [];
    this.#forEachOrder(names, (order) => {
      rejected.push(order);
      this.#close(order, from, { cause: 'rejected', reason });
    });
    const byCall = new Map<string | undefined, Order>();
    for (const order of rejected.toReversed())
      for (const call of [order.call, ...(order.repeats ?? [])]) byCall.set(keyAndCallOf(order, call), order);
    byCall.delete(undefined);
    const joined = this.#joinedWith(names);
    const rest = new Set([...this.#orphans.waiting, ...this.#jobs.all.map(({ name }) => name)]);
    for (const name of names) rest.delete(name);
    this.#forEachOrder(rest, (order) => {
      const failed = byCall.get(keyAndCallOf(order, order.call)) ?? joined.get(nameOf(order));
      if (failed !== undefined) this.#close(order, from, rejectedWith(failed, reason));
    });
  }

  /** Maps the rows that this party's callers have submitted together with one of `names` to that one. */
  #joinedWith(names: readonly string[]): Map<string, Order> {
    const jobs = names.flatMap((name) => this.#jobs.get(name) ?? []);
    return new Map(
      groupsOf(jobs, ({ calls }) => calls.join()).flatMap(([job]) =>
        this.#jobs.ofAllCalls(job!).map(({ name }) => [name, job!.order] as const),
      ),
    );
  }

  /** A row that cannot be read or stored must not keep the other rows open. */
  #forEachOrder(names: Iterable<string>, act: (order: Order) => void): void {
    for (const name of names) {
      try {
        const order = this.#parts.claims.store.get(name)?.order ?? this.#jobs.get(name)?.order;
        if (order !== undefined) act(order);
      } catch (cause) {
        this.#parts.warn(cause);
      }
    }
  }

  /** If `from` is a connected peer that still leads the payment, it gets some time to close it itself. */
  #close(order: Order, from: PartyName, closing: Explanation): void {
    const { claims, service } = this.#parts;
    const { self, clock, isUp } = service.context;
    const name = nameOf(order);
    const { isChosen, promised } = claims.store.get(name) ?? {};
    if (isChosen || claims.copies.holdersOf(order.key).length === 0) return;
    const job =
      this.#jobs.get(name) ??
      this.#jobs.add({ order, owner: '', since: clock.now().getTime(), call: name, isForPeer: true });
    const asked = closing.cause === 'rejected' ? { order: { ...job.order, asked: true } as const } : {};
    this.#jobs.move(job, { is: 'cancelled', ...closing }, closing.reason, asked);
    const isLeftToPeer = from !== self && promised?.party === from && isUp(from);
    job.pausedUntil = isLeftToPeer ? clock.millis() + TAKEOVER_MILLIS : 0;
    job.followedAt = undefined;
    // A holder that has missed the request cannot tell that the rejection is about this payment. If `from` is
    // lost during the pause, that holder must follow this party, and not take the payment over.
    claims.led.set(name, Infinity);
    this.#queues.add(job);
  }
}
