/** Builds the report that this party sends to a peer that has recovered a key. */
import type { PartyName } from '../../core/errors.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { sharesSince } from '../../party/share-age.js';
import { inForce, isPending } from '../../party/sharings.js';
import { printId } from '../../protocol/key-share.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';
import { MAX_REPORTED } from './recovery-messages.js';
import type { RecoveryReport } from './recovery-step.js';

export function reportFor(peer: PartyName, store: Keystore, key: StoredKey | undefined): RecoveryReport {
  if (key === undefined) return { held: 'none' };
  const losses = recoveryStateOf(store);
  const id = printId(key.keyId);
  // A sharing from an unfinished operation may come into force only among recovering parties that trust each
  // other. So such sharings are reported only in that case.
  const offersAll = losses.isRecovering(id) && losses.trusted.includes(peer);
  const sharings = key.sharings
    .filter((info) => info.sharing.parties.includes(peer) && (offersAll || !isPending(info)))
    .slice(-MAX_REPORTED)
    .map(({ sharing }) => sharing.shid);
  const { shid, parties } = inForce(key).sharing;
  if (!parties.includes(peer)) return { held: 'removed', sharings };
  return {
    held: losses.lacksAttributes(id)
      ? 'lost'
      : { terms: key.terms, shid, since: sharesSince(store, key).toISOString() },
    sharings,
    confirmed: store.lastConfirmed(key.keyId)?.sharing.epoch ?? null,
    unverified: losses.awaitsAttributes(id),
  };
}
