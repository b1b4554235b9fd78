/**
 * The status of an Ethereum transaction that the daemon signs and sends to the network, after a call of
 * `eth_sendTransaction` (docs/integrations/json-rpc.md). The SDK's public types refer to this file. It has no
 * imports, so that those types do not depend on further internal files.
 */

export const TRANSACTION_STATES = [
  'queued',
  'sent',
  'mined',
  'reverted',
  'replaced',
  'refused',
  'withdrawn',
] as const;
export type TransactionState = (typeof TRANSACTION_STATES)[number];

export interface SentTransaction {
  readonly hash: string;
  readonly nonce: number;
  readonly state: TransactionState;
  /** The hash of the transaction that was mined instead of this one. */
  readonly replacedBy?: string | undefined;
  /** True if the daemon has stopped sending the transaction. It can still be mined. */
  readonly stopped?: true | undefined;
  /**
   * Set if this transaction cannot be mined yet, because a transaction with a lower nonce must come first.
   * Gives that nonce and, if known, the id of the request that uses it.
   */
  readonly behind?: { readonly nonce: number; readonly request?: string | undefined } | undefined;
  /** The error that the Ethereum node returned for the latest attempt to send the transaction. */
  readonly nodeError?: string | undefined;
}

export const behindText = ({ nonce, request }: NonNullable<SentTransaction['behind']>): string =>
  request === undefined
    ? `waits for the nonce ${nonce}, which this daemon is not sending: if that nonce is free, the next transaction without a nonce takes it`
    : `waits behind the request ${request}, which has the nonce ${nonce}`;

/** Formats the transaction as one line, followed by one line for each remark. */
export const transactionLines = ({
  hash,
  nonce,
  state,
  replacedBy,
  stopped,
  behind,
  nodeError,
}: SentTransaction): string[] =>
  [
    `transaction ${hash}, nonce ${nonce}: ${state}`,
    replacedBy && `replaced by ${replacedBy}`,
    stopped && 'no longer sent by this daemon, but it can still be mined',
    behind && behindText(behind),
    nodeError && `error of the node: ${nodeError}`,
  ].flatMap((line) => line || []);
