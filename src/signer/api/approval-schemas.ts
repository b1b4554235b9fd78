/**
 * The schemas of the commands for the approval policy and its approvers. They are part of the table in
 * `schemas.ts`.
 *
 * A party can "suspend" an approver, whose approvals then do not count until the suspension is "lifted". The
 * parties pass suspensions on to each other.
 */

import { z } from 'zod';
import { MAX_POLICY_BYTES } from '../../policy/size.js';
import { approverField, firstUse, passkeyField } from '../approvals/people/approver-fields.js';
import { receivedDecisionSchema } from '../approvals/people/assertion.js';
import { requestIdField as id } from './durable-schemas.js';
import { earlierRejections, paymentWarnings } from './history-schemas.js';
import { budgetFigure, limitFigure, noEffect, waitsBecause } from './limit-schemas.js';

const party = z.string();
const parties = z.array(party);
const time = z.iso.datetime();
const enrolments = z.array(
  z.strictObject({
    person: z.string(),
    passkey: passkeyField,
    fingerprint: z.string(),
    /**
     * `offeredAt` is the party at whose console the passkey was created. `confirmedAt` lists the parties at
     * whose consoles it has been used since.
     */
    offeredAt: party,
    confirmedAt: parties,
    /**
     * True if the passkey came with an invitation at all parties in `offeredAt` and `confirmedAt`. It becomes
     * false if a proposed policy that adds the passkey is rejected.
     */
    invited: z.boolean().optional(),
  }),
);

/** The peers that are not connected. They may know of suspensions and payments that this party does not. */
const unreached = parties.optional();

const user = z.strictObject({
  name: z.string(),
  passkeys: z.array(passkeyField),
  /** True if the approver is suspended, so that their approvals do not count. */
  suspended: z.boolean(),
  /**
   * The parties that have suspended the approver. If bob passes on a suspension by alice, and alice's
   * signature on it cannot be verified, then bob is listed instead of alice.
   */
  suspendedBy: z.array(party).optional(),
  /** The parties in `suspendedBy` that have only passed on another party's suspension. */
  relayedBy: parties.optional(),
  /** The connected peers that report the approver as suspended. */
  suspendedAt: parties.optional(),
  /** The parties whose suspensions of this approver are ignored at this party. */
  ignored: z.array(party).optional(),
  /**
   * Each time a suspension of this approver is lifted, that lifting gets a random id. These are the
   * ids, in hex. An approval must include them in the signed data, to prove that it was given after
   * the liftings.
   */
  liftings: z.array(z.string()).optional(),
});

export const APPROVAL_COMMANDS = {
  /** Returns this party's approval policy, and the policy hash that each peer has reported. */
  'approval-policy': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({
      limits: noEffect,
      viewers: noEffect,
      /** The text of a draft. `voids` then describes the change to this policy, and not any change. */
      next: z.string().optional(),
    }),
    result: z.strictObject({
      event: z.literal('approval-policy'),
      party,
      /** Hash and text are missing when no approval policy is installed. */
      hash: z.string().optional(),
      text: z.string().optional(),
      /** The hash of the policy that this policy replaced. */
      previous: z.string().optional(),
      /** What a policy change would do to the open requests, in words. */
      voids: z.array(z.string()).optional(),
      rpId: z.string().optional(),
      /**
       * The origin of each party's console, by party name. The origins come from the approval policy. If no
       * policy is installed yet, they are the origins that the parties report.
       */
      consoles: z.record(z.string(), z.string()),
      people: z.array(user),
      /** The viewers and clerks. */
      viewers: z.array(user.extend({ role: z.enum(['viewer', 'clerk']) })).optional(),
      /**
       * The suspended approvers who are not in the policy. If a later policy adds them again, they are still
       * suspended.
       */
      unnamedSuspended: z.array(z.string()).optional(),
      unreached,
      rules: z.array(z.string()),
      /** The cluster's figure for each limit. */
      limits: z.array(limitFigure).optional(),
      budgets: z.array(budgetFigure).optional(),
      ignoredTotals: parties.optional(),
      /**
       * Warnings about the policy: tests in the policy file that fail, and addresses with a wrong checksum.
       */
      warnings: z.array(z.string()).optional(),
      /**
       * Each peer's policy hash. `hash` is missing if the peer has no policy, or has not reported its hash.
       */
      peers: z.array(z.strictObject({ peer: party, hash: z.string().optional() })),
      /** The newly enrolled passkeys that are not in the approval policy yet. */
      enrolments,
      /** Like `enrolments`, but for the new domain while the consoles are moving to another domain. */
      nextEnrolments: enrolments.optional(),
    }),
  },
  /** Explains how the approval policy evaluates a request that has not ended yet. */
  explain: {
    route: 'socket',
    waitsFor: 'decoding',
    params: z.strictObject({ id, limits: noEffect }),
    result: z.strictObject({
      event: z.literal('explanation'),
      party,
      id,
      decision: z.enum(['approved', 'waiting', 'rejected']),
      /**
       * The verdict of each rule, with the approvals that the rule waits for or the reasons why it refuses.
       */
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
      /** The approvers who could still approve the request. */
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
      /**
       * The peers that have a different approval policy, or none. They may evaluate the request differently.
       */
      otherAt: parties,
      /** The suspended approvers, each with the parties at which the suspension applies. */
      suspensions: z.array(z.strictObject({ person: z.string(), at: parties })).optional(),
      unreached,
      waitsBecause,
      earlierRejections,
      paymentWarnings,
    }),
  },
  /** Submits an approval or rejection that an approver has signed with a passkey. */
  'give-approval': {
    route: 'console',
    waitsFor: 'nothing',
    params: z.strictObject({ id, approval: receivedDecisionSchema }),
    result: z.strictObject({
      event: z.literal('approval-given'),
      party,
      id,
      /** The state of the request at this party after the decision. */
      decision: z.enum(['approved', 'waiting', 'rejected']),
    }),
  },
  /**
   * Reports to all parties that an approver has used a new passkey at this party's console. A passkey can be
   * added to the approval policy only after two parties have reported it.
   */
  enrol: {
    route: 'socket',
    waitsFor: 'nothing',
    params: firstUse,
    result: z.strictObject({
      event: z.literal('enrolled'),
      party,
      person: z.string(),
      /** The fingerprint of the passkey, which approvers and operators compare. */
      fingerprint: z.string(),
    }),
  },
  /**
   * Installs an approval policy at this party without any approval. Use it for the first policy, or if no
   * approver is able to approve any more.
   */
  'install-approvals': {
    route: 'socket',
    waitsFor: 'configuration backup',
    params: z.strictObject({ text: z.string().max(MAX_POLICY_BYTES) }),
    result: z.strictObject({
      event: z.literal('approvals-installed'),
      party,
      hash: z.string(),
      /** The hash of the policy that was in force before. */
      previous: z.string().optional(),
      /** The approvers in the new policy who are suspended at this party. */
      suspended: z.array(z.string()).optional(),
    }),
  },
  /**
   * With `on: true`, suspends an approver at all parties. With `on: false`, lifts the approver's suspensions.
   * This party's own suspension is then lifted at all parties, but a peer's suspension is lifted only at this
   * party.
   */
  suspend: {
    route: 'emergency',
    waitsFor: 'configuration backup',
    params: z.strictObject({
      person: approverField,
      on: z.boolean(),
      /**
       * The peers to distrust: this party will also ignore their future suspensions of this approver. Allowed
       * only with `on: false`.
       */
      ignore: z.array(z.string()).optional(),
      passkeys: noEffect,
    }),
    result: z.strictObject({
      event: z.literal('suspended'),
      party,
      person: z.string(),
      suspended: z.boolean(),
      /**
       * Only with `on: false`: the connected peers at which the approver is still suspended, because another
       * party has also suspended this approver.
       */
      suspendedAt: parties.optional(),
      /**
       * Only with `on: false`: the first digits of the fingerprints of the passkeys that the
       * approver had when suspended, if the policy still lists them all. One of them may be lost.
       */
      suspectPasskeys: z.array(z.string()).optional(),
      unreached,
    }),
  },
} as const;
