/** A signing policy in words, for the command line and the console. */

/**
 * Converts a policy from the text form of `formatPolicy`, which events and results contain, into words: "3 of
 * alice, bob, charlie, dave". An inner gate is shown in brackets: "all of alice, (1 of bob, charlie)".
 */
export function policyWords(formula: string): string {
  const words = formula
    .replace(/Leaf\(([^()]*)\)/g, '$1')
    .replace(/Threshold\((\d+), /g, '($1 of ')
    .replaceAll('And(', '(all of ')
    .replaceAll('Or(', '(1 of ');
  return words.startsWith('(') ? words.slice(1, -1) : words;
}
