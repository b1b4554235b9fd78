/**
 * Validates and copies the arguments of the library's functions, because JavaScript callers have no type
 * checker. Each function throws `USAGE`.
 */
import type { PartyName } from '../../core/errors.js';
import { isPartyName, MAX_PARTIES } from '../../crypto/access/policy.js';
import { isEcdsa } from '../../crypto/curve/names.js';
import { checkArgument, checkOptions, isBytes, signalOf } from '../arguments.js';
import type { CallOptions, KeygenOptions, PartyOptions, RefreshOptions, SignOptions } from './types.js';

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

export function keygenOptions(
  options: KeygenOptions,
  self: PartyName,
): KeygenOptions & CheckedCall & { readonly threshold: number } {
  const call = callOptions(options, ['curve', 'parties', 'threshold', 'save']);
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

export function signOptions(options: SignOptions, self: PartyName): SignOptions & CheckedCall {
  const call = callOptions(options, ['share', 'digest', 'signers']);
  const { share, digest, signers } = options;
  checkArgument(
    isBytes(digest) && digest.length === 32,
    'digest is not a Uint8Array of 32 bytes',
    'hash the message, and give the bytes of the hash, not hex',
  );
  const names = signers === undefined ? undefined : namesOf(signers, 'signers', self);
  return { ...call, share, digest: Uint8Array.from(digest), signers: names };
}

export const refreshOptions = (options: RefreshOptions): RefreshOptions & CheckedCall => ({
  ...callOptions(options, ['share', 'save']),
  share: options.share,
  save: saveOf(options),
});
