/**
 * Validates and copies the arguments of the library's functions, because JavaScript callers have no type
 * checker. Each function throws `USAGE`.
 */

import { checkArgument, checkOptions, isBytes, signalOf } from '../../core/arguments.js';
import { concatBytes } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { isPartyName, MAX_PARTIES } from '../crypto/access/policy.js';
import { type Path, parsePath } from '../crypto/curve/derivation.js';
import { isEcdsa } from '../crypto/curve/names.js';
import type {
  CallOptions,
  ImportOptions,
  KeygenOptions,
  PartyOptions,
  RefreshOptions,
  ReshareOptions,
  SignOptions,
} from './types.js';

const CALL_OPTIONS = ['session', 'signal', 'timeout'];
const DEFAULT_TIMEOUT = 60_000;
/** `setTimeout` fires at once for longer times. */
const MAX_TIMEOUT = 2 ** 31 - 1;

const NAME_HINT = 'use up to 32 lower-case letters, digits and inner hyphens, but not "localhost"';
const isName = (name: unknown): boolean => typeof name === 'string' && isPartyName(name);

/** Returns the names in alphabetical order. */
export function namesOf(names: readonly string[], option: string, self?: PartyName): readonly PartyName[] {
  checkArgument(
    Array.isArray(names) && names.length >= 2 && names.length <= MAX_PARTIES,
    `${option} is not a list of 2 to ${MAX_PARTIES} names`,
    "give a list such as ['alice', 'bob']",
  );
  checkArgument([...names].every(isName), `${option} has an invalid name`, NAME_HINT);
  checkArgument(new Set(names).size === names.length, `${option} has a name twice`, 'name each party once');
  checkArgument(self === undefined || names.includes(self), `${option} leaves out ${self}`, 'add this party');
  return names.toSorted();
}

export function partyOptions(options: PartyOptions): PartyOptions {
  checkOptions(options, ['self', 'transport']);
  const { self, transport } = options;
  checkArgument(isName(self), 'self is not a valid name', NAME_HINT);
  checkArgument(
    typeof transport?.send === 'function' && typeof transport.subscribe === 'function',
    'transport is not a transport',
    'give an object with the functions send and subscribe',
  );
  return { self, transport };
}

export interface CheckedCall extends CallOptions {
  readonly timeout: number;
}

function callOptions(options: CallOptions, others: readonly string[]): CheckedCall {
  checkOptions(options, [...others, ...CALL_OPTIONS]);
  const { session, timeout = DEFAULT_TIMEOUT } = options;
  checkArgument(
    typeof session === 'string' && /^[ -~]{1,100}$/.test(session),
    'session is not 1 to 100 printable ASCII characters',
    'give all participants the same new id, such as one from crypto.randomUUID()',
  );
  checkArgument(
    typeof timeout === 'number' && timeout > 0 && timeout <= MAX_TIMEOUT,
    `timeout is not a number from 1 to ${MAX_TIMEOUT}`,
    'give milliseconds',
  );
  return { session, timeout, signal: signalOf(options) };
}

function saveOf({ save }: Pick<KeygenOptions, 'save'>): KeygenOptions['save'] {
  checkArgument(typeof save === 'function', 'save is not a function', 'give one that stores the share');
  return save;
}

/** Reads `0/5` or `m/0/5`. The root key has the empty path. */
export function pathOf(path: string | undefined): Path {
  if (path === undefined || path === 'm') return [];
  checkArgument(typeof path === 'string', 'path is not a string', "give a text such as '0/5'");
  return parsePath(path.replace(/^m\//, ''));
}

/** Returns the compressed encoding. The point is not checked, because a new device lacks the curve. */
export function compressed(publicKey: Uint8Array): Uint8Array {
  const [prefix, length] = isBytes(publicKey) ? [publicKey[0], publicKey.length] : [];
  checkArgument(
    length === 65 ? prefix === 4 : length === 33 && (prefix === 2 || prefix === 3),
    'publicKey is not a public key of 33 or 65 bytes',
    "give the bytes of SEC 1's encoding, not hex, an address or an xpub",
  );
  const parity = length === 65 ? 2 + (publicKey[64]! & 1) : prefix!;
  return concatBytes(Uint8Array.of(parity), publicKey.subarray(1, 33));
}

const has32Bytes = (value: unknown): boolean => isBytes(value) && value.length === 32;

export type CheckedKeygen = KeygenOptions & CheckedCall & { readonly threshold: number };

export function keygenOptions(
  options: KeygenOptions,
  self: PartyName,
  others: readonly string[] = [],
): CheckedKeygen {
  const call = callOptions(options, ['curve', 'parties', 'threshold', 'save', ...others]);
  const parties = namesOf(options.parties, 'parties', self);
  const { curve, threshold = parties.length } = options;
  checkArgument(
    typeof curve === 'string' && isEcdsa(curve),
    'curve is unknown',
    "give 'secp256k1' or 'P-256'",
  );
  checkArgument(
    Number.isInteger(threshold) && threshold >= 2 && threshold <= parties.length,
    `threshold is not an integer from 2 to ${parties.length}`,
    'give the number of parties that sign together',
  );
  return { ...call, curve, parties, threshold, save: saveOf(options) };
}

export function importOptions(options: ImportOptions, self: PartyName): ImportOptions & CheckedKeygen {
  const keygen = keygenOptions(options, self, ['importer', 'publicKey', 'chainCode', 'privateKey']);
  const { importer, chainCode, privateKey } = options;
  checkArgument(
    keygen.parties.includes(importer),
    'importer is not one of parties',
    'name the party that has the private key',
  );
  checkArgument(
    importer === self ? has32Bytes(privateKey) : privateKey === undefined,
    importer === self
      ? 'privateKey is not a Uint8Array of 32 bytes'
      : `privateKey is given, but the importer is ${importer}`,
    'give the bytes of the private key at the importer, and at no other party',
  );
  checkArgument(
    chainCode === undefined || has32Bytes(chainCode),
    'chainCode is not a Uint8Array of 32 bytes',
    'give the chain code of the extended key, or none',
  );
  const publicKey = compressed(options.publicKey);
  return { ...keygen, importer, publicKey, chainCode: chainCode && Uint8Array.from(chainCode), privateKey };
}

export type CheckedSign = Omit<SignOptions, 'path'> & CheckedCall & { readonly path: Path };

export function signOptions(options: SignOptions, self: PartyName): CheckedSign {
  const call = callOptions(options, ['share', 'digest', 'signers', 'path']);
  const { share, digest, signers } = options;
  checkArgument(
    has32Bytes(digest),
    'digest is not a Uint8Array of 32 bytes',
    'hash the message, and give the bytes of the hash, not hex',
  );
  const names = signers === undefined ? undefined : namesOf(signers, 'signers', self);
  return { ...call, share, digest: Uint8Array.from(digest), signers: names, path: pathOf(options.path) };
}

export function refreshOptions(options: RefreshOptions): RefreshOptions & CheckedCall {
  const call = callOptions(options, ['share', 'save', 'settle']);
  const { share, settle = false } = options;
  checkArgument(typeof settle === 'boolean', 'settle is neither true nor false', 'give one of them');
  return { ...call, share, settle, save: saveOf(options) };
}

export type CheckedReshare = ReshareOptions & CheckedCall & { readonly share: Uint8Array | undefined };

export function reshareOptions(options: ReshareOptions, self: PartyName): CheckedReshare {
  const call = callOptions(options, ['parties', 'lost', 'publicKey', 'share', 'save']);
  const parties = namesOf(options.parties, 'parties', self);
  // A database answers with null for a new device.
  const share = options.share ?? undefined;
  const lost = Array.isArray(options.lost) ? parties.filter((party) => options.lost.includes(party)) : [];
  checkArgument(
    lost.length > 0 && lost.length === options.lost.length,
    'lost is not a list of some of parties',
    "name each holder that is replaced once, as in ['phone']",
  );
  checkArgument(
    parties.length - lost.length >= 2,
    'fewer than two holders are left, so they cannot replace the others',
    'recover the lost share from its backup',
  );
  checkArgument(
    share !== undefined || lost.includes(self),
    `share is missing, and ${self} is not in lost`,
    'give the bytes that save has stored last',
  );
  return { ...call, parties, lost, publicKey: compressed(options.publicKey), share, save: saveOf(options) };
}
