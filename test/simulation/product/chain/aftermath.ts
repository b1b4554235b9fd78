/**
 * The final phase for the payments of a run. The chain mines every transaction that it receives, and the
 * party's final records are then added to the trace for comparison with the chain.
 */
import type { Cluster } from '../cluster.js';
import { MINUTE } from '../plan.js';
import { recordsOf } from './records.js';

/**
 * The time within which the outbox sends all due transactions, raises its alert for a nonce gap, or sees that
 * a block is final.
 */
const QUIET_MILLIS = 4 * MINUTE;

/**
 * Waits until all payments have settled. `finishRequests` lets approvers process the open requests. It may be
 * called repeatedly, because a payment that is moved into a nonce gap needs new approvals.
 */
export async function settlePayments(cluster: Cluster, finishRequests: () => Promise<void>): Promise<void> {
  const { endpoint, world, trace } = cluster;
  const { chain, party } = endpoint;
  endpoint.isClosed = true;
  if (trace.last('ordered') === undefined) return;
  for (;;) {
    const nonce = chain.nonceAt();
    if ((await recordsOf(cluster)).some(({ isOpen }) => isOpen)) await finishRequests();
    await world.sleep(QUIET_MILLIS);
    if (chain.nonceAt() > nonce) continue;
    const transactions = (await recordsOf(cluster)).flatMap(({ transaction }) => transaction ?? []);
    if (transactions.every((each) => each.nonce < nonce)) break;
    const { keys, outboxProblems = [] } = await endpoint.site.command('status');
    const { frozen } = keys.find(({ keyId }) => keyId === cluster.idOf('treasury')) ?? {};
    const isFrozen = frozen !== undefined && (frozen.at.includes(party) || !frozen.othersCanSign);
    cluster.note({ type: 'stalled', party, nonce, transactions, isFrozen, alerts: outboxProblems });
    // Close the nonce gap with a transaction that was signed elsewhere, because the endpoint may no longer be
    // able to sign.
    chain.useNextNonce(endpoint.orders.account!);
  }
  for (const { id, transaction } of await recordsOf(cluster))
    cluster.note({ type: 'settled', party, id, transaction });
}
