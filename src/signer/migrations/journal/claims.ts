/** Converts the claims of versions 0.5 and 0.6, and what a party has stored beside them. */
import { z } from 'zod';
import { rulesNamed } from '../../../policy/rules/payment-rules.js';
import type { JournalContext } from '../context.js';
import { causeOfSentence, withCause } from './causes.js';
import { convertOrder, type OrderContext, orderSchema } from './orders.js';
import { convertRows } from './rows.js';

const text = z.string().optional();
const explainedSchema = z.looseObject({ reason: text, cause: text });

const claimSchema = z.looseObject({
  order: orderSchema.extend({ since: z.number().optional() }),
  accepted: z
    .looseObject({
      binding: z.looseObject({ closed: text, cause: text, approvers: z.array(z.string()).optional() }),
    })
    .optional(),
  isChosen: z.literal(true).optional(),
});
type Claim = z.output<typeof claimSchema>;

const progressSchema = z.looseObject({
  tip: text,
  mined: explainedSchema.extend({ state: z.string(), final: z.literal(true).optional() }).optional(),
  reports: z.array(z.looseObject({ outcome: explainedSchema })).optional(),
});
type Progress = z.output<typeof progressSchema>;

export const claimRowSchema = z.looseObject({ claim: claimSchema, progress: progressSchema.optional() });

export function convertClaims(context: OrderContext & Pick<JournalContext, 'journal'>): void {
  let latest = 0;
  convertRows(
    context.journal.table('claims', claimRowSchema),
    (row) => {
      latest = Math.max(latest, row.claim.order.since ?? 0);
      return {
        ...row,
        claim: convertClaim(context, row.claim, row.progress),
        ...(row.progress && { progress: convertProgress(row.progress) }),
      };
    },
    // The expiry is also the version of a claim. With a new one, the ledger's archive copies the claim again.
    (until) => until + 1,
  );
  // Earlier versions have not recorded which other transactions followed these payments. See key-uses.ts.
  if (latest > 0) context.journal.table('key uses since', z.number()).put('', latest + 1);
}

function convertClaim(context: OrderContext, claim: Claim, { mined }: Progress = {}): Claim {
  // A paid payment has no retry. There, `asked` would only tell the ledger that people know the recipient.
  const isAsked = mined?.state === 'paid' && mined.final ? false : undefined;
  const converted = { ...claim, order: convertOrder(context, claim.order, isAsked) };
  const binding = claim.accepted?.binding;
  if (binding?.closed !== undefined && binding.cause === undefined)
    converted.accepted = {
      ...claim.accepted,
      binding: { ...binding, cause: causeOfSentence(binding.closed) },
    };
  return converted;
}

function convertProgress({ tip: _unused, ...progress }: Progress): Progress {
  const { mined, reports } = progress;
  return {
    ...progress,
    ...(mined && { mined: withCause(mined) }),
    ...(reports && { reports: reports.map((report) => ({ ...report, outcome: withCause(report.outcome) })) }),
  };
}

const signedRowSchema = z.looseObject({ ceiling: text, rule: text, isByPeople: z.boolean().optional() });

/** Version 0.6 stored only the rule that has allowed a row, and not whether people have approved it. */
export function convertSignedRows({ journal, policy }: Pick<JournalContext, 'journal' | 'policy'>): void {
  const needsApprovers = (rule: string | undefined): boolean =>
    rulesNamed(policy()?.rules ?? [], rule).some(({ approvals }) => approvals > 0);
  convertRows(journal.table('signed rows', signedRowSchema), (row) => ({
    ...row,
    isByPeople: row.isByPeople ?? (row.ceiling !== undefined && needsApprovers(row.rule)),
  }));
}

/** The ledger's copies of version 0.6 lack `cause`. The archive copies the claims again, into a new table. */
export function deleteLedgerPages({ journal }: Pick<JournalContext, 'journal'>): void {
  const pages = journal.table('ledger pages', z.unknown());
  for (const key of pages.keys()) pages.delete(key);
}
