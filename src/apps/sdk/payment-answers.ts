/**
 * The schemas with which both transports parse answers about payments. They accept unknown fields, because a
 * newer daemon may send more.
 */
import { z } from 'zod';
import type { StatementNote, StatementRow } from '../../signer/public-types/account-statement.js';
import { PAYMENT_STATES } from '../../signer/public-types/payment.js';
import type { PaymentAnswers } from './payment-types.js';

const text = z.string();
const content = { id: text, from: text, chain: z.int(), asset: text, amount: text, to: text };
const payment = z.looseObject({
  ...content,
  state: z.enum(PAYMENT_STATES),
  batch: text,
  key: text,
  party: text,
  since: text,
});
const payments = z.array(payment);
const one = z.object({ party: text, payment });

const planned = z.looseObject({
  ...content,
  nonce: z.int(),
  gas: z.int(),
  fee: text,
  maxFee: text,
  feeAsset: text,
  transaction: text,
});
const rule = z.looseObject({
  rule: text,
  state: z.enum(['allows', 'waits', 'refuses']),
  description: text,
  reasons: z.array(text),
});
const budget = z.looseObject({
  budget: text,
  period: z.enum(['day', 'month']),
  unit: text,
  limit: text,
  amount: text,
  left: text,
});
const verdict = z.looseObject({
  decision: z.enum(['approved', 'waiting', 'rejected']),
  summary: text,
  cause: text.optional(),
  budgets: z.array(budget).optional(),
  warnings: z.array(text).optional(),
  rules: z.array(rule),
});

const row = z.looseObject({ kind: text as z.ZodType<StatementRow['kind']>, amount: text });
const note = z.looseObject({ cause: text as z.ZodType<StatementNote['cause']>, message: text });
const chainStatement = z.looseObject({
  chain: z.int(),
  chainName: text,
  openingBlock: z.int(),
  closingBlock: z.int(),
  endsAt: text,
  notes: z.array(note),
  assets: z.array(z.looseObject({ asset: text, rows: z.array(row) })),
});

export const PAYMENT_ANSWERS: { readonly [N in keyof PaymentAnswers]: z.ZodType<PaymentAnswers[N]> } = {
  // An empty list would count as "all are paid".
  pay: z.object({ party: text, payments: payments.min(1) }),
  'pay-dry-run': z.object({
    known: payments,
    earlier: payments,
    retry: z.array(text).optional(),
    replace: text.optional(),
    requests: z.array(z.object({ payments: z.array(planned), verdict })),
  }),
  payment: one,
  payments: z.object({ payments, next: text.optional() }),
  'speed-up-payment': one,
  'cancel-payment': one,
  statement: z.object({
    job: text,
    progress: z.looseObject({ message: text, percent: z.int(), calls: z.int() }).optional(),
    statement: z
      .looseObject({ key: text, address: text, since: text, chains: z.array(chainStatement) })
      .optional(),
    next: z.int().optional(),
  }),
  balances: z.object({
    balances: z.array(z.looseObject({ chain: z.int(), chainName: text, asset: text })),
  }),
};
