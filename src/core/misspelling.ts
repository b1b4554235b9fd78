/**
 * Detects misspelt option names in calls to the SDK and the API. These calls cannot simply reject every
 * unknown name, because existing applications may pass extra names and must keep working.
 */

/**
 * Returns the request option that `name` seems to mean, such as `idempotencyKey` for `idempotency_key`.
 * Returns undefined if `name` does not resemble `idempotencyKey`, `detach` or `note`.
 */
export function optionMeantBy(name: string): 'idempotencyKey' | 'detach' | 'note' | undefined {
  const letters = name.toLowerCase().replace(/[^a-z]/g, '');
  if (/i[dn]{1,2}e?[mn]?pot|^idem|^i.{3,7}t[ae]ncy(?:key)?$/.test(letters)) return 'idempotencyKey';
  if (/^(?:is)?d[ea]t{1,2}[ae]?t?ch(?:ed)?$/.test(letters)) return 'detach';
  return /^no{1,2}t{1,2}es?$|^noet$/.test(letters) ? 'note' : undefined;
}
