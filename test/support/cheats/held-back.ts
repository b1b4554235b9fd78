/** Holds messages back until no party can make progress. For use with the runs of rehearsed.ts. */
import type { Intercept } from '../protocol/memory-network.js';
import type { Held } from './rehearsed.js';
import { type Target, tamper } from './tamper.js';

/**
 * Holds back the messages that match `target`, and those that follow them on their connection. When no party can make progress without them, it calls
 * `meanwhile`, which can inspect the parties. It then delivers the messages, unless `forGood` is set.
 */
export function holdBack(
  target: Target,
  meanwhile: () => void,
  { forGood = false } = {},
): { readonly intercept: Intercept; readonly heldBack: () => readonly Held[] } {
  const held: Held[] = [];
  const matching = tamper(target, (bytes, { from, to }) => {
    held.push({ from, to, bytes });
    return [];
  });
  let isReleased = false;
  const intercept: Intercept = (from, to, bytes) => {
    if (isReleased || !held.some((each) => each.from === from && each.to === to))
      return matching.intercept(from, to, bytes);
    held.push({ from, to, bytes });
    return [];
  };
  const heldBack = () => {
    isReleased = !forGood;
    if (held.length === 0) throw new Error('nothing was held back');
    meanwhile();
    return forGood ? [] : held;
  };
  return { intercept, heldBack };
}
