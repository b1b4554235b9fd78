/**
 * Warns about payment rules that allow more together than each of them suggests. Rules only permit, and each
 * has totals of its own. So limits add up, and a strict rule does not restrict a weaker one.
 */

import { memoized } from '../../../core/memoized.js';
import { consolesOf } from '../../checks.js';
import { decimal, MAX_DECIMALS, unitsOf } from '../../content/amount.js';
import type { ApprovalPolicy, Rule } from '../../policy.js';
import { ANY } from '../../rules/call-conditions.js';
import { asAddress, expand, isSubset, meansOwn, OWN } from '../../rules/comparisons.js';
import { CONTENT_ROWS } from '../../rules/conditions.js';
import { functionsOf, isOnlyForDeployments } from '../../rules/defaults.js';
import type { Period } from '../../spending/limits.js';
import { joined, joinedAbridged, titled, withThousandsSeparators, word } from '../../wording.js';

/** Returns the normalised addresses of one entry of `to`, whether or not they are on hold. */
export const addressesOf = memoized(({ lists }: ApprovalPolicy, text: string): readonly string[] =>
  expand(text, lists).flatMap((item) => asAddress.allowed(item, lists)),
);

/** A set with one bit for each value, so that all pairs of rules can be compared even with long lists. */
type Bits = bigint;
const ALL: Bits = -1n;
const includes = (all: Bits, some: Bits): boolean => (all & some) === some;

const positionsIn = memoized((_: ApprovalPolicy) => new Map<string, bigint>());

function bitsOf(policy: ApprovalPolicy, values: readonly string[] | undefined): Bits {
  if (values === undefined || values.includes(ANY)) return ALL;
  const positions = positionsIn(policy);
  for (const value of values) if (!positions.has(value)) positions.set(value, BigInt(positions.size));
  return values.reduce((bits, value) => bits | (1n << positions.get(value)!), 0n);
}

/** An empty list stands for its future entries. A payment to oneself spends nothing. */
const addressBits = memoized((policy: ApprovalPolicy, text: string): Bits => {
  const addresses = addressesOf(policy, text);
  return meansOwn(text, policy.lists) ? 0n : bitsOf(policy, addresses.length > 0 ? addresses : [text]);
});

const recipientsOf = (policy: ApprovalPolicy, to: readonly string[] | undefined): Bits =>
  to?.reduce((bits, text) => bits | addressBits(policy, text), 0n) ?? ALL;

/** The most that can be paid. Undefined means any amount. */
type Most = bigint | undefined;
export const isLess = (one: Most, other: Most): boolean =>
  one !== undefined && (other === undefined || one < other);
const least = (one: Most, other: Most): Most => (isLess(one, other) ? one : other);

export function maximaOf(
  limits: Pick<Rule, 'amount' | 'perFile' | 'perDay' | 'perMonth'>,
): Record<Period | 'request' | 'file', Most> {
  const [amount, perFile, perDay, perMonth] = (['amount', 'perFile', 'perDay', 'perMonth'] as const).map(
    (field) => (limits[field] === undefined ? undefined : unitsOf(limits[field])),
  );
  const day = least(perDay, perMonth);
  return {
    request: least(amount, day),
    file: least(perFile ?? amount, day),
    day,
    month: least(perDay && 31n * perDay, perMonth),
  };
}

/** Whether a rule has a condition that no payment meets, such as the names of a certificate. */
export const isForOtherMessages = (rule: Rule): boolean =>
  CONTENT_ROWS.some(({ field, narrowsUse }) => narrowsUse && rule[field] !== undefined);

/** The payments that a rule allows. */
interface Scope {
  readonly rule: Rule;
  readonly to: Bits;
  readonly key: Bits;
  /** Who asks, and for which key and account. */
  readonly sources: readonly Bits[];
  /** What the message is, and what it calls. */
  readonly means: readonly Bits[];
  readonly most: ReturnType<typeof maximaOf>;
}

/** Returns the scopes of the rules that can pay, by name, so that their order changes no warning. */
const scopesOf = memoized((policy: ApprovalPolicy): readonly Scope[] =>
  policy.rules
    .filter((rule) => rule.operation === 'sign' && !isForOtherMessages(rule) && !isOnlyForDeployments(rule))
    .filter(({ asset, contract, type, codeHash }) => asset !== undefined || !(contract ?? type ?? codeHash))
    .map((rule) => {
      const { from, client, path, account = [OWN], kind, contract, type } = rule;
      const bits = (texts: readonly string[] | undefined): Bits => bitsOf(policy, texts);
      const key = bits(rule.key);
      const payers = recipientsOf(policy, account) | bits(account.filter((text) => text === OWN));
      return {
        rule,
        to: recipientsOf(policy, rule.to),
        key,
        sources: [key, bits(from), bits(client), bits(path), payers],
        means: [bits(kind), bits(functionsOf(rule)), bits(type), recipientsOf(policy, contract)],
        most: maximaOf(rule),
      };
    })
    .filter(({ most }) => most.request !== 0n)
    .sort((a, b) => (a.rule.name < b.rule.name ? -1 : 1)),
);

/** Whether `rule` can pay the asset that `other` names. */
function hasAssetOf({ asset, chain, kind }: Rule, other: Rule): boolean {
  if (other.asset === undefined) return false;
  if (asset !== undefined) return asset === other.asset && chain === other.chain;
  const type = other.chain === undefined ? 'bitcoin' : other.chain === 'solana' ? 'solana' : 'ethereum';
  return (chain ?? other.chain) === other.chain && (kind?.includes(type) ?? true);
}

const overlaps = (one: Scope, other: Scope): boolean =>
  (hasAssetOf(one.rule, other.rule) || hasAssetOf(other.rule, one.rule)) && overlapsButForAsset(one, other);

/** Returns the other rules that allow some of the payments of `rule`, also if neither names an asset. */
export function rulesOverlapping(rule: Rule, policy: ApprovalPolicy): Rule[] {
  const own = scopesOf(policy).find((scope) => scope.rule === rule);
  if (own === undefined) return [];
  const hasAnyAssetToo = ({ asset, chain = rule.chain }: Rule): boolean =>
    (asset ?? rule.asset) === undefined && chain === (rule.chain ?? chain);
  return scopesOf(policy)
    .filter((other) => (hasAnyAssetToo(other.rule) ? overlapsButForAsset : overlaps)(own, other))
    .map((other) => other.rule);
}

const overlapsButForAsset = (one: Scope, other: Scope): boolean =>
  one !== other &&
  (one.to & other.to) !== 0n &&
  one.sources.every((bits, at) => (bits & other.sources[at]!) !== 0n) &&
  one.means.every((bits, at) => (bits & other.means[at]!) !== 0n);

/** Whether `wide` pays the recipients of `narrow`, for the same requesters and at the same times. */
const reaches = (wide: Scope, narrow: Scope): boolean =>
  hasAssetOf(wide.rule, narrow.rule) &&
  includes(wide.to, narrow.to) &&
  wide.sources.every((bits, at) => includes(bits, narrow.sources[at]!)) &&
  (wide.rule.hours === undefined || JSON.stringify(wide.rule.hours) === JSON.stringify(narrow.rule.hours));

/** Whether the approvals that are enough for `other` may be too few for `rule`. */
const needsMore = ({ rule }: Scope, { rule: other }: Scope): boolean =>
  rule.approvals > other.approvals ||
  consolesOf(rule) > consolesOf(other) ||
  !isSubset(rule.including ?? [], other.including ?? []) ||
  !isSubset(other.of, rule.of);

const ceilingsOf = memoized((policy: ApprovalPolicy, chain: string | number, asset: string) =>
  policy.budgets
    .filter(({ assets }) => assets.some((each) => each.asset === asset && (each.chain ?? '') === chain))
    .map((budget) => ({
      to: recipientsOf(policy, budget.to),
      key: bitsOf(policy, budget.key),
      most: maximaOf(budget),
    })),
);

const sumOf = (scopes: readonly Scope[], period: Period): Most =>
  scopes.some(({ most }) => most[period] === undefined)
    ? undefined
    : scopes.reduce((sum, { most }) => sum + most[period]!, 0n);

/** Whether a budget counts all payments that both rules allow, and allows at most `most` in the period. */
const isCapped = (one: Scope, other: Scope, period: Period, most: Most, policy: ApprovalPolicy): boolean =>
  ceilingsOf(policy, one.rule.chain ?? '', one.rule.asset!).some(
    (budget) =>
      !isLess(most, budget.most[period]) &&
      includes(budget.to, one.to & other.to) &&
      includes(budget.key, one.key & other.key),
  );

/** Returns the periods for which one of these rules states a limit. */
const periodsOf = (scopes: readonly Scope[]): Period[] => [
  ...(scopes.some(({ rule }) => rule.perDay !== undefined) ? (['day'] as const) : []),
  ...(scopes.some(({ rule }) => rule.perMonth !== undefined) ? (['month'] as const) : []),
];

const money = (units: bigint, { rule }: Scope): string =>
  `${withThousandsSeparators(decimal(units, MAX_DECIMALS))} ${word(rule.asset!)}`;

const nameOf = ({ rule }: Scope): string => titled(rule.name);
const hasTotal = ({ most }: Scope): boolean => most.day !== undefined;

/** Yields one warning for each group of rules whose limits add up. */
export function* addedLimitWarnings(policy: ApprovalPolicy): Generator<string> {
  const limited = scopesOf(policy).filter(hasTotal);
  const left = new Set(limited);
  for (const first of left) {
    const found = new Set([first]);
    const pairs: (readonly [Scope, Scope])[] = [];
    for (const one of found)
      for (const other of limited.filter((each) => overlaps(one, each))) {
        found.add(other);
        left.delete(other);
        pairs.push([one, other]);
      }
    const group = limited.filter((each) => found.has(each));
    const sums = periodsOf(group).flatMap((period) => {
      const sum = sumOf(group, period)!;
      if (pairs.every(([one, other]) => isCapped(one, other, period, sum, policy))) return [];
      return `${money(sum, first)} in ${period === 'day' ? '24 hours' : 'a month'}`;
    });
    if (sums.length > 0)
      yield `the limits of ${joinedAbridged(group.map(nameOf))} add up, so together they allow ${joined(sums)}: for one ceiling, add a budget`;
  }
}

const atATime = (scope: Scope): string =>
  scope.most.request === undefined ? 'any amount' : `up to ${money(scope.most.request, scope)} at a time`;

/** Says what `strict` allows and `weak` does not. */
function gainsOf(strict: Scope, weak: Scope): string[] {
  const gains = [];
  if (isLess(weak.most.request, strict.most.request)) gains.push(atATime(strict));
  if (isLess(weak.most.file, strict.most.file) && isLess(strict.most.request, strict.most.file))
    gains.push(`up to ${money(strict.most.file!, strict)} in one payment file`);
  if (!includes(weak.to, strict.to)) gains.push(strict.to === ALL ? 'any recipient' : 'other recipients');
  if (hasTotal(weak) && !hasTotal(strict)) gains.push('payments without a limit per day or month');
  return gains;
}

function widensText(strict: Scope, weak: Scope): string {
  const gains = gainsOf(strict, weak);
  const more = gains.length === 0 ? '' : `, and it also allows ${joined(gains)}`;
  return `${nameOf(strict)} looks stricter than ${nameOf(weak)}, but does not restrict it${more}: to tighten the policy, edit ${nameOf(weak)} or add a budget`;
}

/** Returns the rules that allow some payments of `scope`, with the same approvals or fewer. */
const rivalsOf = (scope: Scope, policy: ApprovalPolicy): Scope[] =>
  scopesOf(policy).filter((other) => overlaps(scope, other) && !needsMore(other, scope));

/**
 * Returns a warning if `rule` does not restrict what it seems to. A *tier* has none: it has more approvers
 * for larger amounts to the same recipients, or for the same amounts to more recipients.
 */
export function strictnessWarningOf(rule: Rule, policy: ApprovalPolicy): string | undefined {
  const own = scopesOf(policy).find((scope) => scope.rule === rule);
  if (own === undefined) return undefined;
  const rivals = rivalsOf(own, policy);
  const opensRecipients = own.to === ALL && rivals.every(({ to }) => to !== ALL);
  const weak = rivals.find((other) => {
    const isLarger = isLess(other.most.request, own.most.request) || isLess(other.most.file, own.most.file);
    const hasLowerLimit = isLess(own.most.day, other.most.day) && hasTotal(other);
    if (opensRecipients && hasLowerLimit && !isLess(own.most.request, other.most.request)) return true;
    // A rule that lifts all of another's limit gets the warning below, in the name of that other rule.
    if (!needsMore(own, other) && hasTotal(other) && reaches(own, other)) return false;
    if (!needsMore(own, other))
      return !hasTotal(own) && isLess(own.most.request, other.most.request) && reaches(other, own);
    if (opensRecipients) return rule.including !== undefined || (rule.asset !== undefined && isLarger);
    return !isLarger && reaches(other, own);
  });
  if (weak !== undefined) return widensText(own, weak);
  const unlimited = rivals.find(
    (other) =>
      !hasTotal(other) &&
      periodsOf([own]).some((period) => !isCapped(own, other, period, own.most[period], policy)),
  );
  return (
    unlimited &&
    `the limit of ${nameOf(own)} is no ceiling, since ${nameOf(unlimited)} allows such payments without one: add a budget`
  );
}

/** Whether `scope` asks for more than `other` in some respect. */
const looksStricter = (scope: Scope, other: Scope): boolean =>
  needsMore(scope, other) ||
  !reaches(scope, other) ||
  (['request', 'file', 'day', 'month'] as const).some((each) => isLess(scope.most[each], other.most[each])) ||
  (scope.rule.perMonth !== undefined && other.rule.perMonth === undefined);

/** Warns about each new rule that looks stricter than a rule that stays, and widens what is allowed. */
export function* wideningWarnings(before: ApprovalPolicy, after: ApprovalPolicy): Generator<string> {
  const known = new Set(before.rules.flatMap(({ name, totals = name }) => [name, totals]));
  const isNew = ({ rule: { name, totals = name } }: Scope): boolean => !known.has(name) && !known.has(totals);
  const textOf = (rule: Rule): string => JSON.stringify({ ...rule, name: '' });
  // A rule that is only renamed allows nothing new.
  const old = new Set(before.rules.map(textOf));
  for (const own of scopesOf(after).filter(isNew)) {
    const rivals = rivalsOf(own, after).filter((other) => !isNew(other));
    const weak = rivals.find((other) => looksStricter(own, other) && gainsOf(own, other).length > 0);
    const isCovered = rivals.some((other) => reaches(other, own) && gainsOf(own, other).length === 0);
    if (weak && !isCovered && !old.has(textOf(own.rule)) && !strictnessWarningOf(own.rule, after))
      yield widensText(own, weak);
  }
}
