/**
 * Defines what a rule condition is: a schema for its field, and functions that evaluate the field. The table
 * of all conditions is in conditions.ts.
 */
import type { z } from 'zod';
import type { Catalog } from '../content/catalog.js';
import type { DecodedFields } from '../content/message-type.js';
import type { PartyName } from '../core/errors.js';
import {
  asAddress,
  exactly,
  isSubset,
  mustAllBe,
  mustBeOne,
  type NamedLists,
  type ValueComparison,
} from './comparisons.js';
import { oneOf, text } from './fields.js';
import type {
  PartTotals,
  ReplacedTotals,
  RequestPart,
  RuleMessage,
  RuleViewFields,
  TotalName,
} from './parts.js';

/** The parts of a request that conditions evaluate. */
export interface ConditionRequest {
  readonly from: PartyName;
  readonly client?: string | undefined;
  readonly operation: string;
  /** The key id, in hex. */
  readonly key?: string | undefined;
  /** The key name against which this party matches rules. See `namesOf`. */
  readonly keyName?: string | undefined;
  readonly messages: readonly RuleMessage[];
}

/** The fields of a rule that change the meaning of another field. */
export interface RelatedRuleFields extends RuleViewFields {
  readonly name: string;
  readonly approvals?: number;
  readonly kind?: readonly string[] | undefined;
  readonly type?: readonly string[] | undefined;
  readonly days?: number | undefined;
  readonly minutes?: number | undefined;
  readonly names?: readonly string[] | undefined;
  readonly domain?: readonly string[] | undefined;
  readonly criticalOptions?: readonly string[] | undefined;
  readonly forceCommand?: readonly string[] | undefined;
  readonly sourceAddress?: readonly string[] | undefined;
  readonly extensions?: readonly string[] | undefined;
}

export type { TotalName };

/** All the input that is needed to evaluate the conditions of one rule for one request. */
export interface ConditionContext {
  readonly rule: RelatedRuleFields;
  readonly request: ConditionRequest;
  /** The parts of the request (messages or inner calls) that the rule must allow. */
  readonly parts: readonly RequestPart[];
  /** Returns the total amount, fee and attached coin of all parts that count for the rule. */
  readonly totals: () => PartTotals;
  readonly lists: NamedLists;
  readonly chains: Catalog['chains'];
  /** The current time. If it is undefined, rules with `hours` do not match. */
  readonly now: Date | undefined;
  /** Returns the spend total of a rule over the last 24 hours, as a decimal number. */
  readonly spent: (rule: string, sum: TotalName) => string;
  /** For each message, the amounts that are already counted for the transactions that it replaces. */
  readonly replaced?: readonly (ReplacedTotals | undefined)[] | undefined;
}

/**
 * A condition, which is one field of a rule. The field's value has the type `V`, and is undefined in a rule
 * that omits the field.
 */
export interface RuleCondition<V, S extends z.ZodType = z.ZodType> {
  /** The schema of the field. Its description appears in docs/approvals/rules.md. */
  readonly schema: S;
  /**
   * Returns the reasons why the request does not meet the condition. If the condition holds for a set of
   * parts, it must also hold for every subset of them.
   */
  refusals(wanted: V, judged: ConditionContext): Iterable<string>;
  /** Whether the value `wide` allows everything that the value `narrow` allows. */
  covers(
    wide: V,
    narrow: V,
    rules: { readonly wide: RelatedRuleFields; readonly narrow: RelatedRuleFields },
  ): boolean;
  /** Set if the value may refer to lists. It says whether those lists hold addresses or other strings. */
  readonly lists?: 'texts' | 'addresses';
  /**
   * True if the condition limits what a signature can be used for. A message type or a contract is not such a
   * limit, because the message may still move any amount.
   */
  readonly narrowsUse?: true;
}

/**
 * Defines a condition. This helper only lets TypeScript infer the types of the condition's functions from its
 * schema.
 */
export const condition = <S extends z.ZodType>(
  row: RuleCondition<z.output<S>, S>,
): RuleCondition<z.output<S>, S> => row;

/** Runs a check on each part of the request, and yields all reasons. */
export function* ofEach(
  { parts }: ConditionContext,
  refusals: (part: RequestPart) => Iterable<string>,
): Generator<string> {
  for (const part of parts) yield* refusals(part);
}

export const coversTexts = (
  wide: readonly string[] | undefined,
  narrow: readonly string[] | undefined,
): boolean => isSubset(narrow, wide);

/** The names of the decoded fields whose values have the type `T`. */
type FactOf<T> = {
  [K in keyof DecodedFields]-?: DecodedFields[K] extends T | undefined ? K : never;
}[keyof DecodedFields];

/**
 * Builds conditions that compare a decoded field with a list of strings in the rule. `mustBe` does the
 * comparison, and `title` is the name of the field in the reasons.
 */
const onTexts =
  <T>(
    example: z.ZodType<T | undefined>,
    mustBe: (title: string, value: T | undefined, ...rest: ComparisonArguments) => Iterable<string>,
  ) =>
  <K extends FactOf<T>>(fact: K, title: string, description: string, comparison = exactly) => ({
    fact,
    example,
    ...condition({
      schema: oneOf(text).optional().describe(description),
      refusals: (wanted, judged) =>
        wanted === undefined
          ? []
          : ofEach(judged, ({ facts, own }) =>
              mustBe(title, facts[fact] as T | undefined, wanted, judged.lists, comparison, own),
            ),
      covers: coversTexts,
      lists: comparison === asAddress ? 'addresses' : 'texts',
    }),
  });

type ComparisonArguments = [
  allowed: readonly string[],
  lists: NamedLists,
  comparison: ValueComparison,
  own: string | undefined,
];

/** Defines a condition on a decoded field with one string, which must be among the rule's values. */
export const oneText = onTexts<string>(text.optional(), mustBeOne);

/**
 * Defines a condition on a decoded field with a list of strings, which must all be among the rule's values.
 */
export const allTexts = onTexts<readonly string[]>(oneOf(text).optional(), mustAllBe);
