/**
 * Evaluates a batch operation against the approval policy. A batch operation stands for many requests, one
 * for each key. It is allowed only if every one of these requests is allowed.
 */

import { ruleOperationOf } from '../../../policy/operations.js';
import type { PolicyEvaluation, RuleRequest } from '../../../policy/rules/rules.js';
import type { ApprovalRequest } from './approval-request.js';

/**
 * Evaluates the request for each key with `judge`, and combines the results.
 *
 * The key names come from the initiator, and are not verified here. A false name is detected later. Before a
 * holder processes a key, it compares the claimed name with the name that it has stored, and evaluates the
 * request for that key again.
 */
export function evaluateBatchOperation(
  { from, client, operation, parties, keys = [] }: ApprovalRequest,
  judge: (request: RuleRequest) => PolicyEvaluation,
): PolicyEvaluation {
  const asked = { from, client, operation: ruleOperationOf(operation), parties, messages: [] };
  const judged = keys.map(({ key, name }) => ({
    name: name ?? key,
    ...judge({ ...asked, key, keyName: name }),
  }));
  const unapproved = judged.filter(({ decision }) => decision !== 'approved');
  // Report on the key with the worst result: a rejected key if there is one, otherwise a waiting key.
  const { name, ...worst } =
    unapproved.find(({ decision }) => decision === 'rejected') ?? unapproved[0] ?? judged[0]!;
  const all = (field: 'rules' | 'approvers'): string[] => [...new Set(judged.flatMap((each) => each[field]))];
  if (unapproved.length === 0) return { ...worst, rules: all('rules'), approvers: all('approvers') };
  return {
    ...worst,
    verdicts: worst.verdicts.map((verdict) => ({
      ...verdict,
      reasons: [`for the key ${name}`, ...verdict.reasons],
    })),
    key: name,
    people: worst.decision === 'waiting' ? [...new Set(unapproved.flatMap(({ people }) => people))] : [],
  };
}
