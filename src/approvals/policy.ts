/**
 * `approvals.json`, the approval policy: which people must approve what. It is the same file at every daemon. Its rules
 * are permissions: each suffices alone, their order means nothing, and what no rule allows is refused. docs/approvals/approvers.md
 * describes the file; rules.ts judges requests by it.
 */
import { z } from 'zod';
import { catalogShape } from '../config/catalog.js';
import { rule } from '../config/json-file.js';
import { RULE_OPERATIONS } from '../config/operations.js';
import type { Catalog } from '../content/catalog.js';
import type { PartyName } from '../core/errors.js';
import { isKeyName } from '../storage/keystore/terms.js';
import { graveList } from './call-conditions.js';
import {
  CONTENT_CONDITIONS,
  type ConditionName,
  EXAMPLE_FACTS,
  REQUEST_CONDITIONS,
  ruleShapeOf,
} from './conditions.js';
import {
  amount,
  base64url,
  count,
  hexHash,
  keyName,
  kindName,
  oneOf,
  partyName,
  personName,
  text,
  textField,
  title,
} from './fields.js';
import { listItem } from './lists.js';
import { pathPattern } from './paths.js';

export const APPROVALS_FILE = 'approvals.json';
export const MAX_POLICY_BYTES = 128 * 1024;
/** Also most tests. Each is judged by all rules, when a peer proposes the file. */
export const MAX_RULES = 100;

// The schema. Its descriptions are those of docs/approvals/approvers.md and docs/approvals/rules.md.

export const passkeySchema = z.strictObject({
  id: base64url.describe('id of the credential, base64url'),
  algorithm: z.literal([-7, -257, -8]).describe('-7 (ECDSA on P-256), -257 (RSA) or -8 (Ed25519)'),
  key: base64url.describe('public key: SubjectPublicKeyInfo, DER in base64url'),
});

export const personSchema = z.strictObject({
  passkeys: z
    .array(passkeySchema)
    .min(1)
    .max(10)
    .describe('passkeys of the person, as the console shows them after an enrolment'),
  asks: oneOf(partyName)
    .default([])
    .describe('parties that this person operates; the person cannot approve their requests'),
});

const { hours, ...askerShape } = ruleShapeOf(REQUEST_CONDITIONS);

/** The fields of a rule that are no conditions. A new condition needs a row in conditions.ts, or nothing would judge it. */
type OtherField = 'name' | 'operation' | 'approvals' | 'of' | 'consoles';

export const ruleSchema = z.strictObject({
  name: title.describe('title, which people and logs read'),
  operation: z.enum(RULE_OPERATIONS).describe(`${RULE_OPERATIONS.map((name) => `\`${name}\``).join(', ')}`),
  ...askerShape,
  ...ruleShapeOf(CONTENT_CONDITIONS),
  hours,
  approvals: count(0).describe('how many different people must approve; 0: nobody'),
  of: oneOf(text).optional().describe('who can approve: people and `@groups`; by default everybody'),
  consoles: count(1)
    .optional()
    .describe(
      'at the consoles of how many different parties, each by another person as far as there are enough; by default 2, ' +
        'or 1 where one person suffices',
    ),
} satisfies Record<ConditionName | OtherField, z.ZodType>);

/** The request of a test has at most one message, whose facts stand beside what every request has. */
export const testRequestSchema = z.strictObject({
  operation: z.enum(RULE_OPERATIONS),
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
  /** Of all keys that sign or get change. */
  path: oneOf(
    pathPattern.refine((path) => !path.includes('*'), rule('is a pattern', 'write one path, such as "7/0"')),
  ).optional(),
  grave: graveList.optional(),
  /** The address of the key. */
  signer: text.optional(),
  ...EXAMPLE_FACTS,
});

export const testSchema = z.strictObject({
  name: title.describe('title, for errors'),
  request: testRequestSchema.describe(
    '`operation`, `from`, and what else is known of the request, named as in rules; also `grave`, and the key’s address as `signer`',
  ),
  approvals: z
    .record(personName, oneOf(partyName))
    .default({})
    .describe('who has approved, and at whose console: `{"ann": "alice"}`'),
  at: z.iso
    .datetime({ offset: true })
    .optional()
    .describe('time of the request, such as `2026-03-02T09:30:00+01:00`; rules with `hours` need it'),
  spent: amount.default('0').describe('what was signed in the 24 hours before, for rules with `perDay`'),
  feesSpent: amount.default('0').describe('what that has cost, for rules with `feesPerDay`'),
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
    .record(personName, z.array(listItem).max(5000))
    .default({})
    .describe(
      'addresses or other texts by the name of their list, which rules call `@name`. An address can have a name for ' +
        'approvers: `{"address": "0x…", "name": "Acme Ltd"}`',
    ),
  ...catalogShape('; those of cluster.json do not count'),
  rules: z.array(ruleSchema).max(MAX_RULES).describe('permissions'),
  tests: z
    .array(testSchema)
    .max(MAX_RULES)
    .default([])
    .describe('example requests, each with the decision that the rules must reach'),
});

export type Passkey = Readonly<z.output<typeof passkeySchema>>;
export type Person = Readonly<z.output<typeof personSchema>>;
/** A permission. Each condition that is there must hold for every message of a request. */
export type Rule = Readonly<z.output<typeof ruleSchema>>;
/** An example of a request, with the decision that the rules must come to. */
export type PolicyTest = Readonly<z.output<typeof testSchema>>;

/** A read and checked file. */
export interface ApprovalPolicy extends Catalog {
  /** The file, byte for byte. */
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
  /** What approvers read beside each address of the lists, by `plainAddress`. */
  readonly names: ReadonlyMap<string, string>;
  /** The recipients that rules name by their address. */
  readonly payees: ReadonlySet<string>;
  readonly rules: readonly Rule[];
  readonly tests: readonly PolicyTest[];
}
