/** What the reader of one known type of typed data is given, and what it finds. typed-data.ts has the table of these types. */

import type { GraveReading } from '../grave.js';
import { type Context, type Facts, type Field, type InnerCall, timeText } from '../kind.js';
import type { Summary } from '../outflows.js';
import type { Library } from './action.js';
import { addressInSummary, addressText, type Place } from './shown.js';
import type { Struct } from './typed-values.js';

/** For whom typed data is meant. Addresses have a checksum. */
export interface TypedScene {
  /** `chainId` and `verifyingContract` of the domain, if they are signed. */
  readonly chain: number | undefined;
  readonly contract: string | undefined;
  /** All values of the domain that are signed. */
  readonly domain: Struct;
  /** The address of the key that signs. */
  readonly signer: string;
  /** The chain for a summary: its name, or "any chain". */
  readonly where: string;
  /** The summary of this typed data if nothing more is known of it. */
  readonly plainSummary: string;
  /** The facts that all typed data has. */
  readonly facts: Facts;
  readonly context: Context;
  readonly library: Library;
}

export interface Meaning extends Summary {
  /** These fields stand before the values of domain and message, which are always shown. */
  readonly fields: readonly Field[];
  /** Facts besides `chain`, `contract`, `type` and `arguments`, which all typed data has. */
  readonly facts: Facts;
  /** The part of `facts` that rules without `allow` see, too. Default: none. */
  readonly basicFacts?: Facts | undefined;
  readonly grave?: readonly GraveReading[] | undefined;
  /** Each call is given the `chain` and `type` of the typed data. */
  readonly calls?: readonly InnerCall[] | undefined;
}

export interface KnownType {
  /** The whole type, as `encodeType` of EIP-712 writes it, or a pattern for whole types. */
  readonly type: string | RegExp;
  /** `message` has the members of `type`. `undefined`: nothing is known here, for instance of a contract that is not listed. */
  readonly read: (message: Struct, scene: TypedScene) => Meaning | undefined | Promise<Meaning | undefined>;
}

/** No list has the chain 0, so typed data without a chain has no listed tokens and contracts. */
export const placeOf = ({ chain = 0, signer, context }: TypedScene): Place => ({ chain, signer, context });

export const addressShown = (address: string, scene: TypedScene): string =>
  addressText(address, placeOf(scene));

export const addressInLine = (address: string, scene: TypedScene): string =>
  addressInSummary(address, placeOf(scene));

/** Typed data of a known type in an unknown place: no facts, and a warning. */
export const warned = (warning: string, { plainSummary }: TypedScene): Meaning => ({
  summary: `${plainSummary}; warning: it may give tokens away`,
  fields: [{ name: 'warning', value: warning }],
  facts: {},
});

const YEAR_10000 = 253_402_300_800n;

/** A time in seconds since 1970. `undefined` for one that nobody will see, such as the largest number of its type. */
export const dateOf = (seconds: bigint): string | undefined =>
  seconds < YEAR_10000 ? timeText(Number(seconds)) : undefined;

/** Until when a contract takes the signature. */
export const deadlineField = (seconds: bigint): Field => ({
  name: 'usable until',
  value: dateOf(seconds) ?? 'no end',
});
