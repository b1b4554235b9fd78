/**
 * Decides which jobs this party leads, and reserves their nonces at the holders. It leaves a job to a peer
 * that works on it, and takes over when that peer has been silent for a while.
 */

import { bytesToBigint } from '../core/bytes.js';
import { type Binding, compareBallots, isSameOrder, type Order } from '../daemon/claims/claim.js';
import { bindsOrder } from '../daemon/claims/votes.js';
import { paymentRequestOf } from '../daemon/validate-request.js';
import { peerRequests } from './describe.js';
import { type Job, type Jobs, pause } from './jobs.js';
import { otherOrderError } from './orders.js';
import { type PaymentParts, TAKEOVER_MILLIS, TICK_MILLIS, waitsForText } from './parts.js';
import { requestOf } from './state.js';

/** The longest random pause after a peer has won a nonce or a ballot. */
const BACKOFF_MILLIS = 250;

export class Leading {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;

  constructor(parts: PaymentParts, jobs: Jobs) {
    this.#parts = parts;
    this.#jobs = jobs;
  }

  /** Finds out which of these jobs of one key this party leads or may try to lead, and sets `isClear`. */
  async clear(jobs: readonly Job[]): Promise<void> {
    const { claims, service } = this.#parts;
    const { self, clock, isUp } = service.context;
    const peerRequestOf = peerRequests(this.#parts);
    const known: Job[] = [];
    // The watched rows of a call are read together, so that a file is taken over as a whole.
    const watched = jobs.filter(({ state }) => state.is === 'watching');
    const due = new Set(watched.flatMap((job) => (job.pausedUntil <= clock.millis() ? job.stored.call : [])));
    for (const job of watched) if (due.has(job.stored.call)) job.pausedUntil = 0;
    for (const job of jobs) {
      job.isClear = !job.isHeld && job.pausedUntil <= clock.millis();
      if (job.isClear && !claims.hasBallot(job.name) && claims.store.get(job.name)) known.push(job);
      else if (job.isClear) this.#jobs.move(job, { is: 'taken over' });
    }
    for (const job of known) job.isClear = false;
    // A read normally waits only for the party with the highest ballot. If that party has failed to take the
    // payment over, another one is the real leader, so all holders must be heard.
    const ofAll = known.some(
      ({ state, name }) => state.is === 'watching' && state.leader !== claims.store.get(name)!.promised.party,
    );
    const { missing, each: leaders } = await claims.read(
      known.map(({ order }) => order),
      ofAll,
    );
    for (const [at, job] of known.entries()) {
      const [claim, [leader], { state }] = [claims.store.get(job.name), leaders[at]!, job];
      // A signed transaction wins over a peer's request. If the peer has one too, the names decide.
      const isOutranked = job.hasOusted && leader !== undefined && leader < self;
      const isOwn =
        (job.signed !== undefined && !isOutranked) ||
        (requestOf(state) !== undefined && claim?.promised.party === self);
      const yields = leader !== undefined && !isOwn && !(state.is === 'closing' && state.isCancelled);
      const isRecent = clock.millis() < (job.followedAt ?? Number.NEGATIVE_INFINITY) + TAKEOVER_MILLIS;
      const isAbsent = claim !== undefined && claim.promised.party !== self && !isUp(claim.promised.party);
      if (claim?.isChosen) continue;
      if (missing.length > 0) this.retry(job, missing);
      else if (yields && claim !== undefined && bindsOrder(claim) && !isSameOrder(claim.order, job.order))
        this.disagree(job, claim.order);
      else if (yields) {
        const request = service.daemon.participant.find(peerRequestOf(job.order) ?? '')?.request;
        if (request && paymentRequestOf(request.content) && !job.stored.needsApprovers)
          this.#jobs.change(job, { needsApprovers: true });
        this.#jobs.move(job, { is: 'followed', leader }, `${leader} has taken the payment over`);
        job.followedAt = clock.millis();
        claims.led.delete(job.name);
        pause(job, undefined, clock.millis() + TICK_MILLIS);
      } else if (isRecent && isAbsent && state.is === 'watching')
        pause(job, `waits for ${claim.promised.party}, which is not connected`, clock.millis() + TICK_MILLIS);
      else {
        this.#jobs.move(job, { is: 'taken over' });
        [job.followedAt, job.seen, job.isClear] = [undefined, claim?.promised, true];
        job.hasOusted ||= leader !== undefined;
      }
    }
  }

  /**
   * Asks the holders for their promises, with the nonces that `nonceOf` gives. This party's own reservations
   * take effect before the first `await`. Resolves to whether it leads all the jobs.
   */
  async lead(
    wanted: readonly Job[],
    nonceOf: (job: Job) => number | undefined = () => undefined,
  ): Promise<boolean> {
    const { claims, service } = this.#parts;
    // A peer may have got the same payment meanwhile. The next round then follows that peer.
    const isContested = (job: Job): boolean => {
      const promised = claims.store.get(job.name)?.promised;
      const isOfPeer = promised !== undefined && promised.party !== service.context.self;
      return isOfPeer && (job.seen === undefined || compareBallots(promised, job.seen) !== 0);
    };
    const jobs = wanted.filter((job) => this.#jobs.has(job) && !isContested(job));
    for (const job of wanted.filter(isContested)) this.#jobs.wake(job);
    for (const { name } of jobs) if (!claims.led.has(name)) claims.led.set(name, Infinity);
    const { missing, each } = await claims.lead(
      jobs.map((job) => ({ order: job.order, reserved: nonceOf(job) })),
    );
    for (const [at, job] of jobs.entries()) {
      const leadership = each[at]!;
      if (leadership === 'leading' || leadership === 'bound') continue;
      const hasRequest = requestOf(job.state) !== undefined;
      if (!hasRequest) claims.led.delete(job.name);
      if (leadership === 'refused' || hasRequest) this.retry(job, missing);
      else {
        claims.abandon(job.order);
        this.disagree(job, leadership);
      }
    }
    // An earlier leader may have had a binding chosen. `decide` then proposes that one, and ignores `closed`.
    const bound = jobs.filter((job, at) => each[at] === 'bound' && claims.hasBallot(job.name));
    await this.decide(new Map(bound.map((job) => [job, { closed: 'it has not been signed' }])));
    return each.filter((leadership) => leadership === 'leading').length === wanted.length;
  }

  /** Tries to have these bindings chosen. */
  async decide(wishes: ReadonlyMap<Job, Binding>): Promise<void> {
    const { claims } = this.#parts;
    const missing = await claims.decide(Array.from(wishes, ([{ order }, binding]) => ({ order, binding })));
    for (const job of wishes.keys()) if (!claims.store.get(job.name)?.isChosen) this.retry(job, missing);
  }

  /** Lets the job wait before its next ballot. `missing` are the holders that a majority has lacked. */
  retry(job: Job, missing: readonly string[]): void {
    const { clock, random } = this.#parts.service.context;
    job.isClear = false;
    if (missing.length > 0) pause(job, waitsForText(missing), clock.millis() + TICK_MILLIS);
    else job.pausedUntil = clock.millis() + 1 + (Number(bytesToBigint(random(2))) % BACKOFF_MILLIS);
    this.#jobs.wake(job);
  }

  /** Ends a job whose id belongs to another `order`. */
  disagree(job: Job, order: Order): void {
    job.error = otherOrderError(order);
    // No failure is reported, because a caller would then pay under a new id what the other order pays.
    if (job.isPlaced) this.#parts.warn(job.error);
    this.#jobs.remove(job, 'the id belongs to another payment');
  }
}
