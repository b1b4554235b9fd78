/**
 * The input and result types that are shared by the decoders of contract calls and of typed data (EIP-712).
 */

import type { DecodedFields, DecoderContext, DisplayField, InnerCall } from '../message-type.js';
import type { Outflow } from '../outflows.js';
import type { RiskFlag } from '../risk-flags.js';
import type { EthereumLibrary } from './library.js';

export type { EthereumLibrary };

export const ZERO_ADDRESS = `0x${'0'.repeat(40)}`;

export interface EthereumCall {
  /** The checksummed address of the called contract or of the recipient. */
  readonly to: string;
  /** The attached amount of the native coin, in wei. */
  readonly value: bigint;
  readonly data: Uint8Array;
}

/**
 * The context of a call: the chain that it runs on, and the account that makes it. Addresses are checksummed.
 */
export interface CallContext {
  readonly chain: number;
  /** The address of the key that signs. */
  readonly signer: string;
  /** The account that makes the call and pays for it: the signer itself, or a smart account. */
  readonly account: string;
  readonly context: DecoderContext;
  readonly library: EthereumLibrary;
}

/** A part of the summary, which is the one-line description of a message that approvers see. */
export interface SummaryPhrase {
  readonly what: string;
  readonly isWarning?: boolean | undefined;
}

/**
 * The result of decoding one call. It covers only the call, and not the rest of the message, such as the fee.
 *
 * - `what` is the start of the summary.
 * - `fields` are the named values that approvers see.
 * - `facts` are the values that approval rules check.
 */
export interface CallEffect extends SummaryPhrase {
  readonly fields: readonly DisplayField[];
  readonly facts: DecodedFields;
  readonly riskFlags?: readonly RiskFlag[] | undefined;
  /**
   * The payments that the call makes, and the allowances that it grants. Native coin that is merely attached
   * to a contract call is not included.
   */
  readonly outflows?: readonly Outflow[] | undefined;
  /** The inner calls, if this call contains other calls, as a batch does. */
  readonly calls?: readonly InnerCall[] | undefined;
}
