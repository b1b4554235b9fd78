/** The innermost calls of a message, and the one line that tells the most important of them. */
import type { MpcError } from '../../core/errors.js';
import { DIGITS, decimal, larger, unitsOf } from '../amount.js';
import type { GraveReading } from '../grave.js';
import { countOf, type Facts, type InnerCall } from '../kind.js';
import type { Scene } from './action.js';
import { coinName, coinOf, coins } from './assets.js';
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
const sizeOf = ({ facts: { amount = '0', value = '0' } }: Step): bigint =>
  larger(unitsOf(amount), unitsOf(value));

/** Names the gravest call, the largest one, how many there are, what they pay in all, and how many others give a permission. */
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
  if (steps.length === 1) return text;
  const others = steps.filter((step) => !named.includes(step));
  const permissions = others.filter(isPermission).length;
  const more = permissions === 0 ? '' : `, with ${countOf(permissions, 'other permission')}`;
  return `${text} (in all ${steps.length} calls${totals(outflowsOf(steps, scene), named, scene)}${more})`;
}

const isPermission = ({ facts }: Step): boolean => /^(approve|setApprovalForAll)$/.test(facts.function ?? '');

/** What one call takes out of its account, in the units of `unitsOf`. */
interface Outflow {
  readonly step: Step;
  /** `undefined`: the coin. */
  readonly token: string | undefined;
  readonly units: bigint;
}

/** Coin that calls share counts once. So does what only passes through an account: an earlier call has paid it in. */
function outflowsOf(steps: readonly Step[], { chain, context, signer }: Scene): readonly Outflow[] {
  const purses = new Set<number | undefined>();
  const paidIn = new Map<string, bigint>();
  return steps.flatMap((step) => {
    const { asset, amount = '0', value = '0', account = signer, to } = step.facts;
    const isCounted = step.purse !== undefined && purses.has(step.purse);
    purses.add(step.purse);
    const [moved, attached] = [isPermission(step) ? 0n : unitsOf(amount), isCounted ? 0n : unitsOf(value)];
    const outflow = (token: string | undefined, units: bigint): readonly Outflow[] => {
      if (units === 0n) return [];
      const [source, target] = [`${token} ${account}`, `${token} ${to}`];
      const left = (paidIn.get(source) ?? 0n) - units;
      paidIn.set(source, larger(left, 0n));
      if (step.facts.function === 'transfer') paidIn.set(target, (paidIn.get(target) ?? 0n) + units);
      return [{ step, token, units: larger(-left, 0n) }];
    };
    return asset === undefined || asset === coinOf(chain, context)
      ? outflow(undefined, larger(moved, attached))
      : [...outflow(undefined, attached), ...outflow(asset, moved)];
  });
}

const MAX_ASSETS = 4;

/** The sums of the outflows, if the summary does not name each. The coin is the first. */
function totals(outflows: readonly Outflow[], named: readonly Step[], { chain, context }: Scene): string {
  if (outflows.every(({ step }) => named.includes(step))) return '';
  const sums = new Map<string | undefined, bigint>([[undefined, 0n]]);
  for (const { token, units } of outflows) sums.set(token, (sums.get(token) ?? 0n) + units);
  const texts = [...sums]
    .filter(([, sum]) => sum !== 0n)
    .map(([token = coinName(chain, context), sum]) => `${decimal(sum, DIGITS)} ${token}`);
  const more = texts.length > MAX_ASSETS ? ` and ${countOf(texts.length - MAX_ASSETS, 'other token')}` : '';
  return `, which pay ${texts.slice(0, MAX_ASSETS).join(' and ')}${more}`;
}

/** Summaries name a fee from 0.1 coins on, and from 0.01 coins on if the fee is more than the coin that is paid. */
const HIGH_FEE = 10n ** 17n;

/** `what`, after the fee if that is out of proportion. `fee` and `value` are in wei. */
export function withFee(what: string, fee: bigint, value: bigint, { chain, context }: Scene): string {
  const isHigh = fee >= HIGH_FEE || (value > 0n && fee > value && fee >= HIGH_FEE / 10n);
  return isHigh ? `${WARNING}a fee of up to ${coins(chain, fee, context)} for ${withoutWarning(what)}` : what;
}
