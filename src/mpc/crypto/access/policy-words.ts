/** A signing policy in words, for all texts that people read. */

/** A gate without inner gates. */
const GATE = /\b(Threshold|And|Or)\(((?:\d+, )?Leaf\([^()]*\)(?:, Leaf\([^()]*\))*)\)/g;
const LEAF = /\bLeaf\(([^()]*)\)/g;

/**
 * Replaces each formula of `formatPolicy` in `text` with words: "2 of 3 (alice, bob, charlie)". An inner gate
 * counts as one member: "2 of 2 (alice, 1 of 2 (bob, charlie))".
 */
export function policyWords(text: string): string {
  // Each pass turns the innermost gates into leaves. Square brackets keep their words apart from the formula.
  const reduced = text.replace(GATE, (_, gate: string, inside: string) => {
    const members = [...inside.matchAll(LEAF)].map(([, member]) => member);
    const needed = gate === 'And' ? members.length : gate === 'Or' ? 1 : Number.parseInt(inside, 10);
    return `Leaf(${needed} of ${members.length} [${members.join(', ')}])`;
  });
  if (reduced !== text) return policyWords(reduced);
  return text.replace(LEAF, (_, words: string) => words.replaceAll('[', '(').replaceAll(']', ')'));
}

/** Whether the decoded messages of an operation may quote the requester, whose text must stay as it is. */
export const quotesRequester = (operation: string): boolean =>
  operation === 'sign' || operation === 'approvals';

/**
 * Rewords the summary of an operation on keys. The summary itself cannot change, because programs have read
 * it in JSON since the first release. Check {@link quotesRequester} before you pass a decoded message.
 */
export const summaryWords = (summary: string): string =>
  policyWords(summary.replace(/^change the terms /, 'change the attributes '));
