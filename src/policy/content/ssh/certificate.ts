/**
 * The message type `ssh-certificate`: an SSH user or host certificate without its signature, as `ssh-keygen
 * -s -U` passes it to an agent.
 *
 * This folder decodes SSH certificates and logins.
 */
import { concatBytes, equalBytes } from '../../../core/bytes.js';
import { savedBase64 } from '../../../core/saved-text.js';
import { quoted, visible } from '../../../core/untrusted.js';
import { CLOCK_TOLERANCE, durationText, HOUR, lateStartText, lifetimeDays, MINUTE } from '../duration.js';
import { BASE64, HEX } from '../forms.js';
import {
  type DecodedFields,
  type DecodedMessage,
  type DecoderContext,
  type DisplayField,
  type MessageType,
  publicKeyOf,
  refusal,
  type SignatureSource,
  sha256,
  singleDigest,
  type TextFormat,
} from '../message-type.js';
import {
  certificateTypeOf,
  hasLifetime,
  parseCertificate,
  type SshCertificate,
  validityText,
} from './certificate-fields.js';
import {
  type CertificateOptions,
  FORCE_COMMAND,
  optionTexts,
  parseOptions,
  SOURCE_ADDRESS,
  USUAL_CRITICAL_OPTIONS,
  USUAL_EXTENSIONS,
} from './options.js';
import { fingerprintOf, keyBlob, signatureBlob, string } from './wire.js';

/** The input format of a `-cert.pub` file: one line with a key type, base64 data and an optional comment. */
export const CERTIFICATE_LINE: TextFormat = {
  name: 'a line of OpenSSH',
  decode: (text) => {
    const [, digits] = /^\s*[a-z0-9-]{1,40}-cert-v01@openssh\.com[ \t]+(\S+)/.exec(text) ?? [];
    return digits === undefined ? undefined : savedBase64(digits);
  },
};

export const sshCertificate: MessageType = {
  hash: 'SHA-256',
  curves: ['P-256', 'Ed25519'],
  forms: {
    fits: (message) => certificateTypeOf(message) !== undefined,
    texts: [HEX, BASE64, CERTIFICATE_LINE],
  },
  signed: { write: signedLine },
  read,
};

function signedLine(message: Uint8Array, { next, publicKey }: SignatureSource): string {
  const whole = concatBytes(message, string(signatureBlob(publicKey, next().compact)));
  return `${certificateTypeOf(message)} ${Buffer.from(whole).toString('base64')}\n`;
}

function read(message: Uint8Array, context: DecoderContext): DecodedMessage {
  const certificate = parseCertificate(message);
  checkSignable(certificate, context);
  checkPrincipals(certificate);
  const { type, id, serial, principals, holder, authority } = certificate;
  const critical = parseOptions(certificate.criticalOptions, 'critical option');
  const extensions = parseOptions(certificate.extensions, 'extension');
  const weak = holder.weakness === undefined ? '' : `; weak: ${holder.weakness}`;
  const patternNote = (name: string): string => (isPattern(name) ? ' (a pattern: every host that fits)' : '');
  return {
    summary: summaryOf(certificate, critical, extensions),
    fields: [
      { name: 'type', value: `${type} certificate` },
      ...principals.map((name) => ({ name: 'principal', value: visible(name) + patternNote(name) })),
      { name: 'valid', value: validityText(certificate) },
      ...optionFields('critical option', critical),
      ...optionFields('extension', extensions),
      { name: "holder's key", value: holder.words + weak },
      { name: 'key id', value: visible(id) },
      { name: 'serial', value: String(serial) },
      { name: 'authority', value: `this key, ${fingerprintOf(authority)}` },
    ],
    facts: {
      type,
      names: principals,
      ...lifetimeOf(certificate),
      criticalOptions: optionTexts(critical),
      forceCommand: critical.get(FORCE_COMMAND),
      sourceAddress: critical.get(SOURCE_ADDRESS)?.split(','),
      extensions: optionTexts(extensions),
      ...(holder.weakness !== undefined && { weakKey: true }),
    },
    digests: singleDigest(sha256(message), context),
  };
}

/** The allowed size of the certificate's nonce. OpenSSH writes 32 bytes. */
const NONCE_BYTES = { least: 16, most: 64 };

function checkSignable(certificate: SshCertificate, context: DecoderContext): void {
  const { signature, authority, nonce, reserved } = certificate;
  if (signature !== undefined)
    throw refusal(
      'the SSH certificate is signed already',
      'give its bytes without the last field, the signature',
    );
  if (!equalBytes(authority, keyBlob(publicKeyOf(context))))
    throw refusal(
      'the SSH certificate names a CA other than the key that signs it',
      'give ssh-keygen -s the public key of this key',
    );
  if (nonce.length < NONCE_BYTES.least || nonce.length > NONCE_BYTES.most || reserved.length > 0)
    throw refusal(
      `the SSH certificate needs a nonce of ${NONCE_BYTES.least} to ${NONCE_BYTES.most} bytes, and an empty reserved field`,
      'let ssh-keygen -s write the certificate',
    );
  if (!hasLifetime(certificate))
    throw refusal('the SSH certificate is never valid', 'give it an end after its beginning, with -V');
}

const isPattern = (principal: string): boolean => /[*?]/.test(principal);

function checkPrincipals({ principals, type }: SshCertificate): void {
  if (principals.length === 0)
    throw refusal(
      `the SSH certificate has no principal, so it would be valid for every ${type}`,
      `name the ${type}s with -n`,
    );
  for (const name of principals) {
    const refuse = (what: string, hint: string) => refusal(`the principal ${quoted(name, 60)} ${what}`, hint);
    if (name === '') throw refuse('is empty', 'remove the comma that is too many from -n');
    if (name.includes(','))
      throw refuse(
        'has a comma, so servers could take it for several',
        'make each name a principal of its own',
      );
    if (isPattern(name) && type === 'user')
      throw refuse(
        'is a pattern, which servers read in different ways',
        'name each user, or add -h for hosts',
      );
    if (isPattern(name) && /^[*?.]+$/.test(name))
      throw refuse('fits hosts of every domain', 'name the hosts, or their domain: *.example.com');
  }
}

/**
 * Returns the values `days` and `expires` for approval rules. A certificate that never expires gets neither
 * value, so it matches no rule that limits the lifetime.
 */
function lifetimeOf({ begins, ends }: SshCertificate): Pick<DecodedFields, 'days' | 'expires'> {
  if (ends === undefined) return {};
  return { days: lifetimeDays(Number(ends - begins)), expires: Number(ends) };
}

function lifetimeText({ begins, ends }: SshCertificate): string {
  if (ends === undefined) return 'FOR EVER';
  const seconds = Number(ends - begins);
  const excess = seconds % HOUR;
  // Issuers backdate the start by a few minutes. Drop these minutes, so that 8 hours 2 minutes reads "8
  // hours".
  const isBackdated = seconds >= HOUR && excess <= CLOCK_TOLERANCE;
  return `for ${durationText(isBackdated ? seconds - excess : Math.ceil(seconds / MINUTE) * MINUTE)}`;
}

function summaryOf(
  certificate: SshCertificate,
  critical: CertificateOptions,
  extensions: CertificateOptions,
): string {
  const { type, principals, holder } = certificate;
  // The summary shows only three principals (user or host names). Put wildcard patterns and `root` first, so
  // that a long list cannot hide them.
  const rank = (name: string): number => Number(isPattern(name) || name === 'root');
  const first = principals.toSorted((a, b) => rank(b) - rank(a)).slice(0, 3);
  const more = principals.length > first.length ? ` and ${principals.length - first.length} more` : '';
  const isUnusual =
    [...critical.keys()].some((name) => !USUAL_CRITICAL_OPTIONS.includes(name)) ||
    [...extensions.keys()].some((name) => !USUAL_EXTENSIONS.includes(name));
  return [
    `an SSH ${type} certificate${holder.weakness === undefined ? '' : ` of a weak key (${holder.weakness})`}`,
    ` for ${first.map((name) => quoted(name, 40)).join(', ')}${more}`,
    `, valid ${lifetimeText(certificate)}${lateStartText(Number(certificate.begins))}`,
    isUnusual ? ', with unusual options' : '',
  ].join('');
}

const optionFields = (name: string, options: CertificateOptions): readonly DisplayField[] =>
  options.size === 0
    ? [{ name: `${name}s`, value: 'none' }]
    : optionTexts(options).map((text) => ({ name, value: visible(text) }));
