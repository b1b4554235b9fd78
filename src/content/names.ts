/** What approvers read beside an address: the name that a list of the approval policy gives it. */
import { plainAddress } from './addresses.js';
import type { Context } from './kind.js';

/** What the lists call `address`, if they have it. */
export const listedName = (address: string, { names }: Context): string | undefined =>
  names?.get(plainAddress(address) ?? address);

/** An address for a field: with its name, or with the warning that it has none. Without lists, the address alone. */
export function withName(address: string, context: Context): string {
  return context.names === undefined
    ? address
    : `${address} (${listedName(address, context) ?? 'not in any list'})`;
}

/** The file whose catalog counts, for texts that say what to list. */
export const catalogFile = ({ names }: Context): string =>
  names === undefined ? 'the cluster.json of each party' : 'the approval policy';
