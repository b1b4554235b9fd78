/** What clients are not told of an error. */
import { MpcError } from '../../core/errors.js';

/** What a client is told of an error of this program. The log says more. */
export const INTERNAL = 'the daemon has failed: its log says more';

/**
 * STORED TEXT OF 0.3.0, the only refusals that are matched by pattern. That version wrote `TITLE: REASONS; …` also of rules for other
 * keys. Such a rule fails by its key or operation, unless the text was cut before that.
 */
const OLD_RULES =
  /(?<=does not take part: |the request any more: )(?!denied by the approval policy: |closest rule ).*?: .*(?:\bthe key (?:\S+ )?is not |\bthe rule is for [a-z]+(?:;|$)|\.\.\.$).*/;

/** The stored error of a request as a client is told it. The words of an operator, a hook or an approver stay. */
export function withoutOtherKeys(error: MpcError, isByRules: boolean | undefined): MpcError {
  const { code, message, hint, culprits } = error;
  if (code === 'REJECTED' && isByRules === false) return error;
  return new MpcError(code, message.replace(OLD_RULES, 'no rule allows the request'), { hint, culprits });
}
