/**
 * Determines the key names against which approval rules are matched. A rule that names a key, such as
 * `treasury`, applies to whichever key has that name. Renaming a key can therefore put it under different
 * rules, just as a policy change can. So the approvers who can change the policy must also agree to such a
 * renaming.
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
 * key, if it has a share. `after` is the name that the request gives the key: `null` for no name, or
 * undefined if the request does not change the name.
 *
 * A party that becomes a new holder has no stored name, so it trusts the name in the request. This is safe,
 * because a resharing needs a quorum of the existing holders. Each of them refuses the resharing if the name
 * in the request differs from its own stored name.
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
 * Whether the rule is for deleting keys, and lists these keys in its `key` field. Deleting a key frees its
 * name for another key, which normally needs the approvers of policy changes too. Under such a rule they are
 * not needed, because the rule's authors have already agreed that these keys may be deleted and their names
 * reused.
 */
export const freesOwnNames = (rule: Rule): boolean =>
  OPERATION_ROWS[rule.operation].keyName === 'freed' && rule.key !== undefined;

/**
 * Returns those of `names` that some rule has in its `key` field. A request in which a key gains or loses
 * such a name must satisfy two rules: `rule`, and a rule for policy changes (the operation `approvals`). The
 * result is empty if {@link freesOwnNames} is true for `rule`.
 */
export function guardedNames(
  { rules }: ApprovalPolicy,
  rule: Rule,
  names: readonly string[] = [],
): readonly string[] {
  if (freesOwnNames(rule)) return [];
  return names.filter((name) => rules.some(({ key }) => key?.includes(name)));
}
