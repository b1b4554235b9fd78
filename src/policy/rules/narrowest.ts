/** Chooses the rule that is charged if several allow a request. Their order in the file must not matter. */
import { memoized } from '../../core/memoized.js';
import type { Rule } from '../policy.js';
import { LIMIT_FIELDS } from '../spending/limits.js';
import { asAddress, meansOwn, type NamedLists, OWN, type ValueComparison, valuesOf } from './comparisons.js';
import { CONTENT_ROWS, REQUEST_ROWS } from './conditions.js';

/** The defaults are left out: a rule for the staff with a high `fee` is narrower than one for all. */
const ROWS = [...REQUEST_ROWS, ...CONTENT_ROWS].filter(
  ({ field }) => field !== 'any' && !LIMIT_FIELDS.includes(field),
);
const SUBJECT_ROWS = ROWS.filter(
  ({ field }) => !['amount', 'perFile', 'fee', 'feesPerFile', 'value'].includes(field),
);

const asText: ValueComparison = { ...asAddress, allowed: asAddress.forms };

/** Two rules can write the same recipient as a list, as a payee's name and as an address. */
const expanded = memoized((lists: NamedLists) =>
  memoized((rule: Rule): Rule => {
    const fields = CONTENT_ROWS.flatMap(({ field, lists: holds }) => {
      const texts = rule[field];
      if (holds === undefined || !Array.isArray(texts)) return [];
      const values = valuesOf(texts, lists, holds === 'texts' ? asText : asAddress);
      return [[field, texts.some((text) => meansOwn(text, lists)) ? [OWN, ...values] : values]];
    });
    return { ...rule, ...Object.fromEntries(fields) };
  }),
);

/** The maximums for one request decide only between rules that are about the same things. */
const isNarrower = memoized((one: Rule) =>
  memoized((other: Rule): boolean => {
    const covers = (wide: Rule, narrow: Rule, rows: typeof ROWS): boolean =>
      rows.every(({ field, covers }) => covers(wide[field], narrow[field], { wide, narrow }));
    if (!covers(other, one, SUBJECT_ROWS)) return false;
    return !covers(one, other, SUBJECT_ROWS) || (covers(other, one, ROWS) && !covers(one, other, ROWS));
  }),
);

/**
 * Of the rules with the lowest `rank`, returns the narrowest, and of several such rules the first by name. So
 * a salary is charged to the rule for the staff, and leaves the limit of the rule for all payees alone.
 */
export function narrowestOf(
  rules: readonly Rule[],
  lists: NamedLists,
  rank: (rule: Rule) => number,
): Rule | undefined {
  if (rules.length < 2) return rules[0];
  const lowest = Math.min(...rules.map(rank));
  const left = rules.filter((rule) => rank(rule) === lowest).sort((a, b) => (a.name < b.name ? -1 : 1));
  const whole = expanded(lists);
  const isNarrowest = (rule: Rule): boolean =>
    !left.some((other) => other !== rule && isNarrower(whole(other))(whole(rule)));
  return left.find(isNarrowest) ?? left[0];
}
