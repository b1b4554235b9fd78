/**
 * The Bitcoin network of a key, such as mainnet or signet. The network is stored in each sharing of the key,
 * so backups and resharings preserve it. It is also part of the hash that identifies the sharing.
 */

import { MpcError } from '../../core/errors.js';
import { MAIN_NETWORK, type NetworkName, type OnNetwork } from '../../mpc/crypto/curve/bitcoin-networks.js';
import type { CurveName } from '../../mpc/crypto/curve/curve.js';
import type { ClaimedSharing } from '../../mpc/protocol/key-share.js';
import type { StoredKey } from '../storage/keystore/keystore.js';
import { isPending } from './sharings.js';

export const networkOfSharing = ({ history }: ClaimedSharing): NetworkName =>
  history?.network ?? MAIN_NETWORK;

export const isForBitcoin = (curve: CurveName): boolean => curve === 'secp256k1' || curve === 'BIP-340';

/** Throws `USAGE` for a test network on a curve that Bitcoin does not use. */
export function checkNetwork({ network }: OnNetwork, curve: CurveName): void {
  if (network === undefined || isForBitcoin(curve)) return;
  throw new MpcError('USAGE', `a key on ${curve} cannot belong to Bitcoin's ${network}`, {
    hint: 'use a key on secp256k1 or BIP-340, or name no network',
  });
}

/** Describes the network of a new key, for the summary of a request. */
export const networkText = ({ network }: OnNetwork): string =>
  network === undefined ? '' : `, for test coins on Bitcoin's ${network}`;

/**
 * If the `stored` key belongs to a different network than `sharing`, returns the network of the stored key.
 * The two can differ if the same private key was imported twice.
 */
export const otherNetwork = (
  stored: StoredKey | undefined,
  sharing: ClaimedSharing,
): NetworkName | undefined =>
  stored?.sharings
    .filter((info) => !isPending(info))
    .map((info) => networkOfSharing(info.sharing))
    .find((network) => network !== networkOfSharing(sharing));
