/**
 * The types of the model's observations about the JSON-RPC endpoint and the chain. The `party` of each
 * observation is the party that runs the endpoint.
 */

/** The value of `payee` for a transaction to the account itself. */
export const OWN = '@own';

/**
 * Links a message that was created for `eth_sendTransaction` to its payment. Identical payments that are made
 * intentionally have different `payment` numbers.
 */
export interface Purpose {
  readonly payment: number;
  readonly nonce: number;
  /** The tip, if the caller has set the fees. Two calls have the same tip only if they are identical. */
  readonly tip?: number | undefined;
}

/** The `transaction` field of a request. */
export interface TransactionRecord {
  readonly hash: string;
  readonly nonce: number;
  readonly state: string;
  readonly replacedBy?: string | undefined;
  readonly stopped?: true | undefined;
}

export interface PaymentObservations {
  /** A call without a nonce has got this hash on an open connection. Its caller may have stopped reading. */
  'hash-written': { hash: string };
  /**
   * A caller calls `eth_sendTransaction`. If `cancels` is set, the call is meant to replace the payment with
   * that number.
   */
  ordered: {
    call: number;
    payment: number;
    /**
     * The nonce, if the caller supplies one. The caller got it from the product, and may assume that it was
     * valid at the trace position `since`.
     */
    nonce?:
      | { readonly value: number; readonly from: 'pending' | 'advice'; readonly since: number }
      | undefined;
    tip?: number | undefined;
    cancels?: number | undefined;
  };
  /** The caller has received an answer. Every error is `failed`, except "retry" (-32005) and `UNDECIDED`. */
  returned: { call: number; end: 'done' | 'failed' | 'unknown'; hash?: string | undefined; reason: string };
  /** The audit log says that the request has ended without a signature. */
  unsigned: { id: string };
  /** The audit log records this state for the request's transaction. */
  tracked: TransactionRecord & { id: string };
  /** The transaction is in a block. */
  mined: { hash: string; nonce: number; reverts: boolean };
  /** A reorganisation has removed the transaction from its block. */
  unmined: { hash: string; nonce: number };
  /** The daemon calls the node before the node's `Retry-After` period has ended. */
  hurried: { method: string };
  /**
   * Minutes after all failures have stopped, the chain is still waiting for a transaction with `nonce`. The
   * other fields are the records and alerts that the party shows at that time.
   */
  stalled: {
    nonce: number;
    transactions: readonly TransactionRecord[];
    isFrozen: boolean;
    alerts: readonly string[];
  };
  /**
   * The request's final record, after the chain has used all of the account's assigned nonces in final
   * blocks.
   */
  settled: { id: string; transaction: TransactionRecord | undefined };
}
