/** Builds the audit record for a new state of a payment. */
import type { Payment } from '../../public-types/payment.js';
import { recordable } from './fields.js';
import type { AuditEventOf } from './record.js';

/**
 * The record names neither recipient nor amount, because the setting `audit.facts` decides on those. They are
 * in the `facts` record of the request.
 */
export const paymentRecord = (payment: Payment): AuditEventOf<'payment'> => ({
  event: 'payment',
  payment: payment.id,
  key: payment.key,
  path: payment.path || undefined,
  state: payment.state,
  request: payment.request,
  transactionHash: payment.hash,
  fee: payment.fee,
  feeAsset: payment.feeAsset && recordable(payment.feeAsset),
  reason: payment.reason,
});
