/** How the parts of a call are written for approvers. Nothing is cut, so different calls never look alike. */

import { toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { decimal } from '../amount.js';
import { type Field, utf8 } from '../kind.js';
import { labelled, listedName, withName } from '../names.js';
import { type Outflow, type Recipient, recipientText } from '../outflows.js';
import { NO_ADDRESS, type Scene } from './action.js';
import { contractName, PERMIT2, tokenAt, type Unit } from './assets.js';

/** What is needed to name an address. */
export type Place = Pick<Scene, 'chain' | 'signer' | 'context'> & Partial<Pick<Scene, 'account'>>;

export const hexText = (bytes: Uint8Array): string => `0x${toHex(bytes)}`;

/** The name of an account that is read like a listed contract, though no list has it. It never stands beside the address. */
export const UNLISTED_ACCOUNT = 'an unlisted account';

/** The name of a listed token or contract. */
function catalogName(address: string, { chain, context }: Place): string | undefined {
  const name =
    tokenAt(context.tokens, chain, address)?.symbol ?? contractName(context.contracts, chain, address);
  return name === UNLISTED_ACCOUNT ? undefined : name;
}

/** An address for a field, with all that the lists say about it. */
export function addressText(address: string, place: Place): string {
  const { chain, signer, account, context } = place;
  const token = tokenAt(context.tokens, chain, address);
  const name = catalogName(address, place);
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

const nameOf = (address: string, place: Place): string | undefined =>
  listedName(address, place.context) ??
  catalogName(address, place) ??
  (address === place.signer ? 'this key' : undefined);

/** An address for a summary: with its name, if it has one. */
export const addressInSummary = (address: string, place: Place): string =>
  labelled(address, nameOf(address, place));

/** Whether an address is in no list, and is neither the key's nor that of the account that pays. */
export const isStranger = (address: string, place: Place): boolean =>
  address !== place.account && nameOf(address, place) === undefined;

/** 0x…dEaD, the precompiles, and placeholders. */
const BURN_ADDRESS = /^0x(0{36}|dead0{16}|(dead){10}|e{40}|f{40})/i;

/** How an address receives. The contract of a token wraps or refuses coin, and routers take the arguments 1 and 2 for caller and router. */
type Receipt = 'coin' | 'token' | 'argument';

export function lossAt(address: string, { chain, context }: Place, as: Receipt): string | undefined {
  if (address === NO_ADDRESS) return 'the zero address, which nobody owns';
  if (as === 'argument' && /^0x0{39}[12]$/.test(address)) return undefined;
  if (BURN_ADDRESS.test(address)) return 'a burn address, which nobody owns';
  const keeper = address === PERMIT2 ? 'Permit2' : tokenAt(context.tokens, chain, address)?.symbol;
  return as === 'coin' ? undefined : keeper && `the contract of ${keeper}, which is no wallet`;
}

export function recipientOf(address: string, place: Place, as: Receipt = 'token'): Recipient {
  return {
    address,
    name: nameOf(address, place),
    loss: lossAt(address, place, as),
    isOwn: address === place.account,
  };
}

/** A recipient for a summary, with a warning if nobody can spend what it gets. */
export const payeeText = (address: string, place: Place, as?: Receipt): string =>
  recipientText(recipientOf(address, place, as));

export function outflowOf({ symbol, decimals }: Unit, value: bigint, to: Recipient): Outflow {
  return { asset: symbol, amount: decimal(value, decimals), to };
}

/** A text from a call. The quotes tell it from hex, and from the words of this program. */
export const quotation = (text: string): string => `"${visible(text)}"`;

/** Most bytes of the reference of a payment. */
export const MAX_REFERENCE = 256;

/** The text that `bytes` are, if it is short enough for the reference of a payment, and has no control characters. */
export function referenceIn(bytes: Uint8Array): string | undefined {
  const text = bytes.length > 0 && bytes.length <= MAX_REFERENCE ? utf8(bytes) : undefined;
  return text === undefined || /\p{Cc}/u.test(text) ? undefined : text;
}

/** The bytes after the arguments of a call. */
export const restFields = (rest: Uint8Array): readonly Field[] =>
  rest.length === 0 ? [] : [{ name: 'unread bytes', value: hexText(rest) }];
