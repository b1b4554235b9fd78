/**
 * Divides the payments of one call into pieces, each of which one rule allows with its sum. The rows of one
 * chain and asset are one piece, unless no rule allows that. No piece is made smaller to avoid approvers.
 *
 * The amounts alone decide which rules may allow a row. Fees can divide the rows further, but only under
 * those rules, so the gas price never lowers the number of approvers. A row that is planned again may be
 * the small rest of a file, so only the rules that allow the `sum` of its order judge it.
 */

import { groupsOf } from '../../core/collections.js';
import { memoized } from '../../core/memoized.js';
import { decimal, larger, unitsOf } from '../../policy/content/amount.js';
import { COIN_DECIMALS, coinName } from '../../policy/content/ethereum/assets.js';
import { contentOf, tipOf } from '../../policy/content/ethereum/transfer.js';
import type { Fees } from '../../policy/content/ethereum/unsigned.js';
import { lowestHighFee } from '../../policy/content/outflows.js';
import type { ApprovalPolicy, Rule } from '../../policy/policy.js';
import { anyWith } from '../../policy/rules/defaults.js';
import { withoutLimits } from '../../policy/rules/payment-rules.js';
import { expectedRuleOf } from '../../policy/rules/rules.js';
import { type SentBy, sendersOf } from '../../policy/rules/senders.js';
import type { SpendCount } from '../../policy/spending/spend-entries.js';
import type { ApprovalRequest } from '../../signer/daemon/approvals/approval-request.js';
import type { Verdict } from '../../signer/daemon/approvals/verdict.js';
import { judgedSumOf, type Order } from '../../signer/daemon/extension/claim.js';
import { approvalRequest } from '../../signer/daemon/validate-request.js';
import {
  type FeeWishes,
  feeOfRule,
  feesAt,
  feesLike,
  LOW_CAP,
  priceOf,
  smaller,
  USUAL_CAP,
  weiOf,
  within,
} from './fees.js';
import type { PaymentParts } from './parts.js';
import { type Draft, isAllowed, largestFitting, requestFor, verdictOn } from './requests.js';
import { hasRulesOnlyAtPeers, signerOf, signersFor, tooFewSigners } from './signers.js';

/** Without a `fee` in its rule, a payment may pay this many times the present estimate. */
const DEFAULT_CEILING = 10n;

/**
 * The provisional nonce of rows that are only being judged. No account reaches it. With a nonce that was
 * used, the limits would take a row for a replacement or a repeat, and not count it. The plan would then
 * allow a row whose signing is denied.
 */
export const UNUSED_NONCE = 2 ** 48;

const FEE_LIMITS: readonly string[] = ['fee', 'feesPerFile', 'feesPerDay'];

/** A payment, with the present estimates of its gas and of the chain's fees. */
export interface Row extends FeeWishes {
  readonly order: Order;
  readonly gas: bigint;
  readonly usual: Fees;
  /** Set if the payment is planned again. */
  readonly earlierCeiling?: string | undefined;
  /** The senders that its request will name, if those are not the order's. */
  readonly sentBy?: SentBy | undefined;
}

export interface Piece<R extends Row> {
  readonly rows: readonly R[];
  /** Undefined unless this party applies rules. A piece that they deny has one row. */
  readonly verdict: Verdict | undefined;
  /** The rule that is expected to allow it. */
  readonly rule: Rule | undefined;
  /** The `fee` of that rule, or its default, in wei. */
  readonly ruleFee: bigint | undefined;
  /** What the earlier pieces add to the spend totals. The verdict includes it. */
  readonly ahead: readonly SpendCount[];
  /** The fees with which each row reaches its ceiling. */
  readonly ceilings: ReadonlyMap<R, Fees>;
  /** The sum for which its rules were chosen, in the asset's smallest unit. */
  readonly sum: bigint;
  /**
   * Whether its rows add up to less than `sum`. A rule that allows only the smaller total must not apply
   * then.
   */
  readonly isPart: boolean;
  /** Whether a limit, a budget or the present fee would deny it in a new call. */
  readonly mustWait: boolean;
  /** The fee limits of its rule that have cut it off from other rows, as names of the rule's fields. */
  readonly cutBy: readonly string[];
  /** Whether it is denied only because people were asked about it, so that automatic rules do not count. */
  readonly lacksPeople?: boolean;
}

export interface PlanTerms {
  readonly client: string | undefined;
  /**
   * Whether the rows have been in a payment request. Such rows are planned even if a limit, a budget or the
   * present fee denies them now, because in that request they would have waited and not failed.
   */
  readonly hadRequest: boolean;
  /** Whether only the rules with approvers count. */
  readonly isForApprovers?: boolean;
}

export const assetKeyOf = ({ order }: { readonly order: Order }): string => `${order.chain} ${order.token}`;

export const sendersOfRows = (rows: readonly Row[]): string[] =>
  sendersOf(...rows.map(({ sentBy, order }) => sentBy ?? order));

export const isDenied = ({ verdict }: Piece<Row>): boolean => verdict?.is === 'deny';

export const needsApprovers = ({ verdict }: Piece<Row>): boolean =>
  verdict?.is === 'wait' && !isAllowed(verdict);

type Judge<R> = (
  rows: readonly R[],
  ahead: readonly SpendCount[],
  policy?: ApprovalPolicy,
) => ReturnType<typeof verdictOn>;

/** Returns the fees with which the rules judge a row. */
type Pricing = (row: Row) => Fees;

const pricingAt =
  (percent: bigint): Pricing =>
  ({ usual, tip, gas, maxFee }) =>
    within(feesAt(usual, percent, tip), gas, maxFee);
const usualFees = pricingAt(USUAL_CAP);
const lowFees = pricingAt(LOW_CAP);
const earlierFees: Pricing = (row) => within(lowFees(row), row.gas, row.earlierCeiling);

const withoutFees = memoized(
  (policy: ApprovalPolicy): ApprovalPolicy => ({
    ...policy,
    rules: policy.rules.map((rule) => ({
      ...rule,
      fee: undefined,
      feesPerFile: undefined,
      feesPerDay: undefined,
      any: anyWith(rule, 'fee'),
    })),
  }),
);

/**
 * Returns the policy without the budgets, and without the limits of rules with approvers. An approved row
 * waits for those, and is not denied by them.
 */
const withRoom = (policy: ApprovalPolicy): ApprovalPolicy => ({
  ...policy,
  rules: policy.rules.map((rule) => (rule.approvals > 0 ? withoutLimits(rule) : rule)),
  budgets: [],
});

const withOnly = (policy: ApprovalPolicy, isKept: (rule: Rule) => boolean): ApprovalPolicy => ({
  ...policy,
  rules: policy.rules.filter(isKept),
});

const totalOf = (rows: readonly Row[]): bigint =>
  rows.reduce((sum, { order }) => sum + BigInt(order.units), 0n);

const earlierSumOf = (rows: readonly Row[]): bigint =>
  rows.reduce((most, { order }) => larger(most, judgedSumOf(order)), 0n);

/**
 * Groups the rows of one asset by the sum that they were judged with before. If any row has no sum yet, all
 * rows form one group.
 */
const earlierGroupsOf = <R extends Row>(rows: R[]): R[][] =>
  haveSums(rows) ? groupsOf(rows, ({ order }) => order.sum!) : [rows];

const haveSums = (rows: readonly Row[]): boolean => rows.every(({ order }) => order.sum !== undefined);

/**
 * Keeps only the rules whose caps allow the sum that these rows of one asset were submitted with, and with
 * `isForApprovers` only those with approvers.
 */
function eligibleFor(rows: readonly Row[], policy: ApprovalPolicy, isForApprovers: boolean): ApprovalPolicy {
  const sum = unitsOf(decimal(earlierSumOf(rows), rows[0]!.order.decimals));

  return withOnly(policy, (rule) => {
    const { amount, value, perFile, approvals } = withoutLimits(rule);
    const caps = perFile ? [perFile] : rows[0]!.order.token === undefined ? [amount, value] : [amount];
    return (
      caps.every((cap) => cap === undefined || unitsOf(cap) >= sum) && (approvals > 0 || !isForApprovers)
    );
  });
}

/** Throws the errors that a signing call would get before any rule is applied. */
export async function planPieces<R extends Row>(
  parts: PaymentParts,
  rows: readonly R[],
  terms: PlanTerms,
): Promise<Piece<R>[]> {
  const { hadRequest } = terms;
  const { policy } = parts.service.context.policyApprovals.file;
  const isBlind = hasRulesOnlyAtPeers(parts, rows[0]!.order.key);
  const judges = new Map<Pricing, Promise<Judge<R>>>();
  const judgeAt = (pricing: Pricing): Promise<Judge<R>> =>
    judges.getOrInsertComputed(pricing, () => judgeFor(parts, rows, terms, pricing));
  const judge = await judgeAt(usualFees);
  const pieces: Piece<R>[] = [];
  let counted: readonly SpendCount[] = [];

  /** Adds the pieces of the first attempt with the fewest denied rows, and then the fewest approvals. */
  const addBest = async (group: readonly R[], attempts: readonly Attempt[]): Promise<void> => {
    const sum = larger(totalOf(group), earlierSumOf(group));
    const coin = coinName(group[0]!.order.chain, parts.service.context.cluster);
    let best: { made: Piece<R>[]; denied: number; asked: number; ahead: readonly SpendCount[] } | undefined;
    for (const { pricing, under, mustWait } of attempts) {
      // If an attempt denies no row, only the one with low fees is still tried, and only if it could save
      // approvals. The later attempts make rows wait for lower fees, which is worse than a further request.
      if (best?.denied === 0 && (pricing !== lowFees || best.asked <= fewestApprovalsFor(group, under!)))
        break;
      const priced = await judgeAt(pricing);
      const made: Piece<R>[] = [];
      let uncut: Verdict['judgement']['nearest'] | undefined;
      let ahead = counted;
      for (const [some, verdict] of cut(group, (each) => priced(each, ahead, under))) {
        const rule = verdict && expectedRuleOf(policy!, verdict.judgement);
        const ruleFee = feeOfRule(parts, rule, some[0]!.order.chain);
        const gas = some.reduce((all, each) => all + each.gas, 0n);
        const ceilings = some.map((row) => {
          // If only the peers have rules, the ceiling is just the usual fee, because their rules may allow no
          // more.
          const isTight = verdict ? verdict.is === 'deny' : isBlind && row.maxFee === undefined;
          return [
            row,
            isTight ? pricing(row) : ceilingOf(row, pricing(row), { rule, ruleFee }, gas, coin),
          ] as const;
        });
        if (some.length < group.length) uncut ??= priced(group, counted, under)?.judgement.nearest;
        const cutBy =
          uncut
            ?.find((each) => each.rule === rule?.name)
            ?.failures.map(({ field }) => field)
            .filter((field) => FEE_LIMITS.includes(field)) ?? [];
        const isPart = totalOf(some) < sum;
        made.push({
          rows: some,
          verdict,
          rule,
          ruleFee,
          ahead,
          ceilings: new Map(ceilings),
          sum,
          isPart,
          mustWait,
          cutBy,
        });
        ahead = verdict?.after() ?? ahead;
      }
      const denied = made.filter(isDenied).length;
      const asked = approvalsOf(made);
      if (best === undefined || (denied - best.denied || asked - best.asked) < 0)
        best = { made, denied, asked, ahead };
    }
    pieces.push(...best!.made);
    counted = best!.ahead;
  };

  const fitAsNew = (alike: readonly R[]): boolean => {
    let ahead = counted;
    for (const [, verdict] of cut(alike, (some) => judge(some, ahead, policy && withoutFees(policy)))) {
      if (verdict === undefined || verdict.is === 'deny') return false;
      ahead = verdict.after();
    }
    return true;
  };

  for (const alike of groupsOf(rows, assetKeyOf).flatMap(earlierGroupsOf)) {
    // If the rows were judged before, no group may exceed their earlier sum. Merged parts of a file could
    // fall under another rule, whose limit may be used up.
    const most = haveSums(alike) ? earlierSumOf(alike) : undefined;
    // If only some rows were judged before, no earlier sum bounds them all. They are then divided by the
    // limits as in a new call, provided that this denies none.
    const isMixed = most === undefined && earlierSumOf(alike) > 0n;
    const ignoresLimits = hadRequest && !(isMixed && fitAsNew(alike));
    const widest = policy && withoutFees(ignoresLimits ? withRoom(policy) : policy);
    for (const [group, verdict] of cut(alike, (some) => judge(some, counted, widest), most)) {
      const byAmounts = (under: ApprovalPolicy): Verdict =>
        withoutFees(under) === widest ? verdict! : judge(group, counted, withoutFees(under))!;
      await addBest(group, verdict ? attemptsFor(group, policy!, hadRequest, byAmounts) : [AS_NEW]);
    }
  }
  return pieces;
}

const approvalsOf = (pieces: readonly Piece<Row>[]): number =>
  pieces.filter(needsApprovers).reduce((sum, { rule }) => sum + (rule?.approvals ?? 1), 0);

/** Returns the approvals of the easiest rule with approvers that may be for the asset of these rows. */
const fewestApprovalsFor = ([row]: readonly Row[], { rules }: ApprovalPolicy): number =>
  Math.min(
    ...rules
      .filter(
        ({ operation, approvals, asset = row!.order.asset }) =>
          operation === 'sign' && approvals > 0 && asset === row!.order.asset,
      )
      .map(({ approvals }) => approvals),
  );

/** One way to plan rows. Without `under`, the policy in force judges them. */
interface Attempt {
  readonly pricing: Pricing;
  readonly under?: ApprovalPolicy;
  readonly mustWait: boolean;
}

const AS_NEW: Attempt = { pricing: usualFees, mustWait: false };

/** Returns the ways to plan rows under the rules that allow their sum, the best first. */
function attemptsFor(
  rows: readonly Row[],
  policy: ApprovalPolicy,
  hadRequest: boolean,
  byAmounts: (under: ApprovalPolicy) => Verdict,
): Attempt[] {
  for (const mustWait of hadRequest ? [false, true] : [false]) {
    const all = mustWait ? withRoom(policy) : policy;
    const verdict = byAmounts(all);
    if (verdict.is === 'deny') continue;
    const fitting = rows.length > 1 ? fittingRules(verdict) : undefined;
    const under = fitting ? withOnly(all, ({ name }) => fitting.includes(name)) : all;
    const attempts = [usualFees, lowFees].map((pricing) => ({ pricing, under, mustWait }));
    if (rows.some((row) => row.earlierCeiling))
      attempts.push({ pricing: earlierFees, under, mustWait: true });
    if (hadRequest) attempts.push({ pricing: usualFees, under: withoutFees(under), mustWait: true });
    return attempts;
  }
  return [AS_NEW];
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

async function judgeFor<R extends Row>(
  parts: PaymentParts,
  rows: readonly R[],
  { client, isForApprovers = false }: PlanTerms,
  pricing: Pricing,
): Promise<Judge<R>> {
  const drafts = rows.map((row, at) => ({ ...row, nonce: UNUSED_NONCE + at, fees: pricing(row), tag: {} }));
  const whole = await trialFor(parts, drafts, client, []);
  // Without their tags, the rules judge the messages like any others, with all limits.
  const messages = new Map(rows.map((row, at) => [row, { ...whole.messages[at]!, payment: undefined }]));
  return (some, ahead, policy = parts.service.context.policyApprovals.file.policy) =>
    verdictOn(
      parts,
      { ...whole, messages: some.map((row) => messages.get(row)!), senders: sendersOfRows(some) },
      ahead,
      policy && eligibleFor(some, policy, isForApprovers),
    );
}

/**
 * Divides rows into the longest runs that `judge` does not deny and whose sum is at most `most`. A row that
 * fits no run is yielded alone.
 */
function* cut<R extends Row, V extends Verdict | undefined>(
  rows: readonly R[],
  judge: (some: readonly R[]) => V,
  most = totalOf(rows),
): Generator<[readonly R[], V]> {
  const verdict = judge(rows);
  const isWhole = verdict === undefined || (verdict.is !== 'deny' && totalOf(rows) <= most);
  if (isWhole || rows.length === 1) return yield [rows, verdict];
  for (const alike of groupsOf(rows, (row) => rulesOf(judge([row])!)))
    for (let start = 0, size = alike.length; start < alike.length; start += size) {
      const fits = (count: number): boolean => {
        const some = alike.slice(start, start + count);
        return totalOf(some) <= most && judge(some)!.is !== 'deny';
      };
      size = Math.max(1, largestFitting(alike.length - start, fits, size));
      const some = alike.slice(start, start + size);
      yield [some, judge(some)];
    }
}

export const fittingRules = ({ judgement }: Verdict): string[] =>
  judgement.verdicts.flatMap(({ rule, state }) => (state === 'refuses' ? [] : rule));

const rulesOf = ({ judgement }: Verdict): string =>
  judgement.verdicts.flatMap(({ rule, state }) => (state === 'refuses' ? [] : `${state} ${rule}`)).join();

/**
 * Returns the fees at a row's ceiling. The rows of a piece share the rule's `feesPerFile`, or else its `fee`,
 * in proportion to their gas, of which `gas` is the total. If a share is so large that approvers would be
 * warned of a high fee, it is lowered to just below that warning, but not below the default ceiling.
 */
function ceilingOf(
  row: Row,
  least: Fees,
  { rule, ruleFee }: Pick<Piece<Row>, 'rule' | 'ruleFee'>,
  gas: bigint,
  coin: string,
): Fees {
  const ample = DEFAULT_CEILING * priceOf(row.usual, row.tip);
  const calm = (lowestHighFee(contentOf(row.order).value, coin, COIN_DECIMALS) - 1n) / row.gas;
  const shared = weiOf(rule?.feesPerFile ?? rule?.fee);
  const share = shared === undefined ? ample : smaller(BigInt(shared) / gas, larger(ample, calm));
  const fees = feesLike(least, share, 'gasPrice' in least ? share : tipOf(least));
  return within(within(fees, row.gas, ruleFee), row.gas, row.maxFee);
}
