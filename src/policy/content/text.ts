/**
 * The message type `text`: human-readable UTF-8, without control characters other than tabs and line breaks.
 */
import { encodingOf, isSavedText } from '../../core/saved-text.js';
import { visible } from '../../core/untrusted.js';
import { countOf, excerpt, type MessageType, refusal, sha256, singleDigest, utf8 } from './message-type.js';

const FOR_FILES =
  'sign a list of checksums of binary files (docs/integrations/releases.md), or use a key that signs the message type bytes';

export const text: MessageType = {
  hash: 'SHA-256',
  curves: ['P-256', 'secp256k1', 'Ed25519'],
  forms: undefined,
  signed: undefined,
  read: (message, context) => {
    const content = decodeText(message, FOR_FILES);
    return {
      summary: checksumSummary(content) ?? `the text ${excerpt(content)}`,
      fields: [{ name: 'text', value: visible(content) }],
      facts: {},
      digests: singleDigest(sha256(message), context),
    };
  },
};

/**
 * Matches a line of output from `sha256sum` or `sha512sum`, including the formats of `--binary` and `--tag`.
 */
const CHECKSUM = /^(?:(?:[\da-f]{64}){1,2} [ *](.+)|SHA(?:256|512) \((.+)\) = (?:[\da-f]{64}){1,2})$/;

/**
 * Summarises a list of checksums by its file names. The usual summary of a text is its first characters, and
 * for such a list these would be only hex digits. Returns undefined if `content` is not a list of checksums.
 */
function checksumSummary(content: string): string | undefined {
  const names: string[] = [];
  let count = 0;
  for (const [line] of content.matchAll(/[^\n]+/g)) {
    const [, name, tagged] = CHECKSUM.exec(line) ?? [];
    if ((name ?? tagged) === undefined) return undefined;
    if (++count <= 2) names.push(excerpt(name ?? tagged!));
  }
  if (count === 0) return undefined;
  return `the text with the checksums of ${countOf(count, 'file')}: ${names.join(', ')}${count > 2 ? ', ...' : ''}`;
}

/**
 * Whether `message` looks like binary data, and not like a text in a single-byte encoding such as Latin-1.
 * The test looks for control characters. It ignores those that can occur in texts, such as 0x07 (bell) to
 * 0x0d (CR), and 0x1b (escape).
 */
const isBinary = (message: Uint8Array): boolean =>
  message.some((byte) => byte < 0x07 || (byte > 0x0d && byte < 0x1a));

/**
 * Decodes `message` as a text. Throws `CONTENT` unless it is UTF-8 without control characters other than tab
 * and newline. `forBinary` is the error hint for data that is not a text in any encoding.
 */
export function decodeText(
  message: Uint8Array,
  forBinary = 'give a text: this message type does not allow binary data',
): string {
  const content = utf8(message);
  if (encodingOf(message) !== 'UTF-8' && isSavedText(message))
    throw refusal(
      'the text is in UTF-16, which is not valid UTF-8',
      'save the text as UTF-8: a text is signed byte for byte',
    );
  if (content === undefined)
    throw refusal(
      'the message is not a text: it is not valid UTF-8',
      isBinary(message) ? forBinary : 'convert the text to UTF-8',
    );
  // An archive, such as a tar file, can be valid UTF-8 if it contains only text files. Recognise it by its
  // zero padding, and give the error hint for binary data.
  if (content.includes('\0\0'))
    throw refusal('the message is not a text: it has the control character U+0000', forBinary);
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what this is about
  const control = /[\u0000-\u0008\u000b-\u001f\u007f-\u009f]/.exec(content)?.[0];
  if (control !== undefined)
    throw refusal(
      `the text has the control character U+${control.charCodeAt(0).toString(16).padStart(4, '0')}`,
      control === '\r'
        ? 'save the text with LF as line ends, not CRLF: a text is signed byte for byte'
        : 'remove the character; of control characters, a text has only tabs and line breaks (LF)',
    );
  return content;
}
