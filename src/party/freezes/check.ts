/** The checks by which a freeze stops this party's share. */
import { MpcError, type PartyName } from '../../core/errors.js';
import { formatPolicy, isSatisfied, leaves, type Policy } from '../../crypto/access/policy.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';
import { nameOf } from '../../storage/keystore/terms.js';
import { freezesOf } from './freezes.js';

/** Throws an error with this code if the key is frozen here. Peers are told the message of `DISAGREEMENT`, and no hint. */
export function checkUnfrozen(
  store: PublicStore,
  keyId: Uint8Array,
  code: 'REJECTED' | 'DISAGREEMENT' = 'DISAGREEMENT',
): void {
  const freezes = freezesOf(store);
  const key = printId(keyId);
  if (!freezes.isFrozen(key)) return;
  const name = nameIn(store, keyId);
  const people = [...new Set(freezes.byPeople(key).map(({ freeze }) => freeze.person))];
  const who = [...(freezes.byOperator(key) === undefined ? [] : ['its operator']), ...people].join(' and ');
  const hint =
    people.length > 0
      ? `ask ${people.join(' and ')} why; unfreezing needs approval: ecdsa-mpc keys unfreeze ${name}`
      : `ask at another party, or have the operator of ${store.party} lift the freeze: ecdsa-mpc keys unfreeze ${name}`;
  throw new MpcError(code, `the key ${name} is frozen at ${store.party} by ${who}`, { hint });
}

/** A frozen peer counts as one that has failed so often. */
const FROZEN = 2 ** 32;

/**
 * `failuresOf`, with the peers last that have frozen the key. Such a peer is still asked where no other quorum is left: it may have
 * just lifted its freeze, and else its refusal says who has frozen the key.
 */
export const frozenLast =
  (store: PublicStore, keyId: Uint8Array, failuresOf: (peer: PartyName) => number = () => 0) =>
  (peer: PartyName): number =>
    failuresOf(peer) + (freezesOf(store).isFrozenAt(peer, printId(keyId)) ? FROZEN : 0);

/** A resharing, as far as freezes concern it. */
interface Resharing {
  readonly sharing: Sharing;
  readonly policy: Policy;
  /** The parties that bring their shares. */
  readonly holders: readonly PartyName[];
}

/**
 * Throws `DISAGREEMENT` if a resharing would be a way around the freeze of this party's operator. The frozen share may serve a
 * resharing after which every quorum needs this party, one that changes no holder, and one that the other holders could make alone.
 */
export function checkResharing(store: PublicStore, { sharing, policy, holders }: Resharing): void {
  const freezes = freezesOf(store);
  const [self, key] = [store.party, printId(sharing.keyId)];
  if (!holders.includes(self) || freezes.byOperator(key) === undefined) return;
  const others = leaves(policy).filter((name) => name !== self);
  if (!isSatisfied(policy, new Set(others))) return;
  const isSame = formatPolicy(policy) === formatPolicy(sharing.policy);
  if (isSame && others.every((name) => holders.includes(name))) return;
  // A peer that has told nothing yet may have frozen the key, too.
  const free = holders.filter((name) => freezes.reconciled.has(name) && !freezes.isByPeer(name, key));
  if (isSatisfied(sharing.policy, new Set(free))) return;
  throw new MpcError(
    'DISAGREEMENT',
    `the key ${nameIn(store, sharing.keyId)} is frozen at ${self} by its operator, and the new holders could sign without ${self}`,
    { hint: `choose a policy that needs ${self}, or lift the freeze first: ecdsa-mpc keys unfreeze ${key}` },
  );
}

function nameIn(store: PublicStore, keyId: Uint8Array): string {
  const [listed] = store.list([keyId]);
  return listed === undefined ? printId(keyId) : nameOf(listed);
}
