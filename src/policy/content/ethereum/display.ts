/**
 * Formats the addresses, texts and bytes of a call for approvers. These functions truncate nothing, because
 * different calls could then look the same.
 *
 * Approvers see a one-line summary, and a list of named values (the display fields). An address is "listed"
 * if the configuration gives it a name: as a token, as a contract, or in an address list of the approval
 * policy.
 */

import { toHex } from '../../../core/bytes.js';
import { visible } from '../../../core/untrusted.js';
import { decimal } from '../amount.js';
import { type DisplayField, utf8 } from '../message-type.js';
import { labelled, listedName, withName } from '../names.js';
import { type Outflow, type Recipient, recipientText } from '../outflows.js';
import { type CallContext, ZERO_ADDRESS } from './action.js';
import { type AssetUnit, contractName, PERMIT2, tokenAt } from './assets.js';

/** The context that is needed to look up the name of an address. */
export type AddressContext = Pick<CallContext, 'chain' | 'signer' | 'context'> &
  Partial<Pick<CallContext, 'account'>>;

export const hexText = (bytes: Uint8Array): string => `0x${toHex(bytes)}`;

/**
 * A placeholder name that counts as no name. Other files use it to list an account temporarily as a contract,
 * so that the account's calls can be decoded.
 */
export const UNLISTED_ACCOUNT = 'an unlisted account';

function catalogName(address: string, { chain, context }: AddressContext): string | undefined {
  const name =
    tokenAt(context.tokens, chain, address)?.symbol ?? contractName(context.contracts, chain, address);
  return name === UNLISTED_ACCOUNT ? undefined : name;
}

/** Formats an address for a display field, with every name and role that is known for it. */
export function addressText(address: string, addressContext: AddressContext): string {
  const { chain, signer, account, context } = addressContext;
  const token = tokenAt(context.tokens, chain, address);
  const name = catalogName(address, addressContext);
  const remarks = [
    address === signer && 'this key',
    address !== signer && address === account && 'the account that calls',
    name !== undefined && `the ${token === undefined ? 'contract' : 'token'} ${name}`,
  ].filter((remark) => remark !== false);
  if (remarks.length === 0) return withName(address, context);
  const listed = listedName(address, context);
  return labelled(
    address,
    [...(listed === undefined || listed === name ? [] : [listed]), ...remarks].join(', '),
  );
}

const nameOf = (address: string, addressContext: AddressContext): string | undefined =>
  listedName(address, addressContext.context) ??
  catalogName(address, addressContext) ??
  (address === addressContext.signer ? 'this key' : undefined);

export const addressInSummary = (address: string, addressContext: AddressContext): string =>
  labelled(address, nameOf(address, addressContext));

/**
 * Whether an address is unknown: it is not listed, and it is neither the address of the signing key nor the
 * paying account.
 */
export const isUnlistedAddress = (address: string, addressContext: AddressContext): boolean =>
  address !== addressContext.account && nameOf(address, addressContext) === undefined;

/**
 * Matches addresses that nobody owns: 0x…dEaD, the precompiled contracts (0x…01 and so on), and common
 * placeholders.
 */
const BURN_ADDRESS = /^0x(0{36}|dead0{16}|(dead){10}|e{40}|f{40})/i;

/**
 * How an address receives funds. This affects whether the funds count as lost.
 *
 * - `coin`: as native coin. A token contract wraps or rejects coin, so coin that is sent to it is not lost.
 * - `token`: in a token transfer.
 * - `argument`: as an argument of a contract call. The addresses 0x…01 and 0x…02 are then no loss. For swap
 *   routers, they mean "the caller" and "this router".
 */
type ReceiveMode = 'coin' | 'token' | 'argument';

/** Returns the reason why funds sent to `address` would be lost, or undefined if no loss is expected. */
export function lossAt(
  address: string,
  { chain, context }: AddressContext,
  as: ReceiveMode,
): string | undefined {
  if (address === ZERO_ADDRESS) return 'the zero address, which nobody owns';
  if (as === 'argument' && /^0x0{39}[12]$/.test(address)) return undefined;
  if (BURN_ADDRESS.test(address)) return 'a burn address, which nobody owns';
  const keeper = address === PERMIT2 ? 'Permit2' : tokenAt(context.tokens, chain, address)?.symbol;
  return as === 'coin' ? undefined : keeper && `the contract of ${keeper}, which is no wallet`;
}

export function recipientOf(
  address: string,
  addressContext: AddressContext,
  as: ReceiveMode = 'token',
): Recipient {
  return {
    address,
    name: nameOf(address, addressContext),
    loss: lossAt(address, addressContext, as),
    isOwn: address === addressContext.account,
  };
}

/** Formats a recipient for a summary, with a warning if the funds would be lost. */
export const payeeText = (address: string, addressContext: AddressContext, as?: ReceiveMode): string =>
  recipientText(recipientOf(address, addressContext, as));

export function outflowOf({ symbol, decimals }: AssetUnit, value: bigint, to: Recipient): Outflow {
  return { asset: symbol, amount: decimal(value, decimals), to };
}

/**
 * Formats a text that comes from a call. The quotation marks show approvers that it is neither hex data nor a
 * text that ecdsa-mpc wrote.
 */
export const quotation = (text: string): string => `"${visible(text)}"`;

/** The maximum size in bytes of a payment reference, which is a text that is sent along with a payment. */
export const MAX_REFERENCE = 256;

/**
 * Returns `bytes` as a payment reference. Returns undefined unless they are a short UTF-8 text without
 * control characters.
 */
export function referenceIn(bytes: Uint8Array): string | undefined {
  const text = bytes.length > 0 && bytes.length <= MAX_REFERENCE ? utf8(bytes) : undefined;
  return text === undefined || /\p{Cc}/u.test(text) ? undefined : text;
}

/** Returns the display field for any bytes that follow the arguments of a call. */
export const restFields = (rest: Uint8Array): readonly DisplayField[] =>
  rest.length === 0 ? [] : [{ name: 'unread bytes', value: hexText(rest) }];
