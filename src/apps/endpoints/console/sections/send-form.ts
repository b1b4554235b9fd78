/** Serves the Send form: the payees to choose from, and the review, which finds the id of the payment. */

import { z } from 'zod';
import { memoized } from '../../../../core/memoized.js';
import { listingsAt } from '../../../../policy/authoring/holds.js';
import { payeeLists } from '../../../../policy/authoring/lookups.js';
import { decimal, MAX_DECIMALS, roundedUp, unitsOf } from '../../../../policy/content/amount.js';
import { listingText } from '../../../../policy/content/names.js';
import type { ApprovalPolicy } from '../../../../policy/policy.js';
import { duplicateText } from '../../../../signer/api/payment-error.js';
import type { PaymentResult } from '../../../../signer/api/payment-schemas.js';
import type { PublicContext } from '../../../../signer/daemon/context.js';
import type { Payment } from '../../../../signer/public-types/payment.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { senderOf } from '../../../../signer/service/approvers/sender.js';
import { parse } from '../../../../signer/service/parse.js';
import { invoiceIdOf } from '../../../../treasury/ids/invoices.js';
import { formerAddressesOf, formerNameOf } from '../../../../treasury/ledger/payee-past.js';
import { payeesIn } from '../../../../treasury/payments/orders.js';
import { BY_NAME } from './keys.js';
import { orderSchema } from './sending.js';
import { fullKeyField as key } from './uploads.js';

export interface Recipient {
  /** The label that approvers see, with a hold if there is one. */
  readonly name: string;
  readonly address: string;
  /** The address that this one has replaced. */
  readonly replaces: string | undefined;
}

export interface Review extends PaymentResult<'pay-dry-run'> {
  /** The failed attempt that the payment follows. */
  readonly failed: Pick<Payment, 'id' | 'reason'> | undefined;
  /** The warning of a likely duplicate, in the words of the command line. */
  readonly duplicate: string | undefined;
}

/** With `retry`, `id` is that of a failed payment. */
const reviewSchema = orderSchema
  .partial({ id: true })
  .extend({ key, invoice: z.string().max(100).optional(), retry: z.literal(true).optional() })
  .refine(({ id, invoice }) => (id === undefined) !== (invoice === undefined), 'needs an id or an invoice');

const sortedPayeesOf = memoized((policy: ApprovalPolicy): string[] => {
  const listed = payeeLists(policy).flatMap((list) => policy.lists.get(list) ?? []);
  const addresses = listed.filter((text) => /^0x[0-9a-f]{40}$/i.test(text)).map((text) => text.toLowerCase());
  return [...new Set(addresses)]
    .map((address) => ({ address, name: listingText(policy.names.get(address)) ?? '' }))
    .sort((a, b) => BY_NAME.compare(a.name, b.name))
    .map(({ address }) => address);
});

/** A listed address may have no name. It then gets the label that approvers see on a request. */
export const labelOf = (
  { policyApprovals: { file }, clock }: PublicContext,
  to: string,
): string | undefined =>
  file.policy && listingText(listingsAt(file.policy, clock.now()).get(to.toLowerCase()));

export function recipients({ service: { context } }: ConsoleCall): { readonly recipients: Recipient[] } {
  const { policy } = context.policyApprovals.file;
  const listings = policy && listingsAt(policy, context.clock.now());
  return {
    recipients: (policy ? sortedPayeesOf(policy) : []).map((address) => ({
      name: listingText(listings?.get(address)) ?? '',
      address,
      replaces: formerAddressesOf(context, address)[0],
    })),
  };
}

/** Returns the address of `to`, and what stands for it in the id of an invoice. `to` may be a name. */
function payeeOf(context: PublicContext, to: string): { readonly address: string; readonly name: string } {
  const { policy } = context.policyApprovals.file;
  const address = (policy && payeesIn(policy.names).named(to)[0]?.[0]) ?? to.toLowerCase();
  return { address, name: policy?.names.get(address)?.name ?? formerNameOf(context, address) ?? address };
}

/** Says what sending would do, and under which id. Creates nothing. */
export async function review(call: ConsoleCall): Promise<Review> {
  const { service, user } = call;
  const input = parse(reviewSchema, call.input);
  const { key, retry: _, invoice: __, ...order } = input;
  const { person } = senderOf(call, key);
  const id = input.id ?? invoiceIdOf(payeeOf(service.context, order.to).name, input.invoice!);
  const payments = [{ ...order, id, invoice: input.invoice }];
  const result = await service.run('pay-dry-run', { key, payments, retry: true }, { ...user, by: person });
  const [failed] = result.earlier;
  const requests = result.requests.map(({ payments, verdict }) => ({
    payments: payments.map((payment) => ({
      ...payment,
      payee: labelOf(service.context, payment.to),
      maxFee: decimal(roundedUp(unitsOf(payment.maxFee)), MAX_DECIMALS),
    })),
    verdict,
  }));
  const duplicateOf = requests[0]?.payments[0]?.duplicateOf;
  const duplicate = duplicateOf && duplicateText(id, duplicateOf);
  return { ...result, requests, duplicate, failed: failed && { id: failed.id, reason: failed.reason } };
}
