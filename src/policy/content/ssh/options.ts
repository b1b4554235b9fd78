/**
 * Parses the critical options and the extensions of an SSH certificate. Both are lists of names, some of
 * which have a value.
 */
import { quoted } from '../../../core/untrusted.js';
import { refusal, utf8 } from '../message-type.js';
import { malformedCertificateError } from './certificate-fields.js';
import { SshCursor } from './wire.js';

/** Option values by name, in the order of the certificate. An option without a value maps to undefined. */
export type CertificateOptions = ReadonlyMap<string, string | undefined>;

export const FORCE_COMMAND = 'force-command';
export const SOURCE_ADDRESS = 'source-address';

/** The critical options that OpenSSH defines. Each of them restricts what the certificate allows. */
export const USUAL_CRITICAL_OPTIONS: readonly string[] = [FORCE_COMMAND, SOURCE_ADDRESS, 'verify-required'];

/** The extensions that ssh-keygen adds to a user certificate by default. */
export const USUAL_EXTENSIONS: readonly string[] = [
  'permit-X11-forwarding',
  'permit-agent-forwarding',
  'permit-port-forwarding',
  'permit-pty',
  'permit-user-rc',
];

const MAX_OPTIONS = 64;

/**
 * Parses a list of options. `title` names an item in error messages. Throws `CONTENT` if servers could
 * interpret the list in different ways.
 */
export function parseOptions(bytes: Uint8Array, title: string): CertificateOptions {
  const fields = new SshCursor(bytes, malformedCertificateError);
  const options = new Map<string, string | undefined>();
  while (fields.left > 0) {
    const name = fields.text();
    const data = fields.string();
    const refuse = (what: string, hint: string) => refusal(`the ${title} ${quoted(name, 60)} ${what}`, hint);
    // A name must not contain `=`, because approval rules see each option as `name=value`.
    if (!/^[!-<>-~]+$/.test(name))
      throw refuse('has no usual name', 'write names in ASCII, without spaces and =');
    if (options.has(name)) throw refuse('occurs twice', 'give each option once');
    const value = data.length === 0 ? undefined : textIn(data);
    if (data.length > 0 && value === undefined)
      throw refuse('has a value that is not text', 'give one text in UTF-8, without the character NUL');
    if (!value && (name === FORCE_COMMAND || name === SOURCE_ADDRESS))
      throw refuse('has no value', `write -O ${name}=VALUE`);
    if (options.set(name, value).size > MAX_OPTIONS)
      throw refusal(`the SSH certificate has more than ${MAX_OPTIONS} ${title}s`, 'give fewer with -O');
  }
  return options;
}

/**
 * Decodes the data of an option, which must be exactly one nested SSH string with UTF-8 text and no NUL.
 * Returns undefined otherwise.
 */
function textIn(data: Uint8Array): string | undefined {
  if (data.length < 4 || new SshCursor(data).uint32() !== data.length - 4) return undefined;
  const text = utf8(data.subarray(4));
  return text?.includes('\0') ? undefined : text;
}

/** Formats each option in the syntax of `ssh-keygen -O`: `name` or `name=value`. */
export const optionTexts = (options: CertificateOptions): string[] =>
  Array.from(options, ([name, value]) => (value === undefined ? name : `${name}=${value}`));
