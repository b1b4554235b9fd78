/** Variants of a text, in the forms that editors, shells and mail clients produce. */

const crlf = (text: string): string => text.replaceAll('\n', '\r\n');
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

/** Returns `text` in other encodings and with other line endings, each with a name. */
export const encodedForms = (text: string): [string, Buffer][] => [
  ['BOM', Buffer.from(`\ufeff${text}`)],
  ['CRLF', Buffer.from(crlf(text))],
  ['CR', Buffer.from(text.replaceAll('\n', '\r'))],
  ['UTF-16LE with BOM and CRLF', utf16(`\ufeff${crlf(text)}`)],
  ['UTF-16BE with BOM', utf16(`\ufeff${text}`).swap16()],
];

/** Returns `text` in UTF-16 without a byte order mark, which only a passphrase may be. */
export const unmarkedForms = (text: string): [string, Buffer][] => [
  ['UTF-16LE', utf16(text)],
  ['UTF-16BE', utf16(text).swap16()],
];

/** Returns the {@link encodedForms}, and variants with extra or missing white space around the lines. */
export const savedForms = (text: string): [string, Buffer][] => [
  ...encodedForms(text),
  ['blank lines', Buffer.from(`\n${text.replaceAll('\n', '\n\n')}\n \n`)],
  ['trailing spaces', Buffer.from(text.replace(/$/gm, ' \t'))],
  ['indented', Buffer.from(text.replace(/^/gm, '    '))],
  ['no last newline', Buffer.from(text.trimEnd())],
];

/** Wraps `text` so that no line is longer than `width`. */
export const wrapped = (text: string, width: number): string =>
  text.replace(new RegExp(`.{${width}}(?=.)`, 'g'), '$&\n');

/**
 * Returns the {@link savedForms}, and the forms that PEM has after it was copied through an email, a password
 * manager or an environment file.
 */
export const pemForms = (pem: string): [string, Buffer][] => [
  ...savedForms(pem),
  ['wrapped', Buffer.from(wrapped(pem, 60))],
  ['on one line', Buffer.from(pem.replaceAll('\n', ' '))],
  ['quoted in a mail', Buffer.from(pem.replace(/^(?=.)/gm, '> '))],
  ['with \\n', Buffer.from(pem.replaceAll('\n', '\\n'))],
];
