/**
 * Resharing gives the same key to other parties, or puts it under another policy (docs/security/protocol.md
 * §9). The shares of a quorum of the old holders add up to the private key, and this quorum shares that sum
 * among the new holders. Desmedt and Jajodia 1997; Wong, Wang and Wing 2002.
 *
 * All participants record the new sharing before anybody stores a share of it, and the old shares are erased
 * only when all new ones are proved. succession.ts defines which parties must take part.
 */

import { z } from 'zod';
import { disposeOnFailure, equalBytes, Secret } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { isSatisfied, leaves } from '../crypto/access/policy.js';
import { coefficients, isConsistent, publicSummands } from '../crypto/access/sharing.js';
import { onNetwork } from '../crypto/curve/bitcoin-networks.js';
import type { Curve } from '../crypto/curve/curve.js';
import { chainCodeOf } from '../crypto/curve/derivation.js';
import {
  announceBackups,
  announceRounds,
  type BackupScheme,
  backupRounds,
  type StoreShare,
} from './backup-step.js';
import { deal, dealingRounds } from './dealing.js';
import {
  type ClaimedSharing,
  type Confirmation,
  type KeyShare,
  makeKeyShare,
  makeSharing,
  type Sharing,
} from './key-share.js';
import type { AnyRound, PeerMap, Run } from './session/run.js';
import { broadcastRound, confirmRound, ofPeer, peerMap } from './session/run.js';
import { confirmShare, shareProofRound } from './share-proof.js';
import { RECORD_MAX_BYTES, recordField } from './stored-sharing.js';
import { checkSuccession, type KnownSharing, nextEpoch, type Succession } from './succession.js';

/**
 * The callbacks with which a participant stores its progress during a resharing. Each completes only when its
 * data is on disk.
 */
export interface ReshareSteps {
  /**
   * Called before this party deals. This is the last chance to stop, because the dealings alone give the key
   * to a quorum of the new holders.
   */
  readonly beforeDealing: () => Promise<void>;
  /** Records the new sharing, without a share. Called before any party has stored a share of it. */
  readonly note: (sharing: Sharing) => void | Promise<void>;
  readonly store: StoreShare<KeyShare>;
  /** Called when all new shares are stored and proved. Erases the older shares. */
  readonly confirm: (sharing: Sharing, confirmation: Confirmation) => void | Promise<void>;
}

/** The maximum number of sharings of one key that a participant reports. */
const MAX_KNOWN = 16;

/**
 * Selects the sharings that a participant reports to its peers: the newest confirmed one, and then those with
 * the highest epochs. The list must be limited, because a peer can interrupt any number of attempts. Each
 * participant itself checks the sharings that it does not report.
 */
function mostTelling(known: readonly KnownSharing[]): KnownSharing[] {
  const sorted = known.toSorted((a, b) => b.sharing.epoch - a.sharing.epoch);
  const inForce = sorted.filter(({ confirmed }) => confirmed).slice(0, 1);
  return [...new Set([...inForce, ...sorted])].slice(0, MAX_KNOWN);
}

const step = 'reshare';

const roundsOf = memoized((curve: Curve) => ({
  known: broadcastRound({
    step,
    name: 'known',
    broadcast: z.strictObject({
      sharings: z.array(z.strictObject({ sharing: recordField, confirmed: z.boolean() })).max(MAX_KNOWN),
    }),
    maxBytes: 64 + MAX_KNOWN * (RECORD_MAX_BYTES + 32),
    echo: 'rides',
  }),
  old: shareProofRound(curve, 'old share'),
  noted: confirmRound(step, 'noted'),
  confirm: shareProofRound(curve, step),
  confirmed: confirmRound(step, 'confirmed'),
}));

export function reshareRounds(
  { old: { curve }, policy }: Pick<Succession, 'policy'> & { readonly old: Pick<Sharing, 'curve'> },
  backups?: BackupScheme,
): readonly AnyRound[] {
  const { known, old, noted, confirm, confirmed } = roundsOf(curve);
  return [
    known,
    ...announceRounds({ policy, backups }),
    old,
    ...Object.values(dealingRounds({ step, curve, policy })),
    noted,
    ...backupRounds({ policy, backups }),
    confirm,
    confirmed,
  ] as readonly AnyRound[];
}

/**
 * Gives the key to other holders. `held` is this party's share of the old sharing, if it contributes one. The
 * caller keeps ownership of it. `known` are all sharings of the key that this party has a share of or has
 * recorded. Returns the new sharing. Throws `DISAGREEMENT` when the participants may not replace the old one.
 */
export async function reshare(
  run: Run,
  succession: Succession,
  held: KeyShare | undefined,
  known: readonly KnownSharing[],
  steps: ReshareSteps,
  backups?: BackupScheme,
): Promise<Sharing> {
  const { old, policy, holders } = succession;
  const { curve, keyId } = old;
  const rounds = roundsOf(curve);

  // Find out which sharings exist, and have the holders prove their shares of the current one.
  const own = mostTelling(known);
  const told = await run.broadcast(rounds.known, { sharings: own });
  const ofThisKey = ({ sharing }: KnownSharing): boolean => equalBytes(sharing.keyId, keyId);
  await run.check('sharings of the key', (peer) => ofPeer(told, peer).sharings.every(ofThisKey));
  const all = [...known, ...[...told.values()].flatMap(({ sharings }) => sharings)];
  checkSuccession(succession, run.parties, all);
  const epochs = peerMap(run.parties, (party) =>
    Math.max(0, ...(told.get(party)?.sharings ?? own).map(({ sharing }) => sharing.epoch)),
  );
  const [inForce] = held === undefined ? [] : own.filter(({ confirmed }) => confirmed);
  const epoch = await nextEpoch(run, old.epoch, epochs, inForce?.sharing.epoch);
  const reports = peerMap(run.parties, (party) => told.get(party)?.sharings ?? known);
  const purpose = revokes(succession, run.self, reports) ? 'revocation' : 'renewal';
  const backUp = await announceBackups(run, { policy, backups }, purpose);
  await confirmShare(run, rounds.old, 'holding', held ?? { sharing: old }, holders);

  // The old holders share the key among the new ones.
  await steps.beforeDealing();
  const constants = publicSummands(curve, old.policy, holders, old.publicShares);
  const lambda = coefficients(curve, old.policy, holders).get(run.self);
  const secret = held && lambda !== undefined ? curve.mod(lambda * held.x.toBigint()) : 0n;
  const dealt = await deal(run, { step, curve, policy, constants }, secret);
  const { publicShares } = dealt;
  if (!isConsistent(curve, policy, old.publicKey, publicShares))
    run.fail('the new public shares do not belong to the public key');
  const sharing = makeSharing(
    { curve, policy, epoch, publicKey: old.publicKey, publicShares },
    {
      sid: run.sid,
      chainCode: old.history?.chainCode ?? chainCodeOf(old.publicKey, dealt.rid),
      onceWhole: old.history?.onceWhole ?? false,
      ...onNetwork(old.history?.network),
    },
  );
  await steps.note(sharing);
  await run.confirm(rounds.noted, sharing.shid);

  // The new shares are stored, proved, and confirmed at all new holders. Only then do the other participants
  // erase their old shares.
  const isHolder = leaves(policy).includes(run.self);
  const confirmation = isHolder ? await storeShare(Secret.fromBigint(dealt.share, 32)) : await watch();
  if (isHolder) await steps.confirm(sharing, confirmation);
  await run.confirm(rounds.confirmed, sharing.shid);
  if (!isHolder) await steps.confirm(sharing, confirmation);
  return sharing;

  async function storeShare(x: Secret): Promise<Confirmation> {
    using share = await disposeOnFailure(x, async () => makeKeyShare(sharing, run.self, x));
    await steps.store(share, await backUp(share));
    return await confirmShare(run, rounds.confirm, 'holding', share, sharing.parties);
  }

  async function watch(): Promise<Confirmation> {
    await backUp({ sharing });
    return await confirmShare(run, rounds.confirm, 'holding', { sharing }, sharing.parties);
  }
}

/**
 * Whether a party loses its share of the sharing in force, or of a later attempt. Nobody can check a reported
 * attempt, and one liar must not switch off the backups. So an attempt counts only if this party knows of it,
 * or a quorum does. A quorum has noted every attempt of which a share exists.
 */
function revokes(
  { old, policy, lost }: Succession,
  self: PartyName,
  reports: PeerMap<readonly KnownSharing[]>,
): boolean {
  const staying = leaves(policy).filter((party) => !lost.includes(party));
  const losesHolder = ({ epoch, parties }: ClaimedSharing): boolean =>
    epoch >= old.epoch && parties.some((party) => !staying.includes(party));
  const witnesses = new Set(
    [...reports].flatMap(([party, known]) =>
      known.some(({ sharing }) => losesHolder(sharing)) ? party : [],
    ),
  );
  return losesHolder(old) || witnesses.has(self) || isSatisfied(old.policy, witnesses);
}
