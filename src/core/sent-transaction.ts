/** The transaction of a request of `eth_sendTransaction`: docs/integrations/json-rpc.md. This file imports nothing, since the SDK's types name it. */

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
  /** The hash of the transaction that the chain has taken instead. */
  readonly replacedBy?: string | undefined;
  /** The daemon no longer sends the transaction, but it can still be mined. */
  readonly stopped?: true | undefined;
  /** The lower nonce for which the transaction waits, and the request that has it. */
  readonly behind?: { readonly nonce: number; readonly request?: string | undefined } | undefined;
  /** The error with which the node has answered the latest attempt. */
  readonly nodeError?: string | undefined;
}

export const behindText = ({ nonce, request }: NonNullable<SentTransaction['behind']>): string =>
  request === undefined
    ? `waits for the nonce ${nonce}, which this daemon is not sending: if that nonce is free, the next transaction without a nonce takes it`
    : `waits behind the request ${request}, which has the nonce ${nonce}`;

/** The transaction in one line, and a further line for each remark. */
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
