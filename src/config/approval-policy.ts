/**
 * `approvals.json`, the approval policy: which people must approve what. It is the same file at every daemon. Its rules
 * are permissions: each suffices alone, their order means nothing, and what no rule allows is refused. docs/approvals.md
 * describes the file; daemon/approvals/rules.ts judges requests by it.
 */
import { z } from 'zod';
import { DIGITS } from '../content/amount.js';
import { isKindName } from '../content/content.js';
import { readObject } from '../content/json.js';
import type { Token } from '../content/kind.js';
import { isPurpose, PURPOSE_NAMES } from '../content/purposes.js';
import { toHex } from '../core/bytes.js';
import { MpcError, type PartyName } from '../core/errors.js';
import { hash } from '../core/transcript.js';
import { printable } from '../core/untrusted.js';
import { isPartyName } from '../crypto/access/policy.js';
import { isKeyName } from '../storage/keystore/terms.js';
import { checksumFaults, faultsOf } from './approval-checks.js';
import { type FileWords, faultyFile, parseFields, parseJson, rule, within } from './json-file.js';
import { tokenList, tokenSchema } from './token-list.js';

export const APPROVALS_FILE = 'approvals.json';
export const MAX_POLICY_BYTES = 128 * 1024;
/** Also most tests. Each is judged by all rules, when a peer proposes the file. */
const MAX_RULES = 100;

/** What rules can allow: the operations on keys, and changes of this file. */
export const OPERATIONS = [
  'sign',
  'keygen',
  'import',
  'refresh',
  'reshare',
  'terms',
  'delete',
  'approvals',
] as const;

// The schema. Its descriptions are those of docs/approvals.md.

/** A text that `isFit`. */
const textField = (isFit: (text: string) => boolean, error: string, hint: string) =>
  z.string().refine(isFit, rule(error, hint));

export const personName = textField(
  (text) => /^[a-z][a-z0-9-]{0,39}$/.test(text),
  'is not a name',
  'use up to 40 lower-case letters, digits and hyphens, a letter first',
);
const title = textField(
  (text) => /^[!-~]([ -~]{0,78}[!-~])?$/.test(text),
  'is not a title',
  'use up to 80 characters, without spaces around them',
);
const partyName = textField(isPartyName, 'is not the name of a party', 'take one of cluster.json');
const kindName = textField(isKindName, 'is not a kind of content', 'take one of docs/content.md');
const keyName = textField(
  (text) => isKeyName(text) || /^[0-9a-f]{32}$/.test(text),
  'is neither the name nor the whole id of a key',
  'take one of `ecdsa-mpc keys`',
);
const purpose = textField(
  isPurpose,
  'is not a purpose of certificates',
  `use ${PURPOSE_NAMES.join(', ')}, or an object identifier`,
);
const hexHash = textField(
  (text) => /^[0-9a-f]{64}$/.test(text),
  'is not the hash of a file',
  'write the 64 hex digits that `ecdsa-mpc approvals show` prints',
);
const base64url = textField(
  (text) => text !== '' && Buffer.from(text, 'base64url').toString('base64url') === text,
  'is not base64url',
  'copy it as the console shows it',
);
const time = textField(
  (text) => /^([01]\d|2[0-3]):[0-5]\d$|^24:00$/.test(text),
  'is not a time of the day',
  'write for example "08:00"',
);
const amount = textField(
  (text) => /^(0|[1-9]\d*)(\.\d+)?$/.test(text) && text.split('.').every(({ length }) => length <= DIGITS),
  'is not an amount',
  'write a decimal number in quotes, such as "250000" or "0.05"',
);
const count = (least: number) =>
  z
    .number()
    .refine(
      (value) => Number.isInteger(value) && value >= least && value <= 100,
      rule('is not possible', `use a whole number from ${least} to 100`),
    );
const text = z.string().min(1).max(1000);

/** One text, or a list of which one must fit. */
const oneOf = <T extends z.ZodType<string>>(item: T) =>
  z.preprocess((value) => (typeof value === 'string' ? [value] : value), z.array(item).min(1).max(1000));

export const passkeySchema = z.strictObject({
  id: base64url.describe('id of the credential, base64url'),
  algorithm: z.literal([-7, -257, -8]).describe('-7 (ECDSA on P-256), -257 (RSA) or -8 (Ed25519)'),
  key: base64url.describe('public key: SubjectPublicKeyInfo, DER in base64url'),
});

export const personSchema = z.strictObject({
  passkeys: z.array(passkeySchema).min(1).max(10).describe('as the console shows them after an enrolment'),
  asks: oneOf(partyName)
    .default([])
    .describe('parties whose command line the person works: his approval does not count for their requests'),
});

const hoursSchema = z.strictObject({
  days: z
    .array(z.enum(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun']))
    .min(1)
    .default(['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'])
    .describe('days of the week'),
  from: time.describe('first minute'),
  to: time.describe('the minute after the last; up to `24:00`'),
  zone: textField(isZone, 'is not a time zone', 'write for example "Europe/Zurich" or "UTC"').describe(
    'time zone, such as `Europe/Zurich`',
  ),
});

function isZone(zone: string): boolean {
  try {
    return Boolean(new Intl.DateTimeFormat('en', { timeZone: zone }));
  } catch {
    return false;
  }
}

/** Conditions on what is signed. They are of use in rules for `sign` only. */
const contentShape = {
  kind: oneOf(kindName)
    .optional()
    .describe('[kind](content.md#kinds) of the messages; `digest` must be named'),
  chain: z.int().min(1).optional().describe('id of the chain; 1 is Ethereum'),
  asset: text.optional().describe('`BTC`, the coin of the chain, or the symbol of a token of this file'),
  function: oneOf(z.enum(['transfer', 'transferFrom', 'approve', 'permit']))
    .optional()
    .describe('`transfer`, `transferFrom`, `approve` or `permit`'),
  to: oneOf(text).optional().describe('addresses; everybody who gets something must be among them'),
  amount: amount.optional().describe('the most that one request may move, over all its messages'),
  perDay: amount.optional().describe('the most that this rule may move in 24 hours'),
  fee: amount.optional().describe('the most that one request may cost, in the coin of the chain'),
  contract: oneOf(text).optional().describe('contract for which typed data is meant'),
  type: oneOf(text).optional().describe('type of typed data'),
  names: oneOf(text)
    .optional()
    .describe('names in a certificate; all must be among them. `*.example.com` stands for one label'),
  wildcards: z
    .boolean()
    .optional()
    .describe('whether `*.example.com` in `names` also allows a certificate for the wildcard itself'),
  purposes: oneOf(purpose)
    .optional()
    .describe(
      '[purposes](#certificates) of a certificate that is no CA; all must be among them. By default `serverAuth` and `clientAuth`',
    ),
  ca: z.boolean().default(false).describe('whether certificates may make their holder a CA'),
  days: z
    .int()
    .min(0)
    .optional()
    .describe('for how many days a certificate or token may be valid, and in how many days it must end'),
  user: oneOf(text).optional().describe('of an SSH login'),
  host: oneOf(text).optional().describe('of an SSH login: name or fingerprint of the server'),
  namespace: oneOf(text).optional().describe('of an SSH signature, such as `git`'),
  issuer: oneOf(text).optional().describe('`iss` of a token'),
  subject: oneOf(text).optional().describe('`sub` of a token'),
  audience: oneOf(text).optional().describe('`aud` of a token; all must be among them'),
};

export const ruleSchema = z.strictObject({
  name: title.describe('title, which people and logs read'),
  operation: z.enum(OPERATIONS).describe(`${OPERATIONS.map((name) => `\`${name}\``).join(', ')}`),
  from: oneOf(partyName).optional().describe('parties that ask'),
  client: oneOf(personName).optional().describe('clients of these parties; needs `from`'),
  key: oneOf(keyName).optional().describe('name or whole id of the key'),
  ...contentShape,
  hours: hoursSchema.optional().describe('when it can be signed'),
  approvals: count(0).describe('how many different people must approve; 0: nobody'),
  of: oneOf(text).optional().describe('who can approve: people and `@groups`; by default everybody'),
  consoles: count(1)
    .optional()
    .describe(
      'at the consoles of how many different parties, each by another person as far as there are enough; by default 2, ' +
        'or 1 where one person suffices',
    ),
});

/** The request of a test has at most one message, whose facts stand beside what every request has. */
export const testRequestSchema = z.strictObject({
  operation: z.enum(OPERATIONS),
  from: partyName,
  client: personName.optional(),
  key: keyName.optional(),
  /** What the request wants to call the key. */
  name: textField(
    isKeyName,
    'is not a name for a key',
    'use lower-case letters, digits and hyphens',
  ).optional(),
  kind: kindName.optional(),
  chain: z.int().min(1).optional(),
  asset: text.optional(),
  function: z.enum(['transfer', 'transferFrom', 'approve', 'permit']).optional(),
  to: oneOf(text).optional(),
  amount: amount.optional(),
  fee: amount.optional(),
  contract: text.optional(),
  type: text.optional(),
  names: oneOf(text).optional(),
  purposes: oneOf(purpose).optional(),
  ca: z.boolean().optional(),
  days: z.int().min(0).optional(),
  user: text.optional(),
  host: text.optional(),
  namespace: text.optional(),
  issuer: text.optional(),
  subject: text.optional(),
  audience: oneOf(text).optional(),
});

export const testSchema = z.strictObject({
  name: title.describe('title, for errors'),
  request: testRequestSchema.describe(
    '`operation`, `from`, and what else is known of the request, named as in rules',
  ),
  approvals: z
    .record(personName, oneOf(partyName))
    .default({})
    .describe('who has approved, and at whose console: `{"ann": "alice"}`'),
  at: z.iso
    .datetime({ offset: true })
    .optional()
    .describe('when, such as `2026-03-02T09:30:00+01:00`; rules with `hours` need it'),
  spent: amount.default('0').describe('what was signed in the 24 hours before, for rules with `perDay`'),
  expect: z
    .enum(['approved', 'waiting', 'rejected'])
    .describe('`approved`, `waiting` (for more approvals) or `rejected`'),
});

export const approvalPolicySchema = z.strictObject({
  version: z
    .int()
    .refine(
      (version) => version === 1,
      rule('is not a version that this program reads', 'use 1, or update ecdsa-mpc'),
    )
    .describe('1'),
  previous: hexHash.nullable().describe('hash of the file that this one replaces; `null` in the first'),
  rpId: text.describe(
    'domain of all consoles, to which passkeys are bound, or `localhost`. Another one voids all passkeys',
  ),
  consoles: z.record(partyName, text).describe('address of each party’s console, as browsers show it'),
  people: z.record(personName, personSchema).describe('who can approve, by name'),
  groups: z
    .record(personName, z.array(personName).max(1000))
    .default({})
    .describe('people by the name of their group, which rules call `@name`'),
  lists: z
    .record(personName, z.array(text).max(5000))
    .default({})
    .describe('addresses or other texts by the name of their list, which rules call `@name`'),
  tokens: tokenList
    .default([])
    .describe('ERC-20 tokens that can be read; those of cluster.json do not count'),
  rules: z.array(ruleSchema).max(MAX_RULES).describe('permissions'),
  tests: z
    .array(testSchema)
    .max(MAX_RULES)
    .default([])
    .describe('examples that the rules must decide as said'),
});

export type Passkey = Readonly<z.output<typeof passkeySchema>>;
export type Person = Readonly<z.output<typeof personSchema>>;
/** A permission. Each condition that is there must hold for every message of a request. */
export type Rule = Readonly<z.output<typeof ruleSchema>>;
/** An example of a request, with the decision that the rules must come to. */
export type PolicyTest = Readonly<z.output<typeof testSchema>>;

/** A read and checked file. */
export interface ApprovalPolicy {
  /** The file, byte for byte: ASCII. */
  readonly text: string;
  /** H("approval policy"; text), 64 hex digits. */
  readonly hash: string;
  /** The hash of the file that this one replaces. */
  readonly previous: string | null;
  readonly rpId: string;
  /** The origin of each console by its party. */
  readonly consoles: ReadonlyMap<PartyName, string>;
  readonly people: ReadonlyMap<string, Person>;
  readonly groups: ReadonlyMap<string, readonly string[]>;
  readonly lists: ReadonlyMap<string, readonly string[]>;
  readonly tokens: readonly Token[];
  readonly rules: readonly Rule[];
  readonly tests: readonly PolicyTest[];
}

const words: FileWords = {
  fieldsAt: ([field, , part, passkey]) => {
    if (field === undefined) return Object.keys(approvalPolicySchema.shape);
    if (field === 'people') return Object.keys((passkey === undefined ? personSchema : passkeySchema).shape);
    if (field === 'tokens') return Object.keys(tokenSchema.shape);
    if (field === 'tests') return Object.keys((part === undefined ? testSchema : testRequestSchema).shape);
    return Object.keys((part === undefined ? ruleSchema : hoursSchema).shape);
  },
  size: (field, issue) =>
    issue.code === 'too_small'
      ? { what: `${field} is empty`, hint: 'name something, or remove the field if it can be left out' }
      : { what: `${field} is too long`, hint: `use at most ${issue.maximum}` },
  documentation: 'docs/approvals.md',
};

/**
 * The approval policy that `content` is. Errors call the file `shown`. Throws `CONFIG`, one line that names the field and
 * the fix. Does not run the tests of the file: see `readApprovalPolicy` in daemon/approvals/rules.ts.
 */
export function parseApprovalPolicy(content: string, shown: string): ApprovalPolicy {
  const policy = parseAcceptedPolicy(content, shown);
  for (const fault of checksumFaults(policy)) throw faultyFile(shown, fault);
  return policy;
}

/**
 * The same for a file that is or was in force. An earlier version may have accepted it, so its addresses may have wrong
 * checksums.
 */
export function parseAcceptedPolicy(content: string, shown: string): ApprovalPolicy {
  const file = parseFields(approvalPolicySchema, readJson(content, shown), shown, words);
  const policy = {
    text: content,
    hash: toHex(hash('approval policy', [content])),
    previous: file.previous,
    rpId: file.rpId,
    consoles: new Map(Object.entries(file.consoles)),
    people: new Map(Object.entries(file.people)),
    groups: new Map(Object.entries(file.groups)),
    lists: new Map(Object.entries(file.lists)),
    tokens: file.tokens,
    rules: file.rules,
    tests: file.tests,
  };
  for (const fault of faultsOf(policy)) throw faultyFile(shown, fault);
  return policy;
}

/** JSON that has one meaning only, in ASCII, so that nothing in it looks like something else. */
function readJson(content: string, shown: string): unknown {
  const refuse = (what: string, hint: string) => faultyFile(shown, { what, hint });
  if (content.length > MAX_POLICY_BYTES)
    throw refuse(`it is longer than ${MAX_POLICY_BYTES} bytes`, 'shorten its lists');
  const { 0: strange, index } = /[^\t\n -~]/u.exec(content) ?? { index: 0 };
  if (strange !== undefined)
    throw refuse(
      `line ${content.slice(0, index).split('\n').length} has the character ${printable(strange)}`,
      'use ASCII, with line ends of Unix; in JSON other characters can be written as \\u and four hex digits',
    );
  const json = parseJson(content, shown);
  try {
    readObject(content, 'it');
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw within(shown, error);
  }
  return json;
}
