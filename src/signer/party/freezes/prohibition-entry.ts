/**
 * The stored state of prohibitions, and the rules for when a prohibition is in force.
 *
 * - A *prohibition* is the suspension of an approver, or an operator's freeze of a key.
 * - Its *subject* is that approver or key.
 * - Its *author* is the party that signed it.
 * - Its *number* is higher than that of the author's previous prohibition of the same subject.
 * - A *lifting* is a signed decision with which the author ends its prohibitions of a subject.
 * - An operator can *overrule* a suspension that a peer has signed. It then has no effect at that operator's
 *   party.
 */
import { z } from 'zod';
import { toHex } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { MAX_TIME } from '../../../core/time-fields.js';
import { hash } from '../../../core/transcript.js';
import { LIFTING_ID_BYTES } from '../../approvals/people/assertion.js';
import { approverField } from '../../approvals/people/enrolments.js';
import { partySignatureSchema } from '../../network/party-signature.js';
import { request, shortId } from '../../storage/audit/fields.js';
import type { Journal, JournalTable } from '../../storage/journal/journal.js';

/**
 * The fields of every decision that a party signs. `number` increases with each prohibition that the author
 * issues for the same subject.
 */
export const byParty = {
  author: request.from,
  number: z.int().min(1).max(MAX_TIME),
  signed: partySignatureSchema,
};

export const prohibitionSchema = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('suspension'), subject: approverField, ...byParty }),
  z.strictObject({ type: z.literal('operator-freeze'), subject: shortId, ...byParty }),
]);

/**
 * A *lifting* ends the prohibitions that its author has issued for the subject, up to and including `number`.
 *
 * After a suspension is lifted, the approver's approvals count only if they include the id of the lifting.
 * The random `nonce` makes that id unpredictable. So approvals from before the lifting cannot count.
 */
export const partyLiftingSchema = z.strictObject({
  type: z.literal('lifting'),
  of: z.enum(['suspension', 'operator-freeze']),
  subject: z.union([approverField, shortId]),
  nonce: shortId,
  ...byParty,
});

export type Prohibition = z.output<typeof prohibitionSchema>;
export type Lifting = z.output<typeof partyLiftingSchema>;
export type UnsignedDecision = Omit<Prohibition, 'signed'> | Omit<Lifting, 'signed'>;

/**
 * A prohibition that a peer has relayed, and whose signature this party could not verify. So `author` and
 * `number` are only claims of that peer.
 */
const relayedSchema = z.strictObject({ author: z.string(), number: z.int(), isOverruled: z.boolean() });
export type RelayedProhibition = z.output<typeof relayedSchema>;

/** The state of the prohibitions and liftings that one author has issued for one subject. */
export const prohibitionEntrySchema = z.strictObject({
  of: partyLiftingSchema.shape.of,
  author: z.string(),
  subject: z.string(),
  /**
   * `number` is the number of the author's latest prohibition. All prohibitions up to the number `lifted`
   * have been lifted.
   */
  number: z.int(),
  lifted: z.int(),
  /**
   * The latest prohibition with its signature, or `null` if there is none. Also `null` for a peer's unsigned
   * suspension from version 0.3, until the peer sends a signed one.
   */
  prohibition: prohibitionSchema.nullable(),
  lifting: partyLiftingSchema.nullable(),
  /**
   * `overruled` is the number of the suspension that this party's operator has overruled, with the command
   * `approvals suspend --off`. `isIgnored` is true if the operator also passed `--ignore` for this author.
   * All of the author's suspensions of this approver then have no effect here.
   */
  overruled: z.int(),
  isIgnored: z.boolean(),
  /**
   * Whether this party has issued the prohibition from its current state folder. If so, a lifting that
   * arrives from a peer does not end the prohibition. This party may have signed that lifting long ago, with
   * a state folder that it has since lost.
   */
  isGivenHere: z.boolean(),
  /**
   * Unverified prohibitions that `author` has passed on from other parties, oldest first. They count only
   * because `author` vouches for them.
   */
  relayed: z.array(relayedSchema).default([]),
  /**
   * Only for a freeze: whether this party has recovered the key from a backup. If so, the record of its own
   * earlier freeze may have been lost with the old state folder.
   */
  isRecovered: z.boolean().default(false),
  /**
   * Only for a suspension: the short fingerprints of the approver's passkeys when it arrived. One of them may
   * be lost. Missing if they are not known.
   */
  passkeys: z.array(z.string()).optional(),
  /** Version 0.4 stored this field. It has no effect. */
  wasNamed: z.boolean().optional(),
});
export type ProhibitionEntry = z.output<typeof prohibitionEntrySchema>;

export const prohibitionsIn = (journal: Pick<Journal, 'table'>): JournalTable<ProhibitionEntry> =>
  journal.table('prohibitions', prohibitionEntrySchema);

export const entryKey = ({ of, subject, author }: ProhibitionEntry): string => `${of} ${subject} ${author}`;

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

/** Returns the digest that the author signs. The digest also identifies the decision. */
export function digestOf(decision: UnsignedDecision): Uint8Array {
  const { type, author, subject, number } = decision;
  const [of, nonce] = type === 'lifting' ? [decision.of, decision.nonce] : [type, ''];
  return hash('statement', [type, of, author, subject, BigInt(number), nonce]);
}

export const idOf = (lifting: Lifting): string => toHex(digestOf(lifting).subarray(0, LIFTING_ID_BYTES));

export const isLater = (one: Lifting, other: Lifting | null): boolean =>
  other === null || one.number > other.number || (one.number === other.number && one.nonce > other.nonce);

export const isUnlifted = ({ number, lifted }: ProhibitionEntry): boolean => number > lifted;

/**
 * Whether the author's own prohibition is in force at this party. The prohibitions in `relayed` are not
 * considered.
 */
export const isProhibitionInForce = (entry: ProhibitionEntry): boolean =>
  isUnlifted(entry) && entry.number !== entry.overruled && !entry.isIgnored;

/**
 * Whether a peer's copy of the prohibition with this number can be ignored. It can if that prohibition is
 * already stored, lifted, overruled, or replaced by a later one.
 */
export const covers = (entry: ProhibitionEntry, number: number): boolean =>
  number <= Math.max(entry.number, entry.lifted, entry.overruled);
