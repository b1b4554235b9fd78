/** What a party stores about the prohibitions of one party and one subject, and when such a prohibition holds. */
import { z } from 'zod';
import { LIFTING_ID_BYTES } from '../../approvals/assertion.js';
import { toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { partyLiftingSchema, prohibitionSchema, type StatementOf } from './statement.js';

export type Prohibition = StatementOf<'suspension' | 'operator-freeze'>;
export type Lifting = StatementOf<'lifting'>;
export type Unsigned = Omit<Prohibition, 'signed'> | Omit<Lifting, 'signed'>;

/** A prohibition whose signature could not be checked here. Its author and its number are only claimed. */
const relayedSchema = z.strictObject({ author: z.string(), number: z.int(), isOverruled: z.boolean() });
export type Relayed = z.output<typeof relayedSchema>;

/** What one party has said of one subject. */
export const entrySchema = z.strictObject({
  of: partyLiftingSchema.shape.of,
  author: z.string(),
  subject: z.string(),
  /** The number of the latest prohibition, and the highest number that has ended. */
  number: z.int(),
  lifted: z.int(),
  /** `null` also for a peer's suspension from version 0.3, until that peer has signed it. */
  prohibition: prohibitionSchema.nullable(),
  lifting: partyLiftingSchema.nullable(),
  /** The number that this party's operator has overruled with `--off`, and whether `--ignore` was given. */
  overruled: z.int(),
  isIgnored: z.boolean(),
  /** Whether the prohibition was given in this state folder. Then no lifting from an earlier one ends it. */
  isGivenHere: z.boolean(),
  /** The prohibitions that count on the word of this entry's party, which has relayed them. Oldest first. */
  relayed: z.array(relayedSchema).default([]),
  /** Whether this party has recovered the key from a backup, so that a lost state folder may have frozen it. */
  isRecovered: z.boolean().default(false),
  /** Version 0.4 stored this field. It has no effect. */
  wasNamed: z.boolean().optional(),
});
export type Entry = z.output<typeof entrySchema>;

export const emptyEntry = (of: Entry['of'], subject: string, author: PartyName): Entry => ({
  of,
  subject,
  author,
  number: 0,
  lifted: 0,
  prohibition: null,
  lifting: null,
  overruled: 0,
  isIgnored: false,
  isGivenHere: false,
  relayed: [],
  isRecovered: false,
});

/** What the author signs. It is also the id of the statement. */
export function digestOf(statement: Unsigned): Uint8Array {
  const { type, author, subject, number } = statement;
  const [of, nonce] = type === 'lifting' ? [statement.of, statement.nonce] : [type, ''];
  return hash('statement', [type, of, author, subject, BigInt(number), nonce]);
}

export const idOf = (lifting: Lifting): string => toHex(digestOf(lifting).subarray(0, LIFTING_ID_BYTES));

export const isLater = (one: Lifting, other: Lifting | null): boolean =>
  other === null || one.number > other.number || (one.number === other.number && one.nonce > other.nonce);

export const isUnlifted = ({ number, lifted }: Entry): boolean => number > lifted;

/** Whether the party's own prohibition holds here. */
export const holds = (entry: Entry): boolean =>
  isUnlifted(entry) && entry.number !== entry.overruled && !entry.isIgnored;

/** Whether the entry already decides on its party's prohibition with this number, so that a relayed copy adds nothing. */
export const covers = (entry: Entry, number: number): boolean =>
  number <= Math.max(entry.number, entry.lifted, entry.overruled);
