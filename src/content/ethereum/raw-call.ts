/**
 * The types for the inner calls of a wrapper before they are decoded. A wrapper is a call, or typed data,
 * that contains other calls.
 */

import type { DisplayField } from '../message-type.js';
import type { RiskFlag } from '../risk-flags.js';
import type { EthereumCall } from './action.js';

/** A call that is not decoded yet, with the account that makes it and the way in which it is made. */
export interface RawCall extends EthereumCall {
  /** The account that makes the call and pays for it. */
  readonly account: string;
  /**
   * How the call is made. Besides an ordinary `call` and a `delegatecall`, there are:
   *
   * - `entry`: the top-level call of a transaction or user operation. Here an account may call its own
   *   `execute` without being flagged for a self-call.
   * - `shared`: a call inside `multicall`. All calls of one `multicall` see the same attached value.
   * - `init`: the `initCode` of a user operation.
   */
  readonly way: 'entry' | 'call' | 'shared' | 'delegatecall' | 'init';
  /** Display fields for the wrapper's other arguments that apply to this call. */
  readonly fields?: readonly DisplayField[] | undefined;
  readonly riskFlags?: readonly RiskFlag[] | undefined;
}

export interface WrapperContents {
  /** Display fields for the wrapper's arguments that do not belong to any one inner call. */
  readonly fields: readonly DisplayField[];
  readonly moves: readonly RawCall[];
  /** Whether a Safe pays a gas refund, at a price that the message sets. */
  readonly hasRefund?: boolean | undefined;
}

/** The maximum number of nested wrappers around a call. */
export const MAX_DEPTH = 4;
/** The maximum number of calls in a message, including wrappers and delegations. */
export const MAX_CALLS = 256;
