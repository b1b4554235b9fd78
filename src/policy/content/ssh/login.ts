/**
 * Decodes the data that an SSH client signs to log in with a key or a certificate (RFC 4252 §7). There are
 * two login methods:
 *
 * - With OpenSSH's host-bound method, the signed data includes the server's host key, so a server with
 *   another key rejects the signature.
 * - With the plain method, the signed data identifies only a session. The login could be for any server, so
 *   it has the risk flag `unbound-logins`.
 *
 * A plain login may come with a *claim* that names its server. The claim is the server's host key and the
 * server's signature on the session id. OpenSSH sends it to the ssh-agent as `session-bind@openssh.com`.
 *
 * Every party verifies the claim's signature, but a claim is not a proof. Whoever has the private key of
 * server A can also sign the id of a session with server B.
 */
import { concatBytes, equalBytes, toHex } from '../../../core/bytes.js';
import { quoted, visible } from '../../../core/untrusted.js';
import { startsLikeToken } from '../jwt.js';
import {
  type DecodedMessage,
  type DecoderContext,
  type DisplayField,
  excerpt,
  publicKeyOf,
  refusal,
  sha256,
  singleDigest,
} from '../message-type.js';
import { parseCertificate, validityText } from './certificate-fields.js';
import { CERTIFICATE_SUFFIX } from './keys.js';
import { serverOf } from './server.js';
import { isSignatureOf } from './verify.js';
import { algorithmOf, fingerprintOf, keyBlob, SshCursor, string, unreadableMessageError } from './wire.js';

const USERAUTH_REQUEST = 50;
const PLAIN = 'publickey';
const HOSTBOUND = 'publickey-hostbound-v00@openssh.com';
/** The minimum length of a session id. The id is a hash, and the shortest hash in use is SHA-1. */
const MIN_SESSION_BYTES = 20;

export const SESSION_BIND = 'session-bind@openssh.com';
/**
 * A login with a claim begins with these bytes: the SSH string `session-bind@openssh.com`, and a zero (the
 * first byte of the next length field). A login without a claim cannot begin like this, because its first
 * string is followed by the byte 50 (`USERAUTH_REQUEST`).
 */
const CLAIM_PREFIX = concatBytes(string(SESSION_BIND), Uint8Array.of(0));

export interface SshLogin {
  readonly session: Uint8Array;
  readonly user: string;
  readonly algorithm: string;
  /** The user's key or certificate. */
  readonly key: Uint8Array;
  /** The server's key or certificate. Undefined for the plain method. */
  readonly hostKey: Uint8Array | undefined;
}

/** A server's host key, and its signature on the session id. */
export interface ServerClaim {
  readonly hostKey: Uint8Array;
  readonly signature: Uint8Array;
}

/** Parses the data that an SSH client signs to log in. Throws `CONTENT` for any other bytes. */
export function parseLogin(message: Uint8Array): SshLogin {
  const fields = new SshCursor(message);
  const session = fields.string();
  const type = fields.byte();
  const user = fields.text();
  const service = fields.text();
  const method = fields.text();
  const signs = fields.byte();
  const algorithm = fields.text();
  const key = fields.string();
  const hostKey = method === PLAIN ? undefined : fields.string();
  fields.end();
  if (type !== USERAUTH_REQUEST || service !== 'ssh-connection' || signs !== 1)
    throw unreadableMessageError();
  if (session.length < MIN_SESSION_BYTES || (method !== PLAIN && method !== HOSTBOUND))
    throw unreadableMessageError();
  return { session, user, algorithm, key, hostKey };
}

/** Builds the message for a plain login with a claim. Only the `login` part is signed. */
export const withClaim = (login: Uint8Array, { hostKey, signature }: ServerClaim): Uint8Array =>
  concatBytes(...[SESSION_BIND, hostKey, signature, login].map(string));

export const hasClaim = (message: Uint8Array): boolean =>
  equalBytes(message.subarray(0, CLAIM_PREFIX.length), CLAIM_PREFIX);

function withoutClaim(message: Uint8Array): { readonly signed: Uint8Array; readonly claim?: ServerClaim } {
  if (!hasClaim(message)) return { signed: message };
  const fields = new SshCursor(message.subarray(CLAIM_PREFIX.length - 1));
  const hostKey = fields.string();
  const signature = fields.string();
  const signed = fields.string();
  fields.end();
  // Refuse the login if its signature could also pass as the signature of a JWT. `decodeMessage` in
  // `../content.ts` checks this only for the start of the whole message, and here the signed bytes come after
  // the claim.
  if (startsLikeToken(signed))
    throw refusal(
      'the login could be mistaken for a message of type jwt',
      'let ssh ask through the ssh-agent',
    );
  return { signed, claim: { hostKey, signature } };
}

export function decodeSshLogin(message: Uint8Array, context: DecoderContext): DecodedMessage {
  const { signed, claim } = withoutClaim(message);
  const login = parseLogin(signed);
  const { session, user } = login;
  const certificate = decodeUserKey(login, context);
  const { words, fields, facts, riskFlags } =
    claim === undefined ? decodeServer(login, context) : decodeClaim(login, claim, context);
  return {
    summary: `a login as ${excerpt(user)} ${words}`,
    fields: [
      { name: 'user', value: visible(user) },
      ...fields,
      ...certificate,
      { name: 'session', value: toHex(session) },
    ],
    facts: { user, ...facts },
    riskFlags,
    digests: singleDigest(sha256(signed), context).map((each) => (claim ? { ...each, part: signed } : each)),
  };
}

/**
 * Checks that the login uses the signing key. If the login uses a certificate, returns the certificate's
 * details for approvers. The certificate is not verified here, because the server does that.
 */
function decodeUserKey({ algorithm, key }: SshLogin, context: DecoderContext): readonly DisplayField[] {
  const own = algorithmOf(publicKeyOf(context));
  const certificate = algorithm === own + CERTIFICATE_SUFFIX ? parseCertificate(key) : undefined;
  if (certificate === undefined && algorithm !== own) throw unreadableMessageError();
  if (!equalBytes(certificate?.holder.blob ?? key, keyBlob(publicKeyOf(context))))
    throw refusal(
      'the login is with a key other than the one that signs it',
      'sign with the key that the login names',
    );
  if (certificate === undefined) return [];
  const { type, signature, id, serial, principals, authority } = certificate;
  if (type !== 'user' || signature === undefined)
    throw refusal('the login is with no issued certificate of a user', 'have the key certified without -h');
  return [
    { name: 'certificate', value: `${quoted(id)}, serial ${serial}, valid ${validityText(certificate)}` },
    ...principals.map((name) => ({ name: 'principal', value: visible(name) })),
    { name: 'issued by', value: `${fingerprintOf(authority)} (only the server checks this)` },
  ];
}

/** The decoded information about the server of a login. `words` is the end of the summary. */
type LoginServer = Pick<DecodedMessage, 'fields' | 'facts' | 'riskFlags'> & { readonly words: string };

const UNBOUND: LoginServer = {
  words: 'on ANY server: the login names none',
  fields: [{ name: 'server', value: 'not named: it can be any server that trusts this key' }],
  facts: {},
  riskFlags: ['unbound-logins'],
};

function decodeServer({ hostKey }: SshLogin, { hosts }: DecoderContext): LoginServer {
  if (hostKey === undefined) return UNBOUND;
  const { host, servers, words, fields } = serverOf(hostKey, 'server', hosts);
  return { words: `on ${words}`, fields, facts: { host, ...(servers && { servers }) } };
}

function decodeClaim(
  login: SshLogin,
  { hostKey, signature }: ServerClaim,
  { hosts }: DecoderContext,
): LoginServer {
  if (login.hostKey !== undefined) throw unreadableMessageError();
  if (!isSignatureOf(hostKey, login.session, signature))
    throw refusal(
      'the claimed server has not signed the session of the login',
      'let ssh ask through the ssh-agent',
    );
  const { host, servers, words, fields } = serverOf(hostKey, 'claimed server', hosts);
  return {
    words: `that names no server, claimed to be on ${words}`,
    fields: [...UNBOUND.fields, ...fields],
    facts: { claimedHost: host, ...(servers && { servers }) },
    riskFlags: UNBOUND.riskFlags,
  };
}
