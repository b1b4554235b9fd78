/**
 * Detects misspelt options in calls where unknown names cannot simply be rejected, because existing
 * applications may pass some.
 */

/**
 * Returns the option of a durable request that `name` seems to mean, such as `idempotencyKey` for
 * `idempotency_key`.
 */
export function optionMeantBy(name: string): 'idempotencyKey' | 'detach' | 'note' | undefined {
  const letters = name.toLowerCase().replace(/[^a-z]/g, '');
  if (/i[dn]{1,2}e?[mn]?pot|^idem|^i.{3,7}t[ae]ncy(?:key)?$/.test(letters)) return 'idempotencyKey';
  if (/^(?:is)?d[ea]t{1,2}[ae]?t?ch(?:ed)?$/.test(letters)) return 'detach';
  return /^no{1,2}t{1,2}es?$|^noet$/.test(letters) ? 'note' : undefined;
}
