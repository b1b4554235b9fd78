/** For operations that any majority of all parties can carry out. */
import { partiesOf } from '../../config/cluster.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { refused } from './fields.js';
import type { Choice, KeyHolder } from './operation.js';

const isMajority = (parties: readonly PartyName[], all: readonly PartyName[]): boolean =>
  2 * parties.length > all.length;

/** This party and all peers that are up. Throws `UNREACHABLE` unless they are a majority. */
export function reachableMajority(
  { cluster, store }: KeyHolder,
  isUp: (peer: PartyName) => boolean,
): PartyName[] {
  const all = partiesOf(cluster);
  const parties = all.filter((name) => name === store.party || isUp(name));
  if (isMajority(parties, all)) return parties;
  throw new MpcError('UNREACHABLE', `only ${parties.join(', ')} can be reached, which is no majority`, {
    hint: 'see why: ecdsa-mpc status',
  });
}

/** Throws `DISAGREEMENT` unless these are more than half of all parties. */
export function checkMajority(parties: readonly PartyName[], { cluster }: KeyHolder): void {
  const all = partiesOf(cluster);
  const strangers = parties.filter((name) => !all.includes(name));
  if (strangers.length > 0) throw refused(`${strangers.join(', ')} is not a party here`);
  if (!isMajority(parties, all)) throw refused(`${parties.join(', ')} are no majority of the parties`);
}

/** The choice of a request whose field `parties` may be any majority. */
export const anyMajority = <Request extends { readonly parties: PartyName[] }>(): Choice<Request> => ({
  holders: (_participants, { cluster }) => partiesOf(cluster),
  choose: (_request, party, { isUp }) => reachableMajority(party, isUp),
  with: (request, parties) => ({ ...request, parties: [...parties] }),
});
