/**
 * The inputs and results of the decoders for well-known types of typed data (EIP-712), such as token permits.
 * `typed-data.ts` has the table of these types.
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
   * `chain` and `contract` are the `chainId` and `verifyingContract` of the EIP-712 domain. Each is undefined
   * if the signed domain does not include it. `chain` is also undefined if the id is too large for a
   * `number`.
   */
  readonly chain: number | undefined;
  readonly contract: string | undefined;
  /** All values of the domain that are signed. */
  readonly domain: Struct;
  /** The address of the key that signs. */
  readonly signer: string;
  /** The chain's name for the one-line summary that approvers see, such as "Ethereum" or "any chain". */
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
   * Named values for approvers that explain the message. The raw values of the domain and the message are
   * always shown after them.
   */
  readonly fields: readonly DisplayField[];
  /**
   * Additional decoded fields for approval rules. All typed data already has `chain`, `contract`, `type` and
   * `arguments`.
   */
  readonly facts: DecodedFields;
  /**
   * An approval rule that has no `allow` list (of permitted risk flags) sees these fields in place of
   * `facts`. If this is undefined, such a rule sees only the fields that all typed data has.
   */
  readonly basicFacts?: DecodedFields | undefined;
  readonly riskFlags?: readonly RiskFlag[] | undefined;
  /** The contract calls that the message contains. */
  readonly calls?: readonly InnerCall[] | undefined;
}

export interface KnownType {
  /**
   * The full type definition, as EIP-712's `encodeType` writes it, or a pattern that matches such
   * definitions.
   */
  readonly type: string | RegExp;
  /**
   * Decodes a `message` of this type. Returns undefined if the meaning of the message is unknown, for example
   * because the message is for another contract than the expected one.
   */
  readonly read: (
    message: Struct,
    scene: TypedDataContext,
  ) => TypedDataMeaning | undefined | Promise<TypedDataMeaning | undefined>;
}

/**
 * Returns the context for looking up the names of addresses. If the typed data names no chain, chain 0 is
 * used. No token or contract can be configured for chain 0, so the lookup finds none.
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
 * Returns the result for typed data whose type is known, but whose contract is not. The result has a warning,
 * and no additional decoded fields.
 */
export const unknownContractResult = (
  warning: string,
  { plainSummary }: TypedDataContext,
): TypedDataMeaning => ({
  summary: `${plainSummary}; warning: it may give tokens away`,
  fields: [{ name: 'warning', value: warning }],
  facts: {},
});

const YEAR_10000 = 253_402_300_800n;

/**
 * Formats a Unix time. Returns undefined for the year 10000 and later. This covers the huge numbers that
 * contracts use to mean "never".
 */
export const dateOf = (seconds: bigint): string | undefined =>
  seconds < YEAR_10000 ? timeText(Number(seconds)) : undefined;

/** Returns the display field for the deadline until which a contract accepts the signature. */
export const deadlineField = (seconds: bigint): DisplayField => ({
  name: 'usable until',
  value: dateOf(seconds) ?? 'no end',
});
