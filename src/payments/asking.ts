/** Plans the new jobs of a call, makes its payment requests, and follows those until they end. */

import { AUTOMATIC_RULES } from '../approvals/rules/payment-rules.js';
import { longestLifetimeOf } from '../config/settings.js';
import { decimal } from '../content/amount.js';
import { capOf, contentOf } from '../content/ethereum/transfer.js';
import { groupsOf } from '../core/collections.js';
import { asMpcError } from '../core/errors.js';
import { reasonOf } from '../daemon/approvals/refusal.js';
import { isPartOfSum, isSameOrder, judgedSumOf, type Order } from '../daemon/claims/claim.js';
import type { OwnRequest } from '../daemon/requests/own-request.js';
import { paymentRequestOf } from '../daemon/validate-request.js';
import { currentFees, estimateGas, type FeeWishes, ifFailing } from './fees.js';
import { type Job, type Jobs, type Submitted, tagOf, unlessFailing } from './jobs.js';
import type { Leading } from './leading.js';
import { nodeOf, type PaymentParts, TAKEOVER_MILLIS } from './parts.js';
import {
  assetKeyOf,
  isDenied,
  type Piece,
  planPieces,
  type Row,
  refusingRules,
  requestsFor,
  UNUSED_NONCE,
} from './plan.js';
import { recentQuoteOf } from './ready.js';
import { clientOf, failureOf, isAllowed, requestFor, submit } from './requests.js';
import {
  areSigners,
  awayText,
  frozenText,
  hasRulesOnlyAtPeers,
  signerOf,
  signersFor,
  signsUnasked,
  tooFewSigners,
} from './signers.js';
import { grantOf, type State } from './state.js';

/** The gas of a row whose estimate fails. The row is signed only once a new estimate succeeds. */
const UNKNOWN_GAS = 100_000n;

type JobRow = Row & { readonly job: Job };

/** Explains a denial of a row that a rule might allow alone. */
const sumText = (order: Order): string =>
  isPartOfSum(order)
    ? `; a rule must allow the ${decimal(judgedSumOf(order), order.decimals)} ${order.asset} that were submitted together`
    : '';

export class Asking {
  /** Called when an approved payment request has been held up for a while. */
  held: (request: string, reason: string) => void = () => {};
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #leading: Leading;
  /** The calls that are being planned. The queues of several chains may have jobs of one call. */
  readonly #planning = new Set<string>();
  /** The open payment requests, each with the monotonic time since which it has been held up. */
  readonly #watched = new WeakMap<OwnRequest, { heldSince?: number | undefined }>();
  /** What last held up an approved row in that state. Its job forgets that when the approvals expire. */
  readonly #obstacles = new WeakMap<State, string>();

  constructor(parts: PaymentParts, jobs: Jobs, leading: Leading) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#leading = leading;
  }

  /** Plans the new jobs of the call of `first`, once no peer is known to work on any of them. */
  async plan(first: Job): Promise<void> {
    const all = this.#jobs.ofCall(first);
    const [{ call }, own] = [first.stored, all.filter(({ state }) => state.is === 'new')];
    if (own.length === 0 || this.#planning.has(call) || !own.every(({ isClear }) => isClear)) return;
    // A part of a file may need fewer approvers than the whole, so the rows that a peer leads count, too.
    const rows = all.filter(({ state }) => state.is === 'new' || state.is === 'watching');
    this.#planning.add(call);
    await unlessFailing(this.#parts, this.#jobs, own, () => this.#plan(rows, own)).finally(() =>
      this.#planning.delete(call),
    );
  }

  /** Whether a job that needs nobody must wait for the rest of its call. */
  waitsForCall(job: Job): boolean {
    return this.#jobs
      .ofCall(job)
      .some(({ state, stored }) => state.is === 'new' || (stored.needsApprovers && !this.isApproved(state)));
  }

  /** Whether a payment has a payment request that all its signers approve at the moment. */
  isApproved(state: State): boolean {
    const request = grantOf(state)?.asked?.request;
    const { initiator } = this.#parts.service.daemon;
    return request !== undefined && initiator.holdOf(request) === 'rows' && !this.#isOutdated(state);
  }

  /** A request for a part of a file cannot have left out a newer rule that allows only its smaller sum. */
  #isOutdated(state: State): boolean {
    const { isPart = false, policy } = grantOf(state)!.asked!;
    return isPart && policy !== this.#parts.service.context.policyApprovals.file.policy?.hash;
  }

  /** Looks at the payment request of these jobs, which have no open signing. */
  follow(jobs: readonly Job[]): void {
    const { daemon, context } = this.#parts.service;
    const [{ state, order }] = jobs as [Job];
    const asked = grantOf(state)!.asked!;
    const { request, signers } = asked;
    const own = daemon.durable.isOpen(request) ? daemon.initiator.find(request) : undefined;
    if (!daemon.durable.isOpen(request)) this.#ended(jobs);
    if (own === undefined) return;
    const watched = this.#watched.get(own) ?? this.#watch(own);
    const { folders } = paymentRequestOf(own.request.content)!;
    const lost = signers.find(
      (name, at) => (signerOf(this.#parts, name)?.folder ?? folders[at]) !== folders[at],
    );
    if (lost !== undefined || this.#isOutdated(state)) {
      this.askAgain(
        request,
        lost ? `the state folder of ${lost} has been replaced` : 'the approval policy has changed',
      );
      return;
    }
    const isApproved =
      own.quorumTracker.approvals.has(context.self) &&
      context.statements.decisions.approvalsOf(request).length > 0;
    const common = frozenText(this.#parts, order.key, signers) ?? awayText(this.#parts, asked);
    let reason: string | undefined;
    for (const job of jobs) {
      const obstacle =
        (isApproved ? common : undefined) ?? (job.waitsSince === undefined ? undefined : job.reason);
      if (obstacle !== undefined) this.#obstacles.set(job.state, obstacle);
      reason ??= obstacle;
    }
    watched.heldSince = isApproved && reason ? (watched.heldSince ?? context.clock.millis()) : undefined;
    if (context.clock.millis() < (watched.heldSince ?? Infinity) + TAKEOVER_MILLIS) return;
    watched.heldSince = Infinity;
    this.held(request, reason!);
  }

  /** Replaces a payment request with a new one for its unsigned rows. Any holder may be a signer again. */
  askAgain(request: string, why: string, wishes?: FeeWishes): void {
    for (const job of this.#jobs.ofRequest(request))
      if (job.state.is === 'unsigned')
        this.#jobs.move(job, { is: 'void' }, `${why}, so its payments are asked for again`, {
          ...wishes,
          refusedBy: undefined,
        });
  }

  #watch(own: OwnRequest): { heldSince?: number | undefined } {
    const wakeOnChange = async (): Promise<void> => {
      while (!own.signal.aborted) {
        await own.condition.next();
        const [first] = this.#jobs.ofRequest(own.request.id);
        for (const job of first ? this.#jobs.ofCall(first) : []) this.#jobs.wake(job);
      }
    };
    void wakeOnChange();
    return this.#watched.set(own, {}).get(own)!;
  }

  /** The rows fail with their request, unless other rules or other signers may still allow them. */
  #ended(jobs: readonly Job[]): void {
    const parts = this.#parts;
    const { self, policyApprovals } = parts.service.context;
    const [{ state, order, stored }] = jobs as [Job];
    const { request, signers, policy } = grantOf(state)!.asked!;
    const failure = failureOf(parts, request);
    const { error, refusal } = failure ?? {};
    const culprit = refusal && error?.culprits.find((name) => name !== self);
    const refusedBy = [...(stored.refusedBy ?? []), ...(culprit ? [culprit] : [])];
    const isFinal =
      refusal === 'person' ||
      (refusal === undefined && ['INTERRUPTED', 'TIMEOUT', 'REJECTED'].includes(error?.code ?? ''));
    const hasNewRules = refusal !== 'operator' && policy !== policyApprovals.file.policy?.hash;
    const hasOthers = culprit && signersFor(parts, order.key, (peer) => !refusedBy.includes(peer));
    const isAgain = !isFinal && (hasNewRules || hasOthers || !areSigners(parts, order.key, signers));
    for (const job of jobs)
      if (failure === undefined || isAgain)
        this.#jobs.move(job, { is: 'void' }, '', hasNewRules ? {} : { refusedBy });
      else {
        const obstacle = error?.code === 'TIMEOUT' ? this.#obstacles.get(job.state) : undefined;
        const cause = obstacle?.replace(/^waits/, 'waited').replace(/[.:] speed it up .*/i, '');
        this.#jobs.move(job, {
          is: 'failed',
          reason: cause ? `${error!.message}: it ${cause}` : failure.reason,
        });
      }
  }

  async #plan(all: readonly Job[], own: readonly Job[]): Promise<void> {
    const parts = this.#parts;
    const { clock, settings, policyApprovals } = parts.service.context;
    const [{ order, stored }] = own as [Job];
    const rows = await Promise.all(
      groupsOf(all, ({ order }) => order.chain).map((jobs) => this.#rowsOf(jobs)),
    );
    const { policy } = policyApprovals.file;
    const pieces = await this.#piecesOf(rows.flat(), clientOf(parts, stored.owner));
    for (const job of own) job.waitsSince = undefined;
    const isUnasked =
      signsUnasked(parts, order.key) && !own.some(({ state }) => state.is === 'new' && state.mustAsk);
    const { requests, free } = requestsFor(pieces, ({ verdict }) => isUnasked && isAllowed(verdict));
    const isNew = ({ job }: JobRow): boolean => job.state.is === 'new';
    const asked = requests.flat().flatMap((piece) => piece.rows);
    for (const { job } of asked.filter((row) => !isNew(row)))
      this.#jobs.change(job, { needsApprovers: true });
    // The holders store the sum with their promise, so whoever takes the payment over has it.
    for (const piece of requests.flat())
      for (const { job } of piece.rows)
        if (!isDenied(piece) && piece.sum > judgedSumOf(job.order))
          this.#jobs.change(job, { order: { ...job.order, sum: String(piece.sum) } });
    const leading = asked.filter(isNew).map(({ job }) => job);
    const needsPromise = ({ name, order }: Job): boolean =>
      !parts.claims.hasBallot(name) || judgedSumOf(order) > judgedSumOf(parts.claims.store.get(name)?.order);
    if (!(await this.#leading.lead(leading.filter(needsPromise)))) return;
    const until = asked.length > 0 ? { until: clock.now().getTime() + longestLifetimeOf(settings) } : {};
    for (const request of requests) {
      const [
        {
          verdict,
          rows: [first],
        },
      ] = request as [Piece<JobRow>];
      // A single payment that the rules deny becomes a request all the same, so that the denial is on record.
      if (verdict?.is !== 'deny' || (all.length === 1 && !isPartOfSum(first!.order)))
        await this.#ask(request, policy?.hash, until);
      else if (isNew(first!))
        this.#jobs.move(first!.job, {
          is: 'failed',
          reason: reasonOf(verdict.refusal) + sumText(first!.order),
        });
    }
    for (const { ceilings } of free)
      for (const [{ job, gas }, fees] of ceilings)
        this.#jobs.move(job, { is: 'planned', grant: { ceiling: String(gas * capOf(fees)) } }, '', {
          ...until,
          needsApprovers: undefined,
        });
  }

  /** Plans the rows. Those of an asset that cannot be decoded any more fail, and the others go on. */
  async #piecesOf(rows: readonly JobRow[], client: string | undefined): Promise<Piece<JobRow>[]> {
    try {
      // The sum tells of a peer's request. After a plan of its own, this party knows better: a row that needs
      // nobody cannot wait for room, and would be planned again and again.
      const wereAsked = rows.some(
        ({ job, earlierCeiling }) => job.stored.needsApprovers || (job.order.sum && !earlierCeiling),
      );
      return await planPieces(this.#parts, rows, client, wereAsked);
    } catch (error) {
      if (asMpcError(error).code !== 'CONTENT') throw error;
      for (const alike of groupsOf(rows, assetKeyOf)) {
        const own = alike.flatMap(({ job }) => (job.state.is === 'new' ? job : []));
        await unlessFailing(this.#parts, this.#jobs, own, () => planPieces(this.#parts, alike, client));
      }
      return [];
    }
  }

  /** `jobs` are on one chain. */
  async #rowsOf(jobs: readonly Job[]): Promise<JobRow[]> {
    const node = nodeOf(this.#parts, jobs[0]!.order.chain);
    const usual = recentQuoteOf(this.#parts, jobs[0]!)?.fees ?? (await currentFees(node));
    const rows: JobRow[] = [];
    for (const job of jobs) {
      // A peer that has got the same file at the same time may have planned it first.
      const claimed = this.#parts.claims.store.get(job.name)?.order;
      if (claimed && judgedSumOf(claimed) > judgedSumOf(job.order) && isSameOrder(claimed, job.order))
        this.#jobs.change(job, { order: { ...job.order, sum: claimed.sum } });
      const { order, maxFee, tip, state, isNeverAutomatic } = job.stored;
      const earlierCeiling = state.is === 'new' ? state.earlierCeiling : undefined;
      if (job.stored.gas === undefined) {
        const gas = await estimateGas(node, order.from, contentOf(order)).catch(ifFailing(() => UNKNOWN_GAS));
        this.#jobs.change(job, { gas: String(gas) });
      }
      const gas = BigInt(job.stored.gas ?? UNKNOWN_GAS);
      rows.push({ job, order, maxFee, tip, usual, gas, earlierCeiling, isNeverAutomatic });
    }
    return rows;
  }

  /** `policy` is the hash of the approval policy under which the pieces were planned. */
  async #ask(
    pieces: readonly Piece<JobRow>[],
    policy: string | undefined,
    fields: Partial<Submitted>,
  ): Promise<void> {
    const parts = this.#parts;
    const all = pieces.flatMap(({ ceilings }) => [...ceilings]);
    const rows = all.filter(([{ job }]) => job.state.is === 'new' && parts.claims.hasBallot(job.name));
    if (rows.length === 0) return;
    const { order, owner, refusedBy = [] } = rows[0]![0].job.stored;
    const signers = signersFor(parts, order.key, (peer) => !refusedBy.includes(peer));
    if (signers === undefined) throw tooFewSigners();
    const folders = signers.map((name) => signerOf(parts, name)!.folder);
    const without = refusingRules(parts, pieces, rows.length < all.length);
    const wasRefused = rows.some(([{ job }]) => job.state.is === 'new' && job.state.mustAsk);
    if (wasRefused && hasRulesOnlyAtPeers(parts, order.key)) without.push(AUTOMATIC_RULES);
    const drafts = rows.map(([{ job, order, gas }, fees], at) => ({
      order,
      gas,
      fees,
      nonce: UNUSED_NONCE + at,
      tag: tagOf(job),
    }));
    const predecessors = rows.flatMap(([{ job }]) => job.stored.predecessors ?? []);
    const request = await requestFor(parts, drafts, {
      client: clientOf(parts, owner),
      signers,
      paymentRequest: { folders, without },
      predecessors,
    });
    // Approvers must not be asked for a row that was cancelled meanwhile.
    if (rows.some(([{ job }]) => job.state.is !== 'new')) return;
    const isPart = rows.length < all.length || pieces.some((piece) => piece.isPart);
    const asked = { request: request.id, signers: [...signers], policy, isPart };
    for (const [{ job, gas }, fees] of rows) {
      this.#jobs.move(job, { is: 'planned', grant: { ceiling: String(gas * capOf(fees)), asked } }, '', {
        ...fields,
        needsApprovers: true,
      });
      job.isPlaced = true;
    }
    submit(parts, request, owner);
  }
}
