/**
 * A *job* is a payment that was submitted at this party, and whose binding is not chosen yet. Jobs are stored
 * in the journal, so that they continue after a restart.
 */
import { z } from 'zod';
import type { Fees } from '../content/ethereum/unsigned.js';
import { Condition } from '../core/condition.js';
import type { MpcError } from '../core/errors.js';
import type { Payment } from '../core/payment.js';
import type { KeyAccount } from '../daemon/claims/claim.js';
import { type Ballot, nameOf, nonceNameOf, type Order, orderSchema } from '../daemon/claims/claim.js';
import type { PublicContext } from '../daemon/context.js';
import type { JournalTable } from '../storage/journal/journal.js';
import { signingSchema } from './signing.js';

export const jobSchema = z.strictObject({
  order: orderSchema,
  /** Who has submitted the payment here, and when: the access key id of a client or '', and a person. */
  owner: z.string(),
  by: z.string().optional(),
  since: z.int(),
  /** Identifies the call. The payments of one call share a signing request. */
  call: z.string(),
  gas: z.string().optional(),
  /** Set while this party leads the payment, or tries to. */
  nonce: z.int().optional(),
  signing: signingSchema.optional(),
  /**
   * True while its request has the jobs of several calls. False once the rules have denied such a request.
   */
  isShared: z.boolean().optional(),
  /** Set if its latest request, at whichever party, has needed approvers. */
  needsApprovers: z.literal(true).optional(),
  /** Set if such a payment of the same call has failed, and the call has not been repeated since. */
  isWithdrawn: z.literal(true).optional(),
  /** Set while the job has no nonce because of {@link mustPark}. */
  isParked: z.literal(true).optional(),
  /** The ids of earlier requests, with other nonces. */
  predecessors: z.array(z.string()).optional(),
  /** Set once the payment is to fail, to the reason. */
  closing: z.string().optional(),
  /** Set if a caller has asked for that. The payment then fails even if a peer is working on it. */
  isCancelled: z.literal(true).optional(),
  /** Set if nobody has submitted the payment here: this party only closes it, and does not report its end. */
  isForPeer: z.literal(true).optional(),
});
export type StoredJob = Readonly<z.output<typeof jobSchema>>;

/** Only `stored` survives a restart. */
export class Job {
  readonly name: string;
  /** The signed transaction. It leaves this party only in a claim. */
  signed: string | undefined;
  /** What the payment waits for, unless that is its signing request. */
  reason: string | undefined;
  behind: Payment['behind'];
  /** The usual fees when the payment was submitted, and the monotonic time of that. */
  quote: { readonly fees: Fees; readonly at: number } | undefined;
  /** Set if the rules have allowed the job's latest draft without approvers. */
  needsNobody = false;
  /** The monotonic time before which this party does not try to lead the payment again. */
  pausedUntil = 0;
  /** Set while a peer leads the payment, to the monotonic time at which that was last seen. */
  followedAt: number | undefined;
  /** The peer that led the payment at {@link followedAt}. */
  leader: string | undefined;
  /** The ballot of the payment's latest leader, when this party has found that nobody works on it. */
  seen: Ballot | undefined;
  /** Set once this party has taken the payment back from a peer that was working on it. */
  hasOusted = false;
  /**
   * Set if the latest round has found that every lower nonce has a signed transaction. Until then the job's
   * request is not signed, even if it is approved. A signed transaction could no longer be rejected or judged
   * by new rules, and it would count against the limits again if it had to move.
   */
  isNext = false;
  /** Set if peers must leave the job to this party although it has no nonce, because it is parked. */
  keepsLead = false;
  /** Set once the first attempt to lead the payment has had an outcome, which the caller then gets. */
  isPlaced = false;
  /** Set if the id has turned out to belong to another order. */
  error: MpcError | undefined;

  constructor(public stored: StoredJob) {
    this.name = nameOf(stored.order);
  }

  get order(): Order {
    return this.stored.order;
  }

  /** Whether the job has an open request that needs no approvers. */
  get isBeingSigned(): boolean {
    const { signing, closing } = this.stored;
    return this.needsNobody && signing !== undefined && closing === undefined && this.signed === undefined;
  }
}

/**
 * Returns a test for whether a payment that needs no approvers must wait for the rest of its call, among
 * `others`. It waits in three cases:
 *
 * - Another row needs approvers, and is not signed yet. Whoever rejects or cancels a part of a file does not
 *   expect its small rows to be paid.
 * - Such a row has failed. The payment then waits until the call is repeated.
 * - Another row has not been planned at this party, for example because a peer leads it. A part of a file may
 *   need no approvers although the whole does. Rows that are parked until they are repeated do not count.
 */
export function mustPark(others: readonly Job[]): (job: Job) => boolean {
  const isUndecided = ({ stored, signed, needsNobody }: Job): boolean =>
    signed === undefined &&
    (stored.needsApprovers === true || !needsNobody) &&
    !(stored.isParked && stored.isWithdrawn);
  const undecided = new Set(others.filter(isUndecided).map(({ stored }) => stored.call));
  return ({ stored }) => stored.isWithdrawn === true || undecided.has(stored.call);
}

export class Jobs {
  /** Changes whenever a caller may see something new about any payment. */
  readonly news = new Condition();
  readonly #table: JournalTable<StoredJob>;
  readonly #jobs = new Map<string, Job>();
  /** The jobs that have a nonce, by {@link nonceNameOf}. */
  readonly #byNonce = new Map<string, Job>();

  constructor({ journal }: PublicContext) {
    this.#table = journal.table('payment jobs', jobSchema);
    for (const name of this.#table.keys()) {
      const stored = this.#table.getIfIntact(name);
      if (stored === undefined) continue;
      const job = new Job(stored);
      this.#jobs.set(name, job);
      this.#index(job);
    }
  }

  get all(): Job[] {
    return [...this.#jobs.values()];
  }

  get(name: string): Job | undefined {
    return this.#jobs.get(name);
  }

  withNonce(account: KeyAccount, nonce: number): Job | undefined {
    return this.#byNonce.get(nonceNameOf(account, nonce));
  }

  add(stored: Omit<StoredJob, 'nonce'>): Job {
    const job = new Job(stored);
    this.#table.put(job.name, stored);
    this.#jobs.set(job.name, job);
    return job;
  }

  change(job: Job, fields: Partial<StoredJob>): void {
    if (this.#jobs.get(job.name) !== job) return;
    const stored = Object.assign({}, job.stored, fields);
    this.#table.put(job.name, stored);
    this.#unindex(job);
    job.stored = stored;
    this.#index(job);
  }

  remove(job: Job): void {
    this.#table.delete(job.name);
    this.#jobs.delete(job.name);
    this.#unindex(job);
    job.isPlaced = true;
  }

  #index(job: Job): void {
    if (job.stored.nonce !== undefined) this.#byNonce.set(nonceNameOf(job.order, job.stored.nonce), job);
  }

  #unindex(job: Job): void {
    const { nonce } = job.stored;
    if (nonce !== undefined && this.withNonce(job.order, nonce) === job)
      this.#byNonce.delete(nonceNameOf(job.order, nonce));
  }
}
