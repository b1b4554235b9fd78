/**
 * The schema and types of `approvals.json`, the approval policy, which says who must approve what. Every
 * daemon has the same file. Its rules are permissions: a request needs only one rule that allows it, and
 * anything that no rule allows is denied. Its budgets restrict what the rules allow. The order of the rules
 * does not matter. docs/reference/rules.md describes the file.
 *
 * This folder parses, checks, edits and evaluates the approval policy.
 */
import { z } from 'zod';
import { parsePeriod } from '../core/duration.js';
import type { PartyName } from '../core/errors.js';
import { rule } from '../core/json-file.js';
import { catalogShape } from './catalog/catalog.js';
import { chainId } from './catalog/token-list.js';
import type { Catalog } from './content/catalog.js';
import type { Listing } from './content/message-type.js';
import {
  amount,
  approverName,
  base64url,
  count,
  hexHash,
  keyName,
  kindName,
  oneOf,
  partyName,
  text,
  textField,
  title,
} from './fields.js';
import { isKeyName } from './key-attributes.js';
import { listItem } from './lists.js';
import { RULE_OPERATIONS } from './operations.js';
import { riskFlagList } from './rules/call-conditions.js';
import type { NamedLists } from './rules/comparisons.js';
import {
  CONTENT_CONDITIONS,
  type ConditionName,
  EXAMPLE_FACTS,
  REQUEST_CONDITIONS,
  ruleShapeOf,
} from './rules/conditions.js';
import { pathPattern } from './rules/paths.js';

export const APPROVALS_FILE = 'approvals.json';
/** The maximum number of entries in one list, and in all lists of a large policy together. */
export const MAX_LIST_ENTRIES = 10_000;
/**
 * The maximum number of rules, of budgets, and of tests (sample requests) in a policy. Each test is evaluated
 * against all rules. Without a limit, a peer could overload this party by proposing a huge policy.
 */
export const MAX_RULES = 100;
/** The maximum number of entries in a rule's `including`. */
const MAX_INCLUDED = 10;
const MAX_BUDGET_ASSETS = 50;

// The schemas. Their descriptions appear in docs/reference/rules.md.

export const passkeySchema = z.strictObject({
  id: base64url.describe('credential id, base64url'),
  algorithm: z.literal([-7, -257, -8]).describe('-7 (ECDSA on P-256), -257 (RSA) or -8 (Ed25519)'),
  key: base64url.describe('public key: SubjectPublicKeyInfo, DER in base64url'),
});

export const approverSchema = z.strictObject({
  passkeys: z
    .array(passkeySchema)
    .min(1)
    .max(10)
    .describe("the approver's passkeys, as the console shows them after enrolment"),
  asks: oneOf(partyName)
    .default([])
    .describe('parties that this approver operates; the approver cannot approve their requests'),
});

export const viewerSchema = z.strictObject({
  role: z.enum(['viewer', 'clerk']).describe('`viewer` reads and exports; `clerk` can also send payments'),
  passkeys: approverSchema.shape.passkeys.describe('their passkeys, written like those of an approver'),
});

const { hours, ...requesterShape } = ruleShapeOf(REQUEST_CONDITIONS);

/**
 * The fields of a rule that are not conditions. Do not add a new condition here: it needs a row in
 * conditions.ts, or it would never be evaluated.
 */
type NonConditionField =
  'name' | 'totals' | 'operation' | 'approvals' | 'of' | 'including' | 'excludeSender' | 'consoles';

const totals = title
  .optional()
  .describe('name under which the totals are kept. Give the old name here to keep them through a renaming');

export const ruleSchema = z.strictObject({
  name: title.describe('rule name, shown to approvers and in logs'),
  operation: z.enum(RULE_OPERATIONS).describe(`${RULE_OPERATIONS.map((name) => `\`${name}\``).join(', ')}`),
  ...requesterShape,
  ...ruleShapeOf(CONTENT_CONDITIONS),
  hours,
  totals,
  approvals: count(0).describe('number of different approvers required; 0 approves automatically'),
  of: oneOf(text).optional().describe('approvers and `@groups` who can approve. Default: all approvers'),
  including: oneOf(text, MAX_INCLUDED)
    .optional()
    .describe(
      'approvers and `@groups` who [must be among the approvals](#required-approvers): a different approver for each entry',
    ),
  excludeSender: z
    .boolean()
    .optional()
    .describe("`true`: the approval of [a payment's sender](#senders) does not count"),
  consoles: count(1)
    .optional()
    .describe(
      "number of different parties' consoles that the approvals must come from. Each console needs a different " +
        'approver, up to the number in `approvals`. Default: 2, or 1 if one approval is enough',
    ),
} satisfies Record<ConditionName | NonConditionField, z.ZodType>);

export const budgetAssetSchema = z.strictObject({
  chain: chainId.optional().describe('chain id, or `"solana"`. Bitcoin has none'),
  asset: text.describe(
    "`BTC`, `tBTC`, the chain's native coin, or the symbol of a token listed in this file",
  ),
});

export const budgetSchema = z.strictObject({
  name: title.describe('budget name, shown to approvers and in denials'),
  assets: z
    .array(budgetAssetSchema)
    .min(1)
    .max(MAX_BUDGET_ASSETS)
    .describe('assets that count, added at face value'),
  to: oneOf(text).optional().describe('only amounts for these payees, addresses or `@lists` count'),
  key: oneOf(keyName).optional().describe('only amounts that these keys sign count'),
  perDay: amount.optional().describe('maximum amount in any 24 hours'),
  perMonth: amount.optional().describe('maximum amount in each calendar month'),
  monthZone: CONTENT_CONDITIONS.monthZone.schema,
  totals,
});

/**
 * The sample request of a test. It has at most one message. The decoded fields of that message, such as
 * `amount`, are written directly in this object, next to `operation` and `from`.
 */
export const testRequestSchema = z.strictObject({
  operation: z.enum(RULE_OPERATIONS),
  from: partyName,
  client: approverName.optional(),
  /** The approvers or clerks who have sent the payment. */
  sender: oneOf(approverName).optional(),
  key: keyName.optional(),
  /** The new name that the request gives the key. */
  name: textField(
    isKeyName,
    'is not a name for a key',
    'use lower-case letters, digits and hyphens',
  ).optional(),
  kind: kindName.optional(),
  /**
   * The derivation paths of all keys that sign. For a Bitcoin transaction, also the paths of its change
   * addresses.
   */
  path: oneOf(
    pathPattern.refine((path) => !path.includes('*'), rule('is a pattern', 'write one path, such as "7/0"')),
  ).optional(),
  grave: riskFlagList.optional(),
  /** The address of the key. */
  signer: text.optional(),
  /** How many minutes after the time of the test (`at`) the message expires. */
  minutes: z.int().min(0).nullish(),
  ...EXAMPLE_FACTS,
});

export const testSchema = z.strictObject({
  name: title.describe('test name, shown in errors'),
  request: testRequestSchema.describe(
    'the sample request: `operation`, `from` and other fields named as in rules, plus `sender` (who sent the payment), `grave` (risk flags) and `signer` (the key’s address)',
  ),
  approvals: z
    .record(approverName, oneOf(partyName))
    .default({})
    .describe('approvals so far, as approver and console: `{"ann": "alice"}`'),
  at: z.iso
    .datetime({ offset: true })
    .optional()
    .describe(
      'time of the request, such as `2026-03-02T09:30:00+01:00`; required for rules with `hours`, and for payees with `notBefore`',
    ),
  spent: amount
    .default('0')
    .describe('amount signed in the previous 24 hours, for `perDay` of rules and budgets'),
  spentInMonth: amount
    .optional()
    .describe('amount signed in the calendar month, for `perMonth`. Default: `spent`'),
  feesSpent: amount.default('0').describe('fees of the previous 24 hours, for rules with `feesPerDay`'),
  expect: z
    .enum(['approved', 'waiting', 'rejected'])
    .describe('`approved`, `waiting` (for more approvals) or `rejected`'),
});

export const approvalPolicySchema = z.strictObject({
  version: z
    .int()
    .refine((version) => version === 1, rule('is not a supported version', 'use 1, or update ecdsa-mpc'))
    .describe('1'),
  previous: hexHash
    .nullable()
    .describe('hash of the policy that this one replaces; `null` in the first policy'),
  rpId: text.describe(
    'domain shared by all consoles, or `localhost`. Passkeys are bound to it, so changing it invalidates all of them',
  ),
  consoles: z.record(partyName, text).describe('public URL of each party’s console'),
  next: z
    .strictObject({
      rpId: text.describe('the new domain of the passkeys'),
      consoles: z.record(partyName, text).describe('the new origin of each console'),
    })
    .optional()
    .describe(
      '`rpId` and `consoles` to which the consoles are moving. Approvers can enrol there, but not approve',
    ),
  people: z.record(approverName, approverSchema).describe('approvers, by name'),
  viewers: z
    .record(approverName, viewerSchema)
    .default({})
    .describe('[viewers and clerks](#viewers-and-clerks), by name. They count in no rule'),
  groups: z
    .record(approverName, z.array(approverName).max(1000))
    .default({})
    .describe('named groups of approvers; rules refer to a group as `@name`'),
  lists: z
    .record(approverName, z.array(listItem).max(MAX_LIST_ENTRIES))
    .default({})
    .describe(
      'named allowlists of addresses or other values; rules refer to a list as `@name`. An address can have a ' +
        'label for approvers, and a [hold](rules.md#hold-a-new-payee): `{"address": "0x…", "name": "Acme Ltd", "notBefore": "2026-03-02T09:30:00Z"}`. ' +
        'After a change of address, `first` has the payee’s first one',
    ),
  holdNewPayees: textField(
    (period) => parsePeriod(period) !== undefined,
    'is not a duration',
    'write for example "24h" or "3d"',
  )
    .optional()
    .describe('least hold that commands and forms give a new address, such as `24h`'),
  ...catalogShape('; those of cluster.json do not count'),
  rules: z.array(ruleSchema).max(MAX_RULES).describe('permissions'),
  budgets: z
    .array(budgetSchema)
    .max(MAX_RULES)
    .default([])
    .describe('ceilings for what all rules together allow'),
  tests: z
    .array(testSchema)
    .max(MAX_RULES)
    .default([])
    .describe('sample requests, each with its expected decision'),
});

export type Passkey = Readonly<z.output<typeof passkeySchema>>;
export type Approver = Readonly<z.output<typeof approverSchema>>;
export type Viewer = Readonly<z.output<typeof viewerSchema>>;
/**
 * A rule, which grants a permission. Each condition of the rule must hold for every message of a request.
 * Exception: if a message contains several contract calls, a different rule may allow each of them (see
 * call-assignment.ts).
 */
export type Rule = Readonly<z.output<typeof ruleSchema>>;
/** A ceiling for the amounts that all rules together allow. See budgets.ts. */
export type Budget = Readonly<z.output<typeof budgetSchema>>;
/** A sample request, with the decision that the rules are expected to reach. */
export type PolicyTest = Readonly<z.output<typeof testSchema>>;

export type PasskeySite = Pick<ApprovalPolicy, 'rpId' | 'consoles'>;

/** A parsed and validated approval policy. */
export interface ApprovalPolicy extends Catalog {
  /** The file, byte for byte. */
  readonly text: string;
  /** The hash of `text`, with the domain tag `approval policy`, as 64 hex digits. */
  readonly hash: string;
  /**
   * The hash of the policy without `lists`, `budgets`, `viewers`, `tests` and `previous`, as 64 hex digits.
   * Approvals of a payment request sign it, so that they outlast a change such as a new payee.
   */
  readonly paymentHash: string;
  /** The hash of the policy that this policy replaces. */
  readonly previous: string | null;
  readonly rpId: string;
  /** The origin of each party's console. */
  readonly consoles: ReadonlyMap<PartyName, string>;
  /** The domain and addresses to which the consoles are moving. See move.ts. */
  readonly next?: PasskeySite | undefined;
  readonly people: ReadonlyMap<string, Approver>;
  /** The viewers and clerks. See users.ts. */
  readonly viewers: ReadonlyMap<string, Viewer>;
  readonly groups: ReadonlyMap<string, readonly string[]>;
  readonly lists: NamedLists;
  /** The field `holdNewPayees`. No rule reads it: it decides the `notBefore` that edits write. */
  readonly holdNewPayeesMillis?: number | undefined;
  /** Has each address in `lists`, normalised by `normalizedAddress`. */
  readonly names: ReadonlyMap<string, Listing>;
  /** The recipient addresses that are written directly in rules, and not in `lists`. */
  readonly payees: ReadonlySet<string>;
  readonly rules: readonly Rule[];
  readonly budgets: readonly Budget[];
  readonly tests: readonly PolicyTest[];
}
