/**
 * People approve a file as a whole, so the daemon must not choose who is paid. Before the first signing of a
 * request on a chain, funds, budgets and limits must cover all its open rows there. This file only plans:
 * the gate checks each signing against every limit.
 */

import type { Rule } from '../approvals/policy.js';
import { assetNameOf } from '../approvals/rules/payment-rules.js';
import { limitsOf, type Period } from '../approvals/spending/limits.js';
import { titled } from '../approvals/wording.js';
import { decimal, larger, MAX_DECIMALS, unitsOf } from '../content/amount.js';
import { COIN_DECIMALS } from '../content/ethereum/assets.js';
import { capOf } from '../content/ethereum/transfer.js';
import { groupsOf } from '../core/collections.js';
import type { Explanation } from '../core/payment.js';
import type { ApprovalRequest } from '../daemon/approvals/approval-request.js';
import type { Order } from '../daemon/claims/claim.js';
import { approvalRequest } from '../daemon/validate-request.js';
import { feesAt, LOW_CAP, smaller, within } from './fees.js';
import { type CostedOrder, coinOfChain, type Funds, lackOf, spareCoinOf } from './funds.js';
import type { Job } from './jobs.js';
import type { PaymentParts } from './parts.js';
import { grantOf } from './state.js';

/** The unsigned rows of one approved payment request on one chain. */
export interface OpenRows {
  readonly request: ApprovalRequest;
  readonly jobs: readonly Job[];
  readonly hasBegun: boolean;
}

export interface Coverage {
  readonly shortfall: Explanation | undefined;
  /** How far each row may go above its lowest fees, in wei per gas, so that the other rows still fit. */
  readonly headroom: bigint;
}

/** What rows need of one limit of a rule or budget. The amounts have {@link MAX_DECIMALS} decimal places. */
interface Need {
  /** Identifies the limit, and names it to people. */
  readonly title: string;
  readonly unit: string;
  readonly isFee: boolean;
  readonly needed: bigint;
  readonly left: bigint;
}

const WEI = 10n ** BigInt(MAX_DECIMALS - COIN_DECIMALS);

const PERIODS: Readonly<Record<Period, string>> = { day: "today's", month: "this month's" };

const total = (all: readonly bigint[]): bigint => all.reduce((sum, each) => sum + each, 0n);

const gasOf = ({ stored }: Job): bigint => BigInt(stored.gas ?? 1);

/** Returns undefined if the request of these jobs has just ended. */
export function openRowsOf({ service }: PaymentParts, jobs: readonly Job[]): OpenRows | undefined {
  const [{ state, order }] = jobs as [Job];
  const own = service.daemon.initiator.find(grantOf(state)!.asked!.request);
  if (own === undefined) return undefined;
  const request = approvalRequest(own.request);
  const { rows } = service.context;
  const hasBegun =
    jobs.some(({ tried }) => tried !== undefined) ||
    request.messages.some(
      ({ facts, payment }) => facts.chain === order.chain && rows.find(request.id, payment!.id),
    );
  return { request, jobs, hasBegun };
}

/** The files in `ahead` have begun, and keep what their remaining rows need. */
export function coverageOf(
  parts: PaymentParts,
  rows: OpenRows,
  ahead: readonly OpenRows[],
  funds: Funds,
  unmined: readonly Order[],
): Coverage {
  const { jobs } = rows;
  const taken: Need[] = [];
  for (const each of ahead) addNeeds(parts, each, funds, taken);
  const needs = addNeeds(parts, rows, funds, taken);
  const own = jobs.map((job) => costOf(job, funds));
  const others = [
    ...unmined.map((order) => ({ order, maxFee: own[0]!.maxFee })),
    ...ahead.flatMap((each) => each.jobs.map((job) => costOf(job, funds))),
  ];
  const spare = needs
    .filter(({ isFee }) => isFee)
    .map(({ needed, left }) => (left - needed) / WEI)
    .reduce(smaller, spareCoinOf(funds, [...own, ...others]));
  const headroom = larger(0n, spare) / total(jobs.map(gasOf));
  // A token whose balance cannot be read waits by itself.
  const lack = lackOf(
    parts,
    funds,
    own.filter(({ order }) => funds.balances.has(order.token ?? '')),
    others,
  );
  if (lack) return { headroom, shortfall: { cause: 'funds', reason: `waits for funds: ${lack.message}` } };
  const short = needs.find(isShort);
  return { headroom, shortfall: short && { cause: 'limit', reason: limitText(short, jobs.length) } };
}

const isShort = ({ needed, left }: Need): boolean => needed > left;

function limitText({ title, unit, needed, left }: Need, count: number): string {
  const text = (units: bigint): string => `${decimal(units, MAX_DECIMALS)} ${unit}`;
  const who = count === 1 ? 'this payment needs' : `the ${count} payments that were approved together need`;
  return `waits for a limit: ${title} has ${text(left)} left, and ${who} ${text(needed)}`;
}

function costOf(job: Job, { fees }: Funds): CostedOrder {
  const lowest = within(feesAt(fees, LOW_CAP, job.stored.tip), gasOf(job), grantOf(job.state)?.ceiling);
  return { order: job.order, maxFee: gasOf(job) * capOf(lowest) };
}

/** Returns what the rows need of the budgets and of their rules' limits, and adds that to `taken`. */
function addNeeds(parts: PaymentParts, { request, jobs }: OpenRows, funds: Funds, taken: Need[]): Need[] {
  const { policyApprovals } = parts.service.context;
  const { policy } = policyApprovals.file;
  if (!policyApprovals.isInForce || policy === undefined) return [];
  const start = taken.length;
  const leftOf = (title: string, limit: string, spent: string): bigint => {
    const promised = total(taken.filter((each) => each.title === title).map(({ needed }) => needed));
    return larger(0n, unitsOf(limit) - unitsOf(spent) - promised);
  };
  const ids = new Set(jobs.map(({ order }) => order.id));
  const open = request.messages.filter(({ payment }) => ids.has(payment!.id));
  for (const { budget, period, unit, limit, amount } of policyApprovals.budgetUsesOf(
    { ...request, messages: open },
    policy,
  )) {
    const title = `${PERIODS[period]} budget ${titled(budget)}`;
    const left = leftOf(title, limit, policyApprovals.spent(budget, 'budget', period));
    taken.push({ title, unit, isFee: false, needed: unitsOf(amount), left });
  }
  for (const alike of groupsOf(jobs, ({ order }) => order.token ?? '')) {
    const { id, chain, asset, decimals } = alike[0]!.order;
    const sums = {
      amount: unitsOf(decimal(total(alike.map(({ order }) => BigInt(order.units))), decimals)),
      fee: WEI * total(alike.map((job) => costOf(job, funds).maxFee)),
    };
    const choices = allowingRules(parts, request, id).map((rule) =>
      limitsOf(rule)
        // A limit that is smaller than the file would never have room. Such a file takes several days.
        .filter(({ sum, limit }) => sums[sum] <= unitsOf(limit))
        .map(({ sum, period, limit }): Need => {
          const isFee = sum === 'fee';
          const title = `${PERIODS[period]} limit ${isFee ? 'for fees ' : ''}of the rule ${titled(rule.name)}`;
          const left = leftOf(title, limit, policyApprovals.spent(rule.name, sum, period));
          return {
            title,
            unit: isFee ? coinOfChain(parts, chain).asset : asset,
            isFee,
            needed: sums[sum],
            left,
          };
        }),
    );
    taken.push(...(choices.find((needs) => !needs.some(isShort)) ?? choices[0] ?? []));
  }
  return taken.slice(start);
}

/** Returns the rules that allow the rows of a request that have the asset of the payment `id`. */
function allowingRules({ service }: PaymentParts, request: ApprovalRequest, id: string): Rule[] {
  const { policyApprovals } = service.context;
  const asset = assetNameOf(request.messages.find(({ payment }) => payment!.id === id)!.facts);
  const messages = request.messages.filter(({ facts }) => assetNameOf(facts) === asset);
  const { verdicts } = policyApprovals.judge({ ...request, messages });
  return policyApprovals.file.policy!.rules.filter(({ name }) =>
    verdicts.some(({ rule, state }) => rule === name && state === 'allows'),
  );
}
