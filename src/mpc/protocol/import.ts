/**
 * Import of a private key from elsewhere (docs/security/protocol.md §5): the importer shares it among all
 * parties, and the others share 0. Everybody knows X = x·G beforehand, so the importer cannot share another
 * key, and nobody else can change it.
 */

import { z } from 'zod';
import { Secret } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { type NetworkName, onNetwork } from '../crypto/curve/bitcoin-networks.js';
import type { Curve, Point } from '../crypto/curve/curve.js';
import { chainCodeOf } from '../crypto/curve/derivation.js';
import {
  announceBackups,
  announceRounds,
  type BackupParams,
  backupRounds,
  type StoreShare,
} from './backup-step.js';
import { type DealingParams, deal, dealingRounds } from './dealing.js';
import { type KeyShare, makeKeyShare, makeSharing } from './key-share.js';
import type { AnyRound, Run } from './session/run.js';
import { broadcastRound, peerMap } from './session/run.js';
import { shareProofRound, storeAndConfirm } from './share-proof.js';
import { epochField } from './stored-sharing.js';
import { nextEpoch } from './succession.js';

export interface ImportParams extends BackupParams {
  readonly curve: Curve;
  readonly importer: PartyName;
  /** X. */
  readonly publicKey: Point;
  /** The chain code, 32 bytes. If it is null, the parties create one. */
  readonly chainCode: Uint8Array | null;
  /** The Bitcoin network of the key. The default is the main network. */
  readonly network?: NetworkName | undefined;
}

export interface ImportInput {
  /** The private key x, which only the importer provides. The caller keeps ownership of it. */
  readonly privateKey?: Secret | undefined;
  /**
   * The highest epoch of the key that this party has stored from an earlier, interrupted import, or 0 if
   * there is none.
   */
  readonly epoch: number;
  /** The last chance to stop, because the dealing alone gives the key to a quorum of the holders. */
  readonly beforeDealing?: (() => Promise<void>) | undefined;
}

const step = 'import';

const roundsOf = memoized((curve: Curve) => ({
  known: broadcastRound({
    step,
    name: 'known',
    broadcast: z.strictObject({ epoch: epochField }),
    maxBytes: 16,
    echo: 'rides',
  }),
  confirm: shareProofRound(curve, step),
}));

const dealingOf = ({ curve, policy, importer, publicKey }: ImportParams): DealingParams => ({
  ...{ step, curve, policy },
  constants: new Map([[importer, publicKey]]),
});

export function importRounds(params: ImportParams): readonly AnyRound[] {
  const { known, confirm } = roundsOf(params.curve);
  return [
    ...announceRounds(params),
    known,
    ...Object.values(dealingRounds(dealingOf(params))),
    ...backupRounds(params),
    confirm,
  ];
}

/**
 * Creates a sharing of the key, which all parties have confirmed. Calls `store` before it sends the
 * confirmation. The caller disposes the share.
 */
export async function importKey(
  run: Run,
  params: ImportParams,
  { privateKey, epoch: own, beforeDealing }: ImportInput,
  store?: StoreShare<KeyShare>,
): Promise<KeyShare> {
  const { curve, policy, publicKey } = params;
  const { known, confirm } = roundsOf(curve);
  // With a round between the announcements and `beforeDealing`, a peer's refusal arrives in time.
  const backUp = await announceBackups(run, params, 'new key');
  const told = await run.broadcast(known, { epoch: own });
  const epochs = peerMap(run.parties, (party) => told.get(party)?.epoch ?? own);
  const epoch = await nextEpoch(run, 0, epochs);
  await beforeDealing?.();
  const { share: x, publicShares, rid } = await deal(run, dealingOf(params), privateKey?.toBigint());
  const sharing = makeSharing(
    { curve, policy, epoch, publicKey, publicShares },
    {
      sid: run.sid,
      chainCode: params.chainCode ?? chainCodeOf(publicKey, rid),
      onceWhole: true,
      ...onNetwork(params.network),
    },
  );
  const share = makeKeyShare(sharing, run.self, Secret.fromBigint(x, 32));
  const confirmation = await storeAndConfirm(run, confirm, 'holding', share, share, async () => {
    const backups = await backUp(share);
    await store?.(share, backups);
  });
  return { ...share, confirmation };
}
