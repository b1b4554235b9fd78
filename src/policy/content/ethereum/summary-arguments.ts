/**
 * Selects the arguments to show in the one-line summary of a contract call. This is needed when the
 * configuration does not say which argument is the amount or the recipient.
 *
 * An address is "unlisted" if the configuration gives it no name.
 */
import type { ArgumentLeaf } from './abi.js';
import type { CallContext } from './action.js';
import { COIN_ADDRESS } from './assets.js';
import { isUnlistedAddress, lossAt, payeeText } from './display.js';
import { isLargest, isLikelyReceiver, isLikelyTime, likelyAmounts } from './likely-units.js';

/**
 * The summary shows up to this many unlisted addresses, and says how many more there are. It also shows up to
 * this many numeric arguments. Both are shown even if they exceed {@link MAX_LENGTH}.
 */
const MIN_SHOWN = 2;
/** Further values are added as long as the whole list has at most this many characters. */
const MAX_LENGTH = 80;

const isReceiver = (leaf: ArgumentLeaf): boolean =>
  isLikelyReceiver(leaf) || /operator|owner/i.test(leaf.name);

/**
 * Returns the address arguments that approvers should notice, without duplicates. These are unlisted
 * addresses, and recipients at which funds would be lost. Recipients come first. Otherwise other addresses,
 * such as the tokens of a swap, could push the recipients out of the summary.
 */
function suspectAddressesIn(leaves: readonly ArgumentLeaf[], scene: CallContext): readonly ArgumentLeaf[] {
  const seen = new Set<unknown>();
  const isLost = (leaf: ArgumentLeaf): boolean =>
    isReceiver(leaf) && !!lossAt(leaf.value as string, scene, 'argument');
  return leaves
    .filter((leaf) => {
      if (leaf.type !== 'address') return false;
      const address = leaf.value as string;
      return isLost(leaf) || (!COIN_ADDRESS.test(address) && isUnlistedAddress(address, scene));
    })
    .toSorted(
      (a, b) => Number(isLost(b)) - Number(isLost(a)) || Number(isReceiver(b)) - Number(isReceiver(a)),
    )
    .filter(({ value }) => !seen.has(value) && seen.add(value));
}

function unlistedAddressTexts(unlisted: readonly ArgumentLeaf[], scene: CallContext): readonly string[] {
  const more = unlisted.length - MIN_SHOWN;
  return [
    ...unlisted
      .slice(0, MIN_SHOWN)
      .map(({ path, value }) => `${path} ${payeeText(value as string, scene, 'argument')}`),
    ...(more > 0 ? [`${more} more in no list`] : []),
  ];
}

const bracketed = (texts: readonly string[]): string => (texts.length === 0 ? '' : ` (${texts.join(', ')})`);

/** Formats only the addresses that {@link suspectAddressesIn} finds, for a summary. */
export const unlistedAddressesText = (leaves: readonly ArgumentLeaf[], scene: CallContext): string =>
  bracketed(unlistedAddressTexts(suspectAddressesIn(leaves, scene), scene));

/**
 * Formats the most important arguments for a summary: unlisted addresses first, then amounts, then other
 * values that still fit. Strings and bytes are left out. Approvers see those in the details of the request.
 */
export function mainArgumentsText(leaves: readonly ArgumentLeaf[], scene: CallContext): string {
  const unlisted = suspectAddressesIn(leaves, scene);
  const likely = likelyAmounts(leaves, scene);
  const textOf = (leaf: ArgumentLeaf): string => {
    const amount = likely.get(leaf)?.amount;
    if (amount !== undefined) return `${leaf.path} probably ${amount}`;
    if (!isLargest(leaf)) return `${leaf.path} ${leaf.value}`;
    return `${leaf.path} ${isLikelyTime(leaf) ? 'never' : 'all'} (the largest number)`;
  };
  const rankOf = (leaf: ArgumentLeaf): number => {
    if (typeof leaf.value !== 'bigint' || isLikelyTime(leaf)) return 0;
    if (likely.get(leaf)?.isSpent) return 4;
    return likely.has(leaf) || isLargest(leaf)
      ? 3
      : /amount|value|assets|shares|wad/i.test(leaf.name)
        ? 2
        : 1;
  };
  const unlistedValues = new Set(unlisted.map(({ value }) => value));
  const others = leaves
    .filter(
      ({ type, value }) => type !== undefined && typeof value !== 'object' && !unlistedValues.has(value),
    )
    .toSorted((a, b) => rankOf(b) - rankOf(a));
  const texts = [...unlistedAddressTexts(unlisted, scene)];
  let shown = 0;
  for (const leaf of others) {
    const isAlways = shown < MIN_SHOWN && rankOf(leaf) > 0;
    if (!isAlways && [...texts, textOf(leaf)].join(', ').length > MAX_LENGTH) break;
    texts.push(textOf(leaf));
    shown += 1;
  }
  const isCut = texts.length > 0 && shown + Math.min(unlisted.length, MIN_SHOWN) < leaves.length;
  return bracketed([...texts, ...(isCut ? ['...'] : [])]);
}
