/** The rule for summaries on all chains: warnings first, then the largest outflow of each asset and its recipient. */
import { legible } from '../core/untrusted.js';
import { decimal, sumOf, unitsOf } from './amount.js';
import type { Reading } from './kind.js';
import { marked, unmarked } from './marks.js';
import { labelled } from './names.js';

export interface Recipient {
  readonly address: string;
  readonly name?: string | undefined;
  /** Why nobody can spend what this address receives. */
  readonly loss?: string | undefined;
  /** Whether the recipient is the account that pays. */
  readonly isOwn?: boolean | undefined;
}

export interface Outflow {
  readonly asset: string;
  /** In whole units. */
  readonly amount: string;
  readonly to: Recipient;
  /** Whose funds move, where a message has several payers. */
  readonly payer?: string | undefined;
  readonly qualifier?: 'probably' | 'a permission for' | undefined;
}

/** All that one recipient gets of an asset. The first of the `parts` is the largest with its qualifier. */
export type Total<T> = Outflow & { readonly parts: readonly T[] };

const bySize = (a: Outflow, b: Outflow): number => Number(unitsOf(b.amount) - unitsOf(a.amount));

/** Only outflows of one group compete, so that no guess, payment to oneself or payment of another account hides a real one. */
const groupOf = ({ asset, payer, qualifier, to }: Outflow): string =>
  [asset, payer, qualifier, !to.isOwn].join();

export function grouped<T>(items: readonly T[], keyOf: (item: T) => unknown): T[][] {
  const groups = new Map<unknown, T[]>(items.map((item) => [keyOf(item), []]));
  for (const item of items) groups.get(keyOf(item))!.push(item);
  return [...groups.values()];
}

/**
 * The largest total and the largest loss of each asset. One loss and one unlisted recipient lead, so that a cut spares them.
 * Prices are unknown, so different assets are ordered by their numbers.
 */
export function largestOutflows<T extends Outflow>(outflows: readonly T[]): Total<T>[] {
  const keyOf = (each: Outflow): string => groupOf(each) + each.to.address;
  const groups = new Map(grouped(outflows.toSorted(bySize), keyOf).map((parts) => [keyOf(parts[0]!), parts]));
  // A guessed total includes what its recipient certainly gets.
  const certain = (each: T): T[] =>
    (each.qualifier === 'probably' && groups.get(keyOf({ ...each, qualifier: undefined }))) || [];
  const totals = Array.from(groups.values(), (parts) => [...parts, ...certain(parts[0]!)])
    .map((parts): Total<T> => ({ ...parts[0]!, amount: sumOf(parts.map(({ amount }) => amount)), parts }))
    .sort((a, b) => Number(!b.to.isOwn) - Number(!a.to.isOwn) || bySize(a, b));
  const largestOf = (all: Total<T>[], by = groupOf): Total<T>[] => grouped(all, by).map(([first]) => first!);
  const [largest, losses] = [largestOf(totals), largestOf(totals.filter(({ to }) => to.loss))];
  const unlisted = largest.filter(({ to }) => !to.name && !to.loss && !to.isOwn);
  const ofAssets = largestOf(largest, ({ asset }) => asset);
  return [...new Set([...losses.slice(0, 1), ...unlisted.slice(0, 1), ...ofAssets, ...largest, ...losses])];
}

export const recipientText = ({ address, name, loss }: Recipient): string =>
  loss === undefined ? labelled(address, name) : labelled(address, `WARNING: ${loss}`, 'unlisted');

export const outflowText = ({ asset, amount, to, qualifier }: Outflow): string =>
  `${qualifier ? `${qualifier} ` : ''}${marked('amount', amount)} ${asset} to ${recipientText(to)}`;

/** The largest outflows, then what all other recipients of each asset get together. */
export function outflowsText(outflows: readonly Outflow[]): string {
  const largest = largestOutflows(outflows);
  const named = new Set(largest.flatMap(({ parts }) => parts));
  const others = outflows.filter((each) => !named.has(each));
  const rest = grouped(others, groupOf).map((all): Outflow => {
    const address = `${new Set(all.map(({ to }) => to.address)).size} more`;
    return { ...all[0]!, amount: sumOf(all.map(({ amount }) => amount)), to: { address } };
  });
  return [...largest, ...rest].map(outflowText).join(' and ');
}

/** A fee is high from 0.1 coins on, and from 0.01 coins on if it is more than the coin that is paid. Both are in the smallest unit. */
export function feeWarning(fee: bigint, paid: bigint, coin: string, decimals: number): string | undefined {
  const high = 10n ** BigInt(decimals - 1);
  const isHigh = fee >= high || (paid > 0n && fee > paid && fee >= high / 10n);
  return isHigh ? `a fee of up to ${marked('amount', decimal(fee, decimals))} ${coin}` : undefined;
}

/** No list cuts a summary of up to so many characters. */
export const SHORT_SUMMARY = 300;
/** Warnings share the characters that the outflows leave, and at least so many. */
const ROOM_FOR_WARNINGS = 120;

export type Summary = Pick<Reading, 'summary' | 'gist'>;

const briefly = ({ address, loss }: Recipient): Recipient => ({ address, loss: loss && 'no wallet' });

/** Adds the gist to a summary that may be cut. It leaves out names, so that more recipients fit. */
export function withGist(
  summary: string,
  warnings: readonly (string | undefined)[],
  outflows: readonly Outflow[],
): Summary {
  if (legible(unmarked(summary), 2 * SHORT_SUMMARY).length <= SHORT_SUMMARY) return { summary };
  const paid = largestOutflows(outflows)
    .map((each) => `${unmarked(outflowText({ ...each, to: briefly(each.to) }))}; `)
    .join('');
  const all = warnings.filter((warning) => warning !== undefined);
  const room = Math.floor(
    Math.max(ROOM_FOR_WARNINGS, SHORT_SUMMARY - paid.length - 'WARNING: ...'.length) / all.length,
  );
  const warned = all.map((warning) => `${legible(unmarked(warning), room - '; '.length)}; `).join('');
  return { summary, gist: (warned && `WARNING: ${warned}`) + paid || undefined };
}
