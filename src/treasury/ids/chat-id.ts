/**
 * Writes payment ids for a chat, and reads them back. A character that a chat service would interpret becomes
 * a look-alike outside of ASCII. An id has only ASCII, so no two ids get the same form, and Unicode's
 * normalisation NFKC restores it. The console's searches apply that normalisation to all text.
 */

/** Unlike the full-width dot, this one does not separate the parts of a domain name. */
const DOT = '\u2024';

/**
 * Matches the characters that chat services treat as markup: for mentions, channel references, HTML entities,
 * links, URL schemes and code. A colon is not matched before a space, or between digits as in `12:30`.
 */
const MARKUP = /[<>&@#~[\]`]|(?<!\d):(?! )|:(?![ \d])|\\$/g;
const IP_ADDRESS = /\d\.\d+\.\d+\.\d/;

export const withoutMarkup = (text: string): string =>
  text.replace(MARKUP, (character) => String.fromCharCode(character.charCodeAt(0) + 0xfee0));

/** Usual ids stay as they are, such as `INV-2026.11/7#2`: neither a domain nor a channel is written so. */
export const chatId = (id: string): string =>
  withoutMarkup(id)
    .replace(/(?<=[a-z\d])\uff03(?=\d+$)/i, '#')
    .replace(IP_ADDRESS.test(id) ? /\./g : /\.(?=[^\d ])/g, DOT)
    // A browser shows several spaces as one.
    .replace(/(?<= ) /g, '\u00a0');

export const pastedId = (text: string): string =>
  text.replace(/[\u00a0\u2024\uff01-\uff5e]/g, (character) => character.normalize('NFKC'));
