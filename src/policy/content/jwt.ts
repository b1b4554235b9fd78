/**
 * The message type `jwt`: the signing input of a JSON Web Token (RFC 7519) in compact form,
 * `base64url(header).base64url(claims)`. It is signed with ES256 (RFC 7518 §3.4), ES256K (RFC 8812) or EdDSA
 * (RFC 8037).
 */
import { quoted, visible } from '../../core/untrusted.js';
import { matches, TOKEN } from './forms.js';
import { hasExactValue, type Json, type JsonObject, parseStrictObject } from './json.js';
import { decodeJwtHeader } from './jwt-header.js';
import {
  type DisplayField,
  excerpt,
  type MessageType,
  refusal,
  sha256,
  singleDigest,
  timeText,
  utf8,
} from './message-type.js';

export const jwt: MessageType = {
  hash: 'SHA-256',
  curves: ['P-256', 'secp256k1', 'Ed25519'],
  resembles: startsLikeToken,
  forms: {
    fits: (message) => matches(message, /^[\w+/=-]+\.[\w+/=-]+(?:\.[\w+/=-]+)?$/) && startsLikeToken(message),
    texts: [TOKEN],
  },
  signed: {
    write: (message, { next }) => `${utf8(message)}.${Buffer.from(next().compact).toString('base64url')}`,
  },
  read: (message, context) => {
    const [header, claims] = partsOf(message);
    const { fields, riskFlags } = decodeJwtHeader(header, context);
    const { iss, sub, aud, exp, nbf, iat, jti, ...others } = claims;
    const issuer = textClaim('iss', iss);
    const subject = textClaim('sub', sub);
    const audience = audienceOf(aud);
    const expires = timeClaim('exp', exp);
    const until = expires === undefined ? 'for ever' : `until ${timeText(expires)}`;
    const destination = typeof header.url === 'string' ? ` to ${excerpt(header.url)},` : '';
    const proof = proofText(header, claims);
    // A DPoP proof (RFC 9449) is a JWT for a single HTTP request. It normally has no issuer, subject or
    // expiry (`isBareProof`), and the summary then does not mention them. If it has any of them, it could
    // serve as an ordinary JWT, so the summary shows them.
    const isBareProof =
      proof !== '' && [iss, sub, aud, exp, header.url].every((claim) => claim === undefined);
    const claimsText = `${destination} of ${named(issuer)} for ${named(subject)}, valid ${until}`;
    return {
      summary: `a token (JWT)${proof}${isBareProof ? '' : `${proof && ','}${claimsText}`}`,
      fields: [
        ...field('issuer', issuer),
        ...field('subject', subject),
        ...(audience ?? []).flatMap((name) => field('audience', name)),
        ...timeField('not before', timeClaim('nbf', nbf)),
        { name: 'expires', value: expires === undefined ? 'never' : timeText(expires) },
        ...timeField('issued at', timeClaim('iat', iat)),
        ...field('token id', textClaim('jti', jti)),
        ...Object.entries(others).map(otherClaim),
        ...fields,
      ],
      facts: { issuer, subject, audience, expires },
      riskFlags,
      digests: singleDigest(sha256(message), context),
    };
  },
};

/**
 * Whether a lenient verifier could mistake `message` for the beginning of a JWT. Most other message types
 * that use SHA-256 refuse such a message. Otherwise a requester could get a JWT signed under another type.
 *
 * Like many verifiers, the test skips characters that are not base64. It also ignores the part after the dot,
 * which some verifiers do not decode (RFC 7797).
 *
 * The decoded header must begin like `{"name":`, or be `{}`. Testing only two characters would refuse about
 * one valid SSH login in 30,000, because a login starts with a random session id.
 */
export function startsLikeToken(message: Uint8Array): boolean {
  const end = message.indexOf('.'.charCodeAt(0));
  if (end < 0) return false;
  const header = Buffer.from(message.subarray(0, end))
    .toString('latin1')
    .replace(/[^\w+/-]/g, '');
  return /^(?:\xef\xbb\xbf)?\s*\{\s*(?:".*?"\s*:|\}\s*$)/s.test(
    Buffer.from(header, 'base64').toString('latin1'),
  );
}

/**
 * Describes the HTTP request that a DPoP proof (RFC 9449 §4.2) is for. Returns an empty string for any other
 * JWT.
 */
function proofText({ typ }: JsonObject, { htm, htu }: JsonObject): string {
  const isProof = typeof typ === 'string' && /^(?:application\/)?dpop\+jwt$/i.test(typ);
  if (!isProof || typeof htm !== 'string' || typeof htu !== 'string') return '';
  return ` as a DPoP proof for ${/^[A-Z]{1,20}$/.test(htm) ? htm : excerpt(htm)} ${quoted(htu, 120)}`;
}

function partsOf(message: Uint8Array): readonly [JsonObject, JsonObject] {
  const parts = utf8(message)?.split('.') ?? [];
  if (parts.length === 3 && /^[\w-]{43,}$/.test(parts[2]!))
    throw refusal('the message is not an unsigned JWT: it is signed already', 'give header and claims only');
  if (parts.length !== 2)
    throw refusal(
      'the message is not an unsigned JWT',
      'give header and claims in base64url with one dot between them, and nothing else',
    );
  const [header = '', claims = ''] = parts;
  const fields = readPart(header, 'the JWT header');
  // The payload may be empty in an ACME request, which has `url` in its header. An empty payload means that
  // the request only reads a resource (RFC 8555 §6.3).
  return [fields, claims === '' && 'url' in fields ? {} : readPart(claims, 'the set of claims')];
}

function readPart(part: string, what: string): JsonObject {
  const bytes = Buffer.from(part, 'base64url');
  if (bytes.toString('base64url') !== part)
    throw refusal(`${what} is not base64url as RFC 7515 has it`, 'leave out padding, spaces and + /');
  const text = utf8(bytes);
  if (text === undefined) throw refusal(`${what} is not valid UTF-8`, 'encode the JSON as UTF-8');
  // Also accept Unix times with up to nine decimal places. Some libraries write such times, although a double
  // cannot hold all their digits.
  return parseStrictObject(text, what, (token) => hasExactValue(token) || /^\d{10}\.\d{1,9}$/.test(token));
}

function textClaim(name: string, value: Json | undefined): string | undefined {
  if (value === undefined || typeof value === 'string') return value;
  throw refusal(`the claim ${name} is not a text`, 'see RFC 7519 §4.1');
}

function audienceOf(value: Json | undefined): readonly string[] | undefined {
  if (value === undefined) return undefined;
  const names = Array.isArray(value) ? value : [value];
  if (names.length === 0) throw refusal('the claim aud is an empty list', 'name who the token is for');
  return names.map((name) => textClaim('aud', name) ?? '');
}

/**
 * Returns a time claim as whole seconds since 1970. Verifiers may round a fractional time (RFC 7519 §2) up or
 * down. This function assumes the longest validity: it rounds the expiry up, and other times down.
 */
function timeClaim(name: string, value: Json | undefined): number | undefined {
  if (value === undefined) return undefined;
  if (typeof value === 'number' && value >= 0 && value <= LAST_SECOND)
    return name === 'exp' ? Math.ceil(value) : Math.floor(value);
  throw refusal(`the claim ${name} is not a time`, 'give seconds since 1970, as a number');
}

/** The last second of the year 9999. */
const LAST_SECOND = 253_402_300_799;

const named = (text: string | undefined): string => (text === undefined ? 'nobody named' : excerpt(text));

const field = (name: string, text: string | undefined): readonly DisplayField[] =>
  text === undefined ? [] : [{ name, value: visible(text) }];

const timeField = (name: string, seconds: number | undefined): readonly DisplayField[] =>
  seconds === undefined ? [] : [{ name, value: timeText(seconds) }];

/**
 * Matches the names of the standard claims, in upper or lower case. A verifier that ignores case would read a
 * custom claim `EXP` as `exp`, so a custom claim must not have such a name.
 */
const REGISTERED = /^(iss|sub|aud|exp|nbf|iat|jti)$/i;

/**
 * Returns the display field for a custom claim. The value is shown as JSON, so that a string cannot be
 * mistaken for a number.
 */
function otherClaim([name, value]: readonly [string, Json]): DisplayField {
  if (!/^[!-~]+$/.test(name) || REGISTERED.test(name))
    throw refusal(
      `the name of the claim ${excerpt(name)} can be mistaken for another`,
      'name claims in printable ASCII without spaces, and the registered ones in lower case',
    );
  return { name: `claim ${JSON.stringify(name)}`, value: visible(JSON.stringify(value)) };
}
