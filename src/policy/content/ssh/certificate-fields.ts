/** Parses the fields of an SSH certificate (OpenSSH's PROTOCOL.certkeys) from any issuer. */
import { quoted } from '../../../core/untrusted.js';
import { refusal, timeText, utf8 } from '../message-type.js';
import { CERTIFICATE_SUFFIX, KEY_TYPES, type SshPublicKey, takeKey } from './keys.js';
import { SshCursor } from './wire.js';

const MAX_CERTIFICATE_BYTES = 64 * 1024;
/** The maximum number of principals (user or host names) that OpenSSH accepts in a certificate. */
const MAX_PRINCIPALS = 256;
/** The last second of the year 9999. A certificate that expires later is treated as never expiring. */
const LAST_SECOND = 253_402_300_799n;

export interface SshCertificate {
  readonly nonce: Uint8Array;
  /** The public key that the certificate is issued for. */
  readonly holder: SshPublicKey;
  readonly serial: bigint;
  readonly type: 'user' | 'host';
  readonly id: string;
  readonly principals: readonly string[];
  /** The start of the validity period, in seconds since 1970. */
  readonly begins: bigint;
  /** The end of the validity period. Undefined if the certificate never expires. */
  readonly ends: bigint | undefined;
  /** The critical options, the extensions and the reserved field are kept as raw bytes. */
  readonly criticalOptions: Uint8Array;
  readonly extensions: Uint8Array;
  readonly reserved: Uint8Array;
  /** The public key of the issuer. */
  readonly authority: Uint8Array;
  /** All bytes before the signature. */
  readonly content: Uint8Array;
  readonly signature: Uint8Array | undefined;
}

export const malformedCertificateError = (): Error =>
  refusal(
    'the SSH certificate is cut off, has bytes after its end, or has a name with control characters',
    'let ssh-keygen -s write the certificate',
  );

/**
 * Returns the key type, which is the first string of a certificate. Returns undefined if `message` is not a
 * certificate.
 *
 * The data of an SSH login also begins with a string, so the byte after that string tells the two apart. In a
 * login, that byte is the message number 50. In a certificate, it is the first byte of the next length field,
 * which is 0.
 */
export function certificateTypeOf(message: Uint8Array): string | undefined {
  const end = 4 + (message[3] ?? 0);
  if (message[0] !== 0 || message[1] !== 0 || message[2] !== 0 || message[end] !== 0) return undefined;
  const type = utf8(message.subarray(4, end));
  return type?.endsWith(CERTIFICATE_SUFFIX) ? type : undefined;
}

/**
 * Parses a certificate, with or without its signature. Throws `CONTENT` if the bytes are not a valid
 * certificate.
 */
export function parseCertificate(bytes: Uint8Array): SshCertificate {
  if (certificateTypeOf(bytes) === undefined)
    throw refusal(
      'the message is not an SSH certificate',
      'ask through the ssh-agent, with ssh-keygen -s -U',
    );
  if (bytes.length > MAX_CERTIFICATE_BYTES)
    throw refusal(
      `the SSH certificate has ${bytes.length} bytes, and ${MAX_CERTIFICATE_BYTES} are allowed`,
      'give it fewer principals or options',
    );
  const fields = new SshCursor(bytes, malformedCertificateError);
  const algorithm = fields.text();
  const keyType = KEY_TYPES.get(algorithm);
  if (keyType === undefined)
    throw refusal(
      `the SSH certificate has the unknown type ${quoted(algorithm, 60)}`,
      'certify a key of Ed25519, ECDSA or RSA',
    );
  const nonce = fields.string();
  const holder = takeKey(keyType, fields);
  const serial = fields.uint64();
  const type = ([undefined, 'user', 'host'] as const)[fields.uint32()];
  if (type === undefined)
    throw refusal('the SSH certificate is neither for a user nor for a host', 'let ssh-keygen -s write it');
  const id = fields.text();
  const principals = principalsOf(new SshCursor(fields.string(), malformedCertificateError));
  const begins = fields.uint64();
  const end = fields.uint64();
  const criticalOptions = fields.string();
  const extensions = fields.string();
  const reserved = fields.string();
  const authority = fields.string();
  const content = bytes.subarray(0, bytes.length - fields.left);
  const signature = fields.left === 0 ? undefined : fields.string();
  fields.end();
  const ends = end > LAST_SECOND ? undefined : end;
  return {
    nonce,
    holder,
    serial,
    type,
    id,
    principals,
    begins,
    ends,
    criticalOptions,
    extensions,
    reserved,
    authority,
    content,
    signature,
  };
}

/**
 * Parses a certificate that has a signature, without verifying the signature. Returns undefined for any other
 * bytes.
 */
export function issuedCertificate(bytes: Uint8Array): SshCertificate | undefined {
  try {
    const certificate = parseCertificate(bytes);
    return certificate.signature === undefined ? undefined : certificate;
  } catch {
    return undefined;
  }
}

function principalsOf(fields: SshCursor): readonly string[] {
  const principals: string[] = [];
  while (fields.left > 0)
    if (principals.push(fields.text()) > MAX_PRINCIPALS)
      throw refusal(`the SSH certificate has more than ${MAX_PRINCIPALS} principals`, 'name fewer with -n');
  return principals;
}

/** Whether the certificate's validity period is not empty. */
export const hasLifetime = ({ begins, ends = LAST_SECOND }: SshCertificate): boolean => begins < ends;

export function validityText(certificate: SshCertificate): string {
  const { begins, ends } = certificate;
  if (!hasLifetime(certificate)) return 'never';
  const from = begins === 0n ? '' : `from ${timeText(Number(begins))} `;
  return `${from}${ends === undefined ? 'for ever' : `until ${timeText(Number(ends))}`}`;
}
