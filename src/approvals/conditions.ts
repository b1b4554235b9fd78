/**
 * The conditions of rules, one row for each. Schemas, checks, warnings, summaries and the judge are all made from these rows, so
 * no rule can have a condition that nothing judges. A condition does not hold when its fact is not known.
 */
import { z } from 'zod';
import { sumOf, unitsOf } from '../content/amount.js';
import { GRAVE_READING_NAMES, type GraveReading } from '../content/grave.js';
import type { Facts } from '../content/kind.js';
import { TLS_PURPOSES } from '../content/purposes.js';
import type { PartyName } from '../core/errors.js';
import {
  asAddress,
  asName,
  asPurpose,
  daysOf,
  exactly,
  isSubset,
  isWithin,
  type Lists,
  mustAllBe,
  mustBeOne,
  NO_LISTS,
  shown,
} from './comparisons.js';
import {
  amount,
  hoursSchema,
  keyName,
  kindName,
  oneOf,
  partyName,
  personName,
  purpose,
  text,
} from './fields.js';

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

interface Message {
  readonly kind: string;
  readonly facts: Facts;
  readonly grave?: readonly GraveReading[] | undefined;
}

/** The fields of a rule that change the meaning of another field. */
interface Neighbours {
  readonly name: string;
  readonly chain?: number | undefined;
  readonly names?: readonly string[] | undefined;
}

/** A request with all that the conditions of one rule judge it by. */
export interface Judged {
  readonly rule: Neighbours;
  readonly request: ReadRequest;
  readonly lists: Lists;
  /** Without a time, rules with hours refuse. */
  readonly now: Date | undefined;
  /** The amount that counts for a rule in the last 24 hours, as a decimal number. */
  readonly spent: (rule: string) => string;
}

/** A field of rules, whose value is of the type `V`. The value is `undefined` in a rule without the field. */
interface Condition<V, S extends z.ZodType = z.ZodType> {
  /** The field in a rule. Its description is that of docs/approvals.md. */
  readonly schema: S;
  /** The reasons why the request does not meet the condition. */
  refusals(wanted: V, judged: Judged): Iterable<string>;
  /** Whether the value `wide` allows all that `narrow` allows. */
  covers(wide: V, narrow: V, rules: { readonly wide: Neighbours; readonly narrow: Neighbours }): boolean;
  /** The condition in a summary. By default: the name of the field, and its value. */
  words?(wanted: NonNullable<V>): string;
  /** The value is the most that the condition allows. */
  readonly isLimit?: true;
  /** The value may name lists of this sort. */
  readonly lists?: 'texts' | 'addresses';
  /** The condition limits what a signature is good for. A kind does not, nor does a contract: it may move any amount. */
  readonly narrowsUse?: true;
}

/** A row. The types of its functions follow from its schema. */
const condition = <S extends z.ZodType>(row: Condition<z.output<S>, S>): Condition<z.output<S>, S> => row;

/** The reasons of all messages of a request. */
function* ofEach({ request }: Judged, refusals: (message: Message) => Iterable<string>): Generator<string> {
  for (const message of request.messages) yield* refusals(message);
}

const coversTexts = (wide: readonly string[] | undefined, narrow: readonly string[] | undefined): boolean =>
  isSubset(narrow, wide);

const coversAmount = (wide: string | undefined, narrow: string | undefined): boolean =>
  wide === undefined || (narrow !== undefined && unitsOf(narrow) <= unitsOf(wide));

/** Who asks, for which key, and when. */
export const REQUEST_CONDITIONS = {
  from: condition({
    schema: oneOf(partyName).optional().describe('parties that ask'),
    refusals: (wanted, { request }) => mustBeOne('party that asks', request.from, wanted),
    covers: coversTexts,
  }),
  client: condition({
    schema: oneOf(personName).optional().describe('clients of these parties; needs `from`'),
    refusals: (wanted, { request }) => mustBeOne('client', request.client, wanted),
    covers: coversTexts,
  }),
  key: condition({
    schema: oneOf(keyName).optional().describe('name or whole id of the key'),
    refusals: (wanted, { request: { key, keyName = key } }) =>
      key !== undefined && wanted?.includes(key) ? [] : mustBeOne('key', keyName, wanted),
    covers: coversTexts,
  }),
  hours: condition({
    schema: hoursSchema.optional().describe('days and times at which the rule applies'),
    *refusals(hours, { now }) {
      if (hours === undefined) return;
      if (now === undefined) yield 'the time is not known';
      else if (!isWithin(hours, now))
        yield `the rule is for ${hours.days.join(', ')}, ${hours.from} to ${hours.to} (${hours.zone})`;
    },
    covers: (wide, narrow) => wide === undefined || JSON.stringify(narrow) === JSON.stringify(wide),
    words: ({ days, from, to, zone }) => `${days.join(' ')} ${from} to ${to} (${zone})`,
  }),
};

/** The names of the facts whose values are of the type `T`. */
type FactOf<T> = { [K in keyof Facts]-?: Facts[K] extends T | undefined ? K : never }[keyof Facts];

/** A fact that is one text, which must be among those of the rule. Reasons call the fact `title`. */
const oneText = <K extends FactOf<string>>(
  fact: K,
  title: string,
  description: string,
  comparison = exactly,
) => ({
  fact,
  example: text.optional(),
  ...condition({
    schema: oneOf(text).optional().describe(description),
    refusals: (wanted, judged) =>
      ofEach(judged, ({ facts }) => mustBeOne(title, facts[fact], wanted, judged.lists, comparison)),
    covers: coversTexts,
    lists: comparison === asAddress ? 'addresses' : 'texts',
  }),
});

/** A fact that is a list of texts, which must all be among those of the rule. */
const allTexts = <K extends FactOf<readonly string[]>>(
  fact: K,
  title: string,
  description: string,
  comparison = exactly,
) => ({
  fact,
  example: oneOf(text).optional(),
  ...condition({
    schema: oneOf(text).optional().describe(description),
    refusals: (wanted, judged) =>
      ofEach(judged, ({ facts }) => mustAllBe(title, facts[fact], wanted, judged.lists, comparison)),
    covers: coversTexts,
    lists: comparison === asAddress ? 'addresses' : 'texts',
  }),
});

/** The sum of a fact over all messages; `undefined` when one message lacks the fact. */
const sumOfFact = ({ messages }: ReadRequest, fact: 'amount' | 'fee'): string | undefined =>
  messages.some(({ facts }) => facts[fact] === undefined)
    ? undefined
    : sumOf(messages.map(({ facts }) => facts[fact]!));

/** The amount of all messages that have one. */
export const amountOf = ({ messages }: ReadRequest): string =>
  sumOf(messages.map(({ facts }) => facts.amount ?? '0'));

/** A fact that is an amount, whose sum over the whole request is limited. */
const limitedSum = <K extends 'amount' | 'fee'>(fact: K, description: string) => ({
  fact,
  example: amount.optional(),
  ...condition({
    schema: amount.optional().describe(description),
    *refusals(most, { request }) {
      if (most === undefined) return;
      const sum = sumOfFact(request, fact);
      if (sum === undefined) yield `the ${fact} is not known`;
      else if (unitsOf(sum) > unitsOf(most)) yield `the ${fact} ${sum} is above ${most}`;
    },
    covers: coversAmount,
    isLimit: true,
  }),
});

const functionName = z.enum(['transfer', 'transferFrom', 'approve', 'permit']);

/**
 * Every fact needs a row of its own name, with the schema by which a test of the policy writes the fact. Only `expires` has none:
 * `days` judges it. Three conditions are about no single fact.
 */
export type ContentConditions = {
  readonly [K in Exclude<
    keyof Facts,
    'expires' | 'account' | 'value' | 'arguments' | 'codeHash' | 'domain'
  >]: Condition<unknown> & {
    readonly fact: K;
    readonly example: z.ZodType<Facts[K]>;
  };
} & Record<'kind' | 'allow' | 'perDay' | 'wildcards', Condition<unknown>>;

/** What is signed. These conditions are of use in rules for `sign` only. */
export const CONTENT_CONDITIONS = {
  kind: condition({
    schema: oneOf(kindName)
      .optional()
      .describe('[kind](content.md#kinds) of the messages; `digest` must be named'),
    refusals: (wanted, judged) =>
      ofEach(judged, ({ kind }) =>
        kind === 'digest' && wanted === undefined
          ? ['nobody can read a bare digest, and the rule does not name its kind']
          : mustBeOne('kind', kind, wanted),
      ),
    covers: (wide, narrow) => (wide === undefined ? !narrow?.includes('digest') : isSubset(narrow, wide)),
  }),
  allow: condition({
    schema: z.array(z.enum(GRAVE_READING_NAMES)).optional().describe('what may be grave about a message'),
    refusals: (allowed, judged) =>
      ofEach(judged, ({ grave = [] }) =>
        grave.filter((name) => !allowed?.includes(name)).map((name) => `the rule does not allow ${name}`),
      ),
    covers: (wide, narrow) => narrow === undefined || (wide !== undefined && isSubset(narrow, wide)),
  }),
  chain: {
    fact: 'chain',
    example: z.int().min(1).optional(),
    ...condition({
      schema: z.int().min(1).optional().describe('id of the chain; 1 is Ethereum'),
      refusals: (wanted, judged) =>
        ofEach(judged, function* ({ facts: { chain } }) {
          if (wanted === undefined || chain === wanted) return;
          yield chain === undefined ? 'the chain is not known' : `the chain is ${chain}, not ${wanted}`;
        }),
      covers: (wide, narrow) => wide === undefined || narrow === wide,
    }),
  },
  asset: {
    fact: 'asset',
    example: text.optional(),
    ...condition({
      schema: text.optional().describe('`BTC`, the coin of the chain, or the symbol of a token of this file'),
      refusals: (wanted, judged) =>
        ofEach(judged, function* ({ facts }) {
          if (wanted === undefined) return;
          yield* mustBeOne('asset', facts.asset, [wanted]);
          // The token of an Ethereum-like chain could be called BTC.
          if (judged.rule.chain === undefined && facts.chain !== undefined)
            yield `the asset is on chain ${facts.chain}, and the rule names none`;
        }),
      covers: (wide, narrow, rules) =>
        wide === undefined || (narrow === wide && rules.narrow.chain === rules.wide.chain),
    }),
  },
  function: {
    fact: 'function',
    example: functionName.optional(),
    ...condition({
      schema: oneOf(functionName).optional().describe('`transfer`, `transferFrom`, `approve` or `permit`'),
      refusals: (wanted, judged) =>
        ofEach(judged, ({ facts }) => mustBeOne('function', facts.function, wanted)),
      covers: coversTexts,
    }),
  },
  to: allTexts('to', 'recipient', 'addresses; everybody who gets something must be among them', asAddress),
  amount: limitedSum('amount', 'the most that one request may move, over all its messages'),
  perDay: condition({
    schema: amount.optional().describe('the most that this rule may move in 24 hours'),
    *refusals(most, { rule, request, spent }) {
      if (most === undefined) return;
      const sum = sumOfFact(request, 'amount');
      const total = sum && sumOf([sum, spent(rule.name)]);
      if (total === undefined) yield 'the amount is not known';
      else if (unitsOf(total) > unitsOf(most))
        yield `the amount ${sum} would make ${total} in 24 hours, above ${most}`;
    },
    // Each rule has a sum of its own.
    covers: (wide) => wide === undefined,
    isLimit: true,
  }),
  fee: limitedSum('fee', 'the most that one request may cost, in the coin of the chain'),
  contract: oneText('contract', 'contract', 'contract for which typed data is meant', asAddress),
  type: oneText('type', 'type', 'type of typed data'),
  names: {
    ...allTexts(
      'names',
      'name',
      'names in a certificate; all must be among them. `*.example.com` stands for one label',
      asName,
    ),
    narrowsUse: true,
  },
  // A certificate for `*.example.com` passes for every host there, also for the hosts of others. So a rule must ask for that.
  wildcards: condition({
    schema: z
      .boolean()
      .optional()
      .describe('whether `*.example.com` in `names` also allows a certificate for the wildcard itself'),
    refusals: (allowed, judged) =>
      ofEach(judged, function* ({ facts }) {
        if (allowed || judged.rule.names === undefined) return;
        const wildcard = facts.names?.find((name) => name.startsWith('*.'));
        if (wildcard !== undefined)
          yield `the name ${shown(wildcard)} is a wildcard, and the rule allows none`;
      }),
    covers: (wide, narrow, rules) => rules.wide.names === undefined || wide === true || !narrow,
    words: () => 'also for wildcards',
  }),
  purposes: {
    fact: 'purposes',
    example: oneOf(purpose).optional(),
    ...condition({
      schema: oneOf(purpose)
        .optional()
        .describe(
          '[purposes](#certificates) of a certificate that is no CA; all must be among them. By default `serverAuth` and `clientAuth`',
        ),
      // A CA is exempt: it can issue certificates for every purpose.
      refusals: (wanted, judged) =>
        ofEach(judged, ({ facts: { purposes, ca } }) =>
          ca || (wanted === undefined && !purposes?.length)
            ? []
            : mustAllBe('purpose', purposes, wanted ?? TLS_PURPOSES, NO_LISTS, asPurpose),
        ),
      // A rule without purposes allows those of TLS, and messages that are no certificates.
      covers: (wide, narrow) =>
        wide === undefined ? isSubset(narrow ?? [], TLS_PURPOSES) : isSubset(narrow, wide),
    }),
  },
  ca: {
    fact: 'ca',
    example: z.boolean().optional(),
    ...condition({
      schema: z.boolean().default(false).describe('whether certificates may make their holder a CA'),
      refusals: (allowed, judged) =>
        ofEach(judged, ({ facts }) =>
          facts.ca && !allowed ? ['the certificate makes its holder a CA'] : [],
        ),
      covers: (wide, narrow) => wide || !narrow,
      words: () => 'also for a CA',
    }),
  },
  days: {
    fact: 'days',
    example: z.int().min(0).optional(),
    ...condition({
      schema: z
        .int()
        .min(0)
        .optional()
        .describe('for how many days a certificate or token may be valid, and in how many days it must end'),
      refusals: (most, judged) =>
        ofEach(judged, function* ({ facts }) {
          if (most === undefined) return;
          const days = daysOf(facts, judged.now);
          if (days === undefined) yield 'the lifetime is not known';
          else if (days > most)
            yield `the certificate or token is valid for ${days} days${days === (facts.days ?? days) ? '' : ' from now'}, and ${most} are allowed`;
        }),
      covers: (wide, narrow) => wide === undefined || (narrow !== undefined && narrow <= wide),
      isLimit: true,
      narrowsUse: true,
    }),
  },
  user: { ...oneText('user', 'user', 'user of an SSH login'), narrowsUse: true },
  host: {
    ...oneText('host', 'server', 'server of an SSH login: its name or fingerprint'),
    narrowsUse: true,
  },
  namespace: {
    ...oneText('namespace', 'namespace', 'namespace of an SSH signature, such as `git`'),
    narrowsUse: true,
  },
  issuer: { ...oneText('issuer', 'issuer', '`iss` of a token'), narrowsUse: true },
  subject: { ...oneText('subject', 'subject', '`sub` of a token'), narrowsUse: true },
  audience: {
    ...allTexts('audience', 'audience', '`aud` of a token; all must be among them'),
    narrowsUse: true,
  },
} satisfies ContentConditions;

type Table = Readonly<Record<string, Condition<unknown>>>;
type Content = typeof CONTENT_CONDITIONS;
export type ConditionName = keyof typeof REQUEST_CONDITIONS | keyof Content;

/** The rows of a table, each with the name of its field. */
const rowsOf = (table: Table): readonly (Condition<unknown> & { readonly field: ConditionName })[] =>
  Object.entries(table).map(([field, row]) => ({ ...row, field: field as ConditionName }));

/** The conditions of a table as fields of the schema of rules. */
export const ruleShapeOf = <T extends Table>(table: T) =>
  Object.fromEntries(rowsOf(table).map(({ field, schema }) => [field, schema])) as {
    [K in keyof T]: T[K]['schema'];
  };

/** The facts as fields of the request of a test. */
export const EXAMPLE_FACTS = Object.fromEntries(
  Object.values(CONTENT_CONDITIONS).flatMap((row) => ('fact' in row ? [[row.fact, row.example]] : [])),
) as { [K in keyof Content & keyof Facts]: Content[K]['example'] };

export const REQUEST_ROWS = rowsOf(REQUEST_CONDITIONS);
export const CONTENT_ROWS = rowsOf(CONTENT_CONDITIONS);
