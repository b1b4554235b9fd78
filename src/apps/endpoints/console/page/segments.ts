/**
 * Splits the daemon's description of a message into segments that the page styles differently, such as
 * amounts and addresses. In that description, risky characters are written as escapes, such as `\u{fc}` for
 * `ü`.
 *
 * The segments keep the order of the text, and change it in only two ways: amounts get thousands separators,
 * and harmless escapes become letters. This module does not need a browser.
 */

import type { Mark } from '../../../../policy/content/marks.js';
import type { DisplayField } from '../../../../policy/content/message-type.js';

export interface TextSegment {
  /** The style of the segment. A `spelt` segment is an escape that is displayed literally, as in `\u{fc}`. */
  readonly is: 'text' | 'spelt' | 'address' | Mark['is'];
  readonly text: string;
}

/**
 * The characters that are safe to show unescaped: precomposed Latin letters with accents, and three currency
 * signs. Letters that could be mistaken for plain ones are excluded: the dotless i, the L with a middle dot,
 * kra, the long s, and the ij ligatures.
 */
const ORDINARY = /^[£¥€À-ÖØ-öø-İĴ-ķĹ-ľŁ-ňŊ-žƠơƯưȘ-țẞẠ-ỹ]$/u;
/**
 * An escape can have a repeat count: `\u{fc*5}` stands for `üüüüü`. Such an escape is converted to letters
 * only if its count is at most this number.
 */
const MAX_RUN = 3;
const ESCAPE = /(\\u\{[0-9a-f]{1,6}(?:\*\d+)?\})/;

function lettersOf(escaped: string): string | undefined {
  const [hex = '', count = '1'] = escaped.slice(3, -1).split('*');
  const code = Number.parseInt(hex, 16);
  const letter = code <= 0xffff ? String.fromCharCode(code) : '';
  return ORDINARY.test(letter) && Number(count) <= MAX_RUN ? letter.repeat(Number(count)) : undefined;
}

/**
 * Splits an untrusted text into plain text and escapes. Harmless escapes are converted to letters, unless
 * `isSpelt` is true.
 */
export const textSegments = (text: string, isSpelt = false): TextSegment[] =>
  text.split(ESCAPE).flatMap((piece, at): TextSegment[] => {
    const letters = at % 2 === 0 ? piece : isSpelt ? undefined : lettersOf(piece);
    return piece === ''
      ? []
      : [letters === undefined ? { is: 'spelt', text: piece } : { is: 'text', text: letters }];
  });

/**
 * Adds thousands separators, so that `1250000.5` becomes `1,250,000.5`. Text that is not a decimal number is
 * returned unchanged.
 */
export function amount(number: string): string {
  const [, whole, fraction = ''] = /^([1-9]\d{3,99})(\.\d+)?$/.exec(number) ?? [];
  return whole === undefined ? number : whole.replace(/\B(?=(\d{3})+$)/g, ',') + fraction;
}

const ADDRESS =
  /(?<![\w.])(0x[0-9a-fA-F]{40}|(?:bc|tb|bcrt)1[02-9ac-hj-np-z]{20,87}|(?=\d*[A-Za-z])(?=[A-Za-z]*\d)[1-9A-HJ-NP-Za-km-z]{26,44}|[1-9A-HJ-NP-Za-km-z]{43,44})(?!\w)/g;

/** Splits a line about the approval policy. The parts at odd indices are addresses or fingerprints. */
export const splitAtAddresses = (line: string): string[] =>
  line.split(
    /\b(0x[0-9a-fA-F]{40}|[0-9a-f]{64}|(?:bc|tb|bcrt)1[0-9a-z]{30,87}|[1-9A-HJ-NP-Za-km-z]{43,44})\b/,
  );

/**
 * Splits the description of a payment into segments.
 *
 * - `marks` gives the positions of amounts, and of labels that say whether an address is on an allowlist. The
 *   daemon's decoder sets these marks, so a requester cannot forge them.
 * - Addresses are recognised by their format. The text between the first and the last double quote is
 *   skipped, because quoted text comes from an untrusted author.
 */
export function moneySegments(line: string, marks: readonly Mark[], isSpelt = false): TextSegment[] {
  const first = line.indexOf('"');
  const last = line.lastIndexOf('"');
  // A truncated line may end inside a quotation, so everything after its first double quote counts as quoted.
  // It may also end inside a marked range, and that mark is then dropped.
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
  const segments: TextSegment[][] = [];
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

/** Whether the decoder of this message type describes amounts and addresses. */
export const isMoney = (kind: string | undefined): boolean =>
  /^(ethereum|ethereum-typed-data|ethereum-authorization|bitcoin|solana)$/.test(kind ?? '');

/**
 * Splits the value of a decoded field into segments. The fields `memo` and `as text` (the data in a Bitcoin
 * output) hold untrusted text without quotes. Addresses in them must not be highlighted, so they are treated
 * as plain text.
 */
export const fieldSegments = (
  kind: string,
  { name, value }: DisplayField,
  marks: readonly Mark[],
  isSpelt = false,
): TextSegment[] =>
  isMoney(kind) && name !== 'memo' && name !== 'as text'
    ? moneySegments(value, marks, isSpelt)
    : textSegments(value, isSpelt);

export const plainOf = (segments: readonly TextSegment[]): string =>
  segments.map(({ text }) => text).join('');
