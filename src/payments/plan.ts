/**
 * Divides the payments of one call into pieces, each of which one rule allows with its sum. The rows of one
 * chain and asset are one piece, unless no rule allows that. No piece is made smaller to avoid approvers.
 */

import type { ApprovalPolicy } from '../approvals/policy.js';
import { withoutLimits } from '../approvals/rules/payment-rules.js';
import { expectedRuleOf } from '../approvals/rules/rules.js';
import { hasLimit } from '../approvals/spending/limits.js';
import type { SpendCount } from '../approvals/spending/spend-entries.js';
import { larger } from '../content/amount.js';
import { COIN_DECIMALS } from '../content/ethereum/assets.js';
import { contentOf } from '../content/ethereum/transfer.js';
import type { Fees } from '../content/ethereum/unsigned.js';
import { lowestHighFee } from '../content/outflows.js';
import { groupsOf } from '../core/collections.js';
import type { ApprovalRequest } from '../daemon/approvals/approval-request.js';
import type { Verdict } from '../daemon/approvals/verdict.js';
import type { Order } from '../daemon/claims/claim.js';
import { approvalRequest } from '../daemon/validate-request.js';
import {
  type FeeWishes,
  feesAt,
  feesLike,
  LOW_CAP,
  priceOf,
  smaller,
  tipOf,
  USUAL_CAP,
  wishesOf,
  within,
} from './fees.js';
import type { PaymentParts } from './parts.js';
import { type Draft, largestFitting, requestFor, verdictOn } from './requests.js';
import { hasRulesOnlyAtPeers, signerOf, signersFor, tooFewSigners } from './signers.js';

/** Without a `fee` in its rule, a payment may pay this many times the present estimate. */
const DEFAULT_CEILING = 10n;

/**
 * No account gets this far. With a nonce that has been used, the limits would take a row for a replacement
 * or a repeat of a counted transaction, and allow what its signing is then denied.
 */
export const UNUSED_NONCE = 2 ** 48;

/** A payment, with the present estimates of its gas and of the chain's fees. */
export interface Row extends FeeWishes {
  readonly order: Order;
  readonly gas: bigint;
  readonly usual: Fees;
}

export interface Piece<R extends Row> {
  readonly rows: readonly R[];
  /** Undefined unless this party applies rules. A piece that they deny has one row. */
  readonly verdict: Verdict | undefined;
  /** What the earlier pieces add to the spend totals. The verdict includes it. */
  readonly ahead: readonly SpendCount[];
  /** The fees with which each row reaches its ceiling. */
  readonly ceilings: ReadonlyMap<R, Fees>;
}

export const assetKeyOf = ({ order }: { readonly order: Order }): string => `${order.chain} ${order.token}`;

export const isDenied = ({ verdict }: Piece<Row>): boolean => verdict?.is === 'deny';

/**
 * Throws the errors that a signing call would get before any rule is applied. `wereAsked` says that the rows
 * have had a payment request before. Budgets, and the limits of rules with approvers, are then ignored,
 * because an approved row waits for room instead of failing.
 */
export async function planPieces<R extends Row>(
  parts: PaymentParts,
  rows: readonly R[],
  client: string | undefined,
  wereAsked = false,
): Promise<Piece<R>[]> {
  const { policy } = parts.service.context.policyApprovals.file;
  const rules = policy?.rules.map((rule) => (rule.approvals > 0 ? withoutLimits(rule) : rule)) ?? [];
  const lenient = wereAsked && policy ? { ...policy, rules, budgets: [] } : undefined;
  const usual = await planWith(parts, rows, client, USUAL_CAP, lenient);
  if (!usual.some(isDenied)) return usual;
  const low = await planWith(parts, rows, client, LOW_CAP, lenient);
  return low.filter(isDenied).length < usual.filter(isDenied).length ? low : usual;
}

/** Builds a payment request only to try the rules on it. */
export async function trialFor(
  parts: PaymentParts,
  drafts: readonly Draft[],
  client: string | undefined,
  without: string[],
): Promise<ApprovalRequest> {
  const signers = signersFor(parts, drafts[0]!.order.key);
  if (signers === undefined) throw tooFewSigners();
  const folders = signers.map((name) => signerOf(parts, name)!.folder);
  return approvalRequest(
    await requestFor(parts, drafts, { client, signers, paymentRequest: { folders, without } }),
  );
}

async function planWith<R extends Row>(
  parts: PaymentParts,
  rows: readonly R[],
  client: string | undefined,
  percent: bigint,
  policy: ApprovalPolicy | undefined,
): Promise<Piece<R>[]> {
  const feesOfRow = ({ usual, tip, gas, maxFee }: R): Fees =>
    within(feesAt(usual, percent, tip), gas, maxFee);
  const drafts = rows.map((row, at) => ({ ...row, nonce: UNUSED_NONCE + at, fees: feesOfRow(row), tag: {} }));
  const { policyApprovals } = parts.service.context;
  const whole = await trialFor(parts, drafts, client, []);
  // Without their tags, the rules judge the messages like any others, with all limits.
  const messages = new Map(rows.map((row, at) => [row, { ...whole.messages[at]!, payment: undefined }]));
  const isBlind = hasRulesOnlyAtPeers(parts, rows[0]!.order.key);
  const pieces: Piece<R>[] = [];
  let ahead: readonly SpendCount[] = [];
  const judge = (some: readonly R[]): ReturnType<typeof verdictOn> =>
    verdictOn(parts, { ...whole, messages: some.map((row) => messages.get(row)!) }, ahead, policy);
  const add = (some: readonly R[], verdict = judge(some)): void => {
    const rule = verdict && expectedRuleOf(policyApprovals.file.policy!, verdict.judgement);
    const gas = some.reduce((sum, each) => sum + each.gas, 0n);
    const ceilings = some.map((row) => {
      const fees = feesOfRow(row);
      // Rules that only the peers know may allow no more than the usual fee.
      const isTight = verdict ? verdict.is === 'deny' : isBlind && row.maxFee === undefined;
      return [row, isTight ? fees : ceilingOf(row, fees, rule?.fee, gas)] as const;
    });
    pieces.push({ rows: some, verdict, ahead, ceilings: new Map(ceilings) });
    ahead = verdict?.after() ?? ahead;
  };
  for (const ofAsset of groupsOf(rows, assetKeyOf)) {
    const verdict = judge(ofAsset);
    if (verdict?.is !== 'deny') add(ofAsset, verdict);
    else
      for (const alike of groupsOf(ofAsset, (row) => rulesOf(judge([row])!)))
        for (let start = 0, size = alike.length; start < alike.length; start += size) {
          const fits = (count: number): boolean => judge(alike.slice(start, start + count))!.is !== 'deny';
          size = Math.max(1, largestFitting(alike.length - start, fits, size));
          add(alike.slice(start, start + size));
        }
  }
  return pieces;
}

const rulesOf = ({ judgement }: Verdict): string =>
  judgement.verdicts.flatMap(({ rule, state }) => (state === 'refuses' ? [] : `${state} ${rule}`)).join();

/**
 * Returns the fees at a row's ceiling. The rows of a piece share the rule's `fee` in proportion to their gas,
 * of which `gas` is the total. A large share is lowered to where approvers get no warning of a high fee, but
 * not below the default ceiling.
 */
function ceilingOf(row: Row, least: Fees, fee: string | undefined, gas: bigint): Fees {
  const ample = DEFAULT_CEILING * priceOf(row.usual, row.tip);
  const calm = (lowestHighFee(contentOf(row.order).value, COIN_DECIMALS) - 1n) / row.gas;
  const share =
    fee === undefined ? ample : smaller(BigInt(wishesOf({ maxFee: fee }).maxFee!) / gas, larger(ample, calm));
  return within(feesLike(least, share, 'gasPrice' in least ? share : tipOf(least)), row.gas, row.maxFee);
}

/**
 * Puts pieces into as few requests as possible. A request has at most one piece of each asset. A piece that
 * `needsNobody` joins a request that has room for it, so that approvers see the whole file.
 */
export function requestsFor<R extends Row>(
  pieces: readonly Piece<R>[],
  needsNobody: (piece: Piece<R>) => boolean,
): { readonly requests: Piece<R>[][]; readonly free: Piece<R>[] } {
  const [requests, free]: [Piece<R>[][], Piece<R>[]] = [[], []];
  for (const piece of pieces.toSorted((a, b) => Number(needsNobody(a)) - Number(needsNobody(b)))) {
    const asset = assetKeyOf(piece.rows[0]!);
    const fits = (other: Piece<R>): boolean => !isDenied(other) && assetKeyOf(other.rows[0]!) !== asset;
    const request = isDenied(piece) ? undefined : requests.find((others) => others.every(fits));
    if (request !== undefined) request.push(piece);
    else if (needsNobody(piece)) free.push(piece);
    else requests.push([piece]);
  }
  return { requests, free };
}

/**
 * Returns the rules that a payment request must leave out. They have refused all its pieces, but could allow
 * the request, which is judged without limits, budgets and hours. With `isPart`, the request has only some of
 * the rows, so a rule could also allow its smaller sum.
 */
export function refusingRules(
  { service }: PaymentParts,
  pieces: readonly Piece<Row>[],
  isPart: boolean,
): string[] {
  const { isInForce, file } = service.context.policyApprovals;
  const isLimited = isPart || pieces.some(isDenied);
  const verdicts = pieces.flatMap(({ verdict }) => verdict?.judgement.verdicts ?? []);
  const fitting = new Set(verdicts.flatMap(({ rule, state }) => (state === 'refuses' ? [] : rule)));
  return ((isInForce && file.policy?.rules) || [])
    .filter(
      (rule) =>
        rule.operation === 'sign' && !fitting.has(rule.name) && (isLimited || hasLimit(rule) || rule.hours),
    )
    .map(({ name }) => name);
}
