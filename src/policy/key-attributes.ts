/**
 * The attributes of a key: its name, the message types that it may sign, and its state. Each party stores its
 * own copy, and enforces that copy until the party approves a change.
 */
import { z } from 'zod';
import { toHex } from '../core/bytes.js';
import type { Clock } from '../core/clock.js';
import { dateField } from '../core/time-fields.js';

/**
 * Whether `name` is a valid key name. A name has 1 to 40 characters. It must not consist only of hex digits,
 * because it could then be mistaken for the id of another key.
 */
export const isKeyName = (name: string): boolean =>
  /^[a-z][a-z0-9-]{0,39}$/.test(name) && !/^[0-9a-f]*$/.test(name);

/**
 * The states of a key. Only an enabled key signs. An archived key is disabled, and is also hidden from
 * listings.
 */
export const KEY_STATES = ['enabled', 'disabled', 'archived', 'pending-deletion'] as const;

export const attributesSchema = z.strictObject({
  /** The name of the key, or null if it has only an id. */
  name: z.string().refine(isKeyName, 'not a name for a key').nullable(),
  /** The message types that the key signs. */
  kinds: z.array(z.string().regex(/^[a-z][a-z-]{0,31}$/)).max(16),
  state: z.enum(KEY_STATES),
  /** The time (ISO 8601) at which this party erases its share. Set only in the state `pending-deletion`. */
  deletedAt: dateField.nullable(),
  /** The revision number of the attributes. Every change must increase it. */
  number: z.int().min(0).max(0xffffffff),
});

export type KeyAttributes = Readonly<z.output<typeof attributesSchema>>;

/** The attributes of a key for which none are known, such as a key that version 0.1.0 created. */
export const DEFAULT_ATTRIBUTES: KeyAttributes = {
  name: null,
  kinds: ['bytes'],
  state: 'enabled',
  deletedAt: null,
  number: 0,
};

/** Returns the display name of a key: its name, or its id if it has none. */
export const nameOf = ({
  keyId,
  terms: attributes,
}: {
  readonly keyId: Uint8Array;
  readonly terms: Pick<KeyAttributes, 'name'>;
}): string => attributes.name ?? toHex(keyId);

/** Whether the key is scheduled for deletion and that time has come, so that its share can be erased. */
export const isDeletionDue = ({ deletedAt }: KeyAttributes, now: Date): boolean =>
  deletedAt !== null && Date.parse(deletedAt) <= now.getTime();

/**
 * Returns the highest revision number that a change of the attributes may have at the time `now`. This limit
 * is the number of seconds since the start of 2020. Without a limit, a peer could propose the largest
 * possible number, and no further change could follow.
 *
 * The limit depends only on the time, so that it is about the same at all parties. If each party had its own
 * limit, a peer could raise alice's number up to bob's limit. Every later change would then be too low for
 * alice or too high for bob.
 */
export const maxRevisionAt = (now: Date): number => Math.floor((now.getTime() - Date.UTC(2020, 0)) / 1000);

/**
 * Returns the revision number that the next change must exceed. Normally this is the stored number.
 *
 * Returns 0 if the stored number is so high that {@link maxRevisionAt} will not reach it within a day.
 * Otherwise that number would block all changes. Such a number can come from a wrong clock. An earlier
 * version of ecdsa-mpc may also have accepted it from a peer.
 */
export const effectiveRevisionOf = (
  { number }: KeyAttributes,
  clock: Pick<Clock, 'now'> | undefined,
): number => (clock !== undefined && number > maxRevisionAt(clock.now()) + 24 * 3_600 ? 0 : number);
