/**
 * Builds the payment summaries for all chains. A summary shows warnings first, and then the largest outflow
 * of each asset with its recipient.
 */
import { legible } from '../core/untrusted.js';
import { decimal, sumOf, unitsOf } from './amount.js';
import { marked, unmarked } from './marks.js';
import type { DecodedMessage } from './message-type.js';
import { labelled } from './names.js';

export interface Recipient {
  readonly address: string;
  readonly name?: string | undefined;
  /** Set if funds sent to this address would be lost. The text gives the reason. */
  readonly loss?: string | undefined;
  /** Whether the recipient is the account that pays. */
  readonly isOwn?: boolean | undefined;
}

export interface Outflow {
  readonly asset: string;
  /** The amount in whole units, as a decimal number. */
  readonly amount: string;
  readonly to: Recipient;
  /** The paying account, for messages that have several payers. */
  readonly payer?: string | undefined;
  readonly qualifier?: 'probably' | 'a permission for' | undefined;
}

/**
 * The total of one asset that one recipient gets. The first of `parts` is the largest outflow that has the
 * total's qualifier.
 */
export type RecipientTotal<T> = Outflow & { readonly parts: readonly T[] };

const bySize = (a: Outflow, b: Outflow): number => Number(unitsOf(b.amount) - unitsOf(a.amount));

/**
 * Returns the group within which outflows are ranked. Guessed amounts, payments to oneself and payments by
 * another account are in separate groups, so that they cannot hide a real payment.
 */
const groupOf = ({ asset, payer, qualifier, to }: Outflow): string =>
  [asset, payer, qualifier, !to.isOwn].join();

export function grouped<T>(items: readonly T[], keyOf: (item: T) => unknown): T[][] {
  const groups = new Map<unknown, T[]>(items.map((item) => [keyOf(item), []]));
  for (const item of items) groups.get(keyOf(item))!.push(item);
  return [...groups.values()];
}

/**
 * Returns the largest total of each asset, and the largest total that would be lost. One loss and one
 * unlisted recipient come first, so that they remain visible if the summary is truncated. No prices are
 * known, so different assets are ordered by their plain numbers.
 */
export function largestOutflows<T extends Outflow>(outflows: readonly T[]): RecipientTotal<T>[] {
  const keyOf = (each: Outflow): string => groupOf(each) + each.to.address;
  const groups = new Map(grouped(outflows.toSorted(bySize), keyOf).map((parts) => [keyOf(parts[0]!), parts]));
  // A guessed total also includes the amounts that the same recipient is known to receive.
  const certain = (each: T): T[] =>
    (each.qualifier === 'probably' && groups.get(keyOf({ ...each, qualifier: undefined }))) || [];
  const totals = Array.from(groups.values(), (parts) => [...parts, ...certain(parts[0]!)])
    .map(
      (parts): RecipientTotal<T> => ({
        ...parts[0]!,
        amount: sumOf(parts.map(({ amount }) => amount)),
        parts,
      }),
    )
    .sort((a, b) => Number(!b.to.isOwn) - Number(!a.to.isOwn) || bySize(a, b));
  const largestOf = (all: RecipientTotal<T>[], by = groupOf): RecipientTotal<T>[] =>
    grouped(all, by).map(([first]) => first!);
  const [largest, losses] = [largestOf(totals), largestOf(totals.filter(({ to }) => to.loss))];
  const unlisted = largest.filter(({ to }) => !to.name && !to.loss && !to.isOwn);
  const ofAssets = largestOf(largest, ({ asset }) => asset);
  return [...new Set([...losses.slice(0, 1), ...unlisted.slice(0, 1), ...ofAssets, ...largest, ...losses])];
}

export const recipientText = ({ address, name, loss }: Recipient): string =>
  loss === undefined ? labelled(address, name) : labelled(address, `WARNING: ${loss}`, 'unlisted');

export const outflowText = ({ asset, amount, to, qualifier }: Outflow): string =>
  `${qualifier ? `${qualifier} ` : ''}${marked('amount', amount)} ${asset} to ${recipientText(to)}`;

/** Formats the largest outflows, followed by one total for all other recipients of each asset. */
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

/**
 * Returns a warning if the fee is high. A fee is high if it is at least 0.1 coins, or if it is at least 0.01
 * coins and exceeds the amount of native coin paid. `fee` and `paid` are in the coin's smallest unit.
 */
export function feeWarning(fee: bigint, paid: bigint, coin: string, decimals: number): string | undefined {
  const high = 10n ** BigInt(decimals - 1);
  const isHigh = fee >= high || (paid > 0n && fee > paid && fee >= high / 10n);
  return isHigh ? `a fee of up to ${marked('amount', decimal(fee, decimals))} ${coin}` : undefined;
}

/** Request lists never truncate a summary of up to this many characters. */
export const SHORT_SUMMARY = 300;
/**
 * The minimum number of characters that the warnings of a gist share. They get more if the outflows leave
 * more space.
 */
const MIN_WARNINGS_LENGTH = 120;

export type SummaryWithGist = Pick<DecodedMessage, 'summary' | 'gist'>;

const briefly = ({ address, loss }: Recipient): Recipient => ({ address, loss: loss && 'no wallet' });

/**
 * Adds a gist to a summary that is long enough to be truncated. The gist omits the recipients' names, so that
 * more recipients fit.
 */
export function withGist(
  summary: string,
  warnings: readonly (string | undefined)[],
  outflows: readonly Outflow[],
): SummaryWithGist {
  if (legible(unmarked(summary), 2 * SHORT_SUMMARY).length <= SHORT_SUMMARY) return { summary };
  const paid = largestOutflows(outflows)
    .map((each) => `${unmarked(outflowText({ ...each, to: briefly(each.to) }))}; `)
    .join('');
  const all = warnings.filter((warning) => warning !== undefined);
  const lengthPerWarning = Math.floor(
    Math.max(MIN_WARNINGS_LENGTH, SHORT_SUMMARY - paid.length - 'WARNING: ...'.length) / all.length,
  );
  const warned = all
    .map((warning) => `${legible(unmarked(warning), lengthPerWarning - '; '.length)}; `)
    .join('');
  return { summary, gist: (warned && `WARNING: ${warned}`) + paid || undefined };
}
