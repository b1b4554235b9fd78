/**
 * Takes the jobs of one account on one chain from their submission to a chosen binding. It works in rounds.
 * Each round looks at the stored state and does what is due, so a restart needs no special steps.
 *
 * Many requests can be open at once, but each is signed only once every lower nonce is signed.
 * A signed transaction is claimed only once every lower nonce is on its way to the chain. Until then it has
 * not left this party. So its payment can still move to another nonce, if it loses its own or a gap opens.
 */
import { legible } from '../core/untrusted.js';
import { type Binding, boundOf, isSameOrder, MAX_REASON } from '../daemon/claims/claim.js';
import type { ChainNode } from '../service/ethereum/chain-node.js';
import { transactionCountOf } from '../service/ethereum/chain-queries.js';
import { accountOf, transactionsOf } from '../service/ethereum/transaction-store.js';
import { behindText, heldBehind, peerRequests } from './describe.js';
import { Gaps } from './gaps.js';
import { JobRequests } from './job-requests.js';
import { type Job, type Jobs, mustPark } from './jobs.js';
import { Leading } from './leading.js';
import { whyPaymentsWait } from './lost-ids.js';
import { type ChainAccount, NonceLine } from './nonce-line.js';
import { idText, nodeOf, type PaymentParts, TAKEOVER_MILLIS, TICK_MILLIS } from './parts.js';
import { requestOf } from './signing.js';
import type { Tracker } from './tracker.js';

/**
 * While a request that needs no approvers is being signed, new jobs wait for its end, but no longer than
 * this. They then share a request, and the calls to the holders and the node.
 */
const GATHER_MILLIS = 1_000;

/** How long a payment must have been held up before `status` shows it. */
const PROBLEM_MILLIS = 60_000;

export class Queue {
  readonly #parts: PaymentParts;
  readonly #store: Jobs;
  readonly #tracker: Tracker;
  readonly #account: ChainAccount;
  readonly #requests: JobRequests;
  readonly #leading: Leading;
  readonly #gaps: Gaps;
  readonly #emptied: () => void;
  readonly #jobs = new Set<Job>();
  /** The new jobs that no round has worked on. */
  readonly #gathered = new Set<Job>();
  #gatherTimer: Disposable | undefined;
  #isRunning = false;
  #isDue = false;
  /** Whether the next round asks the node even if no job needs a nonce or is signed. */
  #isPollDue = false;
  #timer: Disposable | undefined;
  /**
   * The account's transaction count in the node's latest answer, with the transactions that are not mined.
   */
  #pending: number | undefined;
  /** The monotonic times of the latest poll, and since which the node has not answered. */
  #polledAt: number;
  #nodeDownSince: number | undefined;

  constructor(
    parts: PaymentParts,
    store: Jobs,
    tracker: Tracker,
    account: ChainAccount,
    emptied: () => void,
  ) {
    this.#parts = parts;
    this.#store = store;
    this.#tracker = tracker;
    this.#account = account;
    this.#requests = new JobRequests(parts, store, account, this);
    this.#leading = new Leading(parts, store, account, this.#requests, this);
    this.#gaps = new Gaps(parts, store, account, this.#requests, this);
    this.#emptied = emptied;
    this.#polledAt = parts.service.context.clock.millis();
  }

  get jobs(): readonly Job[] {
    return [...this.#jobs];
  }

  /** Whether the node has been down for so long that peers should not wait for this party's jobs. */
  get hasLostNode(): boolean {
    return this.#parts.service.context.clock.millis() >= (this.#nodeDownSince ?? Infinity) + TAKEOVER_MILLIS;
  }

  add(job: Job): void {
    if (!job.isPlaced && !this.#jobs.has(job)) this.#gathered.add(job);
    this.#jobs.add(job);
    this.wake();
  }

  /** Starts a round as soon as the current one has finished. */
  wake(): void {
    this.#isDue = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    void this.#run();
  }

  async #run(): Promise<void> {
    const { clock, signal, synced } = this.#parts.service.context;
    while (this.#isDue && !signal.aborted) {
      // Other jobs of the same moment can then share the round.
      await synced().catch(() => {});
      this.#isDue = false;
      await this.#round().catch(this.#parts.warn);
      this.#store.news.changed();
    }
    this.#isRunning = false;
    this.#timer?.[Symbol.dispose]();
    if (signal.aborted) return;
    this.#showProblem();
    if (this.#jobs.size === 0) return this.#emptied();
    const pauses = this.jobs
      .map(({ pausedUntil }) => pausedUntil - clock.millis())
      .filter((each) => each > 0);
    const millis = pauses.reduce((least, each) => Math.min(least, Math.ceil(each)), TICK_MILLIS);
    this.#timer = clock.after(millis, () => {
      this.#isPollDue = true;
      this.wake();
    });
  }

  async #round(): Promise<void> {
    if (this.#parts.claims.copies.holdersOf(this.#account.key).length === 0) {
      // Only the holders can decide on these payments, so they are not reported as failed here.
      for (const job of this.#jobs) {
        await this.#requests.leave(job, 'this party no longer holds the key');
        this.remove(job);
      }
      return;
    }
    const now = this.#parts.service.context.clock.millis();
    // Frequent rounds keep the timer from firing.
    this.#isPollDue ||= now >= this.#polledAt + TICK_MILLIS;
    if (this.#isPollDue) this.#polledAt = now;
    const held = whyPaymentsWait(this.#parts, this.#account.key);
    // A held payment may have been made before, so it must not fail by expiring.
    if (held === undefined) await this.#requests.readResults();
    await this.#finishChosen();
    this.#gather();
    this.#reviewParked();
    const ready = await this.#leading.notFollowing(
      this.jobs.filter((job) => this.#parts.claims.hasBallot(job.name) || !this.#gathered.has(job)),
    );
    await this.#close(ready.filter((job) => job.stored.closing !== undefined));
    const active = ready.filter(
      (job) => this.#jobs.has(job) && job.stored.closing === undefined && !job.stored.isParked,
    );
    if (held !== undefined) for (const job of active) [job.reason, job.isPlaced] = [held, true];
    else if (active.some((job) => this.#isPollDue || this.#mayAdvance(job)))
      await this.#requests.unlessFailing(active, () => this.#advance(active));
    this.#isPollDue = false;
    await this.#finishChosen();
  }

  /** Holds the new jobs back, or lets them go on. See {@link GATHER_MILLIS}. */
  #gather(): void {
    const release = (): void => {
      this.#gathered.clear();
      this.#gatherTimer?.[Symbol.dispose]();
      this.#gatherTimer = undefined;
    };
    if (this.#gathered.size === 0 || !this.jobs.some((job) => job.isBeingSigned)) release();
    else
      this.#gatherTimer ??= this.#parts.service.context.clock.after(GATHER_MILLIS, () => {
        release();
        this.wake();
      });
  }

  /**
   * Lets the parked jobs of a call go on together, once they wait only for each other. They keep the lead for
   * this round, in which they get their nonces.
   *
   * If a file is split between two parties, each parks its rows behind those of the other. So the party with
   * the later name gives up the lead, and the other party takes its rows over.
   */
  #reviewParked(): void {
    const { claims, service } = this.#parts;
    const { self } = service.context;
    const others = this.jobs.filter(({ stored }) => !stored.isParked);
    for (const job of others) job.keepsLead = false;
    if (others.length === this.#jobs.size) return;
    const isParkedAtEarlierPeer = ({ name, followedAt, leader = self }: Job): boolean => {
      const claim = followedAt !== undefined && leader < self ? claims.store.get(name) : undefined;
      // A parked job takes no new ballot. So after a failed takeover, the claim names another party.
      return claim !== undefined && (claim.reserved === undefined || claim.promised.party !== leader);
    };
    const isParking = mustPark(others);
    const waitsForWork = mustPark(others.filter((job) => !isParkedAtEarlierPeer(job)));
    for (const job of this.jobs.filter(({ stored }) => stored.isParked)) {
      job.keepsLead = !isParking(job) || waitsForWork(job);
      if (!isParking(job)) this.#store.change(job, { isParked: undefined });
    }
  }

  /** Whether the job has something to do that is worth a call to the node. */
  #mayAdvance({ name, stored, signed, behind }: Job): boolean {
    const { claims } = this.#parts;
    if (!claims.hasBallot(name) || stored.signing === undefined) return true;
    if (claims.holderOf(this.#account, stored.nonce!, name)?.accepted !== undefined) return true;
    if (behind === undefined) return signed !== undefined;
    return claims.holderOf(this.#account, behind.nonce)?.accepted !== undefined;
  }

  /** Ends the jobs whose binding is chosen, and hands their transactions to the outbox. */
  async #finishChosen(): Promise<void> {
    const { claims } = this.#parts;
    for (const job of this.#jobs) {
      const claim = claims.store.get(job.name);
      if (!claim?.isChosen) continue;
      const binding = boundOf(claim);
      const isOwn = binding !== undefined && binding.transaction === job.signed;
      const { call, needsApprovers, predecessors } = job.stored;
      for (const other of binding === undefined && needsApprovers ? this.#jobs : [])
        if (other.stored.call === call && !other.stored.isWithdrawn)
          this.#store.change(other, { isWithdrawn: true });
      if (!isOwn)
        await this.#requests.leave(
          job,
          binding ? 'another party has made the payment' : `the payment ${idText(job.order.id)} has failed`,
        );
      if (!isSameOrder(claim.order, job.order)) {
        this.#leading.disagree(job, claim.order);
        continue;
      }
      if (binding !== undefined && !job.stored.isForPeer)
        await this.#tracker.send(claim, job.stored.owner, isOwn, predecessors);
      // A forged claim has just been deleted.
      if (claims.store.get(job.name) === undefined) continue;
      if (!job.stored.isForPeer)
        claims.store.setProgress(job.name, {
          owner: claims.store.progressOf(job.name)?.owner ?? job.stored.owner,
        });
      await this.#tracker.report(job.name);
      this.remove(job);
      // Parked jobs may have waited for this one.
      if (needsApprovers) this.wake();
    }
  }

  async #close(jobs: readonly Job[]): Promise<void> {
    const wishes = new Map<Job, Binding>();
    const peerRequestOf = peerRequests(this.#parts);
    for (const job of jobs) {
      const { signing, closing, predecessors } = job.stored;
      const request =
        signing === undefined
          ? (peerRequestOf(job.order) ?? predecessors?.at(-1))
          : requestOf(this.#parts, signing);
      wishes.set(job, { closed: legible(closing!, MAX_REASON - 10), request });
    }
    await this.#decide(wishes);
  }

  /** Does all that needs the node: it claims signed transactions, chooses nonces, and asks for signatures. */
  async #advance(jobs: readonly Job[]): Promise<void> {
    const { claims, answers } = this.#parts;
    let node: ChainNode;
    try {
      node = nodeOf(this.#parts, this.#account.chain);
      this.#pending = Number(await transactionCountOf(node, this.#account.from, 'pending'));
    } catch (error) {
      answers.set(accountOf(this.#account), 'down');
      this.#nodeDownSince ??= this.#parts.service.context.clock.millis();
      await this.#advanceWithoutNode(jobs);
      throw error;
    }
    answers.delete(accountOf(this.#account));
    this.#nodeDownSince = undefined;
    const line = new NonceLine(this.#parts, this.#account, this.#pending);
    await line.dropForged();
    for (const job of jobs)
      if (job.stored.nonce !== undefined && line.mustLeave(job.stored.nonce, job.name))
        await this.#requests.giveUpNonce(job, `another transaction has taken the nonce ${job.stored.nonce}`);
    const bound = await this.#leading.lead(
      jobs.filter((job) => !claims.hasBallot(job.name) || job.stored.nonce === undefined),
      node,
      line,
    );
    // The binding that these jobs adopt takes the place of the given one.
    await this.#decide(new Map(bound.map((job) => [job, { closed: 'it has not been signed' }])));
    const { led, next } = await this.#claimSigned(jobs, line);
    await this.#requests.requestDue(led, node, line);
    await this.#gaps.unblock(
      led.filter((job) => job.behind !== undefined),
      next,
      line,
      node,
      this.#isPollDue,
    );
  }

  /**
   * The outage of this party's node must not hold up the other parties. So signed transactions are claimed,
   * for any party to send, and jobs without a request give up their nonces, for any party to take over.
   */
  async #advanceWithoutNode(jobs: readonly Job[]): Promise<void> {
    for (const job of jobs)
      if (job.stored.signing === undefined && job.stored.nonce !== undefined)
        this.#store.change(job, { nonce: undefined });
    if (this.#pending === undefined) return;
    const line = new NonceLine(this.#parts, this.#account, this.#pending);
    await this.#claimSigned(
      jobs.filter(({ name, stored: { nonce } }) => nonce !== undefined && !line.mustLeave(nonce, name)),
      line,
    );
  }

  /** Returns the jobs that this party leads, and the lowest nonce without a signed transaction. */
  async #claimSigned(jobs: readonly Job[], line: NonceLine): Promise<{ led: Job[]; next: number }> {
    const { claims } = this.#parts;
    const led = jobs.filter(
      (job) => this.#jobs.has(job) && claims.hasBallot(job.name) && job.stored.nonce !== undefined,
    );
    const next = line.firstUnsigned(
      new Set(led.flatMap(({ signed, stored }) => (signed ? stored.nonce! : []))),
    );
    const behind = { nonce: next, payment: claims.holderOf(this.#account, next)?.order.id };
    for (const job of led) {
      job.isNext = job.stored.nonce! <= next;
      job.behind = job.isNext ? undefined : behind;
    }
    const { initiator, reviews } = this.#parts.service.daemon;
    for (const { isNext, stored } of led) {
      const request = isNext && stored.signing?.index === 0 && requestOf(this.#parts, stored.signing);
      if (request && initiator.holdOf(request) === 'nonce') reviews.review(request);
    }
    // An obstacle of an earlier round may be gone. If it is not, this round meets it again.
    for (const job of led) if (job.signed !== undefined) job.reason = undefined;
    const signed = led.filter((job) => job.signed !== undefined && job.stored.nonce! < next);
    await this.#decide(new Map(signed.map((job) => [job, this.#bindingOf(job)])));
    return { led, next };
  }

  #bindingOf({ stored: { nonce, signing }, signed }: Job): Binding {
    return {
      nonce: nonce!,
      transaction: signed!,
      request: requestOf(this.#parts, signing!)!,
      revision: 0,
      earlier: [],
    };
  }

  async #decide(wishes: ReadonlyMap<Job, Binding>): Promise<void> {
    const { claims } = this.#parts;
    const missing = await claims.decide(Array.from(wishes, ([{ order }, binding]) => ({ order, binding })));
    for (const job of wishes.keys())
      if (!claims.store.get(job.name)?.isChosen) this.#leading.retry(job, missing);
    if (wishes.size > 0) await this.#finishChosen();
  }

  remove(job: Job): void {
    this.#store.remove(job);
    this.#jobs.delete(job);
  }

  #showProblem(): void {
    const { context } = this.#parts.service;
    const { problems } = transactionsOf(context);
    const isLong = (since: number): boolean => context.clock.millis() >= since + PROBLEM_MILLIS;
    const isOld = (job: Job): boolean => context.clock.now().getTime() >= job.stored.since + PROBLEM_MILLIS;
    const stalled = this.jobs.find(
      (job) => job.reason !== undefined && job.followedAt === undefined && isOld(job),
    );
    const blocked = isLong(this.#gaps.blockedSince ?? Infinity)
      ? this.jobs.find((job) => heldBehind(this.#parts, job))
      : undefined;
    const [job, name] = [stalled ?? blocked, `payments ${accountOf(this.#account)}`];
    if (job === undefined) return void problems.delete(name);
    const { from, chain, id } = job.order;
    problems.set(
      name,
      `${from} on chain ${chain}: the payment ${idText(id)} ${job.reason ?? behindText(this.#parts, job.order, job.behind!)}`,
    );
  }
}
