/** Reads texts that version 0.3.0 has stored without their data. No other code may match this program's own sentences. */
import { MpcError } from '../core/errors.js';

export const oldLotTitle = (summary: string): string => summary.split('. Keys: ')[0]!;

/** `TITLE: REASONS; …` with a rule that may be for other keys: it fails by its key or operation, or its reasons are cut. */
const OLD_RULES =
  /(?<=does not take part: |the request any more: )(?!denied by the approval policy: |closest rule ).*?: .*(?:\bthe key (?:\S+ )?is not |\bthe rule is for [a-z]+(?:;|$)|\.\.\.$).*/;

/** The stored error of a request as a client is told it. The words of an operator, a hook or an approver stay. */
export function withoutOtherKeys(error: MpcError, isByRules: boolean | undefined): MpcError {
  const { code, message, hint, culprits } = error;
  if (code === 'REJECTED' && isByRules === false) return error;
  return new MpcError(code, message.replace(OLD_RULES, 'no rule allows the request'), { hint, culprits });
}
