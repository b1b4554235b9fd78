/**
 * Evaluates the tests of an approval policy, and warns about those that pass only because their sample
 * request is incomplete. A condition on an omitted field fails, so a sample without a fee is rejected even by
 * a rule that would allow every real payment.
 */

import { memoized } from '../../core/memoized.js';
import { coinOf } from '../content/ethereum/assets.js';
import type { DecodedFields } from '../content/message-type.js';
import type { MessageTypeName } from '../content/message-type-names.js';
import { type RiskFlag, riskFlagsOf } from '../content/risk-flags.js';
import { isKeyName } from '../key-attributes.js';
import { OPERATION_ROWS } from '../operations.js';
import type { ApprovalPolicy, PolicyTest, Rule } from '../policy.js';
import { conditionContextOf } from '../rules/call-assignment.js';
import { BASIC_FUNCTIONS, FOR_SMART_ACCOUNTS } from '../rules/call-conditions.js';
import { listsAt, OWN } from '../rules/comparisons.js';
import { CONTENT_ROWS } from '../rules/conditions.js';
import { namesOf } from '../rules/key-names.js';
import { pathOf } from '../rules/paths.js';
import { type ConditionFailure, contentRefusals, isEmpty, requestRefusals } from '../rules/refusals.js';
import {
  type EvaluationInputs,
  evaluateApprovals,
  evaluatePolicy,
  evaluationContextOf,
  type PolicyEvaluation,
  type RuleRequest,
  type VerifiedApproval,
} from '../rules/rules.js';
import { joined, titled } from '../wording.js';

type Sample = PolicyTest['request'];
/** A field of a sample, or the time of its test. */
type SampleField = keyof Sample | 'at';

/** A test in the form in which real requests are evaluated. */
interface TestCase extends EvaluationInputs {
  readonly request: RuleRequest;
  readonly given: readonly VerifiedApproval[];
}

function caseOf({ request, approvals, at, spent, spentInMonth = spent, feesSpent }: PolicyTest): TestCase {
  const { operation, from, client, sender: senders, key, name, ...message } = request;
  const { kind, path, grave, signer = OWN, minutes, ...stated } = message;
  const now = at === undefined ? undefined : new Date(at);
  const facts: DecodedFields = {
    ...Object.fromEntries(Object.entries(stated).filter(([, value]) => value !== null)),
    expires: now && typeof minutes === 'number' ? now.getTime() / 1000 + 60 * minutes : undefined,
  };
  const digests = path?.map((each) => ({ path: pathOf(each) }));
  // The `key` of a test is either a key name or a key id. A key that is given by its id has no name.
  const stored = key === undefined ? undefined : { name: isKeyName(key) ? key : null };
  return {
    request: {
      operation,
      from,
      client,
      senders,
      key,
      ...namesOf(stored, operation, OPERATION_ROWS[operation].keyName === 'freed' ? null : name),
      messages: kind === undefined ? [] : [{ kind, facts, riskFlags: grave, signer, digests }],
    },
    given: Object.entries(approvals).flatMap(([person, places]) =>
      [...new Set(places)].map((place) => ({ person, console: place })),
    ),
    now,
    spent: (_rule, sum, period) => (sum === 'fee' ? feesSpent : period === 'month' ? spentInMonth : spent),
  };
}

export function evaluateTest(policy: ApprovalPolicy, test: PolicyTest): PolicyEvaluation {
  const { request, given, ...inputs } = caseOf(test);
  return evaluatePolicy(policy, request, given, inputs);
}

/** Returns one warning for each test that passes, and could fail if its sample were complete. */
export const sampleWarningsOf = memoized((policy: ApprovalPolicy): readonly string[] =>
  policy.tests.flatMap((test) => {
    const gap = gapOf(test, policy);
    return gap !== undefined && evaluateTest(policy, test).decision === test.expect
      ? [`the test ${titled(test.name)} passes only because it leaves out ${gap}`]
      : [];
  }),
);

/** Names the omitted fields on which the result of a test rests, and says what they could change. */
function gapOf(test: PolicyTest, policy: ApprovalPolicy): string | undefined {
  const { request, expect } = test;
  if (request.operation === 'sign' && request.kind === undefined)
    return 'kind: without a message type, every rule refuses the request';

  const implied = impliedBy(request, policy);
  const whole = { ...test, request: { ...request, ...Object.fromEntries(implied) } };
  const decision = implied.size > 0 ? evaluateTest(policy, whole).decision : expect;
  if (decision !== expect) return `${joined([...implied.keys()])}: a real request would be ${decision}`;

  // More fields can only make more rules match, which does not change a request that is approved already.
  if (expect === 'approved') return undefined;
  const asked = caseOf(whole);
  const omitted = omittedIn(whole);
  for (const rule of policy.rules) {
    const fields = fieldsWantedBy(rule, policy, asked, omitted);
    if (fields.length === 0) continue;
    const { state } = evaluateApprovals(rule, { ...asked, policy });
    if (state === 'allows' || (state === 'waits' && expect === 'rejected'))
      return `${joined(fields)}: with ${fields.length === 1 ? 'it' : 'them'}, ${titled(rule.name)} could ${state === 'allows' ? 'allow the request' : 'ask for approvals'}`;
  }
  return undefined;
}

const UNNAMED_KEY = '0'.repeat(32);

/** Returns the omitted fields whose values follow from the rest of the sample. */
function impliedBy(sample: Sample, policy: ApprovalPolicy): ReadonlyMap<keyof Sample, unknown> {
  const { kind, chain, asset, amount, grave = [] } = sample;
  const implied = new Map<keyof Sample, unknown>();
  const flags = riskFlagsOf(grave, impliedRiskFlags(sample));
  if (flags.some((flag) => !grave.includes(flag))) implied.set('grave', flags);
  // A sample without a key renames nothing, and so escapes the approvals that a new name can need.
  if (sample.operation === 'terms' && sample.name !== undefined && sample.key === undefined)
    implied.set('key', UNNAMED_KEY);
  if (kind !== 'ethereum' || sortOf(sample) !== 'payment' || !chain || !asset) return implied;
  const token = policy.tokens.find((each) => each.chain === chain && each.symbol === asset);
  const value = asset === coinOf(chain, policy) ? amount : '0';
  if (sample.value === undefined && value) implied.set('value', value);
  if (sample.contract === undefined && token) implied.set('contract', token.address);
  return implied;
}

function impliedRiskFlags(sample: Sample): readonly RiskFlag[] {
  if (sample.kind === 'ethereum-authorization') return ['delegations'];
  if (sample.claimedHost) return ['unbound-logins'];
  if (sample.codeHash) return ['deployments'];
  const isCall = sample.function && !BASIC_FUNCTIONS.includes(sample.function);
  return sample.kind === 'ethereum' && isCall ? ['calls'] : [];
}

/** Says what an Ethereum transaction does. */
function sortOf(sample: Sample): 'deployment' | 'call' | 'payment' {
  const flags = [...(sample.grave ?? []), ...impliedRiskFlags(sample)];
  if (flags.includes('deployments')) return 'deployment';
  return flags.includes('calls') ? 'call' : 'payment';
}

const PAYMENT = ['asset', 'function', 'to', 'amount'] as const;
const CALL = ['contract', 'arguments'] as const;
const LIFETIME = ['days', 'minutes'] as const;
const none = (): readonly SampleField[] => [];

/**
 * The decoded fields of each message type. If the type has several sorts of messages, the fields that the
 * sample states tell which sort is meant. Fields that are harmless by default, such as `ca`, are not listed.
 */
const DECODED_FIELDS = {
  bytes: none,
  text: none,
  digest: none,
  'bitcoin-message': none,
  jwt: () => ['issuer', 'subject', 'audience', ...LIFETIME],
  dsse: () => ['type', 'names'],
  certificate: () => ['names', 'purposes', ...LIFETIME],
  'certificate-request': () => ['names', 'purposes'],
  crl: () => ['statuses', ...LIFETIME],
  ocsp: () => ['statuses', ...LIFETIME],
  ssh({ namespace, user, host, claimedHost, grave }) {
    if (namespace) return [];
    if (grave?.includes('unbound-logins')) return ['user', 'claimedHost'];
    return (user ?? host ?? claimedHost) ? ['user', 'host'] : ['user', 'host', 'namespace'];
  },
  'ssh-certificate': ({ criticalOptions }) => [
    ...(['type', 'names', 'extensions', 'criticalOptions', ...LIFETIME] as const),
    ...(criticalOptions?.some((name) => /^(force-command|source-address)/.test(name)) === false
      ? []
      : (['forceCommand', 'sourceAddress'] as const)),
  ],
  ethereum: (sample) => [
    ...(['chain', 'fee', 'value'] as const),
    ...{ deployment: ['codeHash'] as const, call: [...CALL, ...PAYMENT], payment: PAYMENT }[sortOf(sample)],
  ],
  'ethereum-message': ({ domain, chain }) => ((domain ?? chain) ? ['domain', 'chain'] : []),
  'ethereum-typed-data': (sample) => [
    ...(['chain', 'type', ...CALL] as const),
    ...(PAYMENT.some((field) => sample[field]) ? PAYMENT : []),
    // Without a type, the test may be meant for a smart account.
    ...(sample.type === undefined ? (['account'] as const) : []),
    ...(FOR_SMART_ACCOUNTS.has(sample.type) ? (['account', ...PAYMENT] as const) : []),
    ...(sample.type === 'PackedUserOperation' ? (['fee'] as const) : []),
  ],
  'ethereum-authorization': () => ['chain', 'value', ...CALL],
  bitcoin: () => [...PAYMENT, 'fee'],
  solana: () => [...PAYMENT, 'fee'],
} satisfies Record<MessageTypeName, (sample: Sample) => readonly SampleField[]>;

/**
 * Returns the fields that a real request of this sort has, and the test leaves out. A field that is `null` is
 * not left out: the test says that the request has none.
 */
function omittedIn({ request, at }: PolicyTest): ReadonlySet<SampleField> {
  const { operation, kind, key, name, days, minutes } = request;
  const fields = new Set<SampleField>(at === undefined ? ['at'] : []);
  const real: SampleField[] =
    kind === undefined ? [] : ['path', ...DECODED_FIELDS[kind as MessageTypeName](request)];
  // An imported key is known by its new name.
  if (!(operation === 'import' && name !== undefined) && (key ?? UNNAMED_KEY) === UNNAMED_KEY)
    fields.add('key');
  // The sample may state only some of its arguments. See `isAboutOmission`.
  for (const field of real)
    if (request[field as keyof Sample] === undefined || (field === 'arguments' && request.arguments))
      fields.add(field);
  // Either field is enough to say that the lifetime is long, or has no end.
  if (minutes !== undefined) fields.delete('days');
  if (days === null || (days ?? 0) > 1) fields.delete('minutes');
  return fields;
}

/** The field of a test that a condition needs, unless that field has the name of the condition. */
const NEEDED_FIELD: { readonly [K in ConditionFailure['field']]?: SampleField } = {
  hours: 'at',
  perDay: 'amount',
  perMonth: 'amount',
  feesPerDay: 'fee',
};

const FAR_FUTURE = new Date('9999-12-31T23:59:59Z');

/**
 * Returns the omitted fields because of which the rule refuses the request. Returns none if the rule also has
 * another reason.
 */
function fieldsWantedBy(
  rule: Rule,
  policy: ApprovalPolicy,
  asked: TestCase,
  omitted: ReadonlySet<SampleField>,
): readonly SampleField[] {
  const judged = conditionContextOf(rule, evaluationContextOf({ ...asked, policy }));
  // A condition that holds at a late enough time, such as one on a payee who is on hold, lacks only the time.
  const lists = listsAt(policy.lists, FAR_FUTURE);
  const holdsLater = ({ field }: ConditionFailure): boolean => {
    const rows = CONTENT_ROWS.filter((row) => row.field === field);
    return rows.length > 0 && isEmpty(contentRefusals(rule, { ...judged, now: FAR_FUTURE, lists }, rows));
  };
  const wanted = new Set<SampleField>();
  for (const failures of [requestRefusals(rule, judged), contentRefusals(rule, judged)])
    for (const failure of failures) {
      const needed = NEEDED_FIELD[failure.field] ?? (failure.field as SampleField);
      if (omitted.has(needed) && isAboutOmission(failure)) wanted.add(needed);
      else if (omitted.has('at') && holdsLater(failure)) wanted.add('at');
      else return [];
    }
  return [...wanted];
}

/** All arguments share one field, so only the tag tells a missing argument from a wrong one. */
const isAboutOmission = ({ field, is }: ConditionFailure): boolean =>
  field !== 'arguments' || is === 'omission';
