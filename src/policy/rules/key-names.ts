/**
 * Determines the key names against which approval rules are matched. A rule that names a key, such as
 * `treasury`, applies to whichever key has that name. Renaming a key can therefore put it under different
 * rules, just as a policy change can. So a renaming is refused if a rule or budget would lose the key. If one
 * mentions the old or the new name, the renaming also needs the approvals that a policy change needs.
 */

import { isKeyName, type KeyAttributes } from '../key-attributes.js';
import { OPERATION_ROWS, type OperationName } from '../operations.js';
import type { ApprovalPolicy, Rule } from '../policy.js';
import { titled } from '../wording.js';
import type { ConditionRequest } from './condition.js';

type StoredKeyName = KeyAttributes['name'];

export interface KeyNames {
  readonly keyName: string | undefined;
  /** The names that the key gains or loses through the request. */
  readonly names: readonly string[];
}

/**
 * Returns the key names of a request, as this party sees them.
 *
 * - `stored`: the key's attributes at this party, or undefined if this party has no share.
 * - `after`: the key's name after the request. It is `null` for no name, and undefined if the request sets no
 *   name.
 *
 * A new holder in a resharing trusts the name in the request. This is safe, because a quorum of the existing
 * holders must take part too, and each of them refuses a wrong name.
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
 * Whether the rule is for deleting keys, and names them in its `key` field. A deletion frees the key's name
 * for another key, so it can need the same approvals as a policy change. Under such a rule it does not,
 * because the rule's authors have already agreed that the name may become free.
 */
export const freesOwnNames = (rule: Rule): boolean =>
  OPERATION_ROWS[rule.operation].keyName === 'freed' && rule.key !== undefined;

/**
 * Returns those `names` that the `key` field of any rule or budget mentions. A request that adds or removes
 * such a name must satisfy both `rule` and a rule for policy changes. The result is empty if
 * {@link freesOwnNames} is true for `rule`.
 */
export function guardedNames(
  { rules, budgets }: ApprovalPolicy,
  rule: Rule,
  names: readonly string[] = [],
): readonly string[] {
  if (freesOwnNames(rule)) return [];
  return names.filter((name) => [...rules, ...budgets].some(({ key }) => key?.includes(name)));
}

/**
 * Returns why a key cannot give up its name: a rule or budget has that name, but neither the new one nor the
 * key's id. The key would leave its limits without anybody having read a change of the policy.
 */
export function renamingRefusal(
  { rules, budgets }: ApprovalPolicy,
  { operation }: Pick<Rule, 'operation'>,
  {
    key: id,
    keyName,
    names = [],
  }: Pick<ConditionRequest, 'key' | 'keyName'> & { readonly names?: readonly string[] | undefined },
): string | undefined {
  if (keyName === undefined || !names.includes(keyName) || OPERATION_ROWS[operation].keyName === 'freed')
    return undefined;
  const isKept = (each: string): boolean => each !== keyName && (each === id || names.includes(each));
  const owner = [...rules, ...budgets].find(({ key }) => key?.includes(keyName) && !key.some(isKept));
  return owner && `${titled(owner.name)} names the key ${keyName}: first add the new name to its field key`;
}

/**
 * Whether the `key` fields of two rules may refer to the same key. A rule can identify a key by its name or
 * by its id. The policy does not say which name belongs to which id. So a name in one rule may mean the same
 * key as an id in the other rule.
 */
export function mayShareKey(some: ReadonlySet<string>, others: readonly string[]): boolean {
  const forms = (keys: Iterable<string>): ReadonlySet<boolean> => new Set(Array.from(keys, isKeyName));
  const own = forms(some);
  const other = forms(others);
  return others.some((key) => some.has(key)) || [...own].some((isName) => other.has(!isName));
}
