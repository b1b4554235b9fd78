/**
 * Proactive refresh (docs/security/protocol.md §9). Every party deals a sharing of 0, which changes all
 * shares but not the key. The parties may also create a new pairwise setup. Each party stores its new share
 * and setup before it confirms them.
 */

import { disposeOnFailure, Secret } from '../../core/bytes.js';
import { isConsistent } from '../crypto/access/sharing.js';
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
import type { KeyShare, Sharing } from './key-share.js';
import { makeKeyShare, makeSharing } from './key-share.js';
import type { Multiplication, OnFailedCheck } from './multiplication/multiplication.js';
import type { AnyRound, Run } from './session/run.js';
import type { PairwiseSetup } from './setup.js';
import { setup, setupRounds } from './setup.js';
import { shareProofRound, storeAndConfirm } from './share-proof.js';
import { nextEpoch } from './succession.js';

/** A share and its pairwise setup. They are created, stored and erased together. */
export interface SharingState extends Disposable {
  readonly share: KeyShare;
  readonly setup: PairwiseSetup;
}

const proofRound = (curve: Curve) => shareProofRound(curve, 'refresh');

/** The rounds of {@link refresh}, or without `multiplication` those of {@link refreshWithoutSetup}. */
export const refreshRounds = (
  { curve, policy }: Sharing,
  multiplication?: Multiplication,
  backups?: BackupScheme,
): readonly AnyRound[] => [
  ...announceRounds({ policy, backups }),
  ...Object.values(dealingRounds({ curve, policy, step: 'refresh' })),
  ...(multiplication === undefined ? [] : setupRounds(multiplication)),
  ...backupRounds({ policy, backups }),
  proofRound(curve),
];

/** Combines a share and its pairwise setup. Disposing the result disposes both. */
export const sharingState = (share: KeyShare, pairwise: PairwiseSetup): SharingState => ({
  share,
  setup: pairwise,
  [Symbol.dispose]: () => {
    share[Symbol.dispose]();
    pairwise[Symbol.dispose]();
  },
});

/**
 * Creates the share and pairwise setup of the next epoch. When it returns, all n parties have confirmed them,
 * so the old ones may be erased. Calls `store` before it sends the confirmation. The caller disposes the
 * result, and `old`.
 */
export async function refresh(
  run: Run,
  old: KeyShare,
  multiplication: Multiplication,
  onFailedCheck: OnFailedCheck,
  store?: StoreShare<SharingState>,
  backups?: BackupScheme,
): Promise<SharingState> {
  const { curve, policy } = old.sharing;
  const backUp = await announceBackups(run, { policy, backups }, 'renewal');
  const share = await refreshShare(run, old);
  const pairwise = await disposeOnFailure(share, () => setup(run, multiplication, onFailedCheck));
  const state = sharingState(share, pairwise);
  const confirmation = await storeAndConfirm(run, proofRound(curve), 'holding', share, state, async () => {
    const made = await backUp(share);
    await store?.(state, made);
  });
  return sharingState({ ...share, confirmation }, pairwise);
}

/**
 * As {@link refresh}, but creates only the share. The old pairwise setups are erased with the old share, and
 * each quorum creates a new one when it needs it.
 */
export async function refreshWithoutSetup(
  run: Run,
  old: KeyShare,
  store?: StoreShare<KeyShare>,
  backups?: BackupScheme,
): Promise<KeyShare> {
  const { curve, policy } = old.sharing;
  const backUp = await announceBackups(run, { policy, backups }, 'renewal');
  const share = await refreshShare(run, old);
  const confirmation = await storeAndConfirm(run, proofRound(curve), 'holding', share, share, async () => {
    const made = await backUp(share);
    await store?.(share, made);
  });
  return { ...share, confirmation };
}

/** x'_i = x_i + Σ (shares of 0), and X'_j likewise. The public key does not change. */
async function refreshShare(run: Run, old: KeyShare): Promise<KeyShare> {
  const { curve, policy, parties, publicKey, epoch, publicShares, history } = old.sharing;
  const dealt = await deal(run, { step: 'refresh', curve, policy });
  const refreshed = new Map(
    parties.map((party) => [party, publicShares.get(party)!.add(dealt.publicShares.get(party)!)]),
  );
  if (!isConsistent(curve, policy, publicKey, refreshed)) {
    run.fail('the refreshed public shares do not belong to the public key');
  }
  const sharing = makeSharing(
    { curve, policy, epoch: await nextEpoch(run, epoch, run.epochs), publicKey, publicShares: refreshed },
    {
      sid: run.sid,
      chainCode: history?.chainCode ?? chainCodeOf(publicKey, dealt.rid),
      onceWhole: history?.onceWhole ?? false,
      ...onNetwork(history?.network),
    },
  );
  const x = Secret.fromBigint(curve.mod(old.x.toBigint() + dealt.share), 32);
  return makeKeyShare(sharing, run.self, x);
}
