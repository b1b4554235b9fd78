/** Reads the requests of the JSON-RPC endpoint as an operator sees them with `requests ID`. */
import { asMpcError } from '#src/core/errors.js';
import type { SentTransaction } from '#src/signer/public-types/sent-transaction.js';
import type { Cluster } from '../cluster.js';

export interface PaymentRecord {
  readonly id: string;
  readonly payee: string | undefined;
  readonly isOpen: boolean;
  readonly transaction: SentTransaction | undefined;
}

/**
 * Returns the records of the endpoint's requests, oldest first. A request is omitted if the daemon is down,
 * cannot read it, or does not know it.
 */
export async function recordsOf({ trace, endpoint }: Cluster): Promise<PaymentRecord[]> {
  const records: PaymentRecord[] = [];
  for (const { id, message } of trace.all('requested', { party: endpoint.party })) {
    if (message?.transaction === undefined) continue;
    try {
      const { ended, transaction } = await endpoint.site.command('request-state', { id });
      records.push({ id, payee: message.payee, isOpen: ended === undefined, transaction });
    } catch (error) {
      if (asMpcError(error).code === 'BUG') throw error;
    }
  }
  return records;
}
