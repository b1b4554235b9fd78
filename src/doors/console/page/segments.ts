/**
 * Cuts a line of printable ASCII, as readers write it, into the pieces that the page draws in different ways. Needs no browser.
 * Pieces keep their order, and only separators and letters differ from the line.
 */

export interface Segment {
  readonly is: 'text' | 'spelt' | 'address' | 'amount' | 'listed' | 'unlisted';
  readonly text: string;
}

/**
 * What reads as itself: Latin letters with accents, each as one character, and the signs of three currencies. Left out are
 * those that pass for plain letters: the dotless i, the i and L with dots, kra, the long s, and ligatures of i and j.
 */
const ORDINARY = /^[£¥€À-ÖØ-öø-İĴ-ķĹ-ľŁ-ňŊ-žƠơƯưȘ-țẞẠ-ỹ]$/u;
/** A longer run of one letter keeps its count. */
const MAX_RUN = 3;
const ESCAPE = /(\\u\{[0-9a-f]{1,6}(?:\*\d+)?\})/;

function lettersOf(escaped: string): string | undefined {
  const [hex = '', count = '1'] = escaped.slice(3, -1).split('*');
  const code = Number.parseInt(hex, 16);
  const letter = code <= 0xffff ? String.fromCharCode(code) : '';
  return ORDINARY.test(letter) && Number(count) <= MAX_RUN ? letter.repeat(Number(count)) : undefined;
}

/** A text of any author. With `isSpelt`, all escapes stay. */
export const textSegments = (text: string, isSpelt = false): Segment[] =>
  text.split(ESCAPE).flatMap((piece, at): Segment[] => {
    const letters = at % 2 === 0 ? piece : isSpelt ? undefined : lettersOf(piece);
    return piece === ''
      ? []
      : [letters === undefined ? { is: 'spelt', text: piece } : { is: 'text', text: letters }];
  });

/** `1250000.5` as `1,250,000.5`. Any text but a decimal number stays as it is. */
export function amount(number: string): string {
  const [, whole, fraction = ''] = /^([1-9]\d{3,99})(\.\d+)?$/.exec(number) ?? [];
  return whole === undefined ? number : whole.replace(/\B(?=(\d{3})+$)/g, ',') + fraction;
}

const ADDRESS = String.raw`(?<![\w.])(?<address>0x[0-9a-fA-F]{40}|(?:bc|tb|bcrt)1[02-9ac-hj-np-z]{20,87}|(?=\d*[A-Za-z])(?=[A-Za-z]*\d)[1-9A-HJ-NP-Za-km-z]{26,44}|[1-9A-HJ-NP-Za-km-z]{43,44})(?!\w)`;
/** The name from the lists. It may have brackets of its own. */
const NAME = String.raw`(?: \((?<name>(?:[^()]|\([^()]*\))*)\))?`;
/** A number between a word that leads to an amount and a unit. No id, nonce, chain or time stands so. */
const AMOUNT = String.raw`(?<=^|: |\b(?:of|most|least|take|fee|and|up to|with|for|tip) )(?<amount>\d+(?:\.\d+)?)(?= (?:[\w.-]*[A-Z][\w.-]*[A-Z]|gwei|units of|of the coin|in the smallest))`;
const PIECES = new RegExp(`${ADDRESS}${NAME}|${AMOUNT}`, 'g');

/** A line about the approval policy. Every second part is an address or a fingerprint. */
export const splitAtAddresses = (line: string): string[] =>
  line.split(
    /\b(0x[0-9a-fA-F]{40}|[0-9a-f]{64}|(?:bc|tb|bcrt)1[0-9a-z]{30,87}|[1-9A-HJ-NP-Za-km-z]{43,44})\b/,
  );

/** Words of a reader about money. All from the first double quote to the last is somebody else's text. */
export function moneySegments(line: string, isSpelt = false): Segment[] {
  const [first, last] = [line.indexOf('"'), line.lastIndexOf('"')];
  // A line that is cut may end inside a quotation.
  const isOpen = first === last || line.endsWith('...');
  const isQuoted = (at: number): boolean => first >= 0 && at >= first && (at <= last || isOpen);
  const segments: Segment[][] = [];
  let end = 0;
  for (const { 0: found, index, groups = {} } of line.matchAll(PIECES)) {
    if (isQuoted(index)) continue;
    const { address, name } = groups;
    segments.push(textSegments(line.slice(end, index), isSpelt));
    end = index + found.length;
    segments.push([
      address === undefined ? { is: 'amount', text: amount(found) } : { is: 'address', text: address },
    ]);
    if (name === undefined) continue;
    const is = name === 'not in any list' || name.startsWith('WARNING') ? 'unlisted' : 'listed';
    const named = textSegments(` (${name})`, isSpelt);
    segments.push(named.map((each) => (each.is === 'text' ? { is, text: each.text } : each)));
  }
  return [...segments.flat(), ...textSegments(line.slice(end), isSpelt)];
}

/** Whether the reader of this kind writes about amounts and addresses. */
export const isMoney = (kind: string | undefined): boolean =>
  /^(ethereum|ethereum-typed-data|ethereum-authorization|bitcoin|solana)$/.test(kind ?? '');

/** The fields of such a message whose values the reader has worded. An argument of a call begins with a point. */
const WORDED =
  /^(call [\d.]+ )?(\..*|amount|to|from|back|by|fee|gas|price|attached|in all|account|authority|delegate|contract|new contract|token|sender|factory|paymaster|who may take|sells at most|buys at least)$/;

/** The value of a field. A value of typed data may be any text, so an address there gets its groups and nothing else. */
export function fieldSegments(kind: string, name: string, value: string, isSpelt = false): Segment[] {
  if (!isMoney(kind)) return textSegments(value, isSpelt);
  if (kind === 'solana') return (name === 'memo' ? textSegments : moneySegments)(value, isSpelt);
  if (WORDED.test(name)) return moneySegments(value, isSpelt);
  const [address] = /^0x[0-9a-fA-F]{40}(?=$| \()/.exec(value) ?? [];
  if (address === undefined) return textSegments(value, isSpelt);
  return [{ is: 'address', text: address }, ...textSegments(value.slice(address.length), isSpelt)];
}

export const plainOf = (segments: readonly Segment[]): string => segments.map(({ text }) => text).join('');
