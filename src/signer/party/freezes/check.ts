/** The checks that stop this party from using its share of a frozen key. */
import { MpcError, type PartyName } from '../../../core/errors.js';
import { formatPolicy, isSatisfied, leaves, type Policy } from '../../../mpc/crypto/access/policy.js';
import { type ClaimedSharing, printId } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';
import { freezesOf } from './freezes.js';

/**
 * Throws an error with `code` if the key is frozen at this party. If the code is `DISAGREEMENT`, the error's
 * message is also sent to the peers, but its `hint` is not.
 */
export function checkUnfrozen(
  store: PublicStore,
  keyId: Uint8Array,
  code: 'REJECTED' | 'DISAGREEMENT' = 'DISAGREEMENT',
): void {
  const freezes = freezesOf(store);
  const key = printId(keyId);
  if (!freezes.isFrozen(key)) return;
  const name = keyDisplayName(store, keyId);
  const people = [...new Set(freezes.byApprovers(key).map(({ freeze }) => freeze.person))];
  const who = [...(freezes.byOperator(key) === undefined ? [] : ['its operator']), ...people].join(' and ');
  const hint =
    people.length > 0
      ? `ask ${people.join(' and ')} why; unfreezing needs approval: ecdsa-mpc keys unfreeze ${name}`
      : `ask at another party, or have the operator of ${store.party} lift the freeze: ecdsa-mpc keys unfreeze ${name}`;
  throw new MpcError(code, `the key ${name} is frozen at ${store.party} by ${who}`, { hint });
}

/**
 * A quorum is chosen from the peers with the fewest recent failures. This penalty is added to the failure
 * count of a peer at which the key is frozen, so that the peer is chosen last.
 */
const FROZEN_PENALTY = 2 ** 32;

/**
 * Wraps `failuresOf`, so that a peer at which the key is frozen is chosen last for a quorum. Such a peer is
 * still asked if no other quorum is left, because it may have just lifted its freeze. If the key is still
 * frozen there, the peer's refusal tells the user who froze it.
 */
export const frozenLast =
  (store: PublicStore, keyId: Uint8Array, failuresOf: (peer: PartyName) => number = () => 0) =>
  (peer: PartyName): number =>
    failuresOf(peer) + (freezesOf(store).isFrozenAt(peer, printId(keyId)) ? FROZEN_PENALTY : 0);

interface FrozenKeyResharing {
  readonly sharing: ClaimedSharing;
  readonly policy: Policy;
  /** The parties that contribute their current shares to the resharing. */
  readonly holders: readonly PartyName[];
}

/**
 * Throws `DISAGREEMENT` if a resharing would bypass a freeze by this party's operator. Such a freeze stops
 * only this party, so the new holders might sign in spite of it. This party contributes its frozen share only
 * in one of these cases:
 *
 * - Every new quorum needs this party.
 * - The signing policy stays the same, and all other holders contribute their shares too.
 * - The other holders could reshare without this party anyway.
 */
export function checkResharing(store: PublicStore, { sharing, policy, holders }: FrozenKeyResharing): void {
  const freezes = freezesOf(store);
  const self = store.party;
  const key = printId(sharing.keyId);
  if (!holders.includes(self) || freezes.byOperator(key) === undefined) return;
  const others = leaves(policy).filter((name) => name !== self);
  if (!isSatisfied(policy, new Set(others))) return;
  const isSame = formatPolicy(policy) === formatPolicy(sharing.policy);
  if (isSame && others.every((name) => holders.includes(name))) return;
  // Find the holders whose operators have not frozen the key. This is known only for peers that have reported
  // all their freezes to this party (`freezes.reconciled`).
  const unfrozenHolders = holders.filter(
    (name) => freezes.reconciled.has(name) && !freezes.isByPeer(name, key),
  );
  if (isSatisfied(sharing.policy, new Set(unfrozenHolders))) return;
  throw new MpcError(
    'DISAGREEMENT',
    `the key ${keyDisplayName(store, sharing.keyId)} is frozen at ${self} by its operator, and the new holders could sign without ${self}`,
    {
      hint: `${isSame ? 'have an approver freeze the key, and' : `choose a policy that needs ${self}, or`} lift the freeze first: ecdsa-mpc keys unfreeze ${key}`,
    },
  );
}

function keyDisplayName(store: PublicStore, keyId: Uint8Array): string {
  const [listed] = store.list([keyId]);
  return listed === undefined ? printId(keyId) : nameOf(listed);
}
