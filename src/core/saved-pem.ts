/** PEM (RFC 7468) as people save it: indented, quoted in a mail, wrapped anew, or on one line in a password manager. */
import { forgetLastMatch, unwrapped } from './saved-text.js';

const DASHES = '-----';
/** The header of a key that OpenSSL has encrypted in its traditional form (RFC 1421). */
const ENCRYPTED = /^\s*Proc-Type:\s*4,ENCRYPTED\s+DEK-Info:\s*(\S+)/;

/** Mail quotes lines with `>`. JSON and environment files write line ends as `\n`. */
const BREAKS = />|\\[nr]/g;

const isBlank = (text: string): boolean => text.replace(BREAKS, '').trim() === '';

/** `text` with each PEM block as OpenSSL writes it. All else stays, also a block that is not whole. */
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

/** The block whose three parts stand between the dashes, or `undefined` when they are none. */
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
