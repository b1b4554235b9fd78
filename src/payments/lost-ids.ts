/** Keeps the payments of a key waiting while an id that looks new may have been paid before. */
import { lostIdsText } from '../service/describe/payment-id-problems.js';
import { type PaymentParts, waitsForText } from './parts.js';

/** Returns why no payment of the key may be signed, be claimed or expire now. Cancellations can go on. */
export function whyPaymentsWait(
  { claims: { copies }, service }: PaymentParts,
  key: string,
): string | undefined {
  // A party knows whether ids are lost only once it has finished copying.
  const awaited = copies.awaited(key);
  if (awaited.length > 0) {
    copies.fillGaps();
    return waitsForText(awaited);
  }
  const lostBefore = copies.unconfirmedLoss(key);
  return lostBefore > 0 ? `waits, because ${lostIdsText(service.context, key, lostBefore)}` : undefined;
}
