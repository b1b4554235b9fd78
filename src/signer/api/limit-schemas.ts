/** The schemas that describe the cluster's limits. They are part of the table in `schemas.ts`. */

import { z } from 'zod';

const party = z.string();
const parties = z.array(party);
/** A decimal number in the limit's `unit`. */
const amount = z.string();

/** A documented parameter that asks for fields which every result has. It is accepted, and has no effect. */
export const noEffect = z.boolean().optional();

/** Why an open request waits, if no approver can do anything about it. */
export const waitsBecause = z.string().optional();

/** How much the whole cluster has used of one limit of a rule. */
export const limitFigure = z.strictObject({
  rule: z.string(),
  sum: z.enum(['amount', 'fee']),
  period: z.enum(['day', 'month']),
  unit: z.string(),
  limit: amount,
  used: amount,
  left: amount,
  /** Set if the limit counts as used up, because this party waits for reports after a recovery. */
  awaitsReports: z.literal(true).optional(),
  /** The next time at which more is free, and what is left from then on if nothing more is signed. */
  next: z.strictObject({ at: z.iso.datetime(), left: amount }).optional(),
  /** The share of each quorum. A message that several quorums have signed is in each share, but used once. */
  quorums: z.array(
    z.strictObject({
      /** Empty for the totals of version 0.4, which did not record the signers. */
      signers: parties,
      /** The largest figure for the quorum, which is the one that counts. */
      used: amount,
      reportedBy: party,
      /** The lower figure of another party. */
      contradiction: z.strictObject({ used: amount, reportedBy: party }).optional(),
    }),
  ),
});
export type LimitFigure = z.output<typeof limitFigure>;

/** The same for one limit of a budget. */
export const budgetFigure = limitFigure.omit({ rule: true, sum: true }).extend({ budget: z.string() });
export type BudgetFigure = z.output<typeof budgetFigure>;

/** What the figures of rules and of budgets have in common. */
export type TotalFigure = Omit<BudgetFigure, 'budget'>;

export const LIMIT_COMMANDS = {
  /** Starts or stops ignoring the spend totals and reservations that a party reports, at this party only. */
  'ignore-totals': {
    route: 'socket',
    waitsFor: 'nothing',
    params: z.strictObject({ peer: z.string().max(80), on: z.boolean() }),
    result: z.strictObject({
      event: z.literal('totals-ignored'),
      party,
      peer: party,
      ignored: z.boolean(),
    }),
  },
} as const;
