/** What a wrapper has inside, before anybody has read it. A wrapper is a call or typed data that holds other calls. */
import type { GraveReading } from '../grave.js';
import type { Field } from '../kind.js';
import type { Call } from './action.js';

/** A call, and how it is made. */
export interface Move extends Call {
  /** Who makes the call, and so pays. */
  readonly account: string;
  /**
   * - `entry`: the call of a transaction or a user operation. An account may begin with its own `execute`.
   * - `shared`: a call of `multicall`. All of them see the same attached coin.
   * - `init`: the `initCode` of a user operation.
   */
  readonly way: 'entry' | 'call' | 'shared' | 'delegatecall' | 'init';
  /** What the wrapper says about this call besides. */
  readonly fields?: readonly Field[] | undefined;
  readonly grave?: readonly GraveReading[] | undefined;
}

export interface Contents {
  /** All arguments of the wrapper that belong to no move. */
  readonly fields: readonly Field[];
  readonly moves: readonly Move[];
  /** Whether a Safe pays somebody for gas, at a price that the message chooses. */
  readonly hasRefund?: boolean | undefined;
}

/** Most wrappers around a call. */
export const MAX_DEPTH = 4;
/** Most calls in a message, with wrappers and delegations. */
export const MAX_CALLS = 256;
