/** Words that the sentences about an approval policy share. */
import { asciiJson, isPrintable, quotedText, visible } from '../core/untrusted.js';

/** A text of the file. Anything but a plain word stands in quotes, so that it cannot pass for words of this program. */
export const word = (text: string): string => (/^[\w.:/*+=$-]+$/.test(text) ? text : inQuotes(text));

export const inQuotes = (value: unknown): string => visible(asciiJson(value));

/** A display name or a title in quotes. */
export const titled = (name: string): string =>
  isPrintable(name) ? inQuotes(name) : quotedText(name, Number.POSITIVE_INFINITY);

/** `ann, bea and cleo` */
export const joined = (texts: readonly string[], last: 'and' | 'or' = 'and'): string =>
  texts.length < 2 ? texts.join('') : `${texts.slice(0, -1).join(', ')} ${last} ${texts.at(-1)}`;

/** The first few of many texts, for remarks that only repeat what stands elsewhere. */
export const some = (texts: readonly string[], most = 8): string =>
  joined(texts.length > most ? [...texts.slice(0, most - 1), `${texts.length - most + 1} others`] : texts);

export const counted = (number: number, one: string, many = `${one}s`): string =>
  `${number} ${number === 1 ? one : many}`;

/** A decimal number with commas between its thousands. */
export const separated = (amount: string): string =>
  amount.replace(/\d+/, (whole) => whole.replace(/\B(?=(\d{3})+$)/g, ','));

export const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);
