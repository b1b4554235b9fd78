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
import { UPGRADE } from './errors.js';
import { isSameKey, keyOfHolder, type NamedKeys } from './named-keys.js';
import { readRecoveryPublicKey } from './recovery-key.js';
import type {
  CallOptions,
  ConfirmOptions,
  ImportOptions,
  KeygenOptions,
  PartyOptions,
  RecoveryOptions,
  RefreshOptions,
  ReshareOptions,
  SignOptions,
  Storage,
} from './types.js';

const CALL_OPTIONS = ['session', 'signal', 'timeout'];
const STORAGE_OPTIONS = ['save', 'load'];
const RECOVERY_OPTIONS = ['recoveryPublicKey', 'recoveryPublicKeys'];
const DEFAULT_TIMEOUT = 60_000;
/** People need time to compare a code. */
const DEFAULT_TIMEOUT_WITH_CODE = 300_000;
/** `setTimeout` fires at once for longer times. */
const MAX_TIMEOUT = 2 ** 31 - 1;

const NAME_HINT = 'use up to 32 lower-case letters, digits and inner hyphens, but not "localhost"';
export const isName = (name: unknown): name is PartyName => typeof name === 'string' && isPartyName(name);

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

export const isSessionId = (id: unknown): id is string => typeof id === 'string' && /^[ -~]{1,100}$/.test(id);

function callOptions(options: CallOptions & ConfirmOptions, others: readonly string[]): CheckedCall {
  checkOptions(options, [...others, ...CALL_OPTIONS]);
  const { session, timeout = options.confirm === undefined ? DEFAULT_TIMEOUT : DEFAULT_TIMEOUT_WITH_CODE } =
    options;
  checkArgument(
    isSessionId(session),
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

export function storageOf({ save, load }: Storage): Storage {
  checkArgument(typeof save === 'function', 'save is not a function', 'give one that stores the share');
  checkArgument(
    load === undefined || typeof load === 'function',
    'load is not a function',
    'give one that returns the stored share',
  );
  return { save, load };
}

function confirmOf({ confirm }: ConfirmOptions): ConfirmOptions['confirm'] {
  checkArgument(
    confirm === undefined || confirm === null || typeof confirm === 'function',
    'confirm is neither a function nor null',
    'give one that shows the code, and returns whether the other devices show the same',
  );
  return confirm;
}

/** For a call in which a party has no share yet. With three parties, one may be relaying for the others. */
export function checkConfirms({ confirm }: ConfirmOptions, parties: readonly PartyName[]): void {
  checkArgument(
    confirm !== undefined || parties.length === 2,
    'confirm is missing, so anybody between the devices could take the place of one that has no share yet',
    `give a function that has the user compare a code, or null at a party without a screen; ${UPGRADE}`,
  );
}

function recoveryKeysOf(options: RecoveryOptions, self: PartyName): NamedKeys {
  const { recoveryPublicKey: own, recoveryPublicKeys: all = {} } = options;
  checkArgument(
    Object.prototype.toString.call(all) === '[object Object]',
    'recoveryPublicKeys is not a plain object',
    'give the keys by holder, as in { phone: recoveryPublicKey(recoveryKey), server: null }',
  );
  const read = (key: unknown, name: string): Uint8Array | null =>
    key === null ? null : readRecoveryPublicKey(key, name);
  const named = Object.entries(all).map(([holder, key]) => {
    checkArgument(isName(holder), 'recoveryPublicKeys has an invalid name', NAME_HINT);
    return { holder, key: read(key, `recoveryPublicKeys.${holder}`) };
  });
  if (own === undefined) return named;
  const key = read(own, 'recoveryPublicKey');
  checkArgument(
    named.every((each) => each.holder !== self || isSameKey(each.key, key)),
    `recoveryPublicKey differs from recoveryPublicKeys.${self}`,
    'give one of them',
  );
  return [{ holder: self, key }, ...named.filter(({ holder }) => holder !== self)];
}

/** A key under a misspelt name would leave its holder without a backup. */
export function checkNamedHolders(named: NamedKeys, holders: readonly PartyName[]): void {
  const other = named.find(({ holder }) => !holders.includes(holder));
  checkArgument(
    other === undefined,
    `recoveryPublicKeys names ${other?.holder}, which is no holder`,
    `choose from ${holders.join(', ')}`,
  );
}

/** For a party's first share of a key that needs all its holders. */
export function checkOwnKeyNamed(named: NamedKeys, self: PartyName): void {
  checkArgument(
    keyOfHolder(named, self) !== undefined,
    `recoveryPublicKey is missing, and the key would be lost with the share of ${self}`,
    `give recoveryPublicKey(createRecoveryKey()) at a user's device, and null at a server; ${UPGRADE}`,
  );
}

/** Returns undefined if none is given. */
function thresholdOf(threshold: number | undefined, parties: readonly PartyName[]): number | undefined {
  checkArgument(
    threshold === undefined || (Number.isInteger(threshold) && threshold >= 2 && threshold <= parties.length),
    `threshold is not an integer from 2 to ${parties.length}`,
    'give the number of parties that sign together',
  );
  return threshold;
}

/** The threshold of `parties` if a call names none. */
export function impliedThreshold(parties: readonly PartyName[]): number {
  checkArgument(
    parties.length === 2,
    'threshold is missing',
    `give the number of parties that sign together: with ${parties.length}, the loss of any one stops the key; ${UPGRADE}`,
  );
  return 2;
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

/** What all calls that deal shares have. */
export interface CheckedDealing extends CheckedCall, ConfirmOptions {
  readonly storage: Storage;
  readonly recoveryKeys: NamedKeys;
}

function dealingOptions(
  options: CallOptions & Storage & ConfirmOptions & RecoveryOptions,
  self: PartyName,
  others: readonly string[],
): CheckedDealing {
  return {
    ...callOptions(options, [...others, ...STORAGE_OPTIONS, ...RECOVERY_OPTIONS]),
    storage: storageOf(options),
    confirm: confirmOf(options),
    recoveryKeys: recoveryKeysOf(options, self),
  };
}

export interface CheckedKeygen extends CheckedDealing, Pick<KeygenOptions, 'curve' | 'parties'> {
  readonly threshold: number;
}

export function keygenOptions(
  options: KeygenOptions,
  self: PartyName,
  others: readonly string[] = [],
): CheckedKeygen {
  const dealing = dealingOptions(options, self, ['curve', 'parties', 'threshold', 'confirm', ...others]);
  const parties = namesOf(options.parties, 'parties', self);
  const { curve } = options;
  checkArgument(
    typeof curve === 'string' && isEcdsa(curve),
    'curve is unknown',
    "give 'secp256k1' or 'P-256'",
  );
  const threshold = thresholdOf(options.threshold, parties) ?? impliedThreshold(parties);
  checkConfirms(dealing, parties);
  checkNamedHolders(dealing.recoveryKeys, parties);
  if (threshold === parties.length) checkOwnKeyNamed(dealing.recoveryKeys, self);
  return { ...dealing, curve, parties, threshold };
}

export type CheckedImport = CheckedKeygen &
  Pick<ImportOptions, 'importer' | 'publicKey' | 'chainCode' | 'privateKey'>;

export function importOptions(options: ImportOptions, self: PartyName): CheckedImport {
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
    chainCode === 'new' || has32Bytes(chainCode),
    "chainCode is neither a Uint8Array of 32 bytes nor 'new'",
    `give that of the extended key, because 'new' changes every derived address; ${UPGRADE}`,
  );
  const publicKey = compressed(options.publicKey);
  return {
    ...keygen,
    importer,
    publicKey,
    chainCode: chainCode === 'new' ? chainCode : Uint8Array.from(chainCode),
    privateKey,
  };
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

/** A database answers with null for a new device. */
function shareOf(share: Uint8Array | null | undefined): Uint8Array | undefined {
  checkArgument(
    share === undefined || share === null || isBytes(share),
    'share is not a Uint8Array',
    'give the bytes that save has stored',
  );
  return share ?? undefined;
}

export interface CheckedRefresh extends CheckedDealing {
  readonly share: Uint8Array | undefined;
}

export function refreshOptions(options: RefreshOptions, self: PartyName): CheckedRefresh {
  const dealing = dealingOptions(options, self, ['share', 'settle']);
  const { settle = true } = options;
  checkArgument(typeof settle === 'boolean', 'settle is neither true nor false', 'leave it out');
  return { ...dealing, share: shareOf(options.share) };
}

export interface CheckedReshare extends CheckedRefresh {
  readonly parties: readonly PartyName[];
  readonly threshold: number | undefined;
  readonly lost: readonly PartyName[];
  /** Compressed. */
  readonly publicKey: Uint8Array;
}

export function reshareOptions(options: ReshareOptions, self: PartyName): CheckedReshare {
  const dealing = dealingOptions(options, self, [
    'parties',
    'threshold',
    'lost',
    'publicKey',
    'share',
    'confirm',
  ]);
  const parties = namesOf(options.parties, 'parties');
  checkArgument(
    parties.includes(self),
    `parties leaves out ${self}`,
    'only those who hold the key afterwards take part; if the others are no quorum, first add a holder or lower the threshold',
  );
  const { lost = [] } = options;
  checkArgument(
    Array.isArray(lost) &&
      lost.length <= MAX_PARTIES &&
      [...lost].every(isName) &&
      new Set(lost).size === lost.length,
    'lost is not a list of names',
    "name each holder that is replaced or removed once, as in ['phone']",
  );
  checkArgument(
    parties.filter((party) => !lost.includes(party)).length >= 2,
    'fewer than two holders are left, so they cannot replace the others',
    'recover the lost share from its backup',
  );
  checkNamedHolders(dealing.recoveryKeys, parties);
  return {
    ...dealing,
    parties,
    threshold: thresholdOf(options.threshold, parties),
    lost: lost.toSorted(),
    publicKey: compressed(options.publicKey),
    share: shareOf(options.share),
  };
}
