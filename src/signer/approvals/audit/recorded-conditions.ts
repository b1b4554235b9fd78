/**
 * An audit log says which rules allowed a request. This file checks that claim: it evaluates the conditions
 * of those rules again, with the data in the log. This detects a request that the log attributes to the wrong
 * rule, such as a rule that needs fewer approvers. For limits per day or month, the amounts of earlier
 * requests are not counted.
 */

import type { RiskFlag } from '../../../policy/content/risk-flags.js';
import {
  hasCoin,
  isForCoin,
  partsOf,
  type RequestPart,
  type RuleMessage,
  totalsOf,
} from '../../../policy/parts.js';
import type { ApprovalPolicy, Rule } from '../../../policy/policy.js';
import { conditionContextOf, type EvaluationContext } from '../../../policy/rules/call-assignment.js';
import { listsAt, refusalText } from '../../../policy/rules/comparisons.js';
import { CONTENT_ROWS, REQUEST_ROWS } from '../../../policy/rules/conditions.js';
import { pathOf } from '../../../policy/rules/paths.js';
import { LIMIT_FIELDS } from '../../../policy/spending/limits.js';
import { type RecordedDecoding, unpackCalls } from '../../storage/audit/facts.js';
import {
  asCoinPayment,
  countedCallsAsCoinPayments,
  countedReplacementsInFull,
  mayBeBefore05,
  predatesDefaults,
  wildcardsInVersion04,
} from '../../storage/audit/old-formats.js';
import type { AuditEventOf } from '../../storage/audit/record.js';

/** The data that an audit log has about a request that has arrived and has not ended yet. */
export interface RecordedRequest {
  /** The version of the log format in which the decision was recorded. */
  readonly format: number;
  /**
   * The version of ecdsa-mpc that recorded the decision. The daemon logs its version only at startup. This
   * field is undefined if the log file with that record was not provided.
   */
  readonly version: string | undefined;
  readonly request: AuditEventOf<'requested' | 'carried'>;
  /**
   * All names that the key has had since the request arrived. Undefined if the provided log files do not
   * cover that whole period.
   */
  readonly keyNames: readonly (string | undefined)[] | undefined;
  /**
   * The fields that this party decoded from the request's messages. The log records them only while the
   * setting `audit.facts` is on. This property is undefined if that setting was off at any time during the
   * request.
   */
  readonly read: Pick<AuditEventOf<'facts'>, 'facts' | 'readings' | 'omitted' | 'onlyArguments'> | undefined;
}

/**
 * A busy daemon records a decision a little later than it evaluates the request. This constant is the longest
 * delay that is assumed. Conditions are tried at the time of the record, and also `RECORDING_MILLIS` earlier.
 */
const RECORDING_MILLIS = 60_000;

/**
 * The maximum number of reasons to report. A batch of calls can be long, and each call can have its own
 * reason.
 */
const MAX_REASONS = 20;

/**
 * Returns the reasons why the request did not meet the conditions of `rules` at `time`. According to the log,
 * `rules` are the rules that together allowed the request. The result is empty if the log's data is
 * consistent with that claim.
 */
export function unmetConditions(
  rules: readonly Rule[],
  { lists, chains }: ApprovalPolicy,
  { request: recorded, keyNames, read, format, version }: RecordedRequest,
  time: number,
): readonly string[] {
  const { from, client, operation, key, items = [], paymentRequest } = recorded;
  const isSigning = operation === 'sign';
  const rows = REQUEST_ROWS.filter(({ field }) => field !== 'key' || (isSigning && keyNames !== undefined));
  const messages = items.map((item, at) => messageOf(item, read?.facts[at], read?.readings?.[at]));
  let reasons: readonly string[] = [];
  for (const now of [new Date(time), new Date(time - RECORDING_MILLIS)])
    for (const keyName of keyNames ?? [undefined]) {
      const request = { from, client, operation, key, keyName, messages, paymentRequest };
      const setting: EvaluationContext = {
        request,
        lists: listsAt(lists, now),
        chains,
        now,
        spent: () => '0',
      };
      reasons = [
        ...rules.flatMap((rule) =>
          rows.flatMap((row) =>
            [...row.refusals(rule[row.field], conditionContextOf(rule, setting))].map(refusalText),
          ),
        ),
        ...(isSigning ? unmetByContent(rules, setting, read, { format, version }) : []),
      ];
      if (reasons.length === 0) return [];
    }
  return [...new Set(reasons)].slice(0, MAX_REASONS);
}

const REPLACEABLE = ['ethereum', 'bitcoin'];

/**
 * Whether the log has all the data that is needed to evaluate the condition `field`. `read.omitted` is set if
 * the log has left out decoded values because of their size. `read.onlyArguments` is true if all those values
 * were call arguments.
 */
const canEvaluate = (field: string, read: RecordedRequest['read']): boolean =>
  field === 'kind' ||
  (read !== undefined &&
    (read.omitted === undefined || (read.onlyArguments === true && field !== 'arguments')));

/**
 * Evaluates the conditions on the signed content. A message can contain several contract calls, and a
 * different rule may have allowed each call. The log does not record which rule allowed which call. Two
 * things can still be checked:
 *
 * - Each call must match some rule.
 * - The calls that match only one rule must together stay within that rule's limits.
 */
function unmetByContent(
  rules: readonly Rule[],
  setting: EvaluationContext,
  read: RecordedRequest['read'],
  { format, version }: Pick<RecordedRequest, 'format' | 'version'>,
): string[] {
  // The log does not say what a transaction replaces, and a limit lets one pass that adds nothing to it.
  const mayReplace =
    !countedReplacementsInFull(format) &&
    setting.request.messages.some(({ kind }) => REPLACEABLE.includes(kind));
  const rows = CONTENT_ROWS.filter(
    ({ field }) =>
      canEvaluate(field, read) &&
      !(mayReplace && LIMIT_FIELDS.includes(field)) &&
      !(field === 'any' && predatesDefaults(format)),
  );
  const refusals = (rule: Rule, recorded: readonly RequestPart[]): string[] => {
    const parts = countedCallsAsCoinPayments(format)
      ? recorded.map((part) => asInFormat4(part, rule, setting))
      : recorded;
    const totals = totalsOf(parts, rule, setting);
    return rows.flatMap((row) => {
      const seen = row.field === 'wildcards' && mayBeBefore05(version) ? parts.map(asInVersion04) : parts;
      return [...row.refusals(rule[row.field], { ...setting, rule, parts: seen, totals: () => totals })].map(
        refusalText,
      );
    });
  };
  const parts = partsOf(setting.request.messages, rules[0]!);
  if (rules.length === 1) return refusals(rules[0]!, parts);
  if (rules.some(({ allow }) => allow === undefined))
    return ['a rule without allow shares no request with others'];
  const matchingRules = parts.map((part) => rules.filter((rule) => refusals(rule, [part]).length === 0));
  const left = parts.find((_, at) => matchingRules[at]!.length === 0);
  if (left !== undefined) return rules.flatMap((rule) => refusals(rule, [left]));
  return rules.flatMap((rule) =>
    refusals(
      rule,
      parts.filter((_, at) => matchingRules[at]!.every((taker) => taker === rule)),
    ),
  );
}

const asInFormat4 = (part: RequestPart, rule: Rule, setting: EvaluationContext): RequestPart =>
  rule.contract !== undefined && isForCoin(rule, setting) && hasCoin(part.facts)
    ? { ...part, facts: asCoinPayment(part.facts, rule.asset) }
    : part;

const asInVersion04 = (part: RequestPart): RequestPart => ({
  ...part,
  facts: { names: wildcardsInVersion04(part.facts.names) },
});

/**
 * Rebuilds a message from the log, in the form in which the rules evaluated it. `item` is the log's line for
 * the message: its type, hash, length and optional derivation path.
 *
 * The log may contain any string as a risk flag. The cast to `RiskFlag` is safe, because no rule allows an
 * unknown flag.
 */
function messageOf(
  item: string,
  facts: RuleMessage['facts'] = {},
  decoded: RecordedDecoding = {},
): RuleMessage {
  const [kind = '', , , path = 'm'] = item.split(' ');
  const { grave: riskFlags, signer, paths = [path], change, basicFacts } = decoded;
  return {
    kind,
    facts,
    basicFacts,
    riskFlags: riskFlags as RiskFlag[] | undefined,
    calls: unpackCalls(decoded)?.map((call) => ({ ...call, riskFlags: call.grave as RiskFlag[] })),
    signer,
    digests: paths.map((each) => ({ path: pathOf(each) })),
    change: change?.map(pathOf),
  };
}
