/**
 * Builds the one-line summaries of payments that approvers see, for all chains. An outflow is an amount of
 * one asset that goes to one recipient. A summary shows warnings first, and then the largest outflow of each
 * asset with its recipient.
 */
import { legible } from '../../core/untrusted.js';
import { decimal, MAX_DECIMALS, sumOf, unitsOf } from './amount.js';
import { marked, unmarked } from './marks.js';
import type { DecodedMessage, DisplayField } from './message-type.js';
import { labelled } from './names.js';
import type { RiskFlag } from './risk-flags.js';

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
  /**
   * Set if the outflow is not a definite payment:
   *
   * - `probably`: the outflow is guessed from the argument names of a contract call.
   * - `a permission for`: the recipient may take the amount later.
   */
  readonly qualifier?: 'probably' | 'a permission for' | undefined;
}

/**
 * The total of one asset that one recipient gets. `parts` are the outflows that were added up. All other
 * fields, except `amount`, are copied from `parts[0]`.
 */
export type RecipientTotal<T> = Outflow & { readonly parts: readonly T[] };

const bySize = (a: Outflow, b: Outflow): number => Number(unitsOf(b.amount) - unitsOf(a.amount));

/**
 * Returns a string that identifies an outflow's group. A summary shows the largest total of each group.
 *
 * Outflows are grouped by asset and payer. Guessed amounts, permissions and payments to oneself get separate
 * groups. Otherwise a large one of these could push a real payment out of the summary.
 */
const groupOf = ({ asset, payer, qualifier, to }: Outflow): string =>
  [asset, payer, qualifier, !to.isOwn].join();

export function grouped<T>(items: readonly T[], keyOf: (item: T) => unknown): T[][] {
  const groups = new Map<unknown, T[]>(items.map((item) => [keyOf(item), []]));
  for (const item of items) groups.get(keyOf(item))!.push(item);
  return [...groups.values()];
}

/**
 * Adds up the outflows for each recipient, and selects the totals that a summary shows. From each group (see
 * `groupOf`), it selects the largest total, and the largest total whose funds would be lost.
 *
 * A long summary may be truncated, so the result begins with the most alarming totals:
 *
 * - one whose funds would be lost
 * - one whose recipient has no name in the configuration
 *
 * No prices are known, so 100 USDC counts as larger than 1 ETH.
 */
export function largestOutflows<T extends Outflow>(outflows: readonly T[]): RecipientTotal<T>[] {
  const keyOf = (each: Outflow): string => groupOf(each) + each.to.address;
  const groups = new Map(grouped(outflows.toSorted(bySize), keyOf).map((parts) => [keyOf(parts[0]!), parts]));
  // For a guessed outflow (`probably`), returns the definite payments of the same asset to the same
  // recipient. They are added to the guessed total.
  const knownOutflowsFor = (each: T): T[] =>
    (each.qualifier === 'probably' && groups.get(keyOf({ ...each, qualifier: undefined }))) || [];
  const totals = Array.from(groups.values(), (parts) => [...parts, ...knownOutflowsFor(parts[0]!)])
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
  const largest = largestOf(totals);
  const losses = largestOf(totals.filter(({ to }) => to.loss));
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
 * Returns a warning if the fee is high. `paid` is the amount of native coin that the transaction pays. `fee`
 * and `paid` are in the coin's smallest unit. A fee is high in two cases:
 *
 * - It is at least 0.1 coins, or what {@link HIGH_FEES} says.
 * - It is at least a tenth of that and more than `paid`, and `paid` is not zero.
 */
export function feeWarning(fee: bigint, paid: bigint, coin: string, decimals: number): string | undefined {
  const isHigh = fee >= lowestHighFee(paid, coin, decimals);
  return isHigh ? `a fee of up to ${marked('amount', decimal(fee, decimals))} ${coin}` : undefined;
}

/** The high fees in coins that are worth so little that 0.1 of them is an ordinary fee, or no loss. */
const HIGH_FEES = new Map(Object.entries({ POL: '10', MATIC: '10', CELO: '10', AVAX: '1', XDAI: '1' }));

/** Returns the fee, in whole coins, that is high whatever the transaction pays. */
export const highFeeIn = (coin: string): string => HIGH_FEES.get(coin) ?? '0.1';

/** On Bitcoin, a fee above this many satoshis is high whatever the transaction pays. */
export const HIGH_BITCOIN_FEE = 1_000_000n;

/** Returns the risk flags of some outflows. */
export const lossFlags = (outflows: readonly Outflow[]): RiskFlag[] =>
  outflows.some(({ to, amount }) => to.loss !== undefined && amount !== '0')
    ? ['unspendable-recipients']
    : [];

export const warningFields = (warning: string | undefined): DisplayField[] =>
  warning === undefined ? [] : [{ name: 'warning', value: warning }];

export function lowestHighFee(paid: bigint, coin: string, decimals: number): bigint {
  const high = unitsOf(highFeeIn(coin)) / 10n ** BigInt(MAX_DECIMALS - decimals);
  if (paid === 0n || paid >= high) return high;
  return paid < high / 10n ? high / 10n : paid + 1n;
}

/** Request lists never truncate a summary of up to this many characters. */
export const SHORT_SUMMARY = 300;
/**
 * The minimum number of characters that a gist (see `withGist`) reserves for all its warnings together. They
 * get more if the text of the outflows is short.
 */
const MIN_WARNINGS_LENGTH = 120;

export type SummaryWithGist = Pick<DecodedMessage, 'summary' | 'gist'>;

const briefly = ({ address, loss }: Recipient): Recipient => ({ address, loss: loss && 'no wallet' });

/**
 * Adds a gist to a summary that is long enough to be truncated. The gist is a short form with only the
 * warnings and the largest outflows. It omits the recipients' names, so that more recipients fit.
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
