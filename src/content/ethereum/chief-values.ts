/** The arguments that a summary names where an entry does not say what its function pays, or whom. */
import type { Leaf } from './abi.js';
import type { Scene } from './action.js';
import { COIN_ADDRESS } from './assets.js';
import { isLargest, isLikelyTime, likelyAmounts } from './likely-units.js';
import { isStranger, withLoss } from './shown.js';

/** A summary always has so many addresses that are in no list, and so many amounts. */
const ALWAYS = 2;
/** Further values stand in a summary while all have at most so many characters. */
const ROOM = 80;

const isReceiver = ({ name }: Leaf): boolean =>
  /(^|\.)_?(to|dst|onBehalfOf)$|receiver|recipient|beneficiar|spender|operator|owner/i.test(name);

/** The addresses that are in no list, each once. Receivers come first, so that a path of tokens hides none. */
function strangersIn(leaves: readonly Leaf[], scene: Scene): readonly Leaf[] {
  const seen = new Set<unknown>();
  return leaves
    .filter((leaf) => {
      if (leaf.type !== 'address') return false;
      const address = leaf.value as string;
      return COIN_ADDRESS.test(address) ? isReceiver(leaf) : isStranger(address, scene);
    })
    .toSorted((a, b) => Number(isReceiver(b)) - Number(isReceiver(a)))
    .filter(({ value }) => !seen.has(value) && seen.add(value));
}

function strangerTexts(strangers: readonly Leaf[]): readonly string[] {
  const more = strangers.length - ALWAYS;
  return [
    ...strangers.slice(0, ALWAYS).map(({ path, value }) => `${path} ${withLoss(value as string)}`),
    ...(more > 0 ? [`${more} more in no list`] : []),
  ];
}

const bracketed = (texts: readonly string[]): string => (texts.length === 0 ? '' : ` (${texts.join(', ')})`);

/** Only the addresses that are in no list. */
export const strangeValues = (leaves: readonly Leaf[], scene: Scene): string =>
  bracketed(strangerTexts(strangersIn(leaves, scene)));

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
  const texts = [...strangerTexts(strangers)];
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
