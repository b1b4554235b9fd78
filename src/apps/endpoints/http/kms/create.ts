/**
 * The AWS KMS commands `CreateKey` and `CreateAlias`. `CreateKey` runs the operation `keygen`. `CreateAlias`
 * runs the operation `terms`, which changes key attributes such as the name. Both need the parties' approval
 * as usual.
 */
import { z } from 'zod';
import { MpcError } from '../../../../core/errors.js';
import type { CurveName } from '../../../../mpc/crypto/curve/curve.js';
import { checkKinds, type MessageTypeName } from '../../../../policy/content/content.js';
import { isKeyName } from '../../../../policy/key-attributes.js';
import type { Client } from '../../../../signer/service/clients/clients.js';
import { checkPermission } from '../../../../signer/service/clients/permissions.js';
import type { ClientSession } from '../../../../signer/service/clients/session.js';
import { KmsError, waitsForApproval } from './errors.js';
import { membersOf } from './input.js';
import {
  checkNotPendingDeletion,
  KEY_SPECS,
  KEY_USAGE,
  keyIdMember,
  keyNamed,
  metadataOf,
  uuidOf,
} from './keys.js';
import { descriptionMember, distinct, tagsMember } from './labels.js';
import { answerOnce, type KmsAttempt } from './retries.js';

const text = z.string().optional();

const CREATE_KEY = {
  KeySpec: text,
  CustomerMasterKeySpec: text,
  KeyUsage: text,
  Description: descriptionMember.optional(),
  Tags: tagsMember.optional(),
  Origin: text,
  MultiRegion: z.boolean().optional(),
  Policy: text,
  CustomKeyStoreId: text,
  XksKeyId: text,
  DryRun: z.boolean().optional(),
};
type KeyMembers = z.output<z.ZodObject<typeof CREATE_KEY>>;

export async function CreateKey(
  session: ClientSession,
  input: unknown,
  attempt: KmsAttempt,
): Promise<object> {
  checkPermission(session.client, 'keygen');
  const members = membersOf(CREATE_KEY, input);
  const curve = curveOf(members);
  checkSupported(members);
  const labels = { description: members.Description || null, tags: distinct(members.Tags ?? []) };
  const params = { curve, kinds: kindsFor(session.client, curve) };
  const result = await answerOnce(session, attempt, members, () => session.createKey(params));
  if (result === undefined) throw waitsForApproval('the new key');
  const key = session.key(result.keyId!);
  if (key === undefined)
    throw new KmsError(
      'KMSInvalidStateException',
      `the request has completed the key ${result.keyId}, which is not the client's: ask again for a new key`,
    );
  // Set the description and tags only if none are stored yet. Otherwise a delayed retry of `CreateKey` could
  // overwrite a change that the client has made in the meantime.
  if ((labels.description !== null || labels.tags.length > 0) && session.labels.of(key) === undefined)
    await session.labels.change(key, labels);
  return { KeyMetadata: await metadataOf(session, key) };
}

const unsupported = (message: string): KmsError => new KmsError('UnsupportedOperationException', message);

function curveOf({ CustomerMasterKeySpec, KeySpec = CustomerMasterKeySpec }: KeyMembers): CurveName {
  if (CustomerMasterKeySpec !== undefined && CustomerMasterKeySpec !== KeySpec)
    throw new KmsError('ValidationException', 'KeySpec and CustomerMasterKeySpec differ: give KeySpec only');
  const spec = KEY_SPECS.find(({ name }) => name === KeySpec);
  if (spec !== undefined) return spec.curve;
  throw unsupported(
    `the keys here are for ECDSA or Ed25519: give the KeySpec ${KEY_SPECS.map(({ name }) => name).join(' or ')}`,
  );
}

/**
 * Rejects unsupported options. If they were ignored, the caller could rely on behaviour that it does not get.
 */
function checkSupported({ KeyUsage, Origin = 'AWS_KMS', Policy, ...members }: KeyMembers): void {
  if (KeyUsage !== KEY_USAGE) throw unsupported(`the keys here only sign: give the KeyUsage ${KEY_USAGE}`);
  if (Origin !== 'AWS_KMS') throw unsupported('the parties generate each key themselves: leave Origin out');
  if (Policy)
    throw unsupported('client permissions and the approval rules decide who uses a key: leave Policy out');
  for (const name of ['MultiRegion', 'CustomKeyStoreId', 'XksKeyId', 'DryRun'] as const)
    if (members[name]) throw unsupported(`CreateKey takes no ${name} here: leave it out`);
}

/**
 * Chooses the message types of a new key. `CreateKey` has no parameter for them, so they come from the types
 * that the client may sign (`kinds`).
 *
 * This applies only if the operator has set the client's types with `--kinds` (`limitsMade`). Otherwise the
 * key gets only `bytes`. So a key never signs raw digests unless the operator has chosen `digest`.
 */
function kindsFor({ name, kinds, limitsMade }: Client, curve: CurveName): MessageTypeName[] {
  if (!limitsMade) return ['bytes'];
  if (kinds.includes('digest') && canSignAll(['digest'], curve)) return ['digest'];
  const chosen: MessageTypeName[] = kinds.includes('bytes') ? ['bytes'] : [];
  for (const kind of kinds) if (canSignAll([...chosen, kind], curve)) chosen.push(kind);
  if (chosen.length > 0) return chosen;
  throw unsupported(
    `a key on ${curve} signs none of the message types of the client ${name} (${kinds.join(', ')}): give another KeySpec`,
  );
}

function canSignAll(kinds: readonly MessageTypeName[], curve: CurveName): boolean {
  try {
    checkKinds(kinds, curve);
    return true;
  } catch (error) {
    if (error instanceof MpcError && error.code === 'USAGE') return false;
    throw error;
  }
}

const CREATE_ALIAS = {
  AliasName: z.string().min(1).max(256),
  TargetKeyId: keyIdMember,
  DryRun: z.literal(false, 'CreateAlias has no dry run').optional(),
};

export async function CreateAlias(
  session: ClientSession,
  input: unknown,
  attempt: KmsAttempt,
): Promise<object> {
  checkPermission(session.client, 'keygen');
  const { AliasName, TargetKeyId } = membersOf(CREATE_ALIAS, input);
  const [, name = ''] = /^alias\/(.*)$/.exec(AliasName) ?? [];
  if (!isKeyName(name))
    throw new KmsError(
      'InvalidAliasNameException',
      `${JSON.stringify(AliasName)} cannot be used: after alias/, take up to 40 lower-case letters, digits and hyphens, a letter first, and not only a to f`,
    );
  const key = keyNamed(session, TargetKeyId);
  // Skip the replay check (`checkFresh`). A replay of this HTTP request is harmless, because the original has
  // already taken the alias.
  const unguarded: KmsAttempt = { ...attempt, checkFresh: async () => {} };
  const result = await answerOnce(session, unguarded, [name, uuidOf(key)], async () => {
    if (session.isNameTaken(name))
      throw new KmsError(
        'AlreadyExistsException',
        `a key has the alias ${AliasName} already: choose another alias`,
      );
    checkNotPendingDeletion(key);
    return await session.name(key, name);
  });
  if (result === undefined) throw waitsForApproval('the alias');
  return {};
}
