/** Parses the public key inside an SSH certificate, and describes it for approvers. */
import { bytesToBigint, concatBytes } from '../../../core/bytes.js';
import { refusal, utf8 } from '../message-type.js';
import { fingerprintOf, type SshCursor, string } from './wire.js';

export interface SshPublicKey {
  /** The encoded key without its certificate, as in a `.pub` file. */
  readonly blob: Uint8Array;
  /** The description for approvers: type, size and fingerprint. */
  readonly words: string;
  /** A description of the key's weakness. Undefined if the key is not weak. */
  readonly weakness: string | undefined;
}

interface SshKeyType {
  /** The name of the key type when it is used without a certificate. */
  readonly name: string;
  /** One validation function for each field of the key. */
  readonly fields: readonly ((field: Uint8Array) => boolean)[];
}

/**
 * Whether a field is a positive SSH integer (mpint) of at most 16,384 bits, the limit of OpenSSH. Needless
 * leading zeros are not allowed. Otherwise one key could have several fingerprints.
 */
const isNumber = (field: Uint8Array): boolean =>
  field.length > 0 && field.length <= 2049 && field[0]! < 0x80 && (field[0]! > 0 || (field[1] ?? 0) >= 0x80);
const isEdwards = (field: Uint8Array): boolean => field.length === 32;
const isApplication = (field: Uint8Array): boolean => !field.includes(0);
const onCurve = (bits: number): SshKeyType['fields'] => [
  (field) => utf8(field) === `nistp${bits}`,
  (field) => field[0] === 4 && field.length === 1 + 2 * Math.ceil(bits / 8),
];

const TYPES: readonly SshKeyType[] = [
  { name: 'ssh-ed25519', fields: [isEdwards] },
  { name: 'ssh-rsa', fields: [isNumber, isNumber] },
  { name: 'ssh-dss', fields: [isNumber, isNumber, isNumber, isNumber] },
  ...[256, 384, 521].map((bits) => ({ name: `ecdsa-sha2-nistp${bits}`, fields: onCurve(bits) })),
  { name: 'sk-ssh-ed25519@openssh.com', fields: [isEdwards, isApplication] },
  { name: 'sk-ecdsa-sha2-nistp256@openssh.com', fields: [...onCurve(256), isApplication] },
];

export const CERTIFICATE_SUFFIX = '-cert-v01@openssh.com';

/** The key types, keyed by the name of their certificate type. */
export const KEY_TYPES: ReadonlyMap<string, SshKeyType> = new Map(
  TYPES.map((type) => [type.name.replace('@openssh.com', '') + CERTIFICATE_SUFFIX, type]),
);

const LEAST_RSA_BITS = 2048;

/** Reads the fields of a public key from `fields`. Throws `CONTENT` unless they are well-formed. */
export function takeKey({ name, fields: checks }: SshKeyType, fields: SshCursor): SshPublicKey {
  const parts = checks.map(() => fields.string());
  if (!checks.every((isValid, at) => isValid(parts[at]!)))
    throw refusal(
      `the holder's key is not a valid key of the type ${name}`,
      'let ssh-keygen write the certificate',
    );
  const blob = concatBytes(...[name, ...parts].map(string));
  const [e, n] = name === 'ssh-rsa' ? parts.map((part) => bytesToBigint(part)) : [];
  const bits = n?.toString(2).length;
  const words = `${name}${bits === undefined ? '' : ` (${bits} bits)`} ${fingerprintOf(blob)}`;
  if (name === 'ssh-dss') return { blob, words, weakness: 'DSA' };
  if (e === 1n) return { blob, words, weakness: 'RSA with the exponent 1' };
  const isShort = bits !== undefined && bits < LEAST_RSA_BITS;
  return { blob, words, weakness: isShort ? `RSA with ${bits} bits` : undefined };
}
