/**
 * Distributed key generation (docs/security/protocol.md §5). All parties commit to a Feldman sharing before
 * they open it, so that no party chooses its part after it has seen the others'. All confirm the key before
 * anybody uses or shows it.
 */

import { Secret } from '../../core/bytes.js';
import { type NetworkName, onNetwork } from '../crypto/curve/bitcoin-networks.js';
import type { Curve } from '../crypto/curve/curve.js';
import { chainCodeOf } from '../crypto/curve/derivation.js';
import {
  announceBackups,
  announceRounds,
  type BackupParams,
  backupRounds,
  type StoreShare,
} from './backup-step.js';
import { type DealingParams, deal, dealingRounds } from './dealing.js';
import type { KeyShare } from './key-share.js';
import { makeKeyShare, makeSharing } from './key-share.js';
import type { AnyRound, Run } from './session/run.js';
import { shareProofRound, storeAndConfirm } from './share-proof.js';

interface DkgParams extends Omit<DealingParams, 'step'>, BackupParams {
  /** The Bitcoin network of the key. The default is the main network. */
  readonly network?: NetworkName | undefined;
}

const proofRound = (curve: Curve) => shareProofRound(curve, 'keygen');

export const dkgRounds = (params: DkgParams): readonly AnyRound[] => [
  ...announceRounds(params),
  ...Object.values(dealingRounds({ ...params, step: 'keygen' })),
  ...backupRounds(params),
  proofRound(params.curve),
];

/**
 * Generates a key of epoch 0, which all n parties have confirmed. Calls `store` before it sends the
 * confirmation. The caller disposes the share.
 */
export async function dkg(run: Run, params: DkgParams, store?: StoreShare<KeyShare>): Promise<KeyShare> {
  const { curve, policy } = params;
  const backUp = await announceBackups(run, params, 'new key');
  const { share: x, constant: publicKey, publicShares, rid } = await deal(run, { ...params, step: 'keygen' });
  if (publicKey.isIdentity) run.fail('the public key is the identity');
  const sharing = makeSharing(
    { curve, policy, epoch: 0, publicKey, publicShares },
    {
      sid: run.sid,
      chainCode: chainCodeOf(publicKey, rid),
      onceWhole: false,
      ...onNetwork(params.network),
    },
  );
  const share = makeKeyShare(sharing, run.self, Secret.fromBigint(x, 32));
  const confirmation = await storeAndConfirm(run, proofRound(curve), 'holding', share, share, async () => {
    const backups = await backUp(share);
    await store?.(share, backups);
  });
  return { ...share, confirmation };
}
