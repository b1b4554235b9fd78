/** Keeps a queue for each account and chain that has jobs, and wakes it when something concerns it. */
import { type KeyAccount, nameOf } from '../daemon/claims/claim.js';
import { accountOf } from '../service/ethereum/transaction-store.js';
import type { Job, Jobs } from './jobs.js';
import type { PaymentParts } from './parts.js';
import type { Payer } from './payer.js';
import { Queue } from './queue.js';
import type { NewOrder } from './submission.js';
import type { Tracker } from './tracker.js';

const queueNameOf = (account: KeyAccount): string => `${account.key} ${accountOf(account)}`;

export class Queues {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #tracker: Tracker;
  readonly #queues = new Map<string, Queue>();

  constructor(parts: PaymentParts, jobs: Jobs, tracker: Tracker) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#tracker = tracker;
  }

  /** Queues the stored jobs. */
  resume(): void {
    const { service, claims } = this.#parts;
    for (const job of this.#jobs.all) {
      job.isPlaced = true;
      this.add(job);
    }
    service.daemon.durable.onEnd(({ facts, key }) => {
      for (const [name, queue] of facts.isPayment ? this.#queues : [])
        if (name.startsWith(key!)) queue.wake();
    });
    claims.store.watchers.add((_, { order, promised, isChosen }) => {
      if (isChosen || promised.party !== service.context.self) this.#queues.get(queueNameOf(order))?.wake();
    });
  }

  /** Whether this party is working on the payment with this name. */
  isLeading(name: string): boolean {
    const job = this.#jobs.get(name);
    if (job === undefined || this.#queues.get(queueNameOf(job.order))?.hasLostNode) return false;
    return job.stored.nonce !== undefined || (job.keepsLead && !job.stored.isWithdrawn);
  }

  /** Queues the job for a caller's order, and creates it if there is none. */
  submit(
    { order, gas, quote }: Partial<NewOrder> & Pick<NewOrder, 'order'>,
    payer: Payer,
    call: string,
  ): Job {
    const since = this.#parts.service.context.clock.now().getTime();
    const job =
      this.#jobs.get(nameOf(order)) ??
      this.#jobs.add({ order, owner: payer.owner, by: payer.by, since, call, gas: gas?.toString() });
    if (job.stored.isForPeer) this.#jobs.change(job, { owner: payer.owner, isForPeer: undefined });
    if (job.stored.isWithdrawn) this.#jobs.change(job, { isWithdrawn: undefined });
    // A caller that repeats a payment does not wait for an absent peer to come back.
    [job.pausedUntil, job.followedAt, job.quote] = [0, undefined, quote];
    this.add(job);
    return job;
  }

  add(job: Job): void {
    const name = queueNameOf(job.order);
    const { key, path, from, chain } = job.order;
    const queue =
      this.#queues.get(name) ??
      new Queue(this.#parts, this.#jobs, this.#tracker, { key, path, from, chain }, () =>
        this.#queues.delete(name),
      );
    this.#queues.set(name, queue);
    queue.add(job);
  }
}
