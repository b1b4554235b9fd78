/**
 * Decodes a Sign-In with Ethereum message (EIP-4361).
 *
 * Approval rules can check the website of a login through the decoded field `domain`. That field is set only
 * if the text has exactly the standard format and names the signing account. Websites parse non-standard
 * texts in different ways, so nobody can tell which website would accept such a text.
 */
import { visible } from '../../../core/untrusted.js';
import {
  countOf,
  type DecodedMessage,
  type DecoderContext,
  type DisplayField,
  excerpt,
} from '../message-type.js';
import { chainText } from './assets.js';

/** Parts of a URI (RFC 3986, appendix A). */
const PLAIN = String.raw`\w\-.~!$&'()*+,;=`;
const charOf = (others: string): string => `(?:[${PLAIN}${others}]|%[\\da-fA-F]{2})`;
const SCHEME = String.raw`[A-Za-z][A-Za-z\d+\-.]*`;
const USER = `(?:${charOf(':')}*@)?`;
const HOST = `(?:\\[[\\da-fA-F:.]+\\]|${charOf('')}+)(?::\\d*)?`;
const PATH = `${charOf(':@/')}*`;
const TAIL = `${charOf(':@/?')}*`;
const URI = `${SCHEME}:(?://${USER}(?:${HOST})?(?:/${PATH})?|(?!//)${PATH})(?:\\?${TAIL})?(?:#${TAIL})?`;
/** A date and time as defined in RFC 3339 §5.6. */
const CLOCK = String.raw`(?:[01]\d|2[0-3]):[0-5]\d`;
const TIME = String.raw`\d{4}-\d\d-\d\d[Tt]${CLOCK}:(?:[0-5]\d|60)(?:\.\d+)?(?:[Zz]|[+-]${CLOCK})`;

/**
 * The grammar of EIP-4361. It is relaxed in one respect, to accept what the viem library writes: the
 * statement (the free text after the address) and the request id may each be any single line.
 */
const LOGIN = new RegExp(
  [
    `^(?<scheme>${SCHEME}://)?(?<user>${USER})(?<host>${HOST}) wants you to sign in with your Ethereum account:`,
    '\n(?<address>0x[\\da-fA-F]{40})\n\n(?:(?<statement>.+)\n)?',
    `\nURI: (?<uri>${URI})\nVersion: 1\nChain ID: (?<chain>\\d{1,15})\nNonce: [A-Za-z\\d]{8,}`,
    `\nIssued At: (?<issued>${TIME})(?:\nExpiration Time: (?<end>${TIME}))?(?:\nNot Before: (?<start>${TIME}))?`,
    `(?:\nRequest ID: .*)?(?:\nResources:(?<resources>(?:\n- ${URI})*))?$`,
  ].join(''),
);

type LoginParts = Readonly<
  Record<'user' | 'host' | 'address' | 'uri' | 'chain' | 'issued', string> &
    Partial<Record<'scheme' | 'statement' | 'end' | 'start' | 'resources', string>>
>;

const MAX_CHARACTERS = 32 * 1024;
/** The maximum length of a DNS name, plus a colon and a port. */
const MAX_HOST = 253 + 6;

type DecodedLogin = Pick<DecodedMessage, 'summary' | 'fields' | 'facts' | 'basicFacts'>;

/**
 * Decodes `text` as a login for the account `signer`. Returns undefined if the text does not look like a
 * login.
 */
export function decodeLogin(text: string, signer: string, context: DecoderContext): DecodedLogin | undefined {
  if (!/wants\s+you\s+to\s+sign\s+in\s+with/i.test(text)) return undefined;
  const parts = partsOf(text);
  if (parts === undefined) return doubtful(text, `does not have the form of EIP-4361${causeOf(text)}`);
  const { scheme = '', user, host, address, statement, uri, start, end } = parts;
  if (address.toLowerCase() !== signer.toLowerCase()) return doubtful(text, 'names another account');
  if (address !== signer) return doubtful(text, 'names the account without its checksum');
  const domain = user + host;
  const chain = Number(parts.chain);
  const resources = parts.resources?.split('\n- ').slice(1) ?? [];
  const access = resources.length === 0 ? '' : `, for ${countOf(resources.length, 'resource')}`;
  const optional = (name: string, value: string | undefined): readonly DisplayField[] =>
    value === undefined ? [] : [{ name, value: visible(value) }];
  return {
    // The summary omits the part before an `@`, which could mislead: `bank.example@evil.example` is a login
    // at `evil.example`.
    summary: `a login at ${scheme === 'http://' ? scheme : ''}${host} with its Ethereum account${access}`,
    fields: [
      { name: 'site', value: scheme + host },
      { name: 'account', value: `${address} (this key)` },
      ...optional('statement', statement),
      { name: 'URI', value: uri },
      { name: 'chain', value: chainText(chain, context) },
      ...optional('valid from', start),
      { name: 'valid until', value: end ?? 'no end' },
      ...resources.map((value) => ({ name: 'resource', value })),
    ],
    facts: { domain, chain },
    basicFacts: { domain },
  };
}

function partsOf(text: string): LoginParts | undefined {
  const parts =
    text.length > MAX_CHARACTERS ? undefined : (LOGIN.exec(text)?.groups as LoginParts | undefined);
  return parts !== undefined && isValid(parts) ? parts : undefined;
}

/**
 * If the text begins or ends with whitespace, returns words that add this to the warning. Otherwise returns
 * an empty string. Such whitespace is hard to see, and may come from an editor or a shell.
 */
function causeOf(text: string): string {
  if (text.endsWith('\n')) return ', as it has a newline at its end';
  return text === text.trim() ? '' : ', as it has a space at its start or end';
}

/**
 * Checks what the regular expression cannot check: the host is not too long, an IPv6 address is well-formed,
 * and the dates exist.
 */
function isValid({ host, issued, start, end }: LoginParts): boolean {
  const isDay = (day: string): boolean => new Date(day).toJSON()?.startsWith(day) === true;
  return (
    host.length <= MAX_HOST &&
    (!host.startsWith('[') || URL.canParse(`http://${host}`)) &&
    [issued, start, end].every((time) => time === undefined || isDay(time.slice(0, 10)))
  );
}

const doubtful = (text: string, problem: string): DecodedLogin => ({
  summary: `a doubtful login (warning: it ${problem}): ${excerpt(text)}`,
  fields: [
    {
      name: 'warning',
      value: `the text looks like a login, but ${problem}; a site may accept it all the same`,
    },
  ],
  facts: {},
});
