/**
 * Version 0.3.0 stored some summaries and errors only as English text, without structured data. This file
 * extracts information from those texts. No other file may parse text that ecdsa-mpc itself has written.
 */
import { MpcError } from '../core/errors.js';

export const oldBatchTitle = (summary: string): string => summary.split('. Keys: ')[0]!;

/**
 * An old refusal lists each approval rule with its reasons, as `RULE: REASONS; …`. This pattern matches that
 * list if it may reveal a rule for other keys:
 *
 * - A reason says that the rule is for another key or another operation.
 * - Or the list was truncated.
 */
const OLD_RULES =
  /(?<=does not take part: |the request any more: )(?!.*(?:denied by the approval policy|closest rule )).*?: .*(?:\bthe key (?:\S+ )?is not |\bthe rule is for [a-z]+(?:;|$)|\.\.\.$).*/;

/**
 * Prepares the stored error of a request for a client, by removing any mention of approval rules for other
 * keys. If an operator, an approval hook or an approver rejected the request, the reason is left unchanged.
 */
export function withoutRulesForOtherKeys(error: MpcError, isByRules: boolean | undefined): MpcError {
  const { code, message, hint, culprits } = error;
  if (code === 'REJECTED' && isByRules === false) return error;
  return new MpcError(code, message.replace(OLD_RULES, 'no rule allows the request'), { hint, culprits });
}
