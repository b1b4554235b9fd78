/** How the parts of a call are written for approvers. Nothing is cut, so different calls never look alike. */
import { toHex } from '../../core/bytes.js';
import { visible } from '../../core/untrusted.js';
import { type Field, utf8 } from '../kind.js';
import { labelled, listedName, withName } from '../names.js';
import { NO_ADDRESS, type Scene } from './action.js';
import { contractName, tokenAt } from './assets.js';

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

/** An address for a summary: with its name, if it has one. */
export function addressInSummary(address: string, place: Place): string {
  const name =
    listedName(address, place.context) ??
    catalogName(address, place) ??
    (address === place.signer ? 'this key' : undefined);
  return labelled(address, name);
}

/** Whether an address is in no list, and is neither the key's nor that of the account that pays. */
export const isStranger = (address: string, place: Place): boolean =>
  address !== place.account && addressInSummary(address, place) === address;

/** `shown`, which stands for somebody who gets something, with a warning if that is the zero address. */
export const withLoss = (shown: string): string =>
  shown.startsWith(NO_ADDRESS)
    ? labelled(NO_ADDRESS, 'WARNING: the zero address, which nobody owns', 'unlisted')
    : shown;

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
