/** The commands about the approval policy and its people, for the table in schemas.ts. */

import { z } from 'zod';
import { receivedDecisionSchema } from '../approvals/assertion.js';
import { firstUse, passkeyField, personField } from '../approvals/people-fields.js';
import { earlierRejections } from './history-schemas.js';
import { requestIdField as id } from './lasting-schemas.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();
const enrolments = z.array(
  z.strictObject({
    person: z.string(),
    passkey: passkeyField,
    fingerprint: z.string(),
    /** The party at whose console the passkey was made, and the parties at which it was used since. */
    offeredAt: party,
    confirmedAt: parties,
    /** Whether the operators of all these parties have invited it, and no proposal with it has been rejected. */
    invited: z.boolean().optional(),
  }),
);

/** The peers that are not connected. Other approvers may be suspended there. */
const unreached = parties.optional();

export const APPROVAL_COMMANDS = {
  /** The approval policy in force, and what is known of that of the peers. */
  'approval-policy': {
    order: z.strictObject({}),
    result: z.strictObject({
      event: z.literal('approval-policy'),
      party,
      /** Hash and text are missing when no approval policy is installed. */
      hash: z.string().optional(),
      text: z.string().optional(),
      /** Hash of the file that this one has replaced. */
      previous: z.string().optional(),
      rpId: z.string().optional(),
      /** The origin of each console by its party: as the file has it or, before there is one, as the parties tell. */
      consoles: z.record(z.string(), z.string()),
      people: z.array(
        z.strictObject({
          name: z.string(),
          passkeys: z.array(passkeyField),
          /** Whether the person's approvals do not count for now. */
          suspended: z.boolean(),
          /** The parties that have suspended the person, or have relayed a suspension that cannot be checked. */
          suspendedBy: z.array(party).optional(),
          /** Those of them that have only relayed one. */
          relayedBy: parties.optional(),
          /** The connected peers that report the person as suspended. */
          suspendedAt: parties.optional(),
          /** The parties whose suspensions of the person do not count here. */
          ignored: z.array(party).optional(),
          /** The ids of the liftings that the challenge of the person's approvals must cover, hex. */
          liftings: z.array(z.string()).optional(),
        }),
      ),
      /** The suspended approvers whom the policy does not name. They stay suspended if it names them again. */
      unnamedSuspended: z.array(z.string()).optional(),
      unreached,
      /** The names of the rules. */
      rules: z.array(z.string()),
      /** Tests of the file that fail, and addresses with a wrong checksum. */
      warnings: z.array(z.string()).optional(),
      /** `hash` is missing where the peer has no file, or has not told it. */
      peers: z.array(z.strictObject({ peer: party, hash: z.string().optional() })),
      /** New passkeys that no approval policy names yet. */
      enrolments,
      /** The same for the domain to which the consoles are moving. */
      nextEnrolments: enrolments.optional(),
    }),
  },
  /** What the approval policy says of an open request. */
  explain: {
    order: z.strictObject({ id }),
    result: z.strictObject({
      event: z.literal('explanation'),
      party,
      id,
      decision: z.enum(['approved', 'waiting', 'rejected']),
      /** What each rule says, and what it waits for or why it refuses. */
      verdicts: z.array(
        z.strictObject({
          rule: z.string(),
          state: z.enum(['allows', 'waits', 'refuses']),
          reasons: z.array(z.string()),
          missing: z
            .strictObject({ approvals: z.int(), people: z.array(z.string()), reason: z.string() })
            .optional(),
        }),
      ),
      /** The people who could still approve the request. */
      people: z.array(z.string()),
      given: z.array(
        z.strictObject({
          person: z.string(),
          /** The party at whose console the approval was given. */
          console: party,
          decision: z.enum(['approved', 'rejected']),
          until: time,
        }),
      ),
      /** Peers with another approval policy, or none: they judge otherwise. */
      otherAt: parties,
      /** The approvers whose approvals do not count at these parties. */
      suspensions: z.array(z.strictObject({ person: z.string(), at: parties })).optional(),
      unreached,
      earlierRejections,
    }),
  },
  /** Hands in what a person has decided with a passkey. */
  'give-approval': {
    order: z.strictObject({ id, approval: receivedDecisionSchema }),
    result: z.strictObject({
      event: z.literal('approval-given'),
      party,
      id,
      /** How the request stands now at this party. */
      decision: z.enum(['approved', 'waiting', 'rejected']),
    }),
  },
  /**
   * Tells all parties that a person has used a new passkey at the console of this party. The first party offers the passkey, and the
   * second confirms it.
   */
  enrol: {
    order: firstUse,
    result: z.strictObject({
      event: z.literal('enrolled'),
      party,
      person: z.string(),
      /** The fingerprint of the passkey, for people to compare. */
      fingerprint: z.string(),
    }),
  },
  /** Puts an approval policy in force here that nobody has approved: the first one, or when nobody can approve any more. */
  'install-approvals': {
    order: z.strictObject({ text: z.string().max(128 * 1024) }),
    result: z.strictObject({
      event: z.literal('approvals-installed'),
      party,
      hash: z.string(),
      /** Hash of the file that was in force before. */
      previous: z.string().optional(),
      /** The approvers of the file who are suspended here. */
      suspended: z.array(z.string()).optional(),
    }),
  },
  /** Suspends a person at all daemons, or lifts suspensions: this party's own everywhere, and those of peers here. */
  suspend: {
    order: z.strictObject({
      person: personField,
      on: z.boolean(),
      /** Where `on` is false: peers whose later suspensions of the person do not count here either. */
      ignore: z.array(z.string()).optional(),
    }),
    result: z.strictObject({
      event: z.literal('suspended'),
      party,
      person: z.string(),
      suspended: z.boolean(),
      /** After a lifting: the connected peers at which another party's suspension still holds. */
      suspendedAt: parties.optional(),
      unreached,
    }),
  },
} as const;
