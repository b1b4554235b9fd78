/** Plans the new jobs of a call, and makes its payment requests. */

import { groupsOf } from '../../core/collections.js';
import type { PartyName } from '../../core/errors.js';
import { asMpcError } from '../../core/errors.js';
import { decimal } from '../../policy/content/amount.js';
import { capOf, contentOf } from '../../policy/content/ethereum/transfer.js';
import type { ApprovalPolicy } from '../../policy/policy.js';
import { AUTOMATIC_RULES } from '../../policy/rules/payment-rules.js';
import { longestLifetimeOf } from '../../signer/config/settings.js';
import { reasonOf } from '../../signer/daemon/approvals/refusal.js';
import {
  isPartOfSum,
  judgedSumOf,
  type Order,
  withDecisionsOf,
} from '../../signer/daemon/extension/claim.js';
import { unlessEmpty } from '../../signer/service/unless-empty.js';
import { NEW_ID_HINT, NO_PEOPLE_TEXT } from './asked.js';
import { type CallTerms, planCall, requestsFor, rulesLeftOut } from './call-plan.js';
import { currentFees, estimateGas, ifFailing } from './fees.js';
import { type Job, type Jobs, type Submitted, tagOf, unlessFailing } from './jobs.js';
import type { Leading } from './leading.js';
import { nodeOf, type PaymentParts } from './parts.js';
import { assetKeyOf, isDenied, needsApprovers, type Piece, type Row, UNUSED_NONCE } from './plan.js';
import { recentQuoteOf } from './ready.js';
import { clientOf, requestFor, submit } from './requests.js';
import {
  hasOperator,
  hasRulesOnlyAtPeers,
  operatorsAmong,
  signerOf,
  signersOfRequest,
  signsUnasked,
  tooFewSigners,
} from './signers.js';
import type { Grant } from './state.js';

/** A guess for the ceiling of a row whose estimate fails. Its transaction gets the gas of a new estimate. */
const UNKNOWN_GAS = 100_000n;

type JobRow = Row & { readonly job: Job };

/** Returns what a denial adds if the row was judged by the sum of its file, and not by its own amount. */
const sumText = (order: Order): string =>
  isPartOfSum(order)
    ? `; a rule must allow the ${decimal(judgedSumOf(order), order.decimals)} ${order.asset} that were submitted together, or else it needs a new id`
    : '';

/** A payment request that is about to be made. */
interface PlannedRequest {
  readonly pieces: readonly Piece<JobRow>[];
  /** Undefined if its rows need people, but no available quorum would ask a person. */
  readonly signers: readonly PartyName[] | undefined;
  readonly isForPeople: boolean;
}

const isNew = ({ job }: JobRow): boolean => job.state.is === 'new';

const mustAsk = ({ state }: Job): boolean => state.is === 'new' && state.mustAsk === true;

const grantsOf = ({ ceilings, ruleFee }: Piece<JobRow>): [Job, Grant][] =>
  Array.from(ceilings, ([{ job, gas }, fees]) => [
    job,
    { ceiling: String(gas * capOf(fees)), ruleFee: ruleFee?.toString() },
  ]);

export class Asking {
  readonly #parts: PaymentParts;
  readonly #jobs: Jobs;
  readonly #leading: Leading;
  /** The calls that are being planned. The queues of several chains may have jobs of one call. */
  readonly #planning = new Set<string>();

  constructor(parts: PaymentParts, jobs: Jobs, leading: Leading) {
    this.#parts = parts;
    this.#jobs = jobs;
    this.#leading = leading;
  }

  /** Plans the new jobs of the call of `first`, once no peer is known to work on any of them. */
  async plan(first: Job): Promise<void> {
    const all = this.#jobs.ofCall(first);
    const { call } = first.stored;
    const own = all.filter(({ state }) => state.is === 'new');
    // If this call repeats a new row of an earlier call, that call is planned first. Only its plan shows
    // whether the row needs people, and so whether this call does.
    const isReady = own.every(({ isClear, stored }) => isClear && stored.call === call);
    if (own.length === 0 || this.#planning.has(call) || !isReady) return;
    // The rows that a peer leads are planned too. Without them the file's sum would be smaller, and might fit
    // a rule with fewer approvers.
    const rows = all.filter(({ state }) => state.is === 'new' || state.is === 'watching');
    this.#planning.add(call);
    await unlessFailing(this.#parts, this.#jobs, own, () => this.#plan(rows, own)).finally(() =>
      this.#planning.delete(call),
    );
  }

  async #plan(all: readonly Job[], own: readonly Job[]): Promise<void> {
    const parts = this.#parts;
    const { clock, settings, policyApprovals } = parts.service.context;
    const [first] = own as [Job];
    const chains = groupsOf(all, ({ order }) => order.chain);
    const rows = (await Promise.all(chains.map((jobs) => this.#rowsOf(jobs)))).flat();
    const { policy } = policyApprovals.file;
    const hasAskedRows = this.#jobs.ofCall(first).some(({ order }) => order.asked);
    const pieces = await this.#piecesOf(rows, {
      client: clientOf(parts, first.stored.owner),
      // A new retry inherits `asked`, but has not been in a request. It differs in that it has no claim yet.
      hadRequest: all.some(({ order, name }) => order.asked && parts.claims.store.get(name)),
      hasAskedRows,
    });
    // If an order has changed during the planning, the plan is outdated. The queue of another chain may have
    // learnt that people were asked about it.
    if (rows.some(({ job, order }) => job.order !== order)) return this.#jobs.wake(first);
    for (const job of own) job.waitsSince = undefined;
    const { requests, free } = requestsFor(
      pieces,
      signsUnasked(parts, first.order.key) && !own.some(mustAsk),
    );
    const planned = requests.map((each) => this.#withSigners(each));
    for (const request of planned) this.#noteDecision(request);
    // The holders' promises come before the request, because they store `asked` and `sum` with them. A party
    // that takes the payment over then knows both.
    const leading = requests.flat().flatMap((piece) => piece.rows.filter(isNew));
    if (!(await this.#leading.lead(leading.map(({ job }) => job)))) return;
    const until =
      requests.length > 0 || hasAskedRows
        ? { until: clock.now().getTime() + longestLifetimeOf(settings) }
        : {};
    for (const request of planned) {
      const reason = denialOf(request, all.length === 1);
      if (reason === undefined) await this.#ask(request, policy, until);
      else
        for (const { job } of request.pieces.flatMap((piece) => piece.rows.filter(isNew)))
          this.#jobs.move(job, { is: 'failed', cause: 'denied', reason });
    }
    for (const [job, grant] of free.flatMap(grantsOf))
      if (!job.order.asked) this.#jobs.move(job, { is: 'planned', grant }, '', until);
  }

  #withSigners(pieces: readonly Piece<JobRow>[]): PlannedRequest {
    const parts = this.#parts;
    const jobs = pieces.flatMap(({ rows }) => rows.map(({ job }) => job));
    const {
      order,
      refusedBy = [],
      operators = [],
    } = (jobs.find(({ state }) => state.is === 'new') ?? jobs[0]!).stored;
    const isForApprovers = pieces.some(needsApprovers);
    const isRefused = pieces.some(isDenied);
    // If only the peers have rules, `mustAsk` means that one of them has refused to sign without approvers.
    // This party has no other way to learn that people are needed.
    const wasAsked = jobs.some(
      (job) => job.order.asked || (mustAsk(job) && hasRulesOnlyAtPeers(parts, order.key)),
    );
    const signers = signersOfRequest(parts, order.key, refusedBy, wasAsked && !isForApprovers && !isRefused);
    const isAway = (holder: PartyName): boolean => signerOf(parts, holder) === undefined;
    if (
      signers === undefined &&
      (!wasAsked || isForApprovers || parts.claims.copies.holdersOf(order.key).some(isAway))
    )
      throw tooFewSigners();
    // If no rule with approvers fits, but an operator who was asked before is disconnected, the rows wait
    // instead of failing. That operator can be asked again later.
    if (pieces.some(({ lacksPeople }) => lacksPeople) && operators.some(isAway)) throw tooFewSigners();
    return { pieces, signers, isForPeople: wasAsked || isForApprovers || hasOperator(parts, signers ?? []) };
  }

  #noteDecision({ pieces, isForPeople }: PlannedRequest): void {
    for (const { rows, sum } of pieces.filter((piece) => !isDenied(piece)))
      for (const { job } of rows) {
        const order = withDecisionsOf(job.order, {
          ...job.order,
          sum: String(sum),
          asked: isForPeople || undefined,
        });
        if (order !== job.order) this.#jobs.change(job, { order });
      }
  }

  /** Plans the rows. Those of an asset that cannot be decoded any more fail, and the others go on. */
  async #piecesOf(rows: readonly JobRow[], terms: CallTerms): Promise<Piece<JobRow>[]> {
    try {
      return await planCall(this.#parts, rows, terms);
    } catch (error) {
      if (asMpcError(error).code !== 'CONTENT') throw error;
      for (const alike of groupsOf(rows, assetKeyOf)) {
        const own = alike.filter(isNew).map(({ job }) => job);
        await unlessFailing(this.#parts, this.#jobs, own, () => planCall(this.#parts, alike, terms));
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
      this.#jobs.learn(job);
      const { order, maxFee, tip, state } = job.stored;
      const earlierCeiling = state.is === 'new' ? state.earlierCeiling : undefined;
      // If the row's latest check found other gas, as after a hard fork, plan with that. A ceiling for the
      // old gas could be too low again.
      if (job.latestGas !== undefined && String(job.latestGas) !== job.stored.gas)
        this.#jobs.change(job, { gas: String(job.latestGas) });
      else if (job.stored.gas === undefined) {
        const gas = await estimateGas(node, order.from, contentOf(order)).catch(ifFailing(() => UNKNOWN_GAS));
        this.#jobs.change(job, { gas: String(gas) });
      }
      const gas = BigInt(job.stored.gas ?? UNKNOWN_GAS);
      // A row that a peer leads adds to the sum, but will be in no request of this party.
      const sentBy = state.is === 'watching' ? {} : tagOf(job);
      rows.push({ job, order, maxFee, tip, usual, gas, earlierCeiling, sentBy });
    }
    return rows;
  }

  /** `policy` is the approval policy under which the request was planned. */
  async #ask(
    { pieces, signers = [], isForPeople }: PlannedRequest,
    policy: ApprovalPolicy | undefined,
    fields: Partial<Submitted>,
  ): Promise<void> {
    const parts = this.#parts;
    const all = pieces.flatMap(({ ceilings }) => [...ceilings]);
    const rows = all.filter(([{ job }]) => job.state.is === 'new' && parts.claims.hasBallot(job.name));
    if (rows.length === 0) return;
    const { owner } = rows[0]![0].job.stored;
    const folders = signers.flatMap((name) => signerOf(parts, name)?.folder ?? []);
    if (folders.length < signers.length) throw tooFewSigners();
    const without = rulesLeftOut(parts, pieces, rows.length < all.length);
    const isUpToPeers = isForPeople && !pieces.some(needsApprovers);
    if (
      isUpToPeers &&
      (!hasOperator(parts, signers) ||
        rows.some(([{ job }]) => mustAsk(job) && hasRulesOnlyAtPeers(parts, job.order.key)))
    )
      without.push(AUTOMATIC_RULES);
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
    const asked = {
      request: request.id,
      signers: [...signers],
      policy: policy?.hash,
      paymentHash: policy?.paymentHash,
    };
    const operators = unlessEmpty(operatorsAmong(parts, signers));
    const grants = new Map(pieces.flatMap(grantsOf));
    for (const [{ job }] of rows) {
      this.#jobs.move(job, { is: 'planned', grant: { ...grants.get(job), asked } }, '', {
        ...fields,
        operators,
      });
      // If the rules deny the request, `pay` does not answer yet. The failure follows at once, and is the
      // answer.
      job.isPlaced ||= !pieces.some(isDenied);
    }
    void submit(parts, request, owner);
  }
}

/** Returns why the rows of a planned request fail without it, if they do. */
function denialOf({ pieces, signers }: PlannedRequest, isAlone: boolean): string | undefined {
  const [{ verdict, lacksPeople, rows }] = pieces as [Piece<JobRow>];
  const { order } = rows[0]!;
  if (lacksPeople || signers === undefined) return `${NO_PEOPLE_TEXT}; ${NEW_ID_HINT}`;
  // A single payment that is denied after its submission becomes a request, so that the audit log has that.
  if (verdict?.is !== 'deny' || (isAlone && !order.asked && !isPartOfSum(order))) return undefined;
  const isOverLimit = verdict.judgement.nearest[0]?.failures[0]?.total !== undefined;
  return reasonOf(verdict.refusal) + (isOverLimit ? '' : sumText(order));
}
