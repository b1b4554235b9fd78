/** Short words for keys, policies and requests in everyday output. `--verbose` prints whole ids and formulas instead. */
import { policyWords } from '../crypto/access/policy-words.js';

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

export { policyWords };

/** `text` with each policy in {@link policyWords}. */
export function withPolicyWords(text: string): string {
  let [done, from, depth] = ['', 0, 0];
  for (const { 0: token, index } of text.matchAll(/\b(?:Threshold|And|Or|Leaf)\(|\)/g)) {
    if (token !== ')' && depth++ === 0) [done, from] = [done + text.slice(from, index), index];
    if (token === ')' && depth > 0 && --depth === 0)
      [done, from] = [done + policyWords(text.slice(from, index + 1)), index + 1];
  }
  return done + text.slice(from);
}

/**
 * The summary of a request with its policy in words, and the name that this party has stored for its key. A key without a
 * name keeps its whole id: people decide by these words.
 */
export const briefSummary = (summary: string, key: string | undefined, name: string | undefined): string =>
  withPolicyWords(key === undefined || name === undefined ? summary : summary.replace(key, name));
