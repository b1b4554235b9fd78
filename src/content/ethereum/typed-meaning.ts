/**
 * The input and result types of the decoders for known EIP-712 types. The table of these types is in
 * `typed-data.ts`.
 */

import {
  type DecodedFields,
  type DecoderContext,
  type DisplayField,
  type InnerCall,
  timeText,
} from '../message-type.js';
import type { SummaryWithGist } from '../outflows.js';
import type { RiskFlag } from '../risk-flags.js';
import type { EthereumLibrary } from './action.js';
import { type AddressContext, addressInSummary, addressText } from './display.js';
import type { Struct } from './typed-values.js';

/**
 * The context of typed data: the chain and contract that it is for, and the signer. Addresses are
 * checksummed.
 */
export interface TypedDataContext {
  /**
   * The domain's `chainId` and `verifyingContract`. Each is undefined if the signed domain does not include
   * it.
   */
  readonly chain: number | undefined;
  readonly contract: string | undefined;
  /** All values of the domain that are signed. */
  readonly domain: Struct;
  /** The address of the key that signs. */
  readonly signer: string;
  /** The chain for a summary: its name, or "any chain". */
  readonly where: string;
  /** The generic summary, which is used if the meaning of the typed data is not known. */
  readonly plainSummary: string;
  /** The decoded fields that all typed data has. */
  readonly facts: DecodedFields;
  readonly context: DecoderContext;
  readonly library: EthereumLibrary;
}

export interface TypedDataMeaning extends SummaryWithGist {
  /**
   * Display fields that are shown before the raw values of the domain and the message. Those values are
   * always shown too.
   */
  readonly fields: readonly DisplayField[];
  /** Decoded fields in addition to `chain`, `contract`, `type` and `arguments`, which all typed data has. */
  readonly facts: DecodedFields;
  /** The part of `facts` that is also visible to rules without `allow`. By default, none of it is. */
  readonly basicFacts?: DecodedFields | undefined;
  readonly riskFlags?: readonly RiskFlag[] | undefined;
  /** The inner calls. The `chain` and `type` of the typed data are added to each of them later. */
  readonly calls?: readonly InnerCall[] | undefined;
}

export interface KnownType {
  /**
   * The full type definition, as EIP-712's `encodeType` writes it, or a pattern that matches such
   * definitions.
   */
  readonly type: string | RegExp;
  /**
   * Decodes a `message` of this type. Returns undefined if its meaning is unknown in this context, for
   * example because the contract is not listed.
   */
  readonly read: (
    message: Struct,
    scene: TypedDataContext,
  ) => TypedDataMeaning | undefined | Promise<TypedDataMeaning | undefined>;
}

/**
 * Returns the context for looking up address names. Typed data without a chain uses chain 0, which is never
 * listed, so that no token or contract is found for it.
 */
export const addressContextOf = ({ chain = 0, signer, context }: TypedDataContext): AddressContext => ({
  chain,
  signer,
  context,
});

export const addressShown = (address: string, scene: TypedDataContext): string =>
  addressText(address, addressContextOf(scene));

export const addressInLine = (address: string, scene: TypedDataContext): string =>
  addressInSummary(address, addressContextOf(scene));

/**
 * Returns the result for a known type at an unknown contract: a warning, and no additional decoded fields.
 */
export const warned = (warning: string, { plainSummary }: TypedDataContext): TypedDataMeaning => ({
  summary: `${plainSummary}; warning: it may give tokens away`,
  fields: [{ name: 'warning', value: warning }],
  facts: {},
});

const YEAR_10000 = 253_402_300_800n;

/**
 * Formats a Unix time. Returns undefined from the year 10000 on, which includes the maximum values that mean
 * "never".
 */
export const dateOf = (seconds: bigint): string | undefined =>
  seconds < YEAR_10000 ? timeText(Number(seconds)) : undefined;

/** Returns the display field for the deadline until which a contract accepts the signature. */
export const deadlineField = (seconds: bigint): DisplayField => ({
  name: 'usable until',
  value: dateOf(seconds) ?? 'no end',
});
