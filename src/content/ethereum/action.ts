/** What the readers of calls and of typed data are given, and what they find. */

import type { GraveReading } from '../grave.js';
import type { Context, Facts, Field, InnerCall } from '../kind.js';
import type { Outflow } from '../outflows.js';
import type { Library } from './library.js';

export type { Library };

export const NO_ADDRESS = `0x${'0'.repeat(40)}`;

export interface Call {
  /** Contract or receiver, with checksum. */
  readonly to: string;
  /** In wei. */
  readonly value: bigint;
  readonly data: Uint8Array;
}

/** Where a call is made, and by whom. Addresses have a checksum. */
export interface Scene {
  readonly chain: number;
  /** The address of the key that signs. */
  readonly signer: string;
  /** Who makes the call, and so pays: the signer, or a smart account. */
  readonly account: string;
  readonly context: Context;
  readonly library: Library;
}

/** A part of a summary. */
export interface Phrase {
  readonly what: string;
  readonly isWarning?: boolean | undefined;
}

/** What a call does: the beginning of a summary, and the fields and facts that only this call has. */
export interface Action extends Phrase {
  readonly fields: readonly Field[];
  readonly facts: Facts;
  readonly grave?: readonly GraveReading[] | undefined;
  /** What the call pays or permits, without coin that is only attached. */
  readonly outflows?: readonly Outflow[] | undefined;
  /** The calls inside, if the call is a wrapper. */
  readonly calls?: readonly InnerCall[] | undefined;
}
