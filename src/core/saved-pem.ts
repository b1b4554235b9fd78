/**
 * Repairs PEM text (RFC 7468) that was changed on its way into a file. It may have been indented, quoted in
 * an email, wrapped at another width, or joined into one line by a password manager.
 */
import { forgetLastMatch, unwrapped } from './saved-text.js';

const DASHES = '-----';
/** The header of a key that OpenSSL has encrypted in its traditional form (RFC 1421). */
const ENCRYPTED = /^\s*Proc-Type:\s*4,ENCRYPTED\s+DEK-Info:\s*(\S+)/;

/**
 * Matches leftovers of line breaks. One is the `>` that begins a quoted line in an email. The others are the
 * escapes `\n` and `\r`, as written in JSON and in environment files.
 */
const BREAKS = />|\\[nr]/g;

const isBlank = (text: string): boolean => text.replace(BREAKS, '').trim() === '';

/**
 * Rewrites each PEM block in `text` in the form that OpenSSL writes. All other text is kept, including
 * incomplete blocks.
 */
export function savedPem(text: string): string {
  const parts = text.split(DASHES);
  let pem = isBlank(parts[0]!) && parts.length > 1 ? '' : parts[0]!;
  let isAfterBlock = false;
  for (let at = 1; at < parts.length; at += 1) {
    const block = at + 3 < parts.length ? blockOf(parts[at]!, parts[at + 1]!, parts[at + 2]!) : undefined;
    if (block === undefined) pem += DASHES + parts[at];
    else {
      pem += pem === '' || isAfterBlock ? block : `\n${block}`;
      at += 3;
      if (!isBlank(parts[at]!)) pem += parts[at];
    }
    isAfterBlock = block !== undefined && isBlank(parts[at]!);
  }
  forgetLastMatch();
  return pem;
}

/**
 * Builds a PEM block from its three parts: `begin` and `end` are the words of the BEGIN and END lines, and
 * `content` is the text between those lines. Returns undefined if the parts do not form a valid block.
 */
function blockOf(begin: string, content: string, end: string): string | undefined {
  const label = /^BEGIN ([A-Z0-9 ]+)$/.exec(begin.replace(/\s+/g, ' '))?.[1];
  if (label === undefined || unwrapped(end) !== unwrapped(`END ${label}`)) return undefined;
  const body = content.replace(BREAKS, '\n');
  const [header = '', cipher] = ENCRYPTED.exec(body) ?? [];
  const digits = unwrapped(body.slice(header.length));
  if (/[^A-Za-z0-9+/=]/.test(digits)) return undefined;
  const head = cipher === undefined ? '' : `Proc-Type: 4,ENCRYPTED\nDEK-Info: ${cipher}\n\n`;
  const lines = digits.replace(/.{1,64}/g, '$&\n');
  return `${DASHES}BEGIN ${label}${DASHES}\n${head}${lines}${DASHES}END ${label}${DASHES}\n`;
}
