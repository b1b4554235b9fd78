/** Compares what a condition allows with what a request has: texts, addresses, names and hours. */
import { plainAddress } from '../content/addresses.js';
import { hasWrongChecksum } from '../content/checksums.js';
import type { Facts } from '../content/kind.js';
import { ANY_PURPOSE, purposeName, TLS_PURPOSES } from '../content/x509/purposes.js';
import { memoized } from '../core/memoized.js';
import { quoted } from '../core/untrusted.js';
import type { Hours } from './fields.js';
import { NamePatterns } from './name-patterns.js';

/** The lists of a policy, or its groups, by name. */
export type Lists = ReadonlyMap<string, readonly string[]>;

/** The items that `text` stands for: those of the list `@name`, or the text itself. */
export const expand = (text: string, named: Lists): readonly string[] =>
  text.startsWith('@') ? (named.get(text.slice(1)) ?? []) : [text];

/** The texts of a condition, with the items of a list or the members of a group in place of its `@name`. */
export const itemsOf = (texts: readonly string[], named: Lists): readonly string[] =>
  texts.flatMap((text) => expand(text, named));

/** Whether `all` allows each text that `some` allows. A missing condition allows every text. */
export function isSubset(some: readonly string[] | undefined, all: readonly string[] | undefined): boolean {
  if (all === undefined) return true;
  const texts = new Set(all);
  return some?.every((text) => texts.has(text)) ?? false;
}

/** How a condition is compared with a fact: both become texts that are the same where the condition allows the fact. */
export interface Comparison {
  readonly allowed: (text: string, lists: Lists) => readonly string[];
  readonly forms: (value: string) => readonly string[];
  /** The allowed texts may be name patterns, such as `*.example.com`. */
  readonly hasPatterns?: true;
}
export const exactly: Comparison = { allowed: (text) => [text], forms: (value) => [value] };
/** An address with a wrong checksum, which a policy in force may have, allows nothing: it is probably mistyped. */
export const asAddress: Comparison = {
  allowed: (text, lists) => (isMistyped(lists, text) ? [] : [plainAddress(text) ?? text]),
  forms: (value) => [plainAddress(value) ?? value],
};
/** Computed once for each file, because a hundred rules can name one long list. */
const isMistyped = memoized((_file: Lists, text: string) => hasWrongChecksum(text));
/** Names and their patterns, without regard to the case of texts that have the form `caseless`. */
function asNames(caseless?: RegExp): Comparison {
  const forms = (text: string): readonly string[] => [caseless?.test(text) ? text.toLowerCase() : text];
  return { allowed: forms, forms, hasPatterns: true };
}
const asName = asNames();
const asServerName = asNames(/^[\w*.-]+$/);
/** In a certificate for clients, a name without a dot may be that of a user. */
const asHolderName = asNames(/^[\w*-]+\.[\w*.-]+$/);
/** The name of an SSH server, or its fingerprint. Only a fingerprint and a hashed name have a case. */
export const asHost: Comparison = asNames(/^(?!SHA256:|\|)/);
/** The site of a login, whose case means nothing. */
export const asSite: Comparison = asNames(/^/);

/** DNS names have no case (RFC 4343). Users and files have. */
export function comparisonOfNames(kind: string, { type, purposes }: Facts): Comparison {
  if (kind === 'ssh-certificate') return type === 'host' ? asServerName : asName;
  if (kind !== 'certificate' && kind !== 'certificate-request') return asName;
  return purposes?.join() === 'serverAuth' ? asServerName : asHolderName;
}
/** The value of an argument. Case means nothing in hex, and an address must have the right checksum. */
export const asValue: Comparison = {
  allowed: (text, lists) => (isHex(text) && isMistyped(lists, text) ? [] : asValue.forms(text)),
  forms: (value) => [isHex(value) ? value.toLowerCase() : value],
};
const isHex = (text: string): boolean => /^0x[0-9a-fA-F]*$/.test(text);
/** A certificate for any purpose serves TLS, too. Other purposes must be named: it cannot answer about revocation, for one. */
export const asPurpose: Comparison = {
  allowed: (text) =>
    purposeName(text) === ANY_PURPOSE ? [ANY_PURPOSE, ...TLS_PURPOSES] : [purposeName(text)],
  forms: (purpose) => [purposeName(purpose)],
};

/**
 * What each condition allows, with the items of lists. It is put together once: a list can be long, and so can the recipients
 * of a request that nobody has approved yet.
 */
const knownBy = memoized((_: Comparison) => new WeakMap<readonly string[], ReadonlySet<string>>());

function allowedBy(condition: readonly string[], lists: Lists, comparison: Comparison): ReadonlySet<string> {
  const known = knownBy(comparison);
  const before = known.get(condition);
  if (before !== undefined) return before;
  const texts = new Set(itemsOf(condition, lists).flatMap((text) => comparison.allowed(text, lists)));
  known.set(condition, texts);
  return texts;
}

const patternsOf = memoized((texts: ReadonlySet<string>) => new NamePatterns(texts));

/** Whether one of the texts of a condition allows `value`. */
export function allows(
  condition: readonly string[],
  value: string,
  lists: Lists,
  comparison: Comparison,
): boolean {
  const texts = allowedBy(condition, lists, comparison);
  return comparison
    .forms(value)
    .some((form) => texts.has(form) || (comparison.hasPatterns && patternsOf(texts).match(form)));
}

const seen = new WeakMap<readonly string[], ReadonlySet<string>>();

/** Each value once. All rules judge the same list of recipients, as long as the request waits. */
export function distinct(values: readonly string[]): ReadonlySet<string> {
  const once = seen.get(values) ?? new Set(values);
  seen.set(values, once);
  return once;
}

export const NO_LISTS: Lists = new Map();

/** Stands for the account that pays, unless the policy has a list of that name. */
export const OWN = '@own';

export const meansOwn = (text: string, lists: Lists): boolean => text === OWN && !lists.has(OWN.slice(1));

const isOwn = (value: string, own: string | undefined, allowed: readonly string[], lists: Lists): boolean =>
  own !== undefined &&
  (plainAddress(value) ?? value) === (plainAddress(own) ?? own) &&
  allowed.some((text) => meansOwn(text, lists));

/** `own` is the address for which {@link OWN} stands. */
export function* mustBeOne(
  title: string,
  value: string | undefined,
  allowed: readonly string[] | undefined,
  lists = NO_LISTS,
  comparison = exactly,
  own: string | undefined = undefined,
): Generator<string> {
  if (allowed === undefined) return;
  if (value === undefined) yield `the ${title} is not known`;
  else if (!isOwn(value, own, allowed, lists) && !allows(allowed, value, lists, comparison))
    yield `the ${title} ${shown(value)} is not ${allowedText(allowed, lists)}`;
}

/** What a condition allows, in words that can follow "is not". */
export function allowedText(allowed: readonly string[], lists: Lists): string {
  if (lists === NO_LISTS || allowed.length > 5 || !allowed.some((text) => text.startsWith('@')))
    return shownAll(allowed);
  const wordsOf = (text: string): string =>
    text.startsWith('@') ? `on the list ${shown(text.slice(1))}` : shown(text);
  return allowed
    .map((text) => (meansOwn(text, lists) ? "the sender's own address" : wordsOf(text)))
    .join(' or ');
}

/** Tells the first that is not allowed. */
export function* mustAllBe(
  title: string,
  values: readonly string[] | undefined,
  allowed: readonly string[] | undefined,
  lists: Lists,
  comparison = exactly,
  own: string | undefined = undefined,
): Generator<string> {
  if (allowed === undefined) return;
  if (values === undefined || values.length === 0) yield `there is no ${title}`;
  for (const value of distinct(values ?? []))
    for (const reason of mustBeOne(title, value, allowed, lists, comparison, own)) {
      yield reason;
      return;
    }
}

/** Texts of others. */
export const shown = (text: string): string => (/^[-\w.:*/=@]{1,100}$/.test(text) ? text : quoted(text, 60));
export const shownAll = (texts: readonly string[]): string =>
  texts.length > 5
    ? `${texts.slice(0, 3).map(shown).join(', ')} or any of the rule's ${texts.length - 3} others`
    : texts.map(shown).join(', ');

/** By time zone: to make one takes longer than to judge a request. */
const clocks = new Map<string, Intl.DateTimeFormat>();

function clockOf(zone: string): Intl.DateTimeFormat {
  // Otherwise a peer could propose one zone in millions of spellings.
  const timeZone = zone.toLowerCase();
  const clock =
    clocks.get(timeZone) ??
    new Intl.DateTimeFormat('en-GB', {
      timeZone,
      weekday: 'short',
      hour: '2-digit',
      minute: '2-digit',
      hourCycle: 'h23',
    });
  clocks.set(timeZone, clock);
  return clock;
}

/** Whether `now` is one of these hours at their place. */
export function isWithin({ days, from, to, zone }: Hours, now: Date): boolean {
  const parts = new Map(
    clockOf(zone)
      .formatToParts(now)
      .map(({ type, value }) => [type, value]),
  );
  const time = `${parts.get('hour')}:${parts.get('minute')}`;
  const day = parts.get('weekday')?.toLowerCase();
  return days.some((each) => each === day) && from <= time && time < to;
}
