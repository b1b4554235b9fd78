/** The input and result types that the decoders of calls and of typed data share. */

import type { Context, DecodedFields, Field, InnerCall } from '../message-type.js';
import type { Outflow } from '../outflows.js';
import type { RiskFlag } from '../risk-flags.js';
import type { Library } from './library.js';

export type { Library };

export const NO_ADDRESS = `0x${'0'.repeat(40)}`;

export interface Call {
  /** The checksummed address of the called contract or of the recipient. */
  readonly to: string;
  /** The attached amount of the native coin, in wei. */
  readonly value: bigint;
  readonly data: Uint8Array;
}

/**
 * The context of a call: the chain that it runs on, and the account that makes it. Addresses are checksummed.
 */
export interface Scene {
  readonly chain: number;
  /** The address of the key that signs. */
  readonly signer: string;
  /** The account that makes the call and pays for it: the signer itself, or a smart account. */
  readonly account: string;
  readonly context: Context;
  readonly library: Library;
}

/** A part of a summary. */
export interface Phrase {
  readonly what: string;
  readonly isWarning?: boolean | undefined;
}

/**
 * The decoded effect of a call: the start of the summary, and the display fields and decoded fields that are
 * specific to this call.
 */
export interface Action extends Phrase {
  readonly fields: readonly Field[];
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
