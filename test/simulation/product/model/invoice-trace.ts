/**
 * The types of the model's observations about payments with ids. An id can be submitted with several orders.
 * Each order has its own value `wei`, which also identifies it on the chain. The attempts at one order differ
 * only in their `batch`, which is the product's number.
 */

export interface InvoiceObservations {
  /** A caller submits the order `payment`. `sum` is that of all orders of the call, in tenths of an ether. */
  invoiced: {
    id: string;
    /** All spellings of an invoice have the same number here. */
    invoice: number;
    wei: string;
    payment: number;
    amount: number;
    to: string;
    call: number;
    sum: number;
    /** The approver who sends it. */
    by?: string;
    /** The batches that the call names in `retry` and `replace`. */
    follows?: readonly string[];
  };
  /** That call has ended with an error which says that it has created nothing. */
  'invoice refused': { id: string; wei: string; call: number; code: string; reason: string };
  /** A call has been answered with rows that take the place of this batch. */
  'batch replaced': { batch: string };
  /** The party shows a caller this state of the payment, or reports it to a webhook. */
  told: {
    id: string;
    wei: string;
    batch: string;
    retryOf?: string | undefined;
    state: string;
    hash?: string | undefined;
    reason?: string | undefined;
    cause?: string | undefined;
    file?: string | undefined;
  };
  /** The SDK's first party has failed, and this party has answered in its place. */
  'failed over': object;
  /** A caller asks to cancel the payment. */
  'invoice cancelled': { id: string };
  /** The party has answered a `cancel-file` that began at the trace position `since`. */
  'file cancelled': { file: string; since: number };
  /** A caller has cancelled a sent payment, and is told that no party sends its transaction any more. */
  'invoice stopped': { id: string };
  /** The client of a sent payment has been removed. */
  'client removed': { id: string };
  /** An operator has cancelled a request for the order, and is told that this has succeeded. */
  'invoice withdrawn': { wei: string; batch?: string | undefined };
  /** A caller asks for a speed-up, which also undoes a stop. */
  'invoice sped up': { id: string };
  /** The party sends a transaction to its node. */
  offered: { wei: string; batch?: string | undefined; nonce: number };
  /** A tool submits the order with this number through JSON-RPC, without an id. */
  transacted: { payment: number };
  /** The chain has this base fee from now on. */
  'base fee': { gwei: number };
  /**
   * Minutes after all failures have stopped, and before approvers decide on what is left, a payment waits at
   * this party. `requests` are those of all payments of its calls.
   */
  'still waiting': { id: string; reason: string; cause?: string | undefined; requests: readonly string[] };
  /** The state at a holder minutes after all failures have stopped, before callers repeat their payments. */
  'left alone': { id: string; state: string; isMined: boolean; reason?: string | undefined };
  /** The transaction is in a block. */
  transferred: { hash: string; wei: string; batch?: string | undefined };
  /** A transaction from outside has the content of an order. It does not count as `transferred`. */
  'equal transfer': { hash: string; wei: string };
  /** A reorganisation has removed the transaction from its block. */
  undone: { hash: string };
  /**
   * An entry of a holder's list, before anybody has asked that holder about it at the end. `id` has the
   * batch.
   */
  listed: { id: string; isFinal: boolean; outcome: string };
  /** The party has vouched that these are all payments. */
  exported: { ids: readonly string[] };
  /** The state at a holder long after all failures have stopped, and callers have repeated their payments. */
  'closed books': { id: string; state: string | undefined; reason?: string | undefined };
}
