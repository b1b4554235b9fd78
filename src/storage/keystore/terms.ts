/** The terms of a key: what its party agreed to beside the sharing. A party obeys its own until it approves new ones. */
import { z } from 'zod';
import { toHex } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { dateField } from '../../core/time-fields.js';

/** 1 to 40 characters; not all hex digits, which could pass for the id of another key. */
export const isKeyName = (name: string): boolean =>
  /^[a-z][a-z0-9-]{0,39}$/.test(name) && !/^[0-9a-f]*$/.test(name);

/** Only an enabled key signs. An archived one is disabled, and lists leave it out. */
export const KEY_STATES = ['enabled', 'disabled', 'archived', 'pending-deletion'] as const;

export const termsSchema = z.strictObject({
  /** Null: the key has only its id. */
  name: z.string().refine(isKeyName, 'not a name for a key').nullable(),
  /** Kinds of content that the key signs. */
  kinds: z.array(z.string().regex(/^[a-z][a-z-]{0,31}$/)).max(16),
  state: z.enum(KEY_STATES),
  /** ISO 8601: when this party erases its share. Only in the state `pending-deletion`. */
  deletedAt: dateField.nullable(),
  /** How many changes led to these terms. */
  number: z.int().min(0).max(0xffffffff),
});

export type KeyTerms = Readonly<z.output<typeof termsSchema>>;

/** Terms of keys that version 0.1.0 made, and of recovered ones. */
export const DEFAULT_TERMS: KeyTerms = {
  name: null,
  kinds: ['bytes'],
  state: 'enabled',
  deletedAt: null,
  number: 0,
};

/** What people call the key: its name, or else its id. */
export const nameOf = ({
  keyId,
  terms,
}: {
  readonly keyId: Uint8Array;
  readonly terms: Pick<KeyTerms, 'name'>;
}): string => terms.name ?? toHex(keyId);

/** Whether the time has come to erase the share of the key. */
export const isDue = ({ deletedAt }: KeyTerms, now: Date): boolean =>
  deletedAt !== null && Date.parse(deletedAt) <= now.getTime();

/**
 * The highest number that a change may have at this time: the seconds since 2020. A peer could use up the numbers otherwise. A
 * limit that counts from a party's own number would not do: a peer could bring one party to the limit of another, and then these two
 * could never agree on a change again.
 */
export const highestNumber = (now: Date): number => Math.floor((now.getTime() - Date.UTC(2020, 0)) / 1000);

/**
 * The number that the next change must exceed. A number that is more than a day above the limit was stored by a wrong clock, or by an
 * earlier version on the word of a peer. It binds nothing, or no change could follow it.
 */
export const numberOf = ({ number }: KeyTerms, clock: Pick<Clock, 'now'> | undefined): number =>
  clock !== undefined && number > highestNumber(clock.now()) + 24 * 3_600 ? 0 : number;
