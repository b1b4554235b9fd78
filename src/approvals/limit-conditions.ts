/**
 * The conditions of an approval rule that set limits per request or per day. They limit amounts, fees and the
 * *attached coin*, which is the native coin (such as ETH) that is sent along with a contract call.
 */
import { DIGITS, decimal, unitsOf } from '../content/amount.js';
import { type ConditionContext, condition, ofEach, type TotalName } from './condition.js';
import { amount } from './fields.js';
import { hasCoin, isForCoin, type SummedField } from './parts.js';

const TITLES: Readonly<Record<SummedField, string>> = {
  amount: 'amount',
  fee: 'fee',
  value: 'attached coin',
};

const coversAmount = (wide: string | undefined, narrow: string | undefined): boolean =>
  wide === undefined || (narrow !== undefined && unitsOf(narrow) <= unitsOf(wide));

function* mustNotExceed(
  fact: SummedField,
  most: string | undefined,
  judged: ConditionContext,
): Generator<string> {
  if (most === undefined) return;
  const sum = judged.totals()[fact];
  if (sum === undefined) yield `the ${TITLES[fact]} is not known`;
  else if (sum > unitsOf(most)) yield `the ${TITLES[fact]} ${decimal(sum, DIGITS)} is above ${most}`;
}

/** Defines a condition that limits the total amount or fee of one request. */
export const limitedSum = <K extends TotalName>(fact: K, description: string) => ({
  fact,
  example: amount.optional(),
  ...condition({
    schema: amount.optional().describe(description),
    refusals: (most, judged) => mustNotExceed(fact, most, judged),
    covers: coversAmount,
  }),
});

/** Defines a condition that limits the total amount or fee over 24 hours. */
export const dailySum = (fact: TotalName, description: string) =>
  condition({
    schema: amount.optional().describe(description),
    *refusals(most, { rule, totals, spent }) {
      if (most === undefined) return;
      const { [fact]: sum, counted } = totals();
      if (sum === undefined) yield `the ${fact} is not known`;
      else {
        // If the request replaces earlier transactions, `counted` is the portion of `sum` that `spent`
        // already includes.
        const total = sum - counted[fact] + unitsOf(spent(rule.name, fact));
        if (total > unitsOf(most))
          yield `the ${fact} ${decimal(sum, DIGITS)} would make ${decimal(total, DIGITS)} in 24 hours, above ${most}`;
      }
    },
    // A rule with a daily limit never makes another rule redundant. Each rule counts its own spending, so the
    // other rule still allows more when this limit is used up.
    covers: (wide) => wide === undefined,
  });

/**
 * The `value` condition, which limits the attached coin. In a rule for a token, the other limits count only
 * that token. Such a rule therefore allows no attached coin unless `value` sets a maximum.
 */
export const attachedCoin = {
  fact: 'value' as const,
  example: amount.optional(),
  ...condition({
    schema: amount
      .optional()
      .describe(
        'maximum amount of native coin that one request may attach to its calls. Default in a rule for a token: none',
      ),
    *refusals(most, judged) {
      const { rule } = judged;
      yield* mustNotExceed('value', most, judged);
      if (most === undefined && rule.asset !== undefined && !isForCoin(rule, judged))
        yield* ofEach(judged, ({ facts }) =>
          facts.asset === rule.asset && hasCoin(facts)
            ? [`the call has coin attached beside ${rule.asset}, and the rule has no value`]
            : [],
        );
    },
    covers: (wide, narrow, rules) =>
      wide === undefined
        ? narrow === undefined || rules.wide.asset === undefined
        : coversAmount(wide, narrow),
  }),
};
