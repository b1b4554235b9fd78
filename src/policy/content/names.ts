/**
 * Adds labels to the addresses that approvers see. The approval policy can have lists of addresses, in which
 * each address has a name, such as "Acme Ltd". That name is the label.
 */

import { legible } from '../../core/untrusted.js';
import { normalizedAddress } from './addresses.js';
import { marked } from './marks.js';
import { type DecodedMessage, type DecoderContext, type Listing, timeText } from './message-type.js';

/** Escapes a display name from the configuration for use in summaries and display fields. */
export const shownName = <T extends string | undefined>(name: T): string | T =>
  name && legible(name, Number.POSITIVE_INFINITY);

export const holdEndText = (until: number): string => timeText(Math.ceil(until / 1000));

/** Returns the label that approvers see next to a listed address. It is not escaped. */
export function listingText(listing: Listing | undefined): string | undefined {
  if (listing === undefined) return undefined;
  const { list, name = `in the list ${list}`, heldUntil } = listing;
  return heldUntil === undefined ? name : `${name}, on hold until ${holdEndText(heldUntil)}`;
}

/**
 * Returns the name of `address` in the address lists of the approval policy, or undefined if no list has the
 * address.
 */
export const listedName = (address: string, { names }: DecoderContext): string | undefined =>
  shownName(listingText(names?.get(normalizedAddress(address) ?? address)));

export const labelled = (
  address: string,
  label: string | undefined,
  is: 'listed' | 'unlisted' = 'listed',
): string => (label === undefined ? address : address + marked(is, ` (${label})`));

/**
 * Formats an address for approvers, followed by its name or by a warning that no list contains it. A party
 * without an approval policy has no lists, so the result is then only the address.
 */
export function withName(address: string, context: DecoderContext): string {
  const name = listedName(address, context);
  return context.names !== undefined && name === undefined
    ? labelled(address, 'not in any list', 'unlisted')
    : labelled(address, name);
}

/** Returns a summary in which each address that has a label is replaced by that label. */
export const withNamesOnly = ({ summary, marks = [] }: Pick<DecodedMessage, 'summary' | 'marks'>): string =>
  marks
    .filter(({ is, field }) => is === 'listed' && field === undefined)
    .reduceRight((text, { from, to }) => {
      const start = text.lastIndexOf(' ', from - 1) + 1;
      return normalizedAddress(text.slice(start, from)) === undefined
        ? text
        : text.slice(0, start) + text.slice(from + ' ('.length, to - ')'.length) + text.slice(to);
    }, summary);

/**
 * Returns the name of the file in which this party's tokens, contracts and chains are configured. Error hints
 * use it to tell the user where to add a missing entry.
 */
export const catalogFile = ({ names }: Pick<DecoderContext, 'names'>): string =>
  names === undefined ? 'the cluster.json of each party' : 'the approval policy';

/**
 * Says how to list a token. Under an approval policy, nobody can spend a token without a rule, so the hint
 * names the command that adds both.
 */
export const addTokenHint = (
  context: Pick<DecoderContext, 'names'>,
  chain: number | string,
  address: string,
  symbol = 'SYMBOL',
): string =>
  context.names === undefined
    ? `add { "chain": ${JSON.stringify(chain)}, "address": "${address}", "symbol": "${symbol}", "decimals": DIGITS } to tokens in ${catalogFile(context)}`
    : `run \`ecdsa-mpc approvals add-token ${symbol} --chain ${chain} --address ${address} --decimals DIGITS --per-day AMOUNT\`, which also adds a rule for it`;
