/** Finds misspelt options where unknown names must be passed over, because released programs may give some. */

/** The option of a lasting request that `name` seems to mean, such as `idempotencyKey` for `idempotency_key`. */
export function optionMeantBy(name: string): 'idempotencyKey' | 'detach' | 'note' | undefined {
  const letters = name.toLowerCase().replace(/[^a-z]/g, '');
  if (/i[dn]{1,2}e?[mn]?pot|^idem|^i.{3,7}t[ae]ncy(?:key)?$/.test(letters)) return 'idempotencyKey';
  if (/^(?:is)?d[ea]t{1,2}[ae]?t?ch(?:ed)?$/.test(letters)) return 'detach';
  return /^no{1,2}t{1,2}es?$|^noet$/.test(letters) ? 'note' : undefined;
}
