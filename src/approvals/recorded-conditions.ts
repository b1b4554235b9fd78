/**
 * Judges the conditions of rules again, as far as an audit log tells of the request. So a signature cannot be put under a rule
 * that needs fewer people. The sums of a day are not judged.
 */
import type { GraveReading } from '../content/grave.js';
import { type RecordedReading, unpackCalls } from '../storage/audit/facts.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import { CONTENT_ROWS, REQUEST_ROWS } from './conditions.js';
import { judgedBy, type Setting } from './division.js';
import { hasCoin, isForCoin, type Message, type Part, partsOf, totalsOf } from './parts.js';
import { pathOf } from './paths.js';
import type { ApprovalPolicy, Rule } from './policy.js';

/** What a log tells of an open request. */
export interface ToldRequest {
  /** Of the record that decides. */
  readonly format: number;
  /** Of the program that wrote that record. `undefined`: its start is in a file that was not given. */
  readonly version: string | undefined;
  readonly request: AuditEventOf<'requested' | 'carried'>;
  /** The names that its key has had since it was asked for. `undefined`: a part of that time is in a file that was not given. */
  readonly keyNames: readonly (string | undefined)[] | undefined;
  /** What this party has read in its messages. `undefined`: the log has not recorded facts all the time. */
  readonly read: Pick<AuditEventOf<'facts'>, 'facts' | 'readings' | 'omitted' | 'onlyArguments'> | undefined;
}

/** A busy daemon records its decision a moment after it has judged. */
const RECORDING_MILLIS = 60_000;

/** A batch can have many calls, each with a reason of its own. */
const MAX_REASONS = 20;

/** Why the request did not meet the conditions of `rules`, which allow it together, at `time`. Empty if it may have. */
export function unmetConditions(
  rules: readonly Rule[],
  { lists, chains }: ApprovalPolicy,
  { request: { from, client, operation, key, items = [] }, keyNames, read, format, version }: ToldRequest,
  time: number,
): readonly string[] {
  const isSigning = operation === 'sign';
  const rows = REQUEST_ROWS.filter(({ field }) => field !== 'key' || (isSigning && keyNames !== undefined));
  const messages = items.map((item, at) => messageOf(item, read?.facts[at], read?.readings?.[at]));
  let reasons: readonly string[] = [];
  for (const now of [new Date(time), new Date(time - RECORDING_MILLIS)])
    for (const keyName of keyNames ?? [undefined]) {
      const request = { from, client, operation, key, keyName, messages };
      const setting: Setting = { request, lists, chains, now, spent: () => '0' };
      reasons = [
        ...rules.flatMap((rule) =>
          rows.flatMap((row) => [...row.refusals(rule[row.field], judgedBy(rule, setting))]),
        ),
        ...(isSigning ? unmetByContent(rules, setting, read, { format, version }) : []),
      ];
      if (reasons.length === 0) return [];
    }
  return [...new Set(reasons)].slice(0, MAX_REASONS);
}

/** Whether the log has all that the condition `field` judges. */
const canJudge = (field: string, read: ToldRequest['read']): boolean =>
  field === 'kind' ||
  (read !== undefined &&
    (read.omitted === undefined || (read.onlyArguments === true && field !== 'arguments')));

/**
 * The log does not tell which of several rules has taken which call. But each call needs some rule, and each rule must have room
 * for the calls that no other takes.
 */
function unmetByContent(
  rules: readonly Rule[],
  setting: Setting,
  read: ToldRequest['read'],
  { format, version }: Pick<ToldRequest, 'format' | 'version'>,
): string[] {
  const rows = CONTENT_ROWS.filter(({ field }) => canJudge(field, read));
  const refusals = (rule: Rule, recorded: readonly Part[]): string[] => {
    const parts = format < 5 ? recorded.map((part) => asInFormat4(part, rule, setting)) : recorded;
    const totals = totalsOf(parts, rule, setting);
    return rows.flatMap((row) => {
      const seen = row.field === 'wildcards' && mayBeBefore05(version) ? parts.map(asInVersion04) : parts;
      return [...row.refusals(rule[row.field], { ...setting, rule, parts: seen, totals: () => totals })];
    });
  };
  const parts = partsOf(setting.request.messages, rules[0]!);
  if (rules.length === 1) return refusals(rules[0]!, parts);
  if (rules.some(({ allow }) => allow === undefined))
    return ['a rule without allow shares no request with others'];
  const takers = parts.map((part) => rules.filter((rule) => refusals(rule, [part]).length === 0));
  const left = parts.find((_, at) => takers[at]!.length === 0);
  if (left !== undefined) return rules.flatMap((rule) => refusals(rule, [left]));
  return rules.flatMap((rule) =>
    refusals(
      rule,
      parts.filter((_, at) => takers[at]!.every((taker) => taker === rule)),
    ),
  );
}

/** Version 0.3 took attached coin for the asset of a call, if the rule named the contract. Its decisions are no faults. */
const asInFormat4 = (part: Part, rule: Rule, setting: Setting): Part =>
  rule.contract !== undefined && isForCoin(rule, setting) && hasCoin(part.facts)
    ? { ...part, facts: { asset: rule.asset, amount: '0', ...part.facts } }
    : part;

const mayBeBefore05 = (version: string | undefined): boolean =>
  version === undefined || /^0\.[0-4]\./.test(version);

/** Version 0.4 took only a name that begins with `*.` for a wildcard. Its decisions are no faults. */
const asInVersion04 = (part: Part): Part => ({
  ...part,
  facts: { names: part.facts.names?.filter((name) => name.startsWith('*.')) },
});

/** A message as the judge saw it. A log may name any word as grave, and no rule allows an unknown one. */
function messageOf(item: string, facts: Message['facts'] = {}, reading: RecordedReading = {}): Message {
  const [kind = '', , , path = 'm'] = item.split(' ');
  const { grave, signer, paths = [path], change, basicFacts } = reading;
  return {
    kind,
    facts,
    basicFacts,
    grave: grave as GraveReading[] | undefined,
    calls: unpackCalls(reading)?.map((call) => ({ ...call, grave: call.grave as GraveReading[] })),
    signer,
    digests: paths.map((each) => ({ path: pathOf(each) })),
    change: change?.map(pathOf),
  };
}
