/**
 * The types for calls that have been taken out of a wrapper, but are not decoded yet. A wrapper is a call, or
 * a signed EIP-712 message, that contains other calls. A batch is an example.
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
   * - `entry`: the top-level call of a transaction or of a user operation (ERC-4337).
   * - `shared`: a call inside `multicall`. All calls of one `multicall` see the same attached value.
   * - `init`: the `initCode` of a user operation, which sets up the account.
   */
  readonly way: 'entry' | 'call' | 'shared' | 'delegatecall' | 'init';
  /**
   * Arguments of the wrapper that apply only to this call, such as `allowFailure`. Approvers see them with
   * the call.
   */
  readonly fields?: readonly DisplayField[] | undefined;
  readonly riskFlags?: readonly RiskFlag[] | undefined;
}

export interface WrapperContents {
  /**
   * Arguments of the wrapper that belong to no single inner call, such as a deadline. Approvers see them with
   * the wrapper.
   */
  readonly fields: readonly DisplayField[];
  readonly moves: readonly RawCall[];
  /**
   * Whether the wrapper is a Safe transaction that makes the Safe pay a refund for the gas. The signed
   * message sets the gas price for that refund.
   */
  readonly hasRefund?: boolean | undefined;
}

/** The maximum number of nested wrappers around a call. */
export const MAX_DEPTH = 4;
/** The maximum number of calls in a message. Wrappers and EIP-7702 delegations count as calls too. */
export const MAX_CALLS = 256;
