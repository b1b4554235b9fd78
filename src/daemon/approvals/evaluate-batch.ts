/**
 * Evaluates a batch operation against the approval policy. The batch is allowed only if the request for each
 * of its keys is allowed.
 */
import type { PolicyEvaluation, RuleRequest } from '../../approvals/rules.js';
import { ruleOperationOf } from '../../config/operations.js';
import type { ApprovalRequest } from './approval-request.js';

/**
 * Uses the key names that the batch operation claims. This is safe because, before processing a key, each
 * holder compares the name with its own and evaluates the request again.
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
  const open = judged.filter(({ decision }) => decision !== 'approved');
  const { name, ...worst } = open.find(({ decision }) => decision === 'rejected') ?? open[0] ?? judged[0]!;
  const all = (field: 'rules' | 'approvers'): string[] => [...new Set(judged.flatMap((each) => each[field]))];
  if (open.length === 0) return { ...worst, rules: all('rules'), approvers: all('approvers') };
  return {
    ...worst,
    verdicts: worst.verdicts.map((verdict) => ({
      ...verdict,
      reasons: [`for the key ${name}`, ...verdict.reasons],
    })),
    key: name,
    people: worst.decision === 'waiting' ? [...new Set(open.flatMap(({ people }) => people))] : [],
  };
}
