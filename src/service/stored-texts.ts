/**
 * Extracts information from messages that version 0.3.0 stored only as text, without structured data. This is
 * the only file that may parse the messages of ecdsa-mpc itself.
 */
import { MpcError } from '../core/errors.js';

export const oldBatchTitle = (summary: string): string => summary.split('. Keys: ')[0]!;

/**
 * Matches a refusal of the form `TITLE: REASONS; …` if it may mention a rule for other keys. That is the case
 * if a rule failed because of its key or operation, or if the reasons were truncated.
 */
const OLD_RULES =
  /(?<=does not take part: |the request any more: )(?!denied by the approval policy: |closest rule ).*?: .*(?:\bthe key (?:\S+ )?is not |\bthe rule is for [a-z]+(?:;|$)|\.\.\.$).*/;

/**
 * Returns the stored error of a request for a client, without any mention of rules for other keys. A reason
 * written by an operator, an approval hook or an approver is left unchanged.
 */
export function withoutOtherKeys(error: MpcError, isByRules: boolean | undefined): MpcError {
  const { code, message, hint, culprits } = error;
  if (code === 'REJECTED' && isByRules === false) return error;
  return new MpcError(code, message.replace(OLD_RULES, 'no rule allows the request'), { hint, culprits });
}
