/**
 * Cuts a line of escaped text, as readers write it, into the pieces that the page draws in different ways. Needs no browser.
 * Pieces keep their order, and only separators and letters differ from the line.
 */
import type { Field } from '../../../content/kind.js';
import type { Mark } from '../../../content/marks.js';

export interface Segment {
  readonly is: 'text' | 'spelt' | 'address' | Mark['is'];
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

const ADDRESS =
  /(?<![\w.])(0x[0-9a-fA-F]{40}|(?:bc|tb|bcrt)1[02-9ac-hj-np-z]{20,87}|(?=\d*[A-Za-z])(?=[A-Za-z]*\d)[1-9A-HJ-NP-Za-km-z]{26,44}|[1-9A-HJ-NP-Za-km-z]{43,44})(?!\w)/g;

/** A line about the approval policy. Every second part is an address or a fingerprint. */
export const splitAtAddresses = (line: string): string[] =>
  line.split(
    /\b(0x[0-9a-fA-F]{40}|[0-9a-f]{64}|(?:bc|tb|bcrt)1[0-9a-z]{30,87}|[1-9A-HJ-NP-Za-km-z]{43,44})\b/,
  );

/**
 * Words of a reader about money. Only its `marks` make an amount, or say whether an address is listed. Addresses are known by their
 * form, and get no groups from the first double quote to the last: that is somebody else's text.
 */
export function moneySegments(line: string, marks: readonly Mark[], isSpelt = false): Segment[] {
  const [first, last] = [line.indexOf('"'), line.lastIndexOf('"')];
  // A line that is cut may end inside a quotation, or inside a mark.
  const isCut = line.endsWith('...');
  const isQuoted = (at: number): boolean =>
    first >= 0 && at >= first && (at <= last || first === last || isCut);
  const parts = [
    ...marks.filter(({ to }) => to <= line.length - (isCut ? 3 : 0)),
    ...Array.from(line.matchAll(ADDRESS), ({ 0: found, index }) => ({
      is: 'address' as const,
      from: index,
      to: index + found.length,
    })).filter(({ from }) => !isQuoted(from)),
  ].sort((a, b) => a.from - b.from);
  const segments: Segment[][] = [];
  let end = 0;
  for (const { is, from, to } of parts) {
    if (from < end) continue;
    const text = is === 'amount' ? amount(line.slice(from, to)) : line.slice(from, to);
    segments.push(
      textSegments(line.slice(end, from), isSpelt),
      textSegments(text, isSpelt).map((each) => (each.is === 'text' ? { is, text: each.text } : each)),
    );
    end = to;
  }
  return [...segments.flat(), ...textSegments(line.slice(end), isSpelt)];
}

/** Whether the reader of this kind writes about amounts and addresses. */
export const isMoney = (kind: string | undefined): boolean =>
  /^(ethereum|ethereum-typed-data|ethereum-authorization|bitcoin|solana)$/.test(kind ?? '');

/** The value of a field, with its own marks. A memo, and the text of a data output, stand without quotes. */
export const fieldSegments = (
  kind: string,
  { name, value }: Field,
  marks: readonly Mark[],
  isSpelt = false,
): Segment[] =>
  isMoney(kind) && name !== 'memo' && name !== 'as text'
    ? moneySegments(value, marks, isSpelt)
    : textSegments(value, isSpelt);

export const plainOf = (segments: readonly Segment[]): string => segments.map(({ text }) => text).join('');
