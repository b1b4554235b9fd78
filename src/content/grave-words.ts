/** What is grave about a message, in words for people who decide on it. */
import { folded, printable } from '../core/untrusted.js';
import { GRAVE_READINGS } from './grave.js';

const WORDS = new Map<string, string>(Object.entries(GRAVE_READINGS));

/** One sentence for each name. Most grave messages call a contract, so that comes last. */
export const graveWords = (grave: readonly string[] = []): string[] =>
  grave
    .toSorted((one, other) => Number(one === 'calls') - Number(other === 'calls'))
    .map(
      (name) => `High risk: ${WORDS.get(name)?.replaceAll('`', '') ?? 'unknown here'} (${printable(name)})`,
    );

/** The same for a terminal. */
export const graveLines = (grave: readonly string[] | undefined, indent = '  '): string[] =>
  graveWords(grave).flatMap((words) => folded(words, `${indent}! `, `${indent}  > `));
