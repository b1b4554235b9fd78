/** The schema of the command `dry-run`. It is part of the table in `schemas.ts`. */

import { z } from 'zod';
import { approverField } from '../approvals/people/approver-fields.js';
import { signParams } from '../party/operations/sign-schemas.js';

const texts = z.array(z.string());

/** A payment in a user's words. `to` is an address, or the name of a payee. */
const triedPayment = z.strictObject({
  amount: z.string().max(160),
  asset: z.string().max(64),
  to: z.string().max(200),
  chain: z.union([z.int().min(1), z.literal('solana')]).optional(),
});
export type TriedPayment = z.output<typeof triedPayment>;

export const DRY_RUN_COMMANDS = {
  /** Says what would become of a `sign` call with these fields, without creating a request. */
  'dry-run': {
    route: 'socket',
    waitsFor: 'nothing',
    params: signParams.extend({
      /** Required, unless `draft` has a `payment` to try instead. */
      items: signParams.shape.items.optional(),
      /**
       * The text of an approval policy to use instead of the active one, with the party and the client that
       * would ask. Only the draft's rules are tried, so `quorum` and `receiver` have no effect.
       */
      draft: z
        .strictObject({
          text: z.string(),
          from: z.string().optional(),
          client: approverField.optional(),
          /** The approver or clerk who would send the payment at a console. */
          sender: z.string().max(100).optional(),
          payment: triedPayment.optional(),
        })
        .optional(),
    }),
    result: z.strictObject({
      event: z.literal('dry-run'),
      /** The party whose daemon has answered. */
      party: z.string().optional(),
      /** The party and the client that would ask. */
      from: z.string(),
      client: z.string().optional(),
      key: z.string().optional(),
      keyName: z.string().optional(),
      /** The hash of the approval policy. Missing if no policy decides. */
      policy: z.string().optional(),
      decision: z.enum(['approved', 'waiting', 'rejected']),
      /** The decision as a sentence. */
      summary: z.string(),
      /** For a denial: its nearest cause, with which `summary` begins. */
      cause: z.string().optional(),
      /** Sentences on the budgets that it would exceed together with the open payment requests. */
      warnings: z.array(z.string()).optional(),
      /** Unless the request is denied: each limit of a budget that it would use, and what would be left. */
      budgets: z
        .array(
          z.strictObject({
            budget: z.string(),
            period: z.enum(['day', 'month']),
            unit: z.string(),
            limit: z.string(),
            amount: z.string(),
            left: z.string(),
          }),
        )
        .optional(),
      /**
       * The rules that allow the request. If there are none, the rules that would wait for approvals, and
       * then the closest rules that refuse it.
       */
      rules: z.array(
        z.strictObject({
          rule: z.string(),
          state: z.enum(['allows', 'waits', 'refuses']),
          /** What the rule allows and who must approve, as a sentence. */
          description: z.string(),
          /** What the rule would wait for, or why it refuses. */
          reasons: texts,
          approvals: z.int(),
        }),
      ),
      /** The approvers who could approve the request. */
      people: texts,
      /** For a denial: what the requester can do. */
      hint: z.string().optional(),
      messages: z.array(
        z.strictObject({
          kind: z.string(),
          path: z.string().optional(),
          summary: z.string(),
          facts: z.record(z.string(), z.unknown()),
          grave: texts.optional(),
        }),
      ),
      /** What the answer takes for granted. */
      assumptions: texts,
    }),
  },
} as const;
