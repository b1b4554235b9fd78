/**
 * The end of the payments of a history. The chain takes what it gets, and then the party's records are
 * compared with it.
 */
import type { Cluster } from '../cluster.js';
import { MINUTE } from '../plan.js';
import { recordsOf } from './records.js';

/**
 * Within this time an outbox has sent what is due, raised its alert for a gap, or seen that a block is final.
 */
const QUIET_MILLIS = 4 * MINUTE;

/**
 * `finishRequests` has approvers work off their consoles. A payment that moves into a gap needs them again.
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
    // The endpoint may be unable to sign by now, so the gap is closed from outside.
    chain.useNextNonce(endpoint.orders.account!);
  }
  for (const { id, transaction } of await recordsOf(cluster))
    cluster.note({ type: 'settled', party, id, transaction });
}
