/**
 * What the model knows of the JSON-RPC endpoint and the chain. The party of each observation is that of the
 * endpoint.
 */

/** The payee of a transaction to the account itself. */
export const OWN = '@own';

/**
 * What a message of `eth_sendTransaction` is for. Equal payments that are made on purpose have different
 * numbers.
 */
export interface Purpose {
  readonly payment: number;
  readonly nonce: number;
  /** The tip, if a caller has given the fees. Calls have the same tip only if they are identical. */
  readonly tip?: number | undefined;
}

/** The field `transaction` of a request. */
export interface TransactionRecord {
  readonly hash: string;
  readonly nonce: number;
  readonly state: string;
  readonly replacedBy?: string | undefined;
  readonly stopped?: true | undefined;
}

export interface PaymentObservations {
  /** A caller calls `eth_sendTransaction`. With `cancels`, it means to take the place of that payment. */
  ordered: {
    call: number;
    payment: number;
    /**
     * A nonce that the caller gives. The product has named it, and the caller may rely on what held at the
     * place `since`.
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
  /** The audit log gives the transaction of the request this state. */
  tracked: TransactionRecord & { id: string };
  /** The transaction is in a block. */
  mined: { hash: string; nonce: number; reverts: boolean };
  /** A reorganisation has taken it out again. */
  unmined: { hash: string; nonce: number };
  /** The daemon calls the node before the pause is over that the node has asked for. */
  hurried: { method: string };
  /**
   * Minutes after all faults have stopped, the chain still waits for `nonce`. The party shows these records
   * and alerts.
   */
  stalled: {
    nonce: number;
    transactions: readonly TransactionRecord[];
    isFrozen: boolean;
    alerts: readonly string[];
  };
  /** The record of the request when the chain has used all nonces, in final blocks. */
  settled: { id: string; transaction: TransactionRecord | undefined };
}
