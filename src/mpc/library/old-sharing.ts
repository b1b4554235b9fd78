/**
 * The first session of a resharing (docs/security/protocol.md §9, the library). It finds the sharing from
 * which the *survivors* deal, and shows it to the parties that have no share of it. The survivors of a
 * sharing are those of its holders that take part, and are not lost.
 *
 * Nothing here is authenticated. The handshake of the second session has the survivors prove this sharing.
 */
import { z } from 'zod';
import { checkArgument } from '../../core/arguments.js';
import { equalBytes, toHex } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isEcdsa } from '../crypto/curve/names.js';
import { acceptUnproven, type ClaimedSharing, isProven, type Sharing } from '../protocol/key-share.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import { broadcastRound, ofPeer } from '../protocol/session/run.js';
import type { Descriptor } from '../protocol/session/session.js';
import { isSameSharing, RECORD_MAX_BYTES, recordField } from '../protocol/stored-sharing.js';
import type { Call } from './calls.js';
import type { CheckedReshare } from './options.js';
import { type HeldShares, sharingsOf } from './share.js';

type Change = Pick<CheckedReshare, 'parties' | 'lost' | 'publicKey'>;

const step = 'choose sharing';
const rounds = {
  held: broadcastRound({
    step,
    name: 'held',
    broadcast: z.strictObject({ shids: z.array(bytesField(32)).max(MAX_SHARINGS) }),
    maxBytes: 64 + 40 * MAX_SHARINGS,
  }),
  record: broadcastRound({
    step,
    name: 'record',
    broadcast: z.strictObject({ sharing: recordField.nullable() }),
    maxBytes: 64 + RECORD_MAX_BYTES,
  }),
};
export const chooseSharingRounds = Object.values(rounds);

export const survivorsOf = (sharing: ClaimedSharing, { parties, lost }: Change): PartyName[] =>
  sharing.parties.filter((party) => parties.includes(party) && !lost.includes(party));

export const descriptorOf = ({ lost, publicKey }: Change): Descriptor => ({
  call: 'reshare',
  publicKey: toHex(publicKey),
  lost: lost.join(', '),
});

/**
 * Throws `USAGE` unless the call accounts for every holder of `sharing`, and the survivors can sign with it.
 */
function checkReplaceable(sharing: Sharing, change: Change): void {
  const { parties, policy } = sharing;
  const forgotten = parties.filter(
    (party) => !change.parties.includes(party) && !change.lost.includes(party),
  );
  checkArgument(
    forgotten.length === 0,
    `parties leaves out ${forgotten.join(', ')}`,
    'name every holder in parties, or in lost to remove it',
  );
  checkArgument(
    survivorsOf(sharing, change).length >= policy.threshold,
    `fewer than ${policy.threshold} holders are left, so they cannot replace the others`,
    'recover a lost share from its backup',
  );
}

/**
 * Returns the newest sharing that all its survivors hold. It need not be confirmed, since its confirmation
 * may have been lost with a device. It is never older than one that a survivor has seen confirmed, because
 * that survivor has dropped the older ones.
 */
export async function chooseOldSharing(
  call: Call,
  change: Change,
  held: HeldShares | undefined,
): Promise<Sharing> {
  const session = { parties: change.parties, descriptor: descriptorOf(change), rounds: chooseSharingRounds };
  const old = await call.session(session, async (run) => {
    const own = held && !change.lost.includes(run.self) ? sharingsOf(held) : [];
    const listed = { shids: own.map(({ shid }) => shid) };
    const told = await run.broadcast(rounds.held, listed);
    const lacking = (sharing: ClaimedSharing): PartyName[] =>
      survivorsOf(sharing, change).filter(
        (party) => !(told.get(party) ?? listed).shids.some((shid) => equalBytes(shid, sharing.shid)),
      );
    const common = own.filter((sharing) => lacking(sharing).length === 0);
    // An attempt that was cut off may have had other holders, of whom too few are here.
    const chosen =
      common.find((sharing) => survivorsOf(sharing, change).length >= sharing.policy.threshold) ?? common[0];
    // Only the pending share of an attempt that was cut off may be given up without `lost`.
    if (chosen === undefined && own.length > 0 && !held!.pending) throw notHeld(lacking(own.at(-1)!));

    const records = await run.broadcast(rounds.record, { sharing: chosen ?? null });
    await run.check('record of the sharing', (peer) => {
      const { sharing } = ofPeer(records, peer);
      return (
        sharing === null ||
        (isProven(sharing) &&
          isEcdsa(sharing.curve.name) &&
          equalBytes(sharing.publicKey.toBytes(), change.publicKey))
      );
    });
    const [first, ...others] = [chosen, ...Array.from(records.values(), ({ sharing }) => sharing)].flatMap(
      (each) => each ?? [],
    );
    if (first === undefined)
      throw new MpcError('DISAGREEMENT', 'no sharing is held by all the holders that are not lost');
    if (!others.every((other) => isSameSharing(other, first)))
      throw new MpcError(
        'DISAGREEMENT',
        'the holders would deal from different sharings: name a holder with an outdated share in lost',
      );
    if (lacking(first).length > 0) throw notHeld(lacking(first));
    // This is either this party's own record, or one that the check above has found proven.
    return acceptUnproven(first);
  });
  checkReplaceable(old, change);
  return old;
}

const notHeld = (parties: readonly PartyName[]): MpcError =>
  new MpcError(
    'DISAGREEMENT',
    `no sharing is held by all the holders that are not lost: ${parties.join(', ')} must pass the share that was saved last, or be named in lost`,
  );
