/**
 * Splits a request into the *parts* that an approval rule evaluates, and adds up their amounts and fees. A
 * part is a message, or one contract call inside a message.
 *
 * A transaction *replaces* an earlier one if both use the same nonce or the same Bitcoin input. The chain
 * accepts only one of them. So a group of such transactions counts only once towards a limit, with its
 * largest amount and its largest fee.
 */

import { memoized } from '../core/memoized.js';
import type { Path } from '../mpc/crypto/curve/derivation.js';
import { larger, unitsOf } from './content/amount.js';
import type { Catalog, ChainId } from './content/catalog.js';
import { coinOf } from './content/ethereum/assets.js';
import type { DecodedFields, DecodedMessage } from './content/message-type.js';
import type { RiskFlag } from './content/risk-flags.js';

export interface RuleMessage
  extends Pick<
    DecodedMessage,
    'facts' | 'basicFacts' | 'riskFlags' | 'calls' | 'signer' | 'change' | 'consumes'
  > {
  readonly kind: string;
  /** The fee with which the same transaction was signed before, if the request proves that. */
  readonly signedFee?: string | undefined;
  readonly digests?: readonly { readonly path: Path }[] | undefined;
}

/** A message, or one call inside a message. */
export interface RequestPart {
  readonly kind: string;
  readonly facts: DecodedFields;
  readonly riskFlags: readonly RiskFlag[];
  /** The address of the account that pays. */
  readonly own: string | undefined;
  /**
   * The derivation paths of the keys that sign the message. For a Bitcoin transaction, the paths of its
   * change outputs are included. The list is empty if the paths are unknown.
   */
  readonly paths: readonly Path[];
  /** The index of the message in the request. The fee of a message counts once, however many parts it has. */
  readonly message: number;
  /** The index of the call in the message, or undefined if the part is a whole message. */
  readonly call: number | undefined;
  /**
   * Identifies the payment of native coin (`value`) that comes with the call. In a `multicall`, several calls
   * share one such payment. They have the same `purse`, so that the payment counts only once.
   */
  readonly purse: string;
}

/** The fields of a rule that determine how a request is split into parts and how the parts are added up. */
export interface RuleViewFields {
  readonly name?: string;
  readonly allow?: readonly RiskFlag[] | undefined;
  readonly chain?: ChainId | undefined;
  readonly asset?: string | undefined;
  readonly contract?: readonly string[] | undefined;
}

function partsIn(message: RuleMessage, at: number, seesInnerCalls: boolean): readonly RequestPart[] {
  const {
    kind,
    facts,
    basicFacts = facts,
    riskFlags = [],
    calls,
    signer,
    digests = [],
    change = [],
  } = message;
  const paths = digests.length === 0 ? [] : [...digests.map(({ path }) => path), ...change];
  const part = (
    seen: Pick<RequestPart, 'facts' | 'riskFlags'>,
    call?: number,
    purse = `call ${call}`,
  ): RequestPart => ({
    kind,
    facts: seen.facts,
    riskFlags: seen.riskFlags,
    own: seen.facts.account ?? signer,
    paths,
    message: at,
    call,
    purse: `${at} ${purse}`,
  });
  if (!seesInnerCalls) return [part({ facts: basicFacts, riskFlags })];
  if (calls === undefined || calls.length === 0) return [part({ facts, riskFlags })];
  return calls.map((call, index) => part(call, index, call.purse?.toString()));
}

const viewOf = memoized((messages: readonly RuleMessage[], view: 'basic' | 'whole') =>
  messages.flatMap((message, at) => partsIn(message, at, view === 'whole')),
);

/**
 * Returns the parts that a rule evaluates. A rule without the field `allow` is meant for plain payments and
 * token permits. It sees no inner calls, and only the decoded fields in `basicFacts`. Otherwise it could
 * match other messages by accident.
 */
export const partsOf = (
  messages: readonly RuleMessage[],
  { allow }: RuleViewFields,
): readonly RequestPart[] => viewOf(messages, allow === undefined ? 'basic' : 'whole');

export const isForCoin = ({ chain, asset }: RuleViewFields, catalog: Pick<Catalog, 'chains'>): boolean =>
  chain !== undefined && asset !== undefined && asset === coinOf(chain, catalog);

export const hasCoin = ({ value = '0' }: DecodedFields): boolean => /[1-9]/.test(value);

/** The two totals for which a rule can have a limit. */
export type TotalName = 'amount' | 'fee';
/** The totals of budgets are kept apart from those of rules, even if the names are equal. */
export type TotalKind = TotalName | 'budget';
export type SummedField = TotalName | 'value';
type DailyAmounts = Readonly<Record<TotalName, bigint>>;
const daily = (of: (sum: TotalName) => bigint): DailyAmounts => ({ amount: of('amount'), fee: of('fee') });
const ZERO = daily(() => 0n);

/**
 * The totals of some parts, in units of 10^-78 (see `unitsOf`). A total is undefined if any part lacks that
 * field. For example, `fee` is undefined if one part has no decoded `fee`.
 */
export interface PartTotals extends Readonly<Record<SummedField, bigint | undefined>> {
  /**
   * How much of each total the limit has already counted, for earlier transactions that these parts
   * replace. That portion must not count again.
   */
  readonly counted: DailyAmounts;
}

/**
 * Returns the amount or fee that a rule has already counted for one group of replacements, or what a budget
 * has counted in `asset`. Each group has exactly one such function, which therefore identifies the group.
 * `size` is how much of the message the rule takes, on which the answer for a speed-up depends.
 */
export type ReplacedTotals = (rule: string, sum: TotalKind, asset?: string, size?: bigint) => bigint;

interface TallyContext extends Pick<Catalog, 'chains'> {
  readonly replaced?: readonly (ReplacedTotals | undefined)[] | undefined;
}

interface SharedCoin {
  readonly amount: bigint;
  readonly value: bigint;
}

const unitsIn = memoized((facts: DecodedFields, name: SummedField): bigint => unitsOf(facts[name] ?? '0'));

export const feeOf = ({ facts }: RequestPart): bigint | undefined =>
  facts.fee === undefined ? undefined : unitsIn(facts, 'fee');

/** Adds up the parts that one rule allows. */
export class PartTally {
  #totals: PartTotals = { amount: 0n, fee: 0n, value: 0n, counted: ZERO };
  readonly #messages = new Map<number, DailyAmounts>();
  /** For each group of replacements, the largest amount and the largest fee of any one message. */
  readonly #largest = new Map<ReplacedTotals, DailyAmounts>();
  readonly #purses = new Map<string, SharedCoin>();

  constructor(
    private readonly rule: RuleViewFields,
    private readonly setting: TallyContext,
  ) {}

  get totals(): PartTotals {
    return this.#totals;
  }

  /** Returns the totals that would result from adding `part`, without adding it. */
  with(part: RequestPart): PartTotals {
    return this.#after(part).totals;
  }

  add(part: RequestPart): void {
    const { totals, message, largest, purse } = this.#after(part);
    const group = this.setting.replaced?.[part.message];
    this.#totals = totals;
    this.#purses.set(part.purse, purse);
    this.#messages.set(part.message, message);
    if (group !== undefined) this.#largest.set(group, largest);
  }

  #after(part: RequestPart): {
    totals: PartTotals;
    message: DailyAmounts;
    largest: DailyAmounts;
    purse: SharedCoin;
  } {
    const { facts } = part;
    const [before = { amount: 0n, value: 0n }, purse] = [this.#purses.get(part.purse), this.#purseWith(part)];
    const earlier = this.#messages.get(part.message);
    const group = this.setting.replaced?.[part.message];
    const more = {
      amount: this.#spentAmount(purse) - this.#spentAmount(before),
      fee: earlier ? 0n : unitsIn(facts, 'fee'),
      value: purse.value - before.value,
    };
    const plus = (name: SummedField): bigint | undefined => {
      const total = this.#totals[name];
      return total !== undefined && facts[name] !== undefined ? total + more[name] : undefined;
    };
    const message = daily((sum) => (earlier ?? ZERO)[sum] + more[sum]);
    const top = (group === undefined ? earlier : this.#largest.get(group)) ?? ZERO;
    const largest = daily((sum) => larger(top[sum], message[sum]));
    const uncounted = (sum: TotalName, size: bigint): bigint =>
      larger(0n, size - (group?.(this.rule.name ?? '', sum, undefined, size) ?? 0n));
    // The part adds `more` to the totals. But the limit counts only the largest message of a group, so
    // only the growth of that is new. The rest of `more` is already counted. For example, if a payment of 7
    // replaces one of 5, then 2 is new and 5 is already counted.
    const counted = daily(
      (sum) =>
        this.#totals.counted[sum] + more[sum] - (uncounted(sum, largest[sum]) - uncounted(sum, top[sum])),
    );
    return {
      totals: { amount: plus('amount'), fee: plus('fee'), value: plus('value'), counted },
      message,
      largest,
      purse,
    };
  }

  #purseWith({ purse, facts }: RequestPart): SharedCoin {
    const { amount = 0n, value = 0n } = this.#purses.get(purse) ?? {};
    return { amount: amount + unitsIn(facts, 'amount'), value: larger(value, unitsIn(facts, 'value')) };
  }

  /**
   * Returns the amount that counts as spent. In a rule for the native coin, this is at least the `value` that
   * is sent with the call, even if the call's arguments name a smaller amount.
   */
  #spentAmount({ amount, value }: SharedCoin): bigint {
    return isForCoin(this.rule, this.setting) ? larger(amount, value) : amount;
  }
}

export function totalsOf(
  parts: readonly RequestPart[],
  rule: RuleViewFields,
  setting: TallyContext,
): PartTotals {
  const tally = new PartTally(rule, setting);
  for (const part of parts) tally.add(part);
  return tally.totals;
}
