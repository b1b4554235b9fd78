/** What a condition of rules is: a row with a schema and a comparison. conditions.ts has the table. */
import type { z } from 'zod';
import type { Catalog } from '../content/catalog.js';
import type { Facts } from '../content/kind.js';
import type { PartyName } from '../core/errors.js';
import {
  asAddress,
  type Comparison,
  exactly,
  isSubset,
  type Lists,
  mustAllBe,
  mustBeOne,
} from './comparisons.js';
import { oneOf, text } from './fields.js';
import type { Message, Part, Replaced, SumName, Totals, Viewer } from './parts.js';

/** What conditions see of a request. */
export interface ReadRequest {
  readonly from: PartyName;
  readonly client?: string | undefined;
  readonly operation: string;
  /** Id of the key, hex. */
  readonly key?: string | undefined;
  /** The name by which this party judges the key: see `namesOf`. */
  readonly keyName?: string | undefined;
  readonly messages: readonly Message[];
}

/** The fields of a rule that change the meaning of another field. */
export interface Neighbours extends Viewer {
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

export type { SumName };

/** A request with all that the conditions of one rule judge it by. */
export interface Judged {
  readonly rule: Neighbours;
  readonly request: ReadRequest;
  /** The parts of the request that the rule is to allow. */
  readonly parts: readonly Part[];
  /** The sums of all parts that count for the rule. */
  readonly totals: () => Totals;
  readonly lists: Lists;
  readonly chains: Catalog['chains'];
  /** Without a time, rules with hours refuse. */
  readonly now: Date | undefined;
  /** What counts for a rule in the last 24 hours, as a decimal number. */
  readonly spent: (rule: string, sum: SumName) => string;
  /** For each message, the group of transactions that it replaces. */
  readonly replaced?: readonly (Replaced | undefined)[] | undefined;
}

/** A field of rules, whose value is of the type `V`. The value is `undefined` in a rule without the field. */
export interface Condition<V, S extends z.ZodType = z.ZodType> {
  /** The field in a rule. Its description is that of docs/approvals/rules.md. */
  readonly schema: S;
  /** The reasons why the request does not meet the condition. What holds for some parts must hold for fewer of them, too. */
  refusals(wanted: V, judged: Judged): Iterable<string>;
  /** Whether the value `wide` allows all that `narrow` allows. */
  covers(wide: V, narrow: V, rules: { readonly wide: Neighbours; readonly narrow: Neighbours }): boolean;
  /** The value may name lists of this sort. */
  readonly lists?: 'texts' | 'addresses';
  /** The condition limits what a signature is good for. A kind does not, nor does a contract: it may move any amount. */
  readonly narrowsUse?: true;
}

/** A row. The types of its functions follow from its schema. */
export const condition = <S extends z.ZodType>(row: Condition<z.output<S>, S>): Condition<z.output<S>, S> =>
  row;

/** The reasons of all parts. */
export function* ofEach({ parts }: Judged, refusals: (part: Part) => Iterable<string>): Generator<string> {
  for (const part of parts) yield* refusals(part);
}

export const coversTexts = (
  wide: readonly string[] | undefined,
  narrow: readonly string[] | undefined,
): boolean => isSubset(narrow, wide);

/** The names of the facts whose values are of the type `T`. */
type FactOf<T> = { [K in keyof Facts]-?: Facts[K] extends T | undefined ? K : never }[keyof Facts];

/** A condition on the texts of a fact. `mustBe` compares the fact with those of the rule; its reasons call the fact `title`. */
const onTexts =
  <T>(
    example: z.ZodType<T | undefined>,
    mustBe: (title: string, value: T | undefined, ...rest: Against) => Iterable<string>,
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

type Against = [allowed: readonly string[], lists: Lists, comparison: Comparison, own: string | undefined];

/** A fact that is one text, which must be among those of the rule. */
export const oneText = onTexts<string>(text.optional(), mustBeOne);

/** A fact that is a list of texts, which must all be among those of the rule. */
export const allTexts = onTexts<readonly string[]>(oneOf(text).optional(), mustAllBe);
