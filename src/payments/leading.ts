/**
 * Decides which of a queue's jobs this party leads, and reserves their nonces at the holders. It leaves a job
 * to a peer that works on it, and takes over when that peer has been silent for a while.
 */
import { bytesToBigint } from '../core/bytes.js';
import { compareBallots, isSameOrder, nameOf, type Order } from '../daemon/claims/claim.js';
import { bindsOrder } from '../daemon/claims/votes.js';
import type { ChainNode } from '../service/ethereum/chain-node.js';
import { accountOf } from '../service/ethereum/transaction-store.js';
import { atLeaderText, peerRequests } from './describe.js';
import { callOf, groupsOf, type JobQueue, type JobRequests } from './job-requests.js';
import type { Job, Jobs } from './jobs.js';
import type { ChainAccount, NonceLine } from './nonce-line.js';
import { otherOrderError } from './orders.js';
import { type PaymentParts, TAKEOVER_MILLIS, TICK_MILLIS, waitsForText } from './parts.js';

/** The longest random pause after a peer has won a nonce or a ballot. */
const BACKOFF_MILLIS = 250;

export class Leading {
  readonly #parts: PaymentParts;
  readonly #store: Jobs;
  readonly #account: ChainAccount;
  readonly #requests: JobRequests;
  readonly #queue: JobQueue;

  constructor(
    parts: PaymentParts,
    store: Jobs,
    account: ChainAccount,
    requests: JobRequests,
    queue: JobQueue,
  ) {
    this.#parts = parts;
    this.#store = store;
    this.#account = account;
    this.#requests = requests;
    this.#queue = queue;
  }

  /** Returns those of `jobs` that this party leads or may try to lead. */
  async notFollowing(jobs: readonly Job[]): Promise<Job[]> {
    const { claims, service } = this.#parts;
    const { self, clock, policyApprovals } = service.context;
    const peerRequestOf = peerRequests(this.#parts);
    const due = jobs.filter((job) => claims.hasBallot(job.name) || job.pausedUntil <= clock.millis());
    const known = due.filter(
      (job) => !claims.hasBallot(job.name) && claims.store.get(job.name) !== undefined,
    );
    const { missing, each: leaders } = await claims.read(known.map(({ order }) => order));
    const skipped = new Set<Job>();
    for (const [at, job] of known.entries()) {
      const [claim, [leader]] = [claims.store.get(job.name), leaders[at]!];
      const hasRequest = job.stored.signing !== undefined;
      // A signed transaction wins over a peer's request. If the peer has one too, the names decide.
      const isOutranked = job.hasOusted && leader !== undefined && leader < self;
      const isOwn =
        (job.signed !== undefined && !isOutranked) || (hasRequest && claim?.promised.party === self);
      const yields = leader !== undefined && !isOwn && !job.stored.isCancelled;
      const isRecent = clock.millis() < (job.followedAt ?? Number.NEGATIVE_INFINITY) + TAKEOVER_MILLIS;
      const isAbsent =
        claim !== undefined && claim.promised.party !== self && !service.context.isUp(claim.promised.party);
      if (claim?.isChosen) skipped.add(job);
      else if (missing.length > 0) this.#pause(job, waitsForText(missing), TICK_MILLIS);
      else if (yields && claim !== undefined && bindsOrder(claim) && !isSameOrder(claim.order, job.order)) {
        await this.#requests.leave(job, 'the id belongs to another payment');
        this.disagree(job, claim.order);
      } else if (yields) {
        await this.#requests.leave(job, `${leader} has taken the payment over`);
        const request = peerRequestOf(job.order);
        const needsApprovers = (request && policyApprovals.isWaiting(request)) || job.stored.needsApprovers;
        this.#store.change(job, { nonce: undefined, closing: undefined, needsApprovers });
        // A withdrawn job stays parked. Otherwise two parties would take it from each other without end,
        // because it has no leader while it is parked.
        if (job.stored.isParked && !job.stored.isWithdrawn) this.#store.change(job, { isParked: undefined });
        [job.followedAt, job.leader] = [clock.millis(), leader];
        this.#pause(job, atLeaderText(leader), TICK_MILLIS);
      } else if (isRecent && isAbsent && job.stored.closing === undefined)
        this.#pause(job, `waits for ${claim.promised.party}, which is not connected`, TICK_MILLIS);
      else {
        [job.followedAt, job.seen] = [undefined, claim?.promised];
        job.reason = undefined;
        job.hasOusted ||= leader !== undefined;
        continue;
      }
      skipped.add(job);
    }
    return due.filter((job) => !skipped.has(job));
  }

  /**
   * Gives the jobs a nonce, unless they have one, and asks the holders for their promises. Returns the jobs
   * for which the holders have reported a binding that this party must adopt.
   */
  async lead(wanted: readonly Job[], node: ChainNode, line: NonceLine): Promise<Job[]> {
    const { claims, transactions, service } = this.#parts;
    const { self } = service.context;
    if (wanted.length === 0) return [];
    // A peer may have got the same payment while the node was asked. The next round then follows that peer.
    const isContested = (job: Job): boolean => {
      const promised = claims.store.get(job.name)?.promised;
      const isOfPeer = promised !== undefined && promised.party !== self;
      return isOfPeer && (job.seen === undefined || compareBallots(promised, job.seen) !== 0);
    };
    {
      using _turn = await transactions.lockAccount(accountOf(this.#account));
      // A job's earlier reservation counts again as soon as the job has a nonce. So find all nonces first.
      const nonces = new Map<Job, number>();
      const needy = wanted.filter((job) => job.stored.nonce === undefined && !isContested(job));
      for (const jobs of groupsOf(needy, callOf)) {
        const first = await line.takeFree(node, jobs.length);
        for (const [at, job] of jobs.entries()) nonces.set(job, first + at);
      }
      for (const [job, nonce] of nonces) this.#store.change(job, { nonce });
    }
    for (const job of wanted.filter(isContested)) {
      if (job.stored.signing === undefined) this.#store.change(job, { nonce: undefined });
      this.#queue.wake();
    }
    const jobs = wanted.filter((job) => !isContested(job) && job.stored.nonce !== undefined);
    const { missing, each } = await claims.lead(
      jobs.map(({ order, stored }) => ({ order, reserved: stored.nonce })),
    );
    const bound: Job[] = [];
    for (const [at, job] of jobs.entries()) {
      const leadership = each[at]!;
      const { nonce, signing } = job.stored;
      job.reason = undefined;
      if (leadership === 'leading') continue;
      if (leadership === 'bound') bound.push(job);
      else if (leadership !== 'refused' && signing === undefined) {
        claims.abandon(job.order);
        this.disagree(job, leadership);
      } else {
        const isTaken =
          missing.length === 0 && claims.holderOf(this.#account, nonce!, job.name) !== undefined;
        if (signing === undefined || isTaken)
          await this.#requests.giveUpNonce(job, `another payment has taken the nonce ${nonce}`);
        this.retry(job, missing);
        // Peers still heed what this party has reserved for a payment that it has forgotten, or has parked.
        const own = claims.store
          .withNonce(this.#account, nonce ?? -1)
          .filter(
            ({ order, promised }) =>
              promised.party === self && nameOf(order) !== job.name && !claims.isLeading(nameOf(order)),
          );
        if (missing.length === 0) await claims.dropOrphaned(own.map(({ order }) => order));
      }
    }
    return bound.filter((job) => claims.hasBallot(job.name));
  }

  /** Lets the job wait before its next ballot. `missing` are the holders that a majority has lacked. */
  retry(job: Job, missing: readonly string[]): void {
    const { clock, random } = this.#parts.service.context;
    if (missing.length > 0) this.#pause(job, waitsForText(missing), TICK_MILLIS);
    else job.pausedUntil = clock.millis() + 1 + (Number(bytesToBigint(random(2))) % BACKOFF_MILLIS);
  }

  #pause(job: Job, reason: string, millis: number): void {
    job.pausedUntil = this.#parts.service.context.clock.millis() + millis;
    [job.reason, job.isPlaced] = [reason, true];
  }

  /** Ends a job whose id belongs to another `order`. */
  disagree(job: Job, order: Order): void {
    job.error = otherOrderError(order);
    // No failure is reported, because a caller would then pay under a new id what the other order pays.
    if (job.isPlaced) this.#parts.warn(job.error);
    this.#queue.remove(job);
  }
}
