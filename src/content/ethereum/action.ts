/** The input and result types that the decoders of calls and of typed data share. */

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

/** A part of a summary. */
export interface SummaryPhrase {
  readonly what: string;
  readonly isWarning?: boolean | undefined;
}

/**
 * The decoded effect of a call: the start of the summary, and the display fields and decoded fields that are
 * specific to this call.
 */
export interface CallEffect extends SummaryPhrase {
  readonly fields: readonly DisplayField[];
  readonly facts: DecodedFields;
  readonly riskFlags?: readonly RiskFlag[] | undefined;
  /**
   * The payments and allowances of the call. Native coin that is merely attached to a contract call is not
   * included.
   */
  readonly outflows?: readonly Outflow[] | undefined;
  /** The calls inside, if the call is a wrapper. */
  readonly calls?: readonly InnerCall[] | undefined;
}
