/** Holds messages back until no party can make progress. For use with the runs of rehearsed.ts. */
import type { Intercept } from '../protocol/memory-network.js';
import type { Held } from './rehearsed.js';
import { type Target, tamper } from './tamper.js';

/**
 * Holds back the messages that match `target`. When no party can make progress without them, it calls
 * `meanwhile`, which can inspect the parties. It then delivers the messages, unless `forGood` is set.
 */
export function holdBack(
  target: Target,
  meanwhile: () => void,
  { forGood = false } = {},
): { readonly intercept: Intercept; readonly heldBack: () => readonly Held[] } {
  const held: Held[] = [];
  const { intercept } = tamper(target, (bytes, { from, to }) => {
    held.push({ from, to, bytes });
    return [];
  });
  const heldBack = () => {
    if (held.length === 0) throw new Error('nothing was held back');
    meanwhile();
    return forGood ? [] : held;
  };
  return { intercept, heldBack };
}
