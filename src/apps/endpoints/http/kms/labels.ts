/**
 * The AWS KMS commands that change the description and tags of a key. The size limits are the same as in AWS.
 */
import { z } from 'zod';
import type { KmsLabels } from '../../../../signer/service/clients/key-labels.js';
import { checkPermission } from '../../../../signer/service/clients/permissions.js';
import type { ClientSession } from '../../../../signer/service/clients/session.js';
import { KmsError } from './errors.js';
import { membersOf } from './input.js';
import { checkNotPendingDeletion, keyIdMember, keyNamed } from './keys.js';
import type { KmsAttempt } from './retries.js';

type Tags = KmsLabels['tags'];
const MAX_TAGS = 50;

const text = z.string().regex(/^\P{Surrogate}*$/u, 'has half a character');
export const descriptionMember = text.max(8192);
export const tagsMember = z.array(z.strictObject({ TagKey: text.min(1).max(128), TagValue: text.max(256) }));

/** Removes duplicate tags, keeping the last one for each `TagKey`. Throws if more than `MAX_TAGS` remain. */
export function distinct(tags: Tags): Tags {
  const byKey = new Map(tags.map((tag) => [tag.TagKey, tag]));
  if (byKey.size > MAX_TAGS)
    throw new KmsError('LimitExceededException', `a key has at most ${MAX_TAGS} tags`);
  return [...byKey.values()];
}

/**
 * Creates a command. `shape` is the schema of its parameters. `change` gets those parameters and the key's
 * current tags, and returns the new description or tags.
 */
const labelCommand =
  <S extends z.ZodRawShape>(
    shape: S,
    change: (members: z.output<z.ZodObject<S>>, tags: Tags) => Partial<KmsLabels>,
  ) =>
  async (session: ClientSession, input: unknown, attempt: KmsAttempt): Promise<object> => {
    checkPermission(session.client, 'keygen');
    const key = keyNamed(session, membersOf({ KeyId: keyIdMember }, input).KeyId);
    checkNotPendingDeletion(key);
    await attempt.checkFresh();
    await session.labels.change(key, change(membersOf(shape, input), session.labels.of(key)?.tags ?? []));
    return {};
  };

export const LABEL_COMMANDS = {
  UpdateKeyDescription: labelCommand({ Description: descriptionMember }, ({ Description }) => ({
    description: Description,
  })),
  TagResource: labelCommand({ Tags: tagsMember }, ({ Tags }, tags) => ({
    tags: distinct([...tags, ...Tags]),
  })),
  UntagResource: labelCommand({ TagKeys: z.array(text) }, ({ TagKeys }, tags) => ({
    tags: tags.filter(({ TagKey }) => !TagKeys.includes(TagKey)),
  })),
};
