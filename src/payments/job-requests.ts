/** Creates and withdraws the signing requests of a queue's jobs, and takes their results. */
import type { SpendCount } from '../approvals/rules.js';
import { contentOf } from '../content/ethereum/transfer.js';
import type { Fees } from '../content/ethereum/unsigned.js';
import { fromHex } from '../core/bytes.js';
import { boundsOf } from '../core/clock.js';
import { asMpcError, type ErrorCode } from '../core/errors.js';
import type { PaymentTag } from '../party/payment-fields.js';
import { MAX_ITEMS } from '../protocol/sign.js';
import type { ChainNode } from '../service/ethereum/chain-node.js';
import { MAX_PREDECESSORS } from '../storage/audit/fields.js';
import { WITHDRAWN_TEXT } from './describe.js';
import {
  currentFees,
  type Draft,
  type Drafted,
  type DraftOptions,
  draftWithCap,
  estimateGas,
  verdictOn,
} from './drafts.js';
import { type Job, type Jobs, mustPark } from './jobs.js';
import type { ChainAccount, NonceLine } from './nonce-line.js';
import type { PaymentParts } from './parts.js';
import { type PlannedRequest, planRequests, totalsOf } from './plan.js';
import { requestOf, requestSignatures, resultOf, signingsOf, withdraw } from './signing.js';

/** The errors of a signing call that a later try would get, too. */
const LASTING_ERRORS: readonly ErrorCode[] = ['CONTENT', 'FORBIDDEN'];

/** For this long, the fees that the node has named at a submission are used without asking it again. */
const QUOTE_MILLIS = 2_000;

export function groupsOf(jobs: readonly Job[], keyOf: (job: Job) => string): Job[][] {
  const groups = new Map<string, Job[]>();
  for (const job of jobs) {
    if (!groups.has(keyOf(job))) groups.set(keyOf(job), []);
    groups.get(keyOf(job))!.push(job);
  }
  return [...groups.values()];
}

export const callOf = ({ stored }: Job): string => stored.call;

const isOfSeveralCalls = (jobs: readonly Job[]): boolean => new Set(jobs.map(callOf)).size > 1;

type JobDraft = Draft & { readonly job: Job };

export interface JobQueue {
  readonly jobs: readonly Job[];
  remove(job: Job): void;
  wake(): void;
}

export class JobRequests {
  readonly #parts: PaymentParts;
  readonly #store: Jobs;
  readonly #account: ChainAccount;
  readonly #queue: JobQueue;
  /**
   * How many calls one request may hold, as far as that is known. The rules limit a request's sum, so this is
   * halved when they refuse, and doubled for each new try.
   */
  #callsPerRequest = MAX_ITEMS;

  constructor(parts: PaymentParts, store: Jobs, account: ChainAccount, queue: JobQueue) {
    this.#parts = parts;
    this.#store = store;
    this.#account = account;
    this.#queue = queue;
  }

  /** Takes the results of the signing requests that have ended, and notices jobs that are over. */
  async readResults(): Promise<void> {
    const parts = this.#parts;
    const { context, daemon, clients } = parts.service;
    for (const job of this.#queue.jobs) {
      const { signing, owner, since, closing } = job.stored;
      const request = signing && requestOf(parts, signing);
      if (closing !== undefined) continue;
      if (owner !== '' && clients.withId(owner) === undefined) {
        // Another party's caller may still want the payment.
        if (job.followedAt !== undefined) this.#queue.remove(job);
        else this.#store.change(job, { closing: 'its client was removed' });
      } else if (request === undefined) {
        if (signing !== undefined) this.#store.change(job, { signing: undefined });
        job.signed = undefined;
        const reason = job.stored.isParked && job.stored.isWithdrawn ? WITHDRAWN_TEXT : job.reason;
        const isOld = boundsOf(context.clock).settled > since + context.settings.requestTimeoutMillis;
        if (isOld && job.followedAt === undefined && reason !== undefined)
          this.#store.change(job, { closing: `it has expired: it ${reason}` });
      } else if (job.signed === undefined && !daemon.durable.isOpen(request)) {
        const result = await resultOf(parts, request, signing!);
        job.behind = undefined;
        if ('signed' in result) job.signed = result.signed;
        else await this.#failed(job, request, result.failure);
      }
    }
  }

  /** Decides which payments fail with the request of `job`, and which are asked for again. */
  async #failed(job: Job, request: string, failure: string): Promise<void> {
    const { signing, isShared } = job.stored;
    const isByRules = this.#parts.service.daemon.durable.find(request)?.end?.isByRules;
    // Other payments have used up a limit meanwhile. This one may still fit by itself.
    if (isByRules && isShared) {
      await this.leave(job, failure);
      return this.#store.change(job, { isShared: false });
    }
    const all = this.#queue.jobs.filter(
      ({ stored }) => stored.closing === undefined && stored.signing?.ticket === signing!.ticket,
    );
    const denied: Job[] = [];
    // A change of the rules, such as the removal of a payee, may concern only some of the payments.
    for (const each of isByRules && all.length > 1 ? all : [])
      if (await this.#isDeniedAlone(each)) denied.push(each);
    for (const each of all)
      if (denied.length === 0 || denied.includes(each)) this.#store.change(each, { closing: failure });
      else await this.giveUpNonce(each, failure);
  }

  async #isDeniedAlone(job: Job): Promise<boolean> {
    const messages = [fromHex(job.stored.signing!.message)!];
    const verdict = await verdictOn(this.#parts, messages, this.#optionsFor([job])).catch((cause: unknown) =>
      asMpcError(cause).code === 'FILE' ? Promise.reject(cause) : undefined,
    );
    return verdict?.verdict.is === 'deny';
  }

  /**
   * Creates the signing requests that are due. The jobs of one call share one, as far as the rules allow.
   * So do those of one caller that need no approvers.
   *
   * Approvers are asked at once. A payment that needs none gets its request only once every lower nonce is
   * signed, or is about to be, because it may have to move, and its fees would get old.
   */
  async requestDue(led: readonly Job[], node: ChainNode, line: NonceLine): Promise<void> {
    const noncesOf = (jobs: readonly Job[]): Set<number> => new Set(jobs.map(({ stored }) => stored.nonce!));
    const firstDoubtful = (also: readonly Job[] = []): number =>
      line.firstUnsigned(
        noncesOf([...led.filter((job) => job.signed !== undefined || job.needsNobody), ...also]),
      );
    const isDue = (group: readonly Job[], doubtful: number): boolean =>
      group.some((job) => !job.needsNobody) || group.some(({ stored }) => stored.nonce! < doubtful);
    const before = firstDoubtful();
    const unasked = led
      .filter(({ stored }) => stored.signing === undefined)
      .sort((a, b) => a.stored.nonce! - b.stored.nonce!);
    const due = groupsOf(unasked, callOf)
      .filter((jobs) => isDue(jobs, before))
      .flat();
    if (due.length === 0) return;
    const { quote } = due.at(-1)!;
    const isRecent =
      quote !== undefined && this.#parts.service.context.clock.millis() < quote.at + QUOTE_MILLIS;
    const usual = isRecent ? quote.fees : await currentFees(node);
    const groups = new Map<readonly Job[], Drafted>();
    const unmarked = new Set(due.filter(({ stored }) => !stored.needsApprovers));
    const isParking = mustPark(this.#queue.jobs.filter((job) => !unmarked.has(job)));
    for (const alike of groupsOf(due, ({ stored, order }) => `${stored.owner} ${order.token}`)) {
      const doubtful = firstDoubtful(alike);
      const jobs = alike.filter(
        (job) => job.stored.nonce! < doubtful && job.stored.isShared !== false && !isParking(job),
      );
      for (const [group, drafted] of await this.#draftShared(jobs, node, usual)) {
        for (const job of group) [job.needsNobody, job.reason] = [true, undefined];
        groups.set(group, drafted);
      }
    }
    const shared = new Set([...groups.keys()].flat());
    await Promise.all(
      groupsOf(
        due.filter((job) => !shared.has(job)),
        callOf,
      ).map((jobs) =>
        this.unlessFailing(jobs, async () => {
          for (const { drafts, drafted } of await this.plan(jobs, node, usual)) {
            const group = drafts.map(({ job }) => job);
            for (const job of group) [job.needsNobody, job.reason] = [drafted.needsNobody, undefined];
            groups.set(group, drafted);
          }
        }),
      ),
    );
    await this.#park(groups);
    const doubtful = firstDoubtful();
    // If a limit has room for only some, the lowest nonces should get it. Otherwise they would leave a gap.
    const inOrder = [...groups].sort(([[a]], [[b]]) => a!.stored.nonce! - b!.stored.nonce!);
    const requests = inOrder.map(async ([group, drafted]) => {
      if (isDue(group, doubtful))
        await this.unlessFailing(group, () => this.#requestGroup(group, drafted.messages));
      for (const job of group) job.isPlaced = true;
    });
    await Promise.all(requests);
  }

  /**
   * Takes the jobs that must wait for the rest of their call out of `groups`, and releases their nonces. For
   * the other jobs, it stores whether they need approvers.
   */
  async #park(groups: Map<readonly Job[], Drafted>): Promise<void> {
    const asksApprovers = ({ needsNobody, verdict }: Drafted): boolean =>
      !needsNobody && verdict?.is !== 'deny';
    const decided = new Set([...groups].flatMap(([group, drafted]) => (asksApprovers(drafted) ? [] : group)));
    const isParking = mustPark(this.#queue.jobs.filter((job) => !decided.has(job)));
    const parked = [...groups].flatMap(([group, { needsNobody }]) =>
      needsNobody && group.some(isParking) && groups.delete(group) ? group : [],
    );
    for (const [group, drafted] of groups) {
      const needsApprovers = asksApprovers(drafted) || undefined;
      for (const job of group)
        if (job.stored.needsApprovers !== needsApprovers) this.#store.change(job, { needsApprovers });
    }
    for (const job of parked) {
      this.#store.change(job, { nonce: undefined, isParked: true });
      [job.needsNobody, job.behind, job.isPlaced, job.keepsLead] = [false, undefined, true, true];
    }
    await this.#parts.claims.lead(parked.map(({ order }) => ({ order })));
  }

  /**
   * Drafts requests for the jobs of several calls, which cost far less than one for each. A request is shared
   * only if the rules of all parties allow it without approvers, because nobody should have to decide on
   * unrelated payments together. The result leaves out the jobs that share none.
   */
  async #draftShared(
    jobs: readonly Job[],
    node: ChainNode,
    usual: Fees,
  ): Promise<Map<readonly Job[], Drafted>> {
    const groups = new Map<readonly Job[], Drafted>();
    if (!isOfSeveralCalls(jobs) || this.#parts.service.daemon.exchange.peersWithOtherPolicy().length > 0)
      return groups;
    const calls = groupsOf(jobs, callOf);
    let ahead: readonly SpendCount[] = [];
    this.#callsPerRequest = Math.min(2 * this.#callsPerRequest, MAX_ITEMS);
    while (Math.min(calls.length, this.#callsPerRequest) > 1) {
      const next = calls.slice(0, this.#callsPerRequest);
      const group = next.flat();
      const drafted = await this.#draftIfAllowed(group, node, usual, ahead);
      if (drafted === undefined) this.#callsPerRequest = Math.ceil(next.length / 2);
      else {
        groups.set(group, drafted);
        calls.splice(0, next.length);
        if (calls.length > 1) ahead = totalsOf([...ahead, ...drafted.counts()]);
      }
    }
    return groups;
  }

  async #draftIfAllowed(
    jobs: readonly Job[],
    node: ChainNode,
    usual: Fees,
    ahead: readonly SpendCount[],
  ): Promise<Drafted | undefined> {
    if (jobs.length > MAX_ITEMS) return undefined;
    try {
      const drafts = await this.#draftsOf(jobs, node);
      const drafted = await draftWithCap(this.#parts, drafts, usual, { ...this.#optionsFor(jobs), ahead });
      return drafted.verdict?.is === 'allow' ? drafted : undefined;
    } catch (cause) {
      // The error comes again when the calls are drafted apart, and then concerns only its own call.
      if (asMpcError(cause).code === 'BUG') throw cause;
      return undefined;
    }
  }

  async #requestGroup(group: readonly Job[], messages: readonly Uint8Array[]): Promise<void> {
    const [{ stored: first }] = group as [Job];
    const signings = signingsOf(this.#parts, first.owner, messages);
    const tags = group.map(
      ({ order: { id, note, by: sender }, stored: { by = sender } }): PaymentTag => ({
        id,
        ...(by !== undefined && { by }),
        ...(note !== undefined && group.length > 1 && { note }),
      }),
    );
    const predecessors = [...new Set(group.flatMap(({ stored }) => stored.predecessors ?? []))].slice(
      -MAX_PREDECESSORS,
    );
    const isShared = isOfSeveralCalls(group);
    for (const [at, job] of group.entries())
      this.#store.change(job, {
        signing: signings[at],
        isShared: job.stored.isShared === false ? false : isShared || undefined,
      });
    const note = group.length === 1 ? first.order.note : undefined;
    await requestSignatures(this.#parts, { account: this.#account, signings, tags, note, predecessors });
  }

  /** Plans the requests for jobs of one call. `nonce` replaces the nonce of a single job. */
  async plan(
    jobs: readonly Job[],
    node: ChainNode,
    usual: Fees,
    nonce?: number,
  ): Promise<PlannedRequest<JobDraft>[]> {
    return await planRequests(
      this.#parts,
      await this.#draftsOf(jobs, node, nonce),
      usual,
      this.#optionsFor(jobs),
    );
  }

  async #draftsOf(jobs: readonly Job[], node: ChainNode, nonce?: number): Promise<JobDraft[]> {
    const drafts: JobDraft[] = [];
    for (const job of jobs) {
      const content = contentOf(job.order);
      if (job.stored.gas === undefined)
        this.#store.change(job, { gas: String(await estimateGas(node, job.order.from, content)) });
      drafts.push({ job, content, nonce: nonce ?? job.stored.nonce!, gas: BigInt(job.stored.gas!) });
    }
    return drafts;
  }

  #optionsFor([first]: readonly Job[]): DraftOptions {
    return {
      account: this.#account,
      client: this.#parts.service.clients.withId(first!.stored.owner)?.name,
      committed: () => this.#queue.jobs.reduce((sum, { order }) => sum + contentOf(order).value, 0n),
    };
  }

  /**
   * Takes a job out of its signing request, and cancels that. Its other jobs need a new request anyway, so
   * they also give up their nonces, and take the lowest free ones together. If it is too late to cancel, this
   * job's transaction is signed, but never sent.
   */
  async leave(job: Job, reason: string): Promise<void> {
    const parts = this.#parts;
    const { signing } = job.stored;
    const request = signing && requestOf(parts, signing);
    const wasOpen = request !== undefined && parts.service.daemon.durable.isOpen(request);
    const isCancelled = wasOpen && (await withdraw(parts, request, reason));
    const leaving = isCancelled
      ? this.#queue.jobs.filter(({ stored }) => stored.signing?.ticket === signing!.ticket)
      : [job];
    for (const each of request === undefined ? [] : leaving) {
      const predecessors = [...(each.stored.predecessors ?? []), request!].slice(-MAX_PREDECESSORS);
      const nonce = each === job ? job.stored.nonce : undefined;
      this.#store.change(each, { signing: undefined, predecessors, nonce });
      [each.signed, each.behind] = [undefined, undefined];
    }
    if (isCancelled) this.#queue.wake();
  }

  async giveUpNonce(job: Job, reason: string): Promise<void> {
    await this.leave(job, reason);
    this.#store.change(job, { nonce: undefined });
  }

  /** Runs `act`. If it fails for a reason other than a bug, the jobs wait, and show that reason. */
  async unlessFailing(jobs: readonly Job[], act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (cause) {
      const { code, message } = asMpcError(cause);
      if (code === 'BUG' || code === 'FILE' || this.#parts.service.context.signal.aborted) throw cause;
      for (const job of jobs) {
        const request = job.stored.signing && requestOf(this.#parts, job.stored.signing);
        if (request !== undefined && job.signed === undefined) continue;
        if (LASTING_ERRORS.includes(code)) this.#store.change(job, { closing: message });
        [job.reason, job.isPlaced] = [`cannot go on for now: ${message}`, true];
      }
    }
  }
}
