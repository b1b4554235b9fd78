/**
 * Which sharing of a key follows which, when its parties change (docs/security/protocol.md §9). These rules,
 * with the order in which things are stored, see to it that no crash loses the key, and that no two sharings
 * of it live on.
 */
import { MpcError, type PartyName } from '../core/errors.js';
import { formatPolicy, isSatisfied, type Policy } from '../crypto/access/policy.js';
import { printId, type Sharing } from './key-share.js';
import type { PeerMap, Run } from './session/run.js';
import { ofPeer } from './session/run.js';
import { isSameSharing } from './stored-sharing.js';

/** A sharing of which a participant tells the others. */
export interface KnownSharing {
  readonly sharing: Sharing;
  /** Whether the participant has the proofs of all parties. */
  readonly confirmed: boolean;
}

/** How the parties of a key change. */
export interface Succession {
  /** The sharing in force. */
  readonly old: Sharing;
  /** Who will hold the key. */
  readonly policy: Policy;
  /** The parties that bring their shares of `old`: together they satisfy its policy. */
  readonly holders: readonly PartyName[];
  /** Parties whose earlier shares are gone for good, as the users say. */
  readonly lost: readonly PartyName[];
}

/**
 * The highest epoch of a sharing that follows one of `epoch`. Nobody can check the attempts of which a peer
 * tells, so a peer can reach it each time. In the upper half the steps are so small that it cannot use the
 * epochs up.
 */
const limitAfter = (epoch: number): number => epoch + (epoch < 2 ** 31 ? 1000 : 1);

/**
 * The epoch of a sharing that follows one of `epoch`: above every one that a participant knows of, or at the
 * limit. Names those who are beyond it: somebody lies, since nobody gets there by following this rule.
 * `confirmed` is the highest epoch that this party itself has seen confirmed.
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
  // What is confirmed erases the lower epochs. So they must not be the later ones.
  if (next < ofPeer(known, run.self))
    throw new MpcError('DISAGREEMENT', `${run.self} knows of a later epoch than ${next}`, {
      hint: `ask at ${run.self}`,
    });
  // Otherwise attempts that build on attempts would bring this party beyond the limit of the sharing in
  // force.
  if (next > limitAfter(confirmed))
    throw new MpcError('DISAGREEMENT', `${run.self} has not seen epoch ${epoch} confirmed`, {
      hint: 'ask again: daemons hand the confirmation on',
    });
  return next;
}

/**
 * Throws `DISAGREEMENT` unless `participants` may replace the sharing in force, given all sharings of the key
 * that one of them knows. It must be the newest that is confirmed. And those who are absent must not be able
 * to use it, or any newer one: else two sharings would live on.
 */
export function checkSuccession(
  { old, holders, lost }: Succession,
  participants: readonly PartyName[],
  known: readonly KnownSharing[],
): void {
  const confirmed = known.filter((each) => each.confirmed).map(({ sharing }) => sharing);
  const newest = confirmed.reduce<Sharing | undefined>(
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
