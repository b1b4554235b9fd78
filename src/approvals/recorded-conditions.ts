/**
 * Judges the conditions of a rule again, as far as an audit log tells of the request. So a signature cannot be put under a rule
 * that needs fewer people. The sums of a day are not judged.
 */
import type { Facts } from '../content/kind.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import { CONTENT_ROWS, REQUEST_ROWS } from './conditions.js';
import { judgedBy } from './division.js';
import type { ApprovalPolicy, Rule } from './policy.js';

/** What a log tells of an open request. */
export interface ToldRequest {
  readonly request: AuditEventOf<'requested' | 'carried'>;
  /** The names that its key has had since it was asked for. `undefined`: a part of that time is in a file that was not given. */
  readonly keyNames: readonly (string | undefined)[] | undefined;
  /** The facts of its messages, in order. `undefined`: the log does not have all of them. */
  readonly facts: readonly Facts[] | undefined;
}

/** A busy daemon records its decision a moment after it has judged. */
const RECORDING_MILLIS = 60_000;

/** Why the request did not meet the conditions of `rule` at `time`. Empty if it may have. */
export function unmetConditions(
  rule: Rule,
  { lists, chains }: ApprovalPolicy,
  { request: { from, client, operation, key, items = [] }, keyNames, facts }: ToldRequest,
  time: number,
): readonly string[] {
  const isSigning = operation === 'sign';
  const rows = [
    ...REQUEST_ROWS.filter(({ field }) => field !== 'key' || (isSigning && keyNames !== undefined)),
    ...CONTENT_ROWS.filter(({ field }) => isSigning && (field === 'kind' || facts !== undefined)),
  ];
  const messages = items.map((item, at) => ({ kind: item.split(' ')[0]!, facts: facts?.[at] ?? {} }));
  let reasons: readonly string[] = [];
  for (const now of [new Date(time), new Date(time - RECORDING_MILLIS)])
    for (const keyName of keyNames ?? [undefined]) {
      const request = { from, client, operation, key, keyName, messages };
      const judged = judgedBy(rule, { request, lists, chains, now, spent: () => '0' });
      reasons = rows.flatMap((row) => [...row.refusals(rule[row.field], judged)]);
      if (reasons.length === 0) return [];
    }
  return [...new Set(reasons)];
}
