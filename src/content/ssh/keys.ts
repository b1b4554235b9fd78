/** The public key inside an SSH certificate: its types, and what approvers read of it. */
import { bytesToBigint, concatBytes } from '../../core/bytes.js';
import { refusal, utf8 } from '../kind.js';
import { type Fields, fingerprintOf, string } from './wire.js';

export interface PublicKey {
  /** The key without its certificate, as a `.pub` file has it. */
  readonly blob: Uint8Array;
  /** Type, size and fingerprint. */
  readonly words: string;
  /** What a weak key is called. */
  readonly weakness: string | undefined;
}

interface KeyType {
  /** What the type is called outside a certificate. */
  readonly name: string;
  /** Whether each field of a key is well formed. */
  readonly fields: readonly ((field: Uint8Array) => boolean)[];
}

/** The longest modulus that OpenSSH takes has 16,384 bits. Another spelling of a number would give another fingerprint. */
const isNumber = (field: Uint8Array): boolean =>
  field.length > 0 && field.length <= 2049 && field[0]! < 0x80 && (field[0]! > 0 || (field[1] ?? 0) >= 0x80);
const isEdwards = (field: Uint8Array): boolean => field.length === 32;
const isApplication = (field: Uint8Array): boolean => !field.includes(0);
const onCurve = (bits: number): KeyType['fields'] => [
  (field) => utf8(field) === `nistp${bits}`,
  (field) => field[0] === 4 && field.length === 1 + 2 * Math.ceil(bits / 8),
];

const TYPES: readonly KeyType[] = [
  { name: 'ssh-ed25519', fields: [isEdwards] },
  { name: 'ssh-rsa', fields: [isNumber, isNumber] },
  { name: 'ssh-dss', fields: [isNumber, isNumber, isNumber, isNumber] },
  ...[256, 384, 521].map((bits) => ({ name: `ecdsa-sha2-nistp${bits}`, fields: onCurve(bits) })),
  { name: 'sk-ssh-ed25519@openssh.com', fields: [isEdwards, isApplication] },
  { name: 'sk-ecdsa-sha2-nistp256@openssh.com', fields: [...onCurve(256), isApplication] },
];

/** The end of the name of every type of certificate. */
export const CERTIFIED = '-cert-v01@openssh.com';

/** The types of keys by the types of their certificates. */
export const KEY_TYPES: ReadonlyMap<string, KeyType> = new Map(
  TYPES.map((type) => [type.name.replace('@openssh.com', '') + CERTIFIED, type]),
);

const LEAST_RSA_BITS = 2048;

/** Takes the fields of a key. Throws `CONTENT` unless they are well formed. */
export function takeKey({ name, fields: checks }: KeyType, fields: Fields): PublicKey {
  const parts = checks.map(() => fields.string());
  if (!checks.every((isSound, at) => isSound(parts[at]!)))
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
