/**
 * The AWS KMS commands that list and describe keys. `../kms.ts` registers every export of this file as a
 * command. Every client may call these commands.
 */
import { z } from 'zod';
import { publicKeyPem } from '../../../../mpc/crypto/curve/pem.js';
import { inForce } from '../../../../signer/party/sharings.js';
import { kindsOf } from '../../../../signer/service/clients/clients.js';
import type { ClientSession } from '../../../../signer/service/clients/session.js';
import type { StoredKey } from '../../../../signer/storage/keystore/keystore.js';
import { KmsError } from './errors.js';
import { membersOf, pageOf } from './input.js';
import {
  ACCOUNT,
  ARN,
  arnOf,
  hasSpec,
  keyIdMember,
  keyNamed,
  metadataOf,
  secondsOf,
  specOf,
  uuidOf,
} from './keys.js';

/** The only name that a KMS key policy can have. */
const POLICY_NAME = 'default';

const requestedKey = (session: ClientSession, input: unknown): StoredKey =>
  keyNamed(session, membersOf({ KeyId: keyIdMember }, input).KeyId);

export function ListKeys({ keys }: ClientSession, input: unknown): object {
  const { entries, more } = pageOf('keys', keys.filter(hasSpec), uuidOf, input);
  return { Keys: entries.map((key) => ({ KeyId: uuidOf(key), KeyArn: arnOf(key) })), ...more };
}

export async function ListAliases(session: ClientSession, input: unknown): Promise<object> {
  const { KeyId } = membersOf({ KeyId: keyIdMember.optional() }, input);
  const keys = KeyId === undefined ? session.keys.filter(hasSpec) : [keyNamed(session, KeyId)];
  const named = keys.filter(({ terms: attributes }) => attributes.name !== null);
  const { entries, more } = pageOf('aliases', named, ({ terms: attributes }) => attributes.name!, input);
  const dates = (await session.datesOf(entries)).map(secondsOf);
  const Aliases = entries.map((key, index) => {
    const AliasName = `alias/${key.terms.name}`;
    const AliasArn = ARN + AliasName;
    const date = dates[index];
    return { AliasName, AliasArn, TargetKeyId: uuidOf(key), CreationDate: date, LastUpdatedDate: date };
  });
  return { Aliases, ...more };
}

export async function DescribeKey(session: ClientSession, input: unknown): Promise<object> {
  return { KeyMetadata: await metadataOf(session, requestedKey(session, input)) };
}

export function GetPublicKey(session: ClientSession, input: unknown): object {
  const key = requestedKey(session, input);
  const { curve, publicKey } = inForce(key).sharing;
  const PublicKey = publicKeyPem(curve, publicKey).replace(/-----.*-----|\n/g, '');
  return { ...specOf(key), KeyId: arnOf(key), PublicKey };
}

/**
 * Always reports that rotation is off, because a refresh changes only the shares of a key and never the key
 * itself.
 */
export function GetKeyRotationStatus(session: ClientSession, input: unknown): object {
  return { KeyId: arnOf(requestedKey(session, input)), KeyRotationEnabled: false };
}

/**
 * Returns a KMS key policy that describes only the calling client's permissions. It reveals nothing about
 * other clients or the approval rules.
 */
export function GetKeyPolicy(session: ClientSession, input: unknown): object {
  const { PolicyName } = membersOf(
    {
      PolicyName: z
        .string()
        .regex(/^\w{1,128}$/)
        .default(POLICY_NAME),
    },
    input,
  );
  const key = requestedKey(session, input);
  if (PolicyName !== POLICY_NAME)
    throw new KmsError('NotFoundException', `the key has no policy ${PolicyName}: ask for ${POLICY_NAME}`);
  const { client } = session;
  const maySign = client.may.includes('sign') && kindsOf(client, key).length > 0;
  const actions = [...READ_ONLY_ACTIONS, ...(maySign ? ['Sign'] : [])];
  const statement = {
    Sid: 'RightsOfTheClient',
    Effect: 'Allow',
    Principal: { AWS: `arn:aws:iam::${ACCOUNT}:user/${client.name}` },
    Action: actions.map((action) => `kms:${action}`),
    Resource: '*',
  };
  return { PolicyName, Policy: JSON.stringify({ Version: '2012-10-17', Statement: [statement] }) };
}

/** The actions that every client may perform on each of its keys. */
const READ_ONLY_ACTIONS = [
  'DescribeKey',
  'GetKeyPolicy',
  'GetKeyRotationStatus',
  'GetPublicKey',
  'ListGrants',
  'ListKeyPolicies',
  'ListResourceTags',
  'Verify',
];

/**
 * Creates a command that returns the same list, `values`, for every key. `member` is the name of the list in
 * the response.
 */
const constantListCommand =
  (member: string, values: readonly string[]) =>
  (session: ClientSession, input: unknown): object => {
    requestedKey(session, input);
    const { entries, more } = pageOf(member, values, String, input);
    return { [member]: entries, ...more };
  };

export const ListKeyPolicies = constantListCommand('PolicyNames', [POLICY_NAME]);
export const ListGrants = constantListCommand('Grants', []);

export function ListResourceTags(session: ClientSession, input: unknown): object {
  const key = requestedKey(session, input);
  const tags = session.labels.of(key)?.tags ?? [];
  const { entries, more } = pageOf('Tags', tags, ({ TagKey }) => TagKey, input);
  return { Tags: entries, ...more };
}
