/**
 * Determines the key names against which approval rules are matched. A rule that names a key, such as
 * `treasury`, applies to whichever key has that name. Renaming a key can therefore put it under different
 * rules, just as a policy change can. So if a rule mentions the old or the new name, the renaming also needs
 * the approvals that a policy change needs.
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
 * Returns the key names of a request, as this party sees them. `stored` holds the key's attributes at this
 * party, and is undefined if this party has no share. `after` is the name that the request gives the key:
 * `null` for no name, or undefined if the request does not change the name.
 *
 * A party that becomes a new holder in a resharing has no stored name, so it trusts the name in the request.
 * This is safe, because the resharing also needs a quorum of the existing holders. Each existing holder
 * refuses if the name in the request differs from the name that it has stored.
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
 * Whether the rule is for deleting keys, and lists specific keys in its `key` field. Deleting a key frees its
 * name for another key. If a rule mentions that name, the deletion normally also needs the approvals of a
 * policy change. A deletion rule that lists the key is the exception: its authors have already agreed that
 * the name may become free.
 */
export const freesOwnNames = (rule: Rule): boolean =>
  OPERATION_ROWS[rule.operation].keyName === 'freed' && rule.key !== undefined;

/**
 * Returns the names in `names` that occur in the `key` field of any rule. If a key gains or loses such a
 * name, the request must satisfy two rules: `rule`, and a rule for policy changes (the operation
 * `approvals`). The result is empty if {@link freesOwnNames} is true for `rule`.
 */
export function guardedNames(
  { rules }: ApprovalPolicy,
  rule: Rule,
  names: readonly string[] = [],
): readonly string[] {
  if (freesOwnNames(rule)) return [];
  return names.filter((name) => rules.some(({ key }) => key?.includes(name)));
}
