/** The lists of an approval policy, and what approvers read beside their addresses. */
import { plainAddress } from '../content/addresses.js';

export function namesIn(lists: Readonly<Record<string, readonly string[]>>): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const [list, items] of Object.entries(lists))
    for (const item of items) {
      const address = plainAddress(item);
      if (address !== undefined && !names.has(address)) names.set(address, `in the list ${list}`);
    }
  return names;
}
