/**
 * Takes the jobs of one account on one chain from their submission to a chosen binding. It works in rounds.
 * Each round looks at the stored state and does what is due, so a restart needs no special steps.
 *
 * Many requests can be open at once, but each is signed only once every lower nonce is signed.
 * A signed transaction is claimed only once every lower nonce is on its way to the chain. Until then it has
 * not left this party. So its payment can still move to another nonce, if it loses its own or a gap opens.
 */
import { bytesToBigint } from '../../core/bytes.js';
import { legible } from '../../core/untrusted.js';
import {
  type Binding,
  boundOf,
  type Claim,
  compareBallots,
  isSameOrder,
  MAX_REASON,
  nameOf,
  type Order,
} from '../../daemon/claims/claim.js';
import { bindsOrder } from '../../daemon/claims/votes.js';
import type { ChainNode } from '../ethereum/chain-node.js';
import { transactionCountOf } from '../ethereum/chain-queries.js';
import { accountOf, transactionsOf } from '../ethereum/transaction-store.js';
import { atLeaderText, behindText, heldBehind, peerRequests } from './describe.js';
import { currentFees } from './drafts.js';
import { callOf, groupsOf, JobRequests } from './job-requests.js';
import { type Job, type Jobs, mustPark } from './jobs.js';
import { type ChainAccount, NonceLine } from './nonce-line.js';
import { otherOrderError } from './orders.js';
import { idText, nodeOf, type PaymentParts, waitsForText } from './parts.js';
import { requestOf } from './signing.js';
import type { Tracker } from './tracker.js';

/** The time between two rounds if nothing happens. */
export const TICK_MILLIS = 5_000;

/** The longest random pause after a peer has won a nonce or a ballot. */
const BACKOFF_MILLIS = 250;

/**
 * How long a peer that has led a payment may be silent before this party takes over. A restart is shorter.
 */
export const TAKEOVER_MILLIS = 30_000;

/**
 * While a request that needs no approvers is being signed, new jobs wait for its end, but no longer than
 * this. They then share a request, and the calls to the holders and the node.
 */
const GATHER_MILLIS = 1_000;

/** How long a payment must have been held up before `status` shows it. */
const PROBLEM_MILLIS = 60_000;

/** The lowest nonce that holds up a job. The times are monotonic. */
interface Blocked {
  readonly nonce: number;
  readonly since: number;
  /** When a payment or a peer's other request was last seen to have the nonce. */
  takenAt: number;
  wasOfPeer: boolean;
}

export class Queue {
  readonly #parts: PaymentParts;
  readonly #store: Jobs;
  readonly #tracker: Tracker;
  readonly #account: ChainAccount;
  readonly #requests: JobRequests;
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
  #blocked: Blocked | undefined;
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
    await this.#requests.readResults();
    await this.#finishChosen();
    this.#gather();
    const isParking = mustPark(this.jobs);
    for (const job of this.#jobs)
      if (job.stored.isParked && !isParking(job)) this.#store.change(job, { isParked: undefined });
    const ready = await this.#notFollowing();
    await this.#close(ready.filter((job) => job.stored.closing !== undefined));
    const active = ready.filter(
      (job) => this.#jobs.has(job) && job.stored.closing === undefined && !job.stored.isParked,
    );
    if (active.some((job) => this.#isPollDue || this.#mayAdvance(job)))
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
        this.#disagree(job, claim.order);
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

  /**
   * Returns the jobs that this party leads or may try to lead. It leaves a job to a peer that works on it.
   */
  async #notFollowing(): Promise<Job[]> {
    const { claims, service } = this.#parts;
    const { self, clock, policyApprovals } = service.context;
    const peerRequestOf = peerRequests(this.#parts);
    const due = this.jobs.filter(
      (job) => claims.hasBallot(job.name) || (job.pausedUntil <= clock.millis() && !this.#gathered.has(job)),
    );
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
        this.#disagree(job, claim.order);
      } else if (yields) {
        await this.#requests.leave(job, `${leader} has taken the payment over`);
        const request = peerRequestOf(job.order);
        const needsApprovers = (request && policyApprovals.isWaiting(request)) || job.stored.needsApprovers;
        this.#store.change(job, { nonce: undefined, closing: undefined, needsApprovers });
        job.followedAt = clock.millis();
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
    for (const job of jobs) {
      const { nonce } = job.stored;
      if (nonce === undefined) continue;
      // If a peer has chosen the nonce at the same moment, the payment gives way, because it can move.
      if (line.isLost(nonce, job.name) || claims.otherNonces.isUsedByPeer(this.#account, nonce))
        await this.#giveUpNonce(job, `another transaction has taken the nonce ${nonce}`);
    }
    await this.#lead(
      jobs.filter((job) => !claims.hasBallot(job.name) || job.stored.nonce === undefined),
      node,
      line,
    );
    const { led, next } = await this.#claimSigned(jobs, line);
    await this.#requests.requestDue(led, node, line);
    await this.#unblock(
      led.filter((job) => job.behind !== undefined),
      next,
      line,
      node,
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
      jobs.filter(({ name, stored: { nonce } }) => nonce !== undefined && !line.isLost(nonce, name)),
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

  /** Gives the jobs a nonce, unless they have one, and asks the holders for their promises. */
  async #lead(wanted: readonly Job[], node: ChainNode, line: NonceLine): Promise<void> {
    const { claims, transactions, service } = this.#parts;
    const { self } = service.context;
    if (wanted.length === 0) return;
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
      this.wake();
    }
    const jobs = wanted.filter((job) => !isContested(job) && job.stored.nonce !== undefined);
    const { missing, each } = await claims.lead(
      jobs.map(({ order, stored }) => ({ order, reserved: stored.nonce })),
    );
    const bound = new Map<Job, Binding>();
    for (const [at, job] of jobs.entries()) {
      const leadership = each[at]!;
      const { nonce, signing } = job.stored;
      job.reason = undefined;
      if (leadership === 'leading') continue;
      if (leadership === 'bound') bound.set(job, { closed: 'it has not been signed' });
      else if (leadership !== 'refused' && signing === undefined) {
        claims.abandon(job.order);
        this.#disagree(job, leadership);
      } else {
        const isTaken =
          missing.length === 0 && claims.holderOf(this.#account, nonce!, job.name) !== undefined;
        if (signing === undefined || isTaken)
          await this.#giveUpNonce(job, `another payment has taken the nonce ${nonce}`);
        this.#retry(job, missing);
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
    // These jobs have a ballot with a binding to adopt, which takes the place of the given one.
    await this.#decide(new Map([...bound].filter(([job]) => claims.hasBallot(job.name))));
  }

  async #decide(wishes: ReadonlyMap<Job, Binding>): Promise<void> {
    const { claims } = this.#parts;
    const missing = await claims.decide(Array.from(wishes, ([{ order }, binding]) => ({ order, binding })));
    for (const job of wishes.keys()) if (!claims.store.get(job.name)?.isChosen) this.#retry(job, missing);
    if (wishes.size > 0) await this.#finishChosen();
  }

  /**
   * Acts on `nonce`, for which the `waiting` jobs wait, once it has done so for a while. If nothing has the
   * nonce, jobs move there.
   */
  async #unblock(waiting: readonly Job[], nonce: number, line: NonceLine, node: ChainNode): Promise<void> {
    const { claims, service } = this.#parts;
    const now = service.context.clock.millis();
    if (waiting.length === 0 || this.#blocked?.nonce !== nonce)
      this.#blocked =
        waiting.length === 0 ? undefined : { nonce, since: now, takenAt: now, wasOfPeer: false };
    const blocked = this.#blocked;
    if (blocked === undefined) return;
    const holder = claims.holderOf(this.#account, nonce);
    if (holder !== undefined || line.isOfPeer(nonce)) [blocked.takenAt, blocked.wasOfPeer] = [now, !holder];
    if (now < blocked.since + TICK_MILLIS || !this.#isPollDue) return;
    if (holder !== undefined) return await this.#dropIfOrphaned(holder);
    // A move costs approvals. The party that has reserved the nonce may only be restarting, and a peer's
    // transaction may not have reached this party's node yet.
    const reserved = claims.store.withNonce(this.#account, nonce).map(({ order }) => order);
    // The other holders may still be connected to that party.
    await claims.read(reserved.filter(({ key }) => key === this.#account.key));
    const isDoubtful = blocked.wasOfPeer || reserved.length > 0;
    if (isDoubtful && now < blocked.takenAt + TAKEOVER_MILLIS) return;
    if (!(await line.isFree(node, nonce))) return;
    const movers = await this.#moversInto(nonce, waiting, now >= blocked.takenAt + TAKEOVER_MILLIS);
    for (const job of movers) {
      // A signed transaction has counted against the limits, and would count again. Rather wait than fail.
      const [moved] = job.signed
        ? await this.#requests.plan([job], node, await currentFees(node), nonce)
        : [];
      const request = job.stored.signing && requestOf(this.#parts, job.stored.signing);
      const entry = request === undefined ? undefined : service.daemon.durable.entry(request);
      if (
        moved?.drafted.verdict?.is === 'deny' ||
        (entry && service.daemon.durable.stateOf(entry) === 'running')
      )
        return;
    }
    if (movers.length === 0) return;
    // A job without a request loses nothing by moving, too.
    for (const job of waiting)
      if (movers.includes(job) || job.stored.signing === undefined)
        await this.#giveUpNonce(job, `it asks again, because the nonce ${nonce} has become free`);
    this.wake();
  }

  /**
   * Returns the jobs that close the gap at `nonce`. A move costs approvals, so the last request in line is
   * preferred, at whichever party it is. But it must not be split, because its parts might then need no
   * approvers. If it is too large, the party that is right behind the gap moves all its jobs. That party
   * cannot see the size of a peer's request, and so acts once the gap `isOld`.
   */
  async #moversInto(nonce: number, waiting: readonly Job[], isOld: boolean): Promise<readonly Job[]> {
    const { claims } = this.#parts;
    const nonces = waiting.map(({ stored }) => stored.nonce!);
    const [lowest, highest] = [Math.min(...nonces), Math.max(...nonces)];
    let end = nonce;
    while (end < lowest && claims.holderOf(this.#account, end) === undefined) end += 1;
    const above = claims.holderOf(this.#account, highest + 1);
    const isLast = above === undefined || boundOf(above) !== undefined;
    if (!isLast) await this.#dropIfOrphaned(above);
    const partOf = ({ stored }: Job): string => stored.signing?.ticket ?? stored.call;
    const last = waiting.filter((job) => partOf(job) === partOf(waiting[nonces.indexOf(highest)]!));
    if (isLast && last.length <= end - nonce) return last;
    return end === lowest && (isLast || isOld) ? waiting : [];
  }

  async #dropIfOrphaned({ order }: Claim): Promise<void> {
    if (this.#store.get(nameOf(order)) === undefined) await this.#parts.claims.dropOrphaned([order]);
  }

  async #giveUpNonce(job: Job, reason: string): Promise<void> {
    await this.#requests.leave(job, reason);
    this.#store.change(job, { nonce: undefined });
  }

  #retry(job: Job, missing: readonly string[]): void {
    const { clock, random } = this.#parts.service.context;
    if (missing.length > 0) this.#pause(job, waitsForText(missing), TICK_MILLIS);
    else job.pausedUntil = clock.millis() + 1 + (Number(bytesToBigint(random(2))) % BACKOFF_MILLIS);
  }

  #pause(job: Job, reason: string, millis: number): void {
    job.pausedUntil = this.#parts.service.context.clock.millis() + millis;
    [job.reason, job.isPlaced] = [reason, true];
  }

  #disagree(job: Job, order: Order): void {
    job.error = otherOrderError(order);
    // No failure is reported, because a caller would then pay under a new id what the other order pays.
    if (job.isPlaced) this.#parts.warn(job.error);
    this.remove(job);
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
    const blocked =
      this.#blocked && isLong(this.#blocked.since)
        ? this.jobs.find((job) => heldBehind(this.#parts, job))
        : undefined;
    const [job, name] = [stalled ?? blocked, `payments ${accountOf(this.#account)}`];
    if (job === undefined) return void problems.delete(name);
    const { from, chain, id } = job.order;
    problems.set(
      name,
      `${from} on chain ${chain}: the payment ${idText(id)} ${job.reason ?? behindText(job.behind!)}`,
    );
  }
}
