/**
 * Parses the text of an approval policy. It applies the schema first, and then the checks that a schema
 * cannot express.
 */

import { toHex } from '../core/bytes.js';
import { encode, type PlainData } from '../core/codec.js';
import { parsePeriod } from '../core/duration.js';
import { MpcError } from '../core/errors.js';
import {
  type FileErrorTexts,
  invalidFileError,
  parseFields,
  parseJson,
  withFileName,
} from '../core/json-file.js';
import { hash } from '../core/transcript.js';
import { printable } from '../core/untrusted.js';
import { withoutNames } from './authoring/json-edits.js';
import { catalogFieldsAt } from './catalog/catalog.js';
import { checksumProblems, problemsOf } from './checks.js';
import { normalizedAddress } from './content/addresses.js';
import { catalogOf } from './content/catalog.js';
import { parseStrictObject } from './content/json.js';
import { hoursSchema } from './fields.js';
import { SMALL_POLICY_BYTES, sizeProblems } from './large-policies.js';
import { listProblems, namedItemSchema, namesIn, textsIn } from './lists.js';
import {
  type ApprovalPolicy,
  approvalPolicySchema,
  approverSchema,
  budgetAssetSchema,
  budgetSchema,
  type PolicyTest,
  passkeySchema,
  ruleSchema,
  testRequestSchema,
  testSchema,
  viewerSchema,
} from './policy.js';
import { rangeSchema } from './rules/call-conditions.js';
import { withSolanaChain } from './rules/solana-chain.js';
import { hintForSshWord } from './rules/ssh-conditions.js';
import { MAX_POLICY_BYTES } from './size.js';

const words: FileErrorTexts = {
  fieldsAt: (path) => {
    const [field, , part, passkey] = path;
    if (field === undefined) return Object.keys(approvalPolicySchema.shape);
    if (field === 'people')
      return Object.keys((passkey === undefined ? approverSchema : passkeySchema).shape);
    if (field === 'viewers') return Object.keys((passkey === undefined ? viewerSchema : passkeySchema).shape);
    if (field === 'next') return ['rpId', 'consoles'];
    if (field === 'budgets')
      return Object.keys((part === undefined ? budgetSchema : budgetAssetSchema).shape);
    if (field === 'lists') return Object.keys(namedItemSchema.shape);
    if (field === 'tests') return Object.keys((part === undefined ? testSchema : testRequestSchema).shape);
    if (part === 'arguments') return Object.keys(rangeSchema.shape);
    return catalogFieldsAt(path) ?? Object.keys((part === undefined ? ruleSchema : hoursSchema).shape);
  },
  insteadOf: (path, field) =>
    (path[0] === 'rules' && path.length === 2) || path[2] === 'request' ? hintForSshWord(field) : undefined,
  size: (field, issue) =>
    issue.code === 'too_small'
      ? { what: `${field} is empty`, hint: 'add an entry, or remove the field if it is optional' }
      : { what: `${field} is too long`, hint: `use at most ${issue.maximum}` },
  documentation: 'docs/reference/rules.md',
};

/**
 * Parses an approval policy, and also verifies its address checksums. `shown` is the name of the file in
 * error messages. Throws `CONFIG` with a one-line message that names the faulty field, and says how to fix
 * it. This function does not run the policy's tests (sample requests). `readApprovalPolicy` in flaws.ts runs
 * them.
 */
export function parseApprovalPolicy(content: string, shown: string): ApprovalPolicy {
  const policy = parseAcceptedPolicy(content, shown);
  for (const problem of checksumProblems(policy)) throw invalidFileError(shown, problem);
  return policy;
}

/**
 * Parses a policy that is or was in force. Address checksums are not verified, because an earlier version of
 * ecdsa-mpc may have accepted wrong ones.
 */
export function parseAcceptedPolicy(content: string, shown: string): ApprovalPolicy {
  if (content.length <= SMALL_POLICY_BYTES) return parsePolicyText(content, shown);
  const policy = recentPolicies.find(({ text }) => text === content) ?? parsePolicyText(content, shown);
  recentPolicies = [policy, ...recentPolicies.filter((each) => each !== policy)].slice(0, MAX_RECENT);
  return policy;
}

/** A large policy is slow to parse, and one change needs the old and the new one in many places. */
let recentPolicies: readonly ApprovalPolicy[] = [];
const MAX_RECENT = 3;

function parsePolicyText(content: string, shown: string): ApprovalPolicy {
  const json = readJson(content, shown);
  const file = parseFields(approvalPolicySchema, json, shown, words);
  const lists = textsIn(file.lists);
  const sampleOf = ({ request }: PolicyTest): PolicyTest['request'] => ({
    ...withSolanaChain(request, file),
    ...(request.to && { to: request.to.map((text) => lists.payees?.get(text)?.[0] ?? text) }),
  });
  const policy = {
    text: content,
    hash: toHex(hash('approval policy', [content])),
    paymentHash: paymentHashOf(json as Record<string, PlainData>),
    previous: file.previous,
    rpId: file.rpId,
    consoles: new Map(Object.entries(file.consoles)),
    next: file.next && { rpId: file.next.rpId, consoles: new Map(Object.entries(file.next.consoles)) },
    people: new Map(Object.entries(file.people)),
    viewers: new Map(Object.entries(file.viewers)),
    groups: new Map(Object.entries(file.groups)),
    lists,
    holdNewPayeesMillis: file.holdNewPayees === undefined ? undefined : parsePeriod(file.holdNewPayees),
    names: namesIn(file.lists),
    payees: new Set(file.rules.flatMap(({ to = [] }) => to.filter(normalizedAddress))),
    ...catalogOf(file),
    rules: file.rules.map((rule) => withSolanaChain(rule, file)),
    budgets: file.budgets.map((budget) => ({
      ...budget,
      assets: budget.assets.map((asset) => withSolanaChain(asset, file)),
    })),
    tests: file.tests.map((test) => ({ ...test, request: sampleOf(test) })),
  };
  for (const problem of listProblems(file.lists)) throw invalidFileError(shown, problem);
  for (const problem of problemsOf(policy)) throw invalidFileError(shown, problem);
  return policy;
}

/** The fields that may change while the approvals of a payment request keep counting. */
const OUTSIDE_PAYMENT_HASH: readonly string[] = ['lists', 'budgets', 'viewers', 'tests', 'previous'];

/**
 * Hashes the file's own JSON and not the parsed policy, because a later version may add defaults to the
 * schema, and must still arrive at the hash that approvers have signed.
 */
function paymentHashOf(json: Readonly<Record<string, PlainData>>): string {
  const fields = Object.entries(json).filter(([field]) => !OUTSIDE_PAYMENT_HASH.includes(field));
  return toHex(hash('payment policy', [encode(Object.fromEntries(fields))]));
}

/**
 * Parses the JSON of a policy strictly. The JSON must be unambiguous, for example without duplicate fields.
 * It must also be ASCII, except in display names and titles, so that look-alike characters cannot mislead a
 * reviewer.
 */
function readJson(content: string, shown: string): unknown {
  const refuse = (what: string, hint: string) => invalidFileError(shown, { what, hint });
  const bytes = Buffer.byteLength(content);
  if (bytes > MAX_POLICY_BYTES)
    throw refuse(`the file is longer than ${MAX_POLICY_BYTES} bytes`, 'shorten its lists');
  const { 0: strange, index } = /[^\t\n -~]/u.exec(withoutNames(content)) ?? { index: 0 };
  if (strange !== undefined)
    throw refuse(
      `line ${content.slice(0, index).split('\n').length} has the character ${printable(strange)}`,
      'use ASCII outside names and titles, with line ends of Unix; in JSON other characters can be written as \\u and four hex digits',
    );
  const json = parseJson(content, shown);
  try {
    parseStrictObject(content, 'it');
  } catch (error) {
    if (!(error instanceof MpcError)) throw error;
    throw withFileName(shown, error);
  }
  if (bytes > SMALL_POLICY_BYTES)
    for (const problem of sizeProblems(json as object)) throw invalidFileError(shown, problem);
  return json;
}
