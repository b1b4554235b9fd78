/**
 * The rules for which sharing of a key may follow which, when the key's parties change
 * (docs/security/protocol.md §9). Together with the order of the writes to disk, these rules ensure that no
 * crash loses the key, and that no two sharings of the key remain in use.
 */
import { MpcError, type PartyName } from '../../core/errors.js';
import { formatPolicy, isSatisfied, type Policy } from '../crypto/access/policy.js';
import { type ClaimedSharing, printId, type Sharing } from './key-share.js';
import type { PeerMap, Run } from './session/run.js';
import { ofPeer } from './session/run.js';
import { isSameSharing } from './stored-sharing.js';

/** A sharing that a participant reports to the others. */
export interface KnownSharing {
  readonly sharing: ClaimedSharing;
  /** Whether the participant has the proofs of all parties. */
  readonly confirmed: boolean;
}

/** How the parties of a key change. */
export interface Succession {
  readonly old: Sharing;
  /** The new signing policy. Its parties will hold the key. */
  readonly policy: Policy;
  /** The parties that bring their shares of `old`: together they satisfy its policy. */
  readonly holders: readonly PartyName[];
  /** The parties whose earlier shares the users have declared permanently lost. */
  readonly lost: readonly PartyName[];
}

/**
 * The highest epoch that the successor of a sharing of `epoch` may have. Nobody can check the interrupted
 * attempts that a peer reports, so a peer can force this limit each time. From epoch 2^31 on, the steps are
 * so small that the peer cannot use up the epochs.
 */
export const limitAfter = (epoch: number): number => epoch + (epoch < 2 ** 31 ? 1000 : 1);

/**
 * Returns the epoch for the successor of a sharing of `epoch`. The result is above every epoch that a
 * participant knows of, or is at the limit. Peers that report an epoch beyond the limit are named as
 * culprits: somebody is lying, because this rule never produces such an epoch. `confirmed` is the highest
 * epoch that this party itself has seen confirmed.
 */
export async function nextEpoch(
  run: Run,
  epoch: number,
  known: PeerMap<number>,
  confirmed = epoch,
): Promise<number> {
  const limit = limitAfter(epoch);
  await run.check('epoch', (peer) => ofPeer(known, peer) <= limit);
  const next = Math.min(1 + Math.max(epoch, ...known.values()), limit);
  // Confirming a sharing erases the sharings of lower epochs. So a later sharing must never get a lower epoch
  // than an earlier one.
  if (next < ofPeer(known, run.self))
    throw new MpcError('DISAGREEMENT', `${run.self} knows of a later epoch than ${next}`, {
      hint: `ask at ${run.self}`,
    });
  // Without this check, attempts that build on unconfirmed attempts could take this party beyond the limit of
  // the current sharing.
  if (next > limitAfter(confirmed))
    throw new MpcError('DISAGREEMENT', `${run.self} has not seen epoch ${epoch} confirmed`, {
      hint: 'ask again: daemons hand the confirmation on',
    });
  return next;
}

/**
 * Throws `DISAGREEMENT` unless `participants` may replace the current sharing, given all sharings of the key
 * that any of them knows. The sharing to be replaced must be the newest confirmed one. And the absent parties
 * must not be able to use that sharing, or any newer one. Otherwise two sharings would remain in use.
 */
export function checkSuccession(
  { old, holders, lost }: Succession,
  participants: readonly PartyName[],
  known: readonly KnownSharing[],
): void {
  const confirmed = known.filter((each) => each.confirmed).map(({ sharing }) => sharing);
  const newest = confirmed.reduce<ClaimedSharing | undefined>(
    (highest, sharing) => (highest && highest.epoch >= sharing.epoch ? highest : sharing),
    undefined,
  );
  if (newest === undefined || newest.epoch < old.epoch)
    throw refused(
      `no participant has seen epoch ${old.epoch} confirmed`,
      'run refresh with all of its parties first',
    );
  if (newest.epoch > old.epoch)
    throw refused(
      `it has a newer sharing, of epoch ${newest.epoch}: ${formatPolicy(newest.policy)}`,
      `ask at one of ${newest.parties.join(', ')}`,
    );
  for (const { sharing } of known) {
    const { epoch, parties, policy } = sharing;
    if (epoch < old.epoch) continue;
    const present = isSameSharing(sharing, old) ? holders : participants;
    const absent = parties.filter((party) => !present.includes(party) && !lost.includes(party));
    if (isSatisfied(policy, new Set(absent)))
      throw refused(
        `${absent.join(', ')} are not here, and could use their shares of epoch ${epoch}`,
        'have these parties take part, or name those whose shares are gone for good with --lost',
      );
  }

  function refused(why: string, hint: string): MpcError {
    return new MpcError('DISAGREEMENT', `the key ${printId(old.keyId)} cannot get other holders: ${why}`, {
      hint,
    });
  }
}
