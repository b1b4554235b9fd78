/**
 * Maps keys to the ids, specs, states and metadata that AWS clients use.
 *
 * This folder implements the AWS KMS commands that `../kms.ts` dispatches.
 */
import { z } from 'zod';
import type { CurveName } from '../../../../mpc/crypto/curve/curve.js';
import { printId } from '../../../../mpc/protocol/key-share.js';
import { checkComplete } from '../../../../signer/party/choose-key.js';
import type { ClientSession } from '../../../../signer/service/clients/session.js';
import type { ListedKey, StoredKey } from '../../../../signer/storage/keystore/keystore.js';
import { KmsError } from './errors.js';

export const KEY_USAGE = 'SIGN_VERIFY';

interface KmsKeySpec {
  readonly curve: CurveName;
  readonly name: string;
  readonly algorithm: string;
}

/**
 * For each curve, the signing algorithm and the "key spec", which is the AWS term for a key type. AWS has no
 * key spec for BIP-340, so this endpoint does not offer BIP-340 keys.
 */
export const KEY_SPECS: readonly KmsKeySpec[] = [
  { curve: 'P-256', name: 'ECC_NIST_P256', algorithm: 'ECDSA_SHA_256' },
  { curve: 'secp256k1', name: 'ECC_SECG_P256K1', algorithm: 'ECDSA_SHA_256' },
  { curve: 'Ed25519', name: 'ECC_NIST_EDWARDS25519', algorithm: 'ED25519_SHA_512' },
];

const findSpec = ({ curve }: ListedKey): KmsKeySpec | undefined =>
  KEY_SPECS.find((spec) => spec.curve === curve.name);

export const hasSpec = (key: ListedKey): boolean => findSpec(key) !== undefined;

export function requireKeySpec(key: ListedKey): KmsKeySpec {
  const spec = findSpec(key);
  if (spec !== undefined) return spec;
  throw new KmsError(
    'UnsupportedOperationException',
    `the key is on ${key.curve.name}, for which KMS has no algorithm: sign at /v1/sign`,
  );
}

export const ACCOUNT = '000000000000';
export const ARN = `arn:aws:kms:local:${ACCOUNT}:`;

const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const KEY_STATES = {
  enabled: 'Enabled',
  disabled: 'Disabled',
  archived: 'Disabled',
  'pending-deletion': 'PendingDeletion',
} as const;

export const keyIdMember = z.string().min(1).max(2048);

/**
 * Returns the client's key that `KeyId` names. `KeyId` is the key's id as a UUID, or `alias/NAME`. Either
 * form can also be given as an ARN (Amazon Resource Name).
 */
export function keyNamed(session: ClientSession, KeyId: string): StoredKey {
  const name = KeyId.replace(/^arn:[^:]*:kms:[^:]*:[^:]*:(key\/)?/, '');
  const [, alias] = /^alias\/(.+)$/.exec(name) ?? [];
  const wanted = alias ?? (UUID.test(name) ? name.replaceAll('-', '') : undefined);
  const key = wanted === undefined ? undefined : session.key(wanted);
  if (key !== undefined) {
    checkComplete(key);
    requireKeySpec(key);
    return key;
  }
  throw new KmsError('NotFoundException', `the client has no key ${JSON.stringify(KeyId.slice(0, 200))}`);
}

/** Throws the same error as AWS KMS if the key is scheduled for deletion. */
export function checkNotPendingDeletion({ terms: attributes }: StoredKey): void {
  if (attributes.state === 'pending-deletion')
    throw new KmsError('KMSInvalidStateException', 'the key is to be deleted');
}

/** Throws the same error as AWS KMS if the key is not enabled. Such a key can neither sign nor verify. */
export function checkEnabled(key: StoredKey): void {
  checkNotPendingDeletion(key);
  if (key.terms.state !== 'enabled') throw new KmsError('DisabledException', 'the key is disabled');
}

/**
 * Throws if the key is frozen. The error is the one that AWS KMS returns for its key state `Unavailable`, in
 * which an enabled key temporarily cannot sign.
 */
export function checkAvailable(session: ClientSession, key: StoredKey): void {
  const parties = session.frozenAt(key);
  if (parties.length > 0)
    throw new KmsError('KMSInvalidStateException', `the key is frozen at ${parties.join(', ')}`);
}

/** Formats the 16 bytes of the key's id as a UUID. */
export const uuidOf = ({ keyId }: ListedKey): string =>
  printId(keyId).replace(/^(.{8})(.{4})(.{4})(.{4})(.{12})$/, '$1-$2-$3-$4-$5');

export const arnOf = (key: ListedKey): string => `${ARN}key/${uuidOf(key)}`;

/** Converts a time to seconds since 1970, the unit of the AWS protocol. */
export const secondsOf = (time: Date): number => time.getTime() / 1000;

/** Returns the response fields that describe a key's curve and usage. */
export function specOf(key: StoredKey): object {
  const { name: spec, algorithm } = requireKeySpec(key);
  return { KeySpec: spec, CustomerMasterKeySpec: spec, KeyUsage: KEY_USAGE, SigningAlgorithms: [algorithm] };
}

export async function metadataOf(session: ClientSession, key: StoredKey): Promise<object> {
  const { name, state, deletedAt } = key.terms;
  const [made] = await session.datesOf([key]);
  const isFrozen = state === 'enabled' && session.frozenAt(key).length > 0;
  return {
    ...specOf(key),
    AWSAccountId: ACCOUNT,
    KeyId: uuidOf(key),
    Arn: arnOf(key),
    CreationDate: secondsOf(made!),
    Description: session.labels.of(key)?.description ?? name ?? '',
    Enabled: state === 'enabled' && !isFrozen,
    KeyState: isFrozen ? 'Unavailable' : KEY_STATES[state],
    DeletionDate: deletedAt === null ? undefined : secondsOf(new Date(deletedAt)),
    KeyManager: 'CUSTOMER',
    Origin: 'EXTERNAL_KEY_STORE',
    MultiRegion: false,
  };
}
