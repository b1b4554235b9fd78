/** Serves the Send form: the payees to choose from, and the review, which finds the id of the payment. */

import { z } from 'zod';
import { MpcError } from '../../../../core/errors.js';
import { memoized } from '../../../../core/memoized.js';
import { listingsAt } from '../../../../policy/authoring/holds.js';
import { payeeLists } from '../../../../policy/authoring/lookups.js';
import { decimal, MAX_DECIMALS, roundedUp, unitsOf } from '../../../../policy/content/amount.js';
import { listingText } from '../../../../policy/content/names.js';
import type { ApprovalPolicy } from '../../../../policy/policy.js';
import { duplicateText, quotedId } from '../../../../signer/api/payment-error.js';
import type { PaymentResult } from '../../../../signer/api/payment-schemas.js';
import type { PublicContext } from '../../../../signer/daemon/context.js';
import type { Payment } from '../../../../signer/public-types/payment.js';
import type { ConsoleCall } from '../../../../signer/service/approvers/call.js';
import { senderOf } from '../../../../signer/service/approvers/sender.js';
import { parse } from '../../../../signer/service/parse.js';
import { invoiceIdOf, invoicePrefixOf } from '../../../../treasury/ids/invoice-ids.js';
import {
  type Attempts,
  attemptsOf,
  findPayment,
  firstAttemptOf,
} from '../../../../treasury/ids/payment-attempts.js';
import {
  formerAddressesOf,
  formerInvoicePrefixesOf,
  formerNameOf,
  idsOfInvoice,
} from '../../../../treasury/ledger/payee-past.js';
import { checkInvoicesUnpaid, checkNotPaidElsewhere } from '../../../../treasury/payment-file/checks.js';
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

/** Returns the id with which a payment goes on. Throws `USAGE` unless all its attempts have failed. */
function retryOf({ latest, retryId }: Attempts): { readonly id: string; readonly failed: Payment } {
  if (latest.state === 'failed') return { id: retryId(), failed: latest };
  const { id, state, amount, asset, since } = latest;
  throw new MpcError(
    'USAGE',
    `this payment was already submitted on ${since.slice(0, 10)} as ${quotedId(id)}, for ${amount} ${asset}, and its state is “${state}”`,
    { hint: 'only to pay more, such as an instalment, send it with another invoice number' },
  );
}

async function idFor(
  { service, user }: ConsoleCall,
  { key, to, id, invoice, retry }: z.output<typeof reviewSchema>,
): Promise<{ readonly id: string; readonly failed?: Payment }> {
  const ask = (id: string) => service.run('payment', { key, id }, user);
  const attemptsAt = async (first: string): Promise<Attempts | undefined> => {
    const payment = await findPayment(ask, first);
    return payment && (await attemptsOf(payment, ask));
  };
  const { name, address } = payeeOf(service.context, to);
  const addresses = [address, ...formerAddressesOf(service.context, address)];
  /** Any of the `others` that has gone to this payee is the same invoice as `first`. */
  const nextFor = async (first: string, others: readonly string[] = []): ReturnType<typeof idFor> => {
    const [own, ...more] = await Promise.all([...new Set([first, ...others])].map(attemptsAt));
    const found = [own, ...more.filter((each) => each && addresses.includes(each.latest.to.toLowerCase()))];
    // Each of them must have failed, and not only the one that goes on.
    return found.flatMap((each) => (each ? retryOf(each) : []))[0] ?? { id: first };
  };
  const prefixesOf = (payee: ReturnType<typeof payeeOf>): string[] => [
    invoicePrefixOf(payee.name),
    ...formerInvoicePrefixesOf(service.context, payee.address),
  ];
  // The invoice may have been sent before the payee got its present name.
  const prefixes = prefixesOf({ name, address });
  // This party may have missed a payment, so the holders are asked for each id that Send may have built.
  const idsOf = async (suffix: string): Promise<string[]> => [
    ...prefixes.map((each) => each + suffix),
    ...(await idsOfInvoice(service, { id: prefixes[0] + suffix, to: address, payee: name })),
  ];
  if (id === undefined) {
    const first = invoiceIdOf(name, invoice!);
    return await nextFor(first, await idsOf(first.slice(prefixes[0]!.length)));
  }
  if (!retry) return { id };
  const { payment } = await ask(id);
  const next = retryOf(await attemptsOf(payment, ask));
  if (next.failed.id !== id)
    throw new MpcError('USAGE', `its retry ${quotedId(next.failed.id)} has failed too`, {
      hint: 'tap Retry on that payment',
    });
  const old = prefixesOf(payeeOf(service.context, payment.to)).find((each) => id.startsWith(each));
  if (old === undefined) return next;
  // The invoice may have been paid under another id since. With another payee, it is that payee's invoice.
  const first = firstAttemptOf(id) ?? id;
  const ids = await idsOf(first.slice(old.length));
  return await nextFor(prefixes.includes(old) ? first : ids[0]!, ids);
}

/** Says what sending would do, and under which id. Creates nothing. */
export async function review(call: ConsoleCall): Promise<Review> {
  const { service, user } = call;
  const input = parse(reviewSchema, call.input);
  const { key, retry: _, invoice: __, ...order } = input;
  const { person } = senderOf(call, key);
  const { id, failed } = await idFor(call, input);
  const payments = [{ ...order, id }];
  const result = await service.run('pay-dry-run', { key, payments }, { ...user, by: person });
  if (failed) checkNotPaidElsewhere(result);
  checkInvoicesUnpaid(result);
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
