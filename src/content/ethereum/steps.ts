/** The innermost calls of a message, and the one line that tells the most important of them. */
import type { MpcError } from '../../core/errors.js';
import { sumOf, unitsOf } from '../amount.js';
import type { GraveReading } from '../grave.js';
import type { Facts, InnerCall } from '../kind.js';
import type { Scene } from './action.js';
import { coinOf, coins } from './assets.js';
import { addressInSummary } from './shown.js';

/** One innermost call. Its facts lack what the whole message gives it: `chain`, `fee` and `type`. */
export interface Step extends InnerCall {
  readonly what: string;
  /** What is grave about the call itself, without the wrappers around it. */
  readonly own: readonly GraveReading[];
  /** Why the call cannot be read. `what` is a warning then. */
  readonly fault?: MpcError | undefined;
}

/** How a summary begins that warns. */
export const WARNING = 'WARNING: ';

export const withoutWarning = (what: string): string =>
  what.startsWith(WARNING) ? what.slice(WARNING.length) : what;

/** The calls for rules, each with the facts of the whole message. */
export const callsOf = (steps: readonly Step[], whole: Facts): readonly InnerCall[] =>
  steps.map(({ facts, grave, purse }) => ({ facts: { ...facts, ...whole }, grave, purse }));

/** From the least grave to the gravest. */
const ORDER: readonly GraveReading[] = [
  'calls',
  'unread-bytes',
  'self-calls',
  'delegations',
  'delegatecalls',
];

export const gravityOf = ({ own }: Step): number => ORDER.findLastIndex((name) => own.includes(name)) + 1;

/** Nobody knows prices here, so amounts of different assets are compared by their numbers. */
function sizeOf({ facts: { amount = '0', value = '0' } }: Step): bigint {
  const [moved, attached] = [unitsOf(amount), unitsOf(value)];
  return moved > attached ? moved : attached;
}

/** Names the gravest call, the largest one, how many there are, and what they pay in all. */
export function headline(steps: readonly Step[], scene: Scene): string {
  const bySize = steps.toSorted((a, b) => Number(sizeOf(b) - sizeOf(a)));
  const largest = bySize[0]!;
  // An empty self-call is grave without a warning, and must not hide a call that has one.
  const rank = (step: Step): number => gravityOf(step) + (step.what.startsWith(WARNING) ? ORDER.length : 0);
  const gravest = bySize.toSorted((a, b) => rank(b) - rank(a))[0]!;
  const named = gravest === largest || sizeOf(largest) === 0n ? [gravest] : [gravest, largest];
  const isOnePayer = named.every(({ facts }) => facts.account === gravest.facts.account);
  const by = ({ facts: { account } }: Step): string =>
    account === undefined ? '' : `, by ${addressInSummary(account, scene)}`;
  const text = isOnePayer
    ? `${named.map(({ what }) => what).join(' and ')}${by(gravest)}`
    : named.map((step) => `${step.what}${by(step)}`).join(', and ');
  return steps.length === 1 ? text : `${text} (in all ${steps.length} calls${totals(steps, named, scene)})`;
}

const MAX_ASSETS = 4;

/** The sums of all payments, if the summary does not name each. Coin that only passes through an account counts once. */
function totals(steps: readonly Step[], named: readonly Step[], { chain, context }: Scene): string {
  const payers = new Set(steps.map(({ facts }) => facts.account));
  const payments = steps.filter(
    ({ facts }) =>
      facts.function?.startsWith('transfer') && facts.asset !== undefined && facts.amount !== undefined,
  );
  if (payments.every((step) => named.includes(step))) return '';
  const sums = new Map<string, string>();
  for (const { facts } of payments)
    if (!facts.to?.some((to) => payers.has(to)))
      sums.set(facts.asset!, sumOf([sums.get(facts.asset!) ?? '0', facts.amount!]));
  const coin = coinOf(chain, context);
  const texts = [...sums]
    .filter(([, sum]) => sum !== '0')
    .toSorted(([a], [b]) => Number(b === coin) - Number(a === coin))
    .map(([asset, sum]) => `${sum} ${asset}`);
  const more = texts.length > MAX_ASSETS ? ' and other tokens' : '';
  return texts.length === 0 ? '' : `, which pay ${texts.slice(0, MAX_ASSETS).join(' and ')}${more}`;
}

/** Summaries name a fee from 0.1 coins on, and from 0.01 coins on if the fee is more than the coin that is paid. */
const HIGH_FEE = 10n ** 17n;

/** `what`, after the fee if that is out of proportion. `fee` and `value` are in wei. */
export function withFee(what: string, fee: bigint, value: bigint, { chain, context }: Scene): string {
  const isHigh = fee >= HIGH_FEE || (value > 0n && fee > value && fee >= HIGH_FEE / 10n);
  return isHigh ? `${WARNING}a fee of up to ${coins(chain, fee, context)} for ${withoutWarning(what)}` : what;
}
