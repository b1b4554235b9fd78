/** Describes the risk flags of a message in words, for approvers. */
import { folded, printable } from '../core/untrusted.js';
import { GRAVE_READINGS } from './grave.js';

const WORDS = new Map<string, string>(Object.entries(GRAVE_READINGS));

/**
 * Returns one sentence for each risk flag. `calls` comes last, because most high-risk messages have it and it
 * says the least.
 */
export const graveWords = (grave: readonly string[] = []): string[] =>
  grave
    .toSorted((one, other) => Number(one === 'calls') - Number(other === 'calls'))
    .map(
      (name) => `High risk: ${WORDS.get(name)?.replaceAll('`', '') ?? 'unknown here'} (${printable(name)})`,
    );

/** Like {@link graveWords}, but indented and wrapped for a terminal. */
export const graveLines = (grave: readonly string[] | undefined, indent = '  '): string[] =>
  graveWords(grave).flatMap((words) => folded(words, `${indent}! `, `${indent}  > `));
