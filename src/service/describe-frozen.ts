/** Describes the freezes of a key, as far as this party knows them. */

import type { FrozenDescription } from '../api/freeze-schemas.js';
import { isSatisfied } from '../crypto/access/policy.js';
import { freezesOf } from '../party/freezes/freezes.js';
import { inForce } from '../party/sharings.js';
import { printId } from '../protocol/key-share.js';
import type { PublicStore, StoredKey } from '../storage/keystore/keystore.js';

/** Returns undefined if this party knows of no holder that has frozen the key. */
export function describeFrozen(store: PublicStore, stored: StoredKey): FrozenDescription | undefined {
  const freezes = freezesOf(store);
  const key = printId(stored.keyId);
  const { parties, policy } = inForce(stored).sharing;
  const isSelf = (name: string): boolean => name === store.party;
  const at = parties.filter((name) => (isSelf(name) ? freezes.isFrozen(key) : freezes.isFrozenAt(name, key)));
  if (at.length === 0) return undefined;
  const others = parties.filter((name) => !at.includes(name));
  return {
    operators: at.filter((name) =>
      isSelf(name) ? freezes.byOperator(key) !== undefined : freezes.isByPeer(name, key),
    ),
    people: freezes.byApprovers(key).map(({ freeze: { person, id }, since }) => ({ person, id, since })),
    at,
    others,
    othersCanSign: isSatisfied(policy, new Set(others)),
  };
}
