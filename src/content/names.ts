/** What approvers read beside an address: the name that a list of the approval policy gives it. */

import { legible } from '../core/untrusted.js';
import { plainAddress } from './addresses.js';
import type { Context } from './kind.js';
import { marked } from './marks.js';

/** A display name of the configuration, as summaries and fields show it. */
export const shownName = <T extends string | undefined>(name: T): string | T =>
  name && legible(name, Number.POSITIVE_INFINITY);

/** What the lists call `address`, if they have it. */
export const listedName = (address: string, { names }: Context): string | undefined =>
  shownName(names?.get(plainAddress(address) ?? address));

export const labelled = (
  address: string,
  label: string | undefined,
  is: 'listed' | 'unlisted' = 'listed',
): string => (label === undefined ? address : address + marked(is, ` (${label})`));

/** An address for a field: with its name, or with the warning that it has none. Without lists, the address alone. */
export function withName(address: string, context: Context): string {
  const name = listedName(address, context);
  return context.names !== undefined && name === undefined
    ? labelled(address, 'not in any list', 'unlisted')
    : labelled(address, name);
}

/** The file whose catalog counts, for texts that say what to list. */
export const catalogFile = ({ names }: Context): string =>
  names === undefined ? 'the cluster.json of each party' : 'the approval policy';
