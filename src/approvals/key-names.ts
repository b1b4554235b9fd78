/**
 * The names of keys, as rules judge them. A rule that names a key holds for whichever key has that name. So a key that takes
 * or gives up such a name comes under other rules, and the people who can change the rules must agree.
 */

import { OPERATION_ROWS, type OperationName } from '../config/operations.js';
import type { KeyTerms } from '../storage/keystore/terms.js';
import type { ApprovalPolicy, Rule } from './policy.js';

type Name = KeyTerms['name'];

export interface KeyNames {
  /** The name by which rules judge the key. */
  readonly keyName: string | undefined;
  /** The names that the key takes or gives up. */
  readonly names: readonly string[];
}

/**
 * How this party sees the names in a request. `stored` are its terms of the key, and `after` is the name that the request
 * gives the key: `null` for none, `undefined` where the request leaves names as they are.
 *
 * A party that gets a share and brings none takes the name from the request. A false name does not get past the holders: a
 * resharing needs enough of them to sign, and each refuses to give new holders another name than its own.
 */
export function namesOf(
  stored: Pick<KeyTerms, 'name'> | undefined,
  operation: OperationName,
  after: Name | undefined,
): KeyNames {
  if (
    stored === undefined ||
    (OPERATION_ROWS[operation].keyName === 'set at new holders' && after !== undefined)
  )
    return { keyName: after ?? undefined, names: [] };
  const { name } = stored;
  const isKept = after === undefined || after === name;
  return { keyName: name ?? undefined, names: isKept ? [] : [name, after].filter((each) => each !== null) };
}

/**
 * Whether the rule frees the names of keys that it names itself, as a rule for `delete` may. Such a rule needs nobody else: its
 * authors have agreed that these keys go, and their names with them.
 */
export const freesOwnNames = (rule: Rule): boolean =>
  OPERATION_ROWS[rule.operation].keyName === 'freed' && rule.key !== undefined;

/** The names among `names` that need the people of a rule for `approvals`, beside the people of `rule`. */
export function guardedNames(
  { rules }: ApprovalPolicy,
  rule: Rule,
  names: readonly string[] = [],
): readonly string[] {
  if (freesOwnNames(rule)) return [];
  return names.filter((name) => rules.some(({ key }) => key?.includes(name)));
}
