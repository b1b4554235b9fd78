/**
 * Divides the payments of one call among signing requests. One rule must allow all transactions of a request,
 * and their sum. So a call needs several requests if it has several assets, or if its sum is too large.
 */
import type { SpendCount } from '../approvals/rules.js';
import { sumOf } from '../content/amount.js';
import type { Fees } from '../content/ethereum/unsigned.js';
import { MAX_ITEMS } from '../protocol/sign.js';
import { type Draft, type Drafted, type DraftOptions, draft, draftWithCap, rulesOf } from './drafts.js';
import type { PaymentParts } from './parts.js';

export interface PlannedRequest<D extends Draft> {
  readonly drafts: readonly D[];
  readonly drafted: Drafted;
  /** What the earlier requests of the plan add to the spend totals. The verdict includes it. */
  readonly ahead: readonly SpendCount[];
}

/** Orders the payments so that those with the same asset and the same rules follow each other. */
export async function sortedByRules<D extends Draft>(
  parts: PaymentParts,
  drafts: readonly D[],
  usual: Fees,
  options: DraftOptions,
): Promise<D[]> {
  const alike = new Map<string, D[]>();
  for (const each of drafts) {
    const { to, data } = each.content;
    const { verdict } = await draftWithCap(parts, [each], usual, options);
    const kind = `${data === '0x' ? '' : to} ${rulesOf(verdict)}`;
    if (!alike.has(kind)) alike.set(kind, []);
    alike.get(kind)!.push(each);
  }
  return [...alike.values()].flat();
}

/**
 * Each request takes as many of the next payments as the rules would not deny. So a denied request has only
 * one payment. A request is never made smaller to avoid approvers. The nonces of a request follow each other,
 * so that no other payment can hold up a part of it once it is signed.
 */
export async function planRequests<D extends Draft>(
  parts: PaymentParts,
  all: readonly D[],
  usual: Fees,
  options: DraftOptions,
): Promise<PlannedRequest<D>[]> {
  const isDenied = (plan: readonly PlannedRequest<D>[]): boolean =>
    plan.some(({ drafted }) => drafted.verdict?.is === 'deny');
  const roomy = await planWith(draft, parts, all, usual, options);
  if (roomy.length === 1 || !isDenied(roomy)) return roomy;
  // The high fee caps of the first requests may have used up a limit on fees that covers the usual caps of
  // all.
  const tight = await planWith(draftWithCap, parts, all, usual, options);
  return isDenied(tight) ? roomy : tight;
}

async function planWith<D extends Draft>(
  finish: typeof draft,
  parts: PaymentParts,
  all: readonly D[],
  usual: Fees,
  options: DraftOptions,
): Promise<PlannedRequest<D>[]> {
  const planned: PlannedRequest<D>[] = [];
  let ahead: readonly SpendCount[] = [];
  for (let start = 0, size = MAX_ITEMS; start < all.length; start += size) {
    const next = all
      .slice(start, start + MAX_ITEMS)
      .filter(({ nonce }, at) => nonce === all[start]!.nonce + at);
    const after = { ...options, ahead };
    const fits = async (count: number): Promise<boolean> =>
      (await draftWithCap(parts, next.slice(0, count), usual, after)).verdict?.is !== 'deny';
    size = await largestFitting(next.length, size, fits);
    const drafts = next.slice(0, size);
    const drafted = await finish(parts, drafts, usual, after);
    planned.push({ drafts, drafted, ahead });
    if (start + size < all.length) ahead = totalsOf([...ahead, ...drafted.counts()]);
  }
  return planned;
}

/** Returns the largest count up to `most` that fits, or 1. The search is cheapest if that is near `guess`. */
async function largestFitting(
  most: number,
  guess: number,
  fits: (count: number) => Promise<boolean>,
): Promise<number> {
  let [good, bad, count] = [1, most + 1, Math.max(2, guess)];
  while (bad - good > 1) {
    count = Math.min(count, most);
    if (await fits(count)) good = count;
    else bad = count;
    count = bad > most ? 2 * good : Math.floor((good + bad) / 2);
  }
  return good;
}

export function totalsOf(counts: readonly SpendCount[]): SpendCount[] {
  const totals = new Map<string, SpendCount>();
  for (const { rule, sum, amount } of counts) {
    const name = `${sum} ${rule}`;
    totals.set(name, { rule, sum, amount: sumOf([amount, totals.get(name)?.amount ?? '0']) });
  }
  return [...totals.values()];
}
