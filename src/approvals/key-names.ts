/**
 * Determines the key names against which rules are matched. A rule that names a key applies to whichever key
 * has that name. A key that gains or loses such a name therefore comes under different rules, so the
 * approvers who can change the rules must agree.
 */

import { OPERATION_ROWS, type OperationName } from '../config/operations.js';
import type { KeyAttributes } from '../storage/keystore/attributes.js';
import type { ApprovalPolicy, Rule } from './policy.js';

type StoredKeyName = KeyAttributes['name'];

export interface KeyNames {
  /** The key name against which rules are matched. */
  readonly keyName: string | undefined;
  /** The names that the key gains or loses through the request. */
  readonly names: readonly string[];
}

/**
 * Returns the key names of a request, as this party sees them. `stored` holds this party's attributes of the
 * key. `after` is the name that the request gives the key: `null` for no name, or undefined if the request
 * does not change the name.
 *
 * A party that receives a share without already having one takes the name from the request. This is safe
 * because the existing holders would stop a false name: a resharing needs a quorum of them, and each refuses
 * to give new holders a name that differs from the one it has stored.
 */
export function namesOf(
  stored: Pick<KeyAttributes, 'name'> | undefined,
  operation: OperationName,
  after: StoredKeyName | undefined,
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
 * Whether the rule releases the names of keys that it lists explicitly, as a rule for `delete` can. Such a
 * rule needs no further approvers, because its authors have already agreed that these keys may be deleted and
 * their names reused.
 */
export const freesOwnNames = (rule: Rule): boolean =>
  OPERATION_ROWS[rule.operation].keyName === 'freed' && rule.key !== undefined;

/**
 * Returns those of `names` that some rule mentions. Changing such a name must satisfy a rule for `approvals`,
 * in addition to `rule`.
 */
export function guardedNames(
  { rules }: ApprovalPolicy,
  rule: Rule,
  names: readonly string[] = [],
): readonly string[] {
  if (freesOwnNames(rule)) return [];
  return names.filter((name) => rules.some(({ key }) => key?.includes(name)));
}
