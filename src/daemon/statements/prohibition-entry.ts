/**
 * The stored state of one party's prohibitions of one subject, and the rules for when such a prohibition is
 * in force. A prohibition is the suspension of an approver, or an operator's freeze of a key. Its subject is
 * that approver or key, and its author is the party that signed it.
 */
import { z } from 'zod';
import { LIFTING_ID_BYTES } from '../../approvals/assertion.js';
import { toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import { partyLiftingSchema, prohibitionSchema, type StatementOf } from './statement.js';

export type Prohibition = StatementOf<'suspension' | 'operator-freeze'>;
export type Lifting = StatementOf<'lifting'>;
export type UnsignedStatement = Omit<Prohibition, 'signed'> | Omit<Lifting, 'signed'>;

/**
 * A prohibition whose signature this party could not verify. Its author and its number are unverified claims.
 */
const relayedSchema = z.strictObject({ author: z.string(), number: z.int(), isOverruled: z.boolean() });
export type RelayedProhibition = z.output<typeof relayedSchema>;

/** The state of the prohibitions and liftings that one author has issued for one subject. */
export const prohibitionEntrySchema = z.strictObject({
  of: partyLiftingSchema.shape.of,
  author: z.string(),
  subject: z.string(),
  /**
   * `number` is the number of the latest prohibition. All prohibitions with numbers up to `lifted` have been
   * lifted.
   */
  number: z.int(),
  lifted: z.int(),
  /**
   * The latest signed prohibition, if any. A peer's suspension that was stored by version 0.3 is also `null`,
   * until that peer has signed it.
   */
  prohibition: prohibitionSchema.nullable(),
  lifting: partyLiftingSchema.nullable(),
  /**
   * `overruled` is the number of the prohibition that this party's operator overruled with `--off`.
   * `isIgnored` says whether the operator also passed `--ignore` for this author.
   */
  overruled: z.int(),
  isIgnored: z.boolean(),
  /**
   * Whether the prohibition was issued from the current state folder. If so, a lifting that was signed by an
   * earlier, lost state folder does not end it.
   */
  isGivenHere: z.boolean(),
  /**
   * The unverifiable prohibitions that this entry's author has relayed, oldest first. They count only because
   * that party vouches for them.
   */
  relayed: z.array(relayedSchema).default([]),
  /**
   * Whether this party recovered the key from a backup. If so, its lost state folder may have frozen the key.
   */
  isRecovered: z.boolean().default(false),
  /** Version 0.4 stored this field. It has no effect. */
  wasNamed: z.boolean().optional(),
});
export type ProhibitionEntry = z.output<typeof prohibitionEntrySchema>;

export const emptyEntry = (
  of: ProhibitionEntry['of'],
  subject: string,
  author: PartyName,
): ProhibitionEntry => ({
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

/** Returns the digest that the author signs. The digest also identifies the statement. */
export function digestOf(statement: UnsignedStatement): Uint8Array {
  const { type, author, subject, number } = statement;
  const [of, nonce] = type === 'lifting' ? [statement.of, statement.nonce] : [type, ''];
  return hash('statement', [type, of, author, subject, BigInt(number), nonce]);
}

export const idOf = (lifting: Lifting): string => toHex(digestOf(lifting).subarray(0, LIFTING_ID_BYTES));

export const isLater = (one: Lifting, other: Lifting | null): boolean =>
  other === null || one.number > other.number || (one.number === other.number && one.nonce > other.nonce);

export const isUnlifted = ({ number, lifted }: ProhibitionEntry): boolean => number > lifted;

/** Whether the prohibition that the entry's author issued itself is in force at this party. */
export const isProhibitionInForce = (entry: ProhibitionEntry): boolean =>
  isUnlifted(entry) && entry.number !== entry.overruled && !entry.isIgnored;

/**
 * Whether the entry already accounts for the author's prohibition with this number, because that prohibition
 * is stored, superseded, lifted or overruled. A relayed copy then adds nothing.
 */
export const covers = (entry: ProhibitionEntry, number: number): boolean =>
  number <= Math.max(entry.number, entry.lifted, entry.overruled);
