/**
 * Builds the answer to a peer that has recovered its share of `key` from a backup. The answer reports what
 * this party knows about the key: its attributes (name, message types and state) and its sharings.
 */
import type { PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { recoveryStateOf } from '../../party/backups/losses.js';
import { sharesSince } from '../../party/share-age.js';
import { inForce, isPending, usableOf } from '../../party/sharings.js';
import type { Keystore, StoredKey } from '../../storage/keystore/keystore.js';
import { MAX_REPORTED } from './recovery-messages.js';
import type { RecoveryReport } from './recovery-step.js';

export function reportFor(peer: PartyName, store: Keystore, key: StoredKey | undefined): RecoveryReport {
  if (key === undefined) return { held: 'none' };
  const recoveryState = recoveryStateOf(store);
  const id = printId(key.keyId);
  // A pending sharing comes from a key generation, import or resharing that has not finished. Report it only
  // if this party is recovering the key too, and trusts `peer` (`backup recover --trust`). Such parties may
  // agree to use a pending sharing.
  const offersAll = recoveryState.isRecovering(id) && recoveryState.trusted.includes(peer);
  const sharings = (offersAll ? key.sharings : usableOf(key).filter((info) => !isPending(info)))
    .filter(({ sharing }) => sharing.parties.includes(peer))
    .slice(-MAX_REPORTED)
    .map(({ sharing }) => sharing.shid);
  const { shid, parties } = inForce(key).sharing;
  const confirmed = store.lastConfirmed(key.keyId)?.sharing.epoch ?? null;
  const unverified = recoveryState.awaitsAttributes(id);
  // This party's backup may be from before `peer` became a holder. The epoch lets `peer` tell.
  if (!parties.includes(peer))
    return { held: 'removed', sharings, ...(unverified && confirmed !== null && { confirmed, unverified }) };
  return {
    held: recoveryState.lacksAttributes(id)
      ? 'lost'
      : { terms: key.terms, shid, since: sharesSince(key).toISOString() },
    sharings,
    confirmed,
    unverified,
  };
}
