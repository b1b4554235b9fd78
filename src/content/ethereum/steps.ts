/** The innermost calls of a message, and the one line that tells the most important of them. */

import type { MpcError } from '../../core/errors.js';
import { DIGITS, decimal, larger, unitsOf } from '../amount.js';
import type { GraveReading } from '../grave.js';
import { countOf, type Facts, type InnerCall } from '../kind.js';
import { marked } from '../marks.js';
import { NO_ADDRESS, type Phrase, type Scene } from './action.js';
import { COIN_ADDRESS, coinName, coinOf, coins } from './assets.js';
import { addressInSummary, isStranger } from './shown.js';

/** One innermost call. Its facts lack what the whole message gives it: `chain`, `fee` and `type`. */
export interface Step extends InnerCall, Phrase {
  /** What is grave about the call itself, without the wrappers around it. */
  readonly own: readonly GraveReading[];
  /** Why the call cannot be read. `what` is a warning then. */
  readonly fault?: MpcError | undefined;
}

export const phraseText = ({ what, isWarning }: Phrase): string => (isWarning ? `WARNING: ${what}` : what);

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

const isPermission = ({ facts }: Step): boolean =>
  /^(approve|increaseAllowance|setApprovalForAll)$/.test(facts.function ?? '');

const valuesOf = ({ facts }: Step): readonly string[] => Object.values(facts.arguments ?? {}).flat();

/** From this number on, a permission has no limit that counts. Permit2 takes it for all. */
const BOUNDLESS = 2n ** 160n - 1n;

const permitsAll = (step: Step): boolean =>
  isPermission(step) &&
  valuesOf(step).some((value) => value === 'true' || (/^\d+$/.test(value) && BigInt(value) >= BOUNDLESS));

/** Who gets something by a call, and is in no list. Where an entry names no payee, each address in the call may be one. */
function strangersOf(step: Step, scene: Scene): readonly string[] {
  const { function: name, to, amount, account = scene.signer } = step.facts;
  const isRevocation =
    isPermission(step) && (amount === '0' || (name === 'setApprovalForAll' && !permitsAll(step)));
  if (isRevocation) return [];
  const payees =
    to ?? valuesOf(step).filter((value) => /^0x[\da-f]{40}$/i.test(value) && !COIN_ADDRESS.test(value));
  return payees.filter((payee) => payee === NO_ADDRESS || isStranger(payee, { ...scene, account }));
}

/**
 * The calls that a summary names, the most dangerous first. Each sort of danger has a place of its own, so that a call of
 * another sort cannot push it out. Within a sort the largest call counts.
 */
function chiefSteps(steps: readonly Step[], isStrange: (step: Step) => boolean): readonly Step[] {
  const bySize = steps.toSorted((a, b) => Number(sizeOf(b) - sizeOf(a)));
  const byGravity = bySize.toSorted((a, b) => gravityOf(b) - gravityOf(a));
  const strange = bySize.filter(isStrange);
  const limited = strange.filter((step) => !permitsAll(step));
  const dangers = [
    byGravity.find(({ isWarning }) => isWarning),
    byGravity.find(({ own }) => own.includes('delegations')),
    strange.find(permitsAll) ?? bySize.find(permitsAll),
    // Items, and the proceeds of a swap, have no size here.
    limited.find(({ facts }) => facts.amount === undefined),
    limited.find((step) => step.facts.amount !== undefined && sizeOf(step) > 0n),
  ].filter((step) => step !== undefined);
  const gravest = byGravity[0]!;
  const largest = bySize.find((step) => sizeOf(step) > 0n && !permitsAll(step));
  const isMatched = dangers.some((step) => gravityOf(step) >= gravityOf(gravest));
  return [
    ...new Set([...dangers, ...(isMatched ? [] : [gravest]), ...(largest === undefined ? [] : [largest])]),
  ];
}

/** Names the chief calls. Then it counts all calls, what they pay, their other permissions, and the addresses in no list. */
export function headline(steps: readonly Step[], scene: Scene): Phrase {
  const strangers = new Map(steps.map((step) => [step, strangersOf(step, scene)]));
  const named = chiefSteps(steps, (step) => strangers.get(step)!.length > 0);
  const first = named[0]!;
  const isOnePayer = named.every(({ facts }) => facts.account === first.facts.account);
  const by = ({ facts: { account } }: Step): string =>
    account === undefined ? '' : `, by ${addressInSummary(account, scene)}`;
  const { isWarning } = first;
  const textOf = (step: Step): string => (step === first ? step.what : phraseText(step));
  const text = isOnePayer
    ? `${named.map(textOf).join(' and ')}${by(first)}`
    : named.map((step) => `${textOf(step)}${by(step)}`).join(', and ');
  if (steps.length === 1) return { what: text, isWarning };
  const others = steps.filter((step) => !named.includes(step));
  const permissions = others.filter(isPermission).length;
  const unlisted = scene.context.names === undefined ? 0 : new Set([...strangers.values()].flat()).size;
  const counts = [
    ...(permissions === 0 ? [] : [countOf(permissions, 'other permission')]),
    ...(unlisted === 0 ? [] : [`${unlisted} ${unlisted === 1 ? 'address' : 'addresses'} in no list`]),
  ];
  const more = counts.length === 0 ? '' : `, with ${counts.join(' and ')}`;
  const what = `${text} (in all ${steps.length} calls${totals(outflowsOf(steps, scene), named, scene)}${more})`;
  return { what, isWarning };
}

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
    .map(([token = coinName(chain, context), sum]) => `${marked('amount', decimal(sum, DIGITS))} ${token}`);
  const more = texts.length > MAX_ASSETS ? ` and ${countOf(texts.length - MAX_ASSETS, 'other token')}` : '';
  return `, which pay ${texts.slice(0, MAX_ASSETS).join(' and ')}${more}`;
}

/** Summaries name a fee from 0.1 coins on, and from 0.01 coins on if the fee is more than the coin that is paid. */
const HIGH_FEE = 10n ** 17n;

/** The phrase, after the fee if that is out of proportion. `fee` and `value` are in wei. */
export function withFee(phrase: Phrase, fee: bigint, value: bigint, { chain, context }: Scene): string {
  const isHigh = fee >= HIGH_FEE || (value > 0n && fee > value && fee >= HIGH_FEE / 10n);
  return phraseText(
    isHigh
      ? { what: `a fee of up to ${coins(chain, fee, context)} for ${phrase.what}`, isWarning: true }
      : phrase,
  );
}
