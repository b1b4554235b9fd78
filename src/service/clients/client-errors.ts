/** What clients are not told of an error. */
import { MpcError } from '../../core/errors.js';

/** What a client is told of an error of this program. The log says more. */
export const INTERNAL = 'the daemon has failed: its log says more';

/** A rule's part in the reason of a rejection, if the rule is for other keys: it names them, and what they may do. */
const RULE_FOR_OTHER_KEYS = /(?<=: |; )[^;:]*: [^;]*?\bthe key \S+ is not [^;]*/g;

/** `error` as a client is told it. The reason may be that of any party, so it is text. */
export function withoutOtherKeys<E>(error: E): E | MpcError {
  if (!(error instanceof MpcError)) return error;
  const { code, message, hint, culprits } = error;
  const told = message.replace(RULE_FOR_OTHER_KEYS, 'a rule is for other keys');
  return told === message ? error : new MpcError(code, told, { hint, culprits });
}
