/** Labels addresses with the names that the lists of the approval policy give them. */

import { legible } from '../core/untrusted.js';
import { normalizedAddress } from './addresses.js';
import { marked } from './marks.js';
import type { DecoderContext } from './message-type.js';

/** Escapes a display name from the configuration for use in summaries and display fields. */
export const shownName = <T extends string | undefined>(name: T): string | T =>
  name && legible(name, Number.POSITIVE_INFINITY);

/** Returns the name that the approval policy's lists give to `address`, or undefined if it is not listed. */
export const listedName = (address: string, { names }: DecoderContext): string | undefined =>
  shownName(names?.get(normalizedAddress(address) ?? address));

export const labelled = (
  address: string,
  label: string | undefined,
  is: 'listed' | 'unlisted' = 'listed',
): string => (label === undefined ? address : address + marked(is, ` (${label})`));

/**
 * Formats an address for a display field, with its name or with a warning that it is not listed. If there is
 * no approval policy, and so no lists, returns only the address.
 */
export function withName(address: string, context: DecoderContext): string {
  const name = listedName(address, context);
  return context.names !== undefined && name === undefined
    ? labelled(address, 'not in any list', 'unlisted')
    : labelled(address, name);
}

/** Names the configuration that holds the catalog in use, for hints that tell the user what to add to it. */
export const catalogFile = ({ names }: DecoderContext): string =>
  names === undefined ? 'the cluster.json of each party' : 'the approval policy';
