/** The arguments that a summary names where an entry does not say what its function pays, or whom. */
import type { Leaf } from './abi.js';
import type { Scene } from './action.js';
import { COIN_ADDRESS } from './assets.js';
import { isLargest, isLikelyReceiver, isLikelyTime, likelyAmounts } from './likely-units.js';
import { isStranger, lossAt, payeeText } from './shown.js';

/** A summary always has so many addresses that are in no list, and so many amounts. */
const ALWAYS = 2;
/** Further values stand in a summary while all have at most so many characters. */
const ROOM = 80;

const isReceiver = (leaf: Leaf): boolean => isLikelyReceiver(leaf) || /operator|owner/i.test(leaf.name);

/** The addresses that are in no list, each once. Receivers come first, so that a path of tokens hides none. */
function strangersIn(leaves: readonly Leaf[], scene: Scene): readonly Leaf[] {
  const seen = new Set<unknown>();
  const isLost = (leaf: Leaf): boolean =>
    isReceiver(leaf) && !!lossAt(leaf.value as string, scene, 'argument');
  return leaves
    .filter((leaf) => {
      if (leaf.type !== 'address') return false;
      const address = leaf.value as string;
      return isLost(leaf) || (!COIN_ADDRESS.test(address) && isStranger(address, scene));
    })
    .toSorted(
      (a, b) => Number(isLost(b)) - Number(isLost(a)) || Number(isReceiver(b)) - Number(isReceiver(a)),
    )
    .filter(({ value }) => !seen.has(value) && seen.add(value));
}

function strangerTexts(strangers: readonly Leaf[], scene: Scene): readonly string[] {
  const more = strangers.length - ALWAYS;
  return [
    ...strangers
      .slice(0, ALWAYS)
      .map(({ path, value }) => `${path} ${payeeText(value as string, scene, 'argument')}`),
    ...(more > 0 ? [`${more} more in no list`] : []),
  ];
}

const bracketed = (texts: readonly string[]): string => (texts.length === 0 ? '' : ` (${texts.join(', ')})`);

/** Only the addresses that are in no list. */
export const strangeValues = (leaves: readonly Leaf[], scene: Scene): string =>
  bracketed(strangerTexts(strangersIn(leaves, scene), scene));

/** The addresses that are in no list, then the amounts, then what else fits. Texts and bytes stand in the fields only. */
export function chiefValues(leaves: readonly Leaf[], scene: Scene): string {
  const strangers = strangersIn(leaves, scene);
  const likely = likelyAmounts(leaves, scene);
  const textOf = (leaf: Leaf): string => {
    const amount = likely.get(leaf)?.amount;
    if (amount !== undefined) return `${leaf.path} probably ${amount}`;
    if (!isLargest(leaf)) return `${leaf.path} ${leaf.value}`;
    return `${leaf.path} ${isLikelyTime(leaf) ? 'never' : 'all'} (the largest number)`;
  };
  const rankOf = (leaf: Leaf): number => {
    if (typeof leaf.value !== 'bigint' || isLikelyTime(leaf)) return 0;
    if (likely.get(leaf)?.isSpent) return 4;
    return likely.has(leaf) || isLargest(leaf)
      ? 3
      : /amount|value|assets|shares|wad/i.test(leaf.name)
        ? 2
        : 1;
  };
  const strange = new Set(strangers.map(({ value }) => value));
  const others = leaves
    .filter(({ type, value }) => type !== undefined && typeof value !== 'object' && !strange.has(value))
    .toSorted((a, b) => rankOf(b) - rankOf(a));
  const texts = [...strangerTexts(strangers, scene)];
  let shown = 0;
  for (const leaf of others) {
    const isAlways = shown < ALWAYS && rankOf(leaf) > 0;
    if (!isAlways && [...texts, textOf(leaf)].join(', ').length > ROOM) break;
    texts.push(textOf(leaf));
    shown += 1;
  }
  const isCut = texts.length > 0 && shown + Math.min(strangers.length, ALWAYS) < leaves.length;
  return bracketed([...texts, ...(isCut ? ['...'] : [])]);
}
