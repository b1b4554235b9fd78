/**
 * Finds the sharing from which the *survivors* of a resharing deal (docs/security/protocol.md §9, the
 * library). The survivors of a sharing are those of its holders that take part, and are not lost.
 *
 * The first session is neither authenticated nor encrypted, so it shows only an outline of that sharing. The
 * record, which has the chain code, follows the handshake of the second session.
 */
import { z } from 'zod';
import { checkArgument } from '../../core/arguments.js';
import { equalBytes, toHex } from '../../core/bytes.js';
import { bytesField, encodeAs } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isPartyName, MAX_PARTIES } from '../crypto/access/policy.js';
import { CURVE_NAMES, isEcdsa } from '../crypto/curve/names.js';
import { acceptUnproven, type ClaimedSharing, isProven, type Sharing } from '../protocol/key-share.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import { broadcastRound, ofPeer, type Run } from '../protocol/session/run.js';
import type { Descriptor } from '../protocol/session/session.js';
import { RECORD_MAX_BYTES, recordField } from '../protocol/stored-sharing.js';
import type { Call } from './calls.js';
import type { CheckedReshare } from './options.js';
import type { HeldShare, HeldShares } from './share.js';

type Change = Pick<CheckedReshare, 'parties' | 'lost' | 'publicKey'>;

const outlineField = z.strictObject({
  shid: bytesField(32),
  curve: z.enum(CURVE_NAMES).refine((name): boolean => isEcdsa(name)),
  parties: z.array(z.string().refine(isPartyName)).max(MAX_PARTIES),
  threshold: z.int().min(2).max(MAX_PARTIES),
});
/** What a party without a share must know of a sharing to begin the handshake. */
export type Outline = z.output<typeof outlineField>;

const outlineOf = ({ shid, curve, parties, policy }: ClaimedSharing): Outline => ({
  shid,
  curve: curve.name,
  parties: [...parties],
  threshold: policy.threshold,
});

const isSameOutline = (a: Outline, b: Outline): boolean =>
  equalBytes(encodeAs(outlineField, a), encodeAs(outlineField, b));

const step = 'choose sharing';
const rounds = {
  held: broadcastRound({
    step,
    name: 'held',
    broadcast: z.strictObject({ shids: z.array(bytesField(32)).max(MAX_SHARINGS) }),
    maxBytes: 64 + 40 * MAX_SHARINGS,
  }),
  outline: broadcastRound({
    step,
    name: 'outline',
    broadcast: z.strictObject({ sharing: outlineField.nullable() }),
    maxBytes: 128 + 34 * MAX_PARTIES,
  }),
};
export const chooseSharingRounds = Object.values(rounds);

/** The round of {@link showRecord}. */
export const recordRound = broadcastRound({
  step,
  name: 'record',
  broadcast: z.strictObject({ sharing: recordField.nullable() }),
  maxBytes: 64 + RECORD_MAX_BYTES,
  echo: 'rides',
});

export const survivorsOf = (sharing: Pick<Sharing, 'parties'>, { parties, lost }: Change): PartyName[] =>
  sharing.parties.filter((party) => parties.includes(party) && !lost.includes(party));

export const descriptorOf = ({ lost, publicKey }: Change): Descriptor => ({
  call: 'reshare',
  publicKey: toHex(publicKey),
  lost: lost.join(', '),
});

/**
 * Throws `USAGE` unless the call accounts for every holder of a sharing, and the survivors can sign with it.
 */
function checkReplaceable(outline: Outline, change: Change): void {
  const { parties, threshold } = outline;
  const forgotten = parties.filter(
    (party) => !change.parties.includes(party) && !change.lost.includes(party),
  );
  checkArgument(
    forgotten.length === 0,
    `parties leaves out ${forgotten.join(', ')}`,
    'name every holder in parties, or in lost to remove it',
  );
  checkArgument(
    survivorsOf(outline, change).length >= threshold,
    `fewer than ${threshold} holders are left, so they cannot replace the others`,
    'recover a lost share from its backup',
  );
}

export interface OldSharing {
  readonly outline: Outline;
  /** This party's share, if it is a survivor. */
  readonly brought: HeldShare | undefined;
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
): Promise<OldSharing> {
  const session = { parties: change.parties, descriptor: descriptorOf(change), rounds: chooseSharingRounds };
  const old = await call.session(session, async (run) => {
    const own = held && !change.lost.includes(run.self) ? held.shares : [];
    const listed = { shids: own.map(({ sharing }) => sharing.shid) };
    const told = await run.broadcast(rounds.held, listed);
    const lacking = (sharing: Pick<Sharing, 'parties' | 'shid'>): PartyName[] =>
      survivorsOf(sharing, change).filter(
        (party) => !(told.get(party) ?? listed).shids.some((shid) => equalBytes(shid, sharing.shid)),
      );
    const common = own.filter(({ sharing }) => lacking(sharing).length === 0);
    // An attempt that was cut off may have had other holders, of whom too few are here.
    const brought =
      common.find(({ sharing }) => survivorsOf(sharing, change).length >= sharing.policy.threshold) ??
      common[0];
    // Only the pending share of an attempt that was cut off may be given up without `lost`.
    if (brought === undefined && own.length > 0 && !held!.pending)
      throw notHeld(lacking(own.at(-1)!.sharing));

    const shown = { sharing: brought ? outlineOf(brought.sharing) : null };
    const outlines = await run.broadcast(rounds.outline, shown);
    const [outline, ...others] = [shown, ...outlines.values()].flatMap(({ sharing }) => sharing ?? []);
    if (outline === undefined)
      throw new MpcError('DISAGREEMENT', 'no sharing is held by all the holders that are not lost');
    if (!others.every((other) => isSameOutline(other, outline)))
      throw new MpcError(
        'DISAGREEMENT',
        'the holders would deal from different sharings: name a holder with an outdated share in lost',
      );
    const absent = brought
      ? lacking(outline)
      : survivorsOf(outline, change).filter(
          (party) => party === run.self || lacking(outline).includes(party),
        );
    if (absent.length > 0) throw notHeld(absent);
    return { outline, brought };
  });
  checkReplaceable(old.outline, change);
  return old;
}

/** Has the survivors show the record that `outline` describes, and returns it. */
export async function showRecord(
  run: Run,
  outline: Outline,
  change: Change,
  brought: HeldShare | undefined,
): Promise<Sharing> {
  const survivors = survivorsOf(outline, change);
  const records = await run.broadcast(recordRound, { sharing: brought?.sharing ?? null });
  await run.check('record of the sharing', (peer) => {
    const { sharing } = ofPeer(records, peer);
    return (
      !survivors.includes(peer) ||
      (sharing !== null &&
        isProven(sharing) &&
        sharing.curve.name === outline.curve &&
        sharing.policy.threshold === outline.threshold &&
        equalBytes(sharing.shid, outline.shid) &&
        sharing.parties.join() === outline.parties.join() &&
        equalBytes(sharing.publicKey.toBytes(), change.publicKey))
    );
  });
  // The check above has found the survivor's record proven.
  return brought?.sharing ?? acceptUnproven(ofPeer(records, survivors[0]!).sharing!);
}

const notHeld = (parties: readonly PartyName[]): MpcError =>
  new MpcError(
    'DISAGREEMENT',
    `no sharing is held by all the holders that are not lost: ${parties.join(', ')} must pass the share that was saved last, or be named in lost`,
  );
