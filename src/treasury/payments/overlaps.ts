/**
 * Refuses a call that shares a row with another waiting call, or an invoice with another payment. These checks
 * use what this party knows, so two calls that reach different parties at the same moment can both pass.
 */
import { MpcError } from '../../core/errors.js';
import { quotedText } from '../../core/untrusted.js';
import type { Order } from '../../signer/daemon/extension/claim.js';
import { isTypedAs } from '../ids/invoice-ids.js';
import type { Job } from './jobs.js';
import { idText, type PaymentParts } from './parts.js';
import type { Payer } from './payer.js';

/** Returns the refusal of a call that has the waiting `order`, but is not the call that has submitted it. */
export function overlapError({ id, file }: Order): MpcError {
  const other = file ? `the file ${quotedText(file.name, 200)}` : 'a call with other payments than this one';
  const command = file ? 'payments cancel --file FILE' : 'payments cancel ID';
  return new MpcError('DISAGREEMENT', `the payment ${idText(id)} already waits in ${other}`, {
    hint: `nothing was submitted; repeat that unchanged, or wait for its end. To correct it, withdraw it with \`ecdsa-mpc ${command}\`, and add --retry`,
  });
}

/** Returns the first of the new `orders` whose invoice is open or paid under another id, and its refusal. */
export function repeatedInvoiceIn(
  { claims, indexes: { duplicates } }: PaymentParts,
  orders: readonly Order[],
  jobs: readonly Job[],
  payer: Payer,
): [Order, MpcError] | undefined {
  const unclaimed = jobs.filter(({ name }) => !claims.store.get(name)).map(({ order }) => order);
  for (const [order, other] of duplicates.rivalsOf(orders, unclaimed)) {
    // Two applications may number their payments alike.
    if (order.client && other.client && order.client !== other.client) continue;
    // A client must not find other callers' payments by guessing.
    const isVisible = payer.maySee(other);
    if (!isVisible && !isTypedAs(duplicates.firstIdOf(other), other.payee ?? other.to, order.id)) continue;
    const account = other.from === order.from ? '' : ` from ${other.from}`;
    const file = other.file ? ` in the file ${quotedText(other.file.name, 200)}` : '';
    const name = isVisible ? `${idText(other.id)}${account}${file}` : "another caller's payment";
    const message = `${idText(order.id)} has the same payee and invoice number as ${name}`;
    const hint =
      'nothing was submitted; one invoice is paid once, so follow that payment, and leave this one out';
    return [order, new MpcError('DISAGREEMENT', message, { hint })];
  }
  return undefined;
}
