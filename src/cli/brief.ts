/** Short words for keys, policies and requests in everyday output. `--verbose` prints whole ids and formulas instead. */

/** A key as people call it: its name, or else the first digits of its id. `--key` takes both. */
export const keyLabel = ({
  name,
  keyId,
}: {
  readonly name?: string | undefined;
  readonly keyId: string;
}): string => name ?? keyId.slice(0, 8);

/** The first digits of the id of a request. Commands that only read take them. */
export const shortId = (id: string): string => id.slice(0, 16);

/**
 * "3 of alice, bob, charlie, dave" for a policy as `formatPolicy` writes it, and as events and results have it. An inner gate
 * stands in brackets: "all of alice, (1 of bob, charlie)".
 */
export function policyWords(formula: string): string {
  const words = formula
    .replace(/Leaf\(([^()]*)\)/g, '$1')
    .replace(/Threshold\((\d+), /g, '($1 of ')
    .replaceAll('And(', '(all of ')
    .replaceAll('Or(', '(1 of ');
  return words.startsWith('(') ? words.slice(1, -1) : words;
}
