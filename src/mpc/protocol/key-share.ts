/**
 * A sharing of a key and one party's share. Key generation creates them and a refresh replaces them
 * (docs/security/protocol.md §5, §9).
 *
 * This folder has the multi-party protocols that docs/security/protocol.md specifies.
 */

import type { Secret } from '../../core/bytes.js';
import { toHex } from '../../core/bytes.js';
import type { PartyName } from '../../core/errors.js';
import { invariant } from '../../core/errors.js';
import { hash } from '../../core/transcript.js';
import type { Policy } from '../crypto/access/policy.js';
import { leaves, policyBytes } from '../crypto/access/policy.js';
import type { TestNetwork } from '../crypto/curve/bitcoin-networks.js';
import type { Curve, Point } from '../crypto/curve/curve.js';
import { keyIdOf } from '../crypto/curve/key-id.js';
import { isShareOf } from './share-check.js';

/** The origin of a sharing and of its key. */
export interface SharingHistory {
  /** The id of the session that created the sharing. */
  readonly sid: Uint8Array;
  /** 32 bytes from which derived keys are computed. Every sharing of a key has the same. */
  readonly chainCode: Uint8Array;
  /** Whether the private key has ever existed in one piece: then a copy of it may still sign alone. */
  readonly onceWhole: boolean;
  /**
   * The Bitcoin network of the key, unless that is the main network. Every sharing of a key has the same
   * network.
   */
  readonly network?: TestNetwork;
}

/** Proofs of all parties of a sharing, made in one session, that each has stored its share. */
export type Confirmation = {
  /** The id of the session in which the proofs were made. */
  readonly sid: Uint8Array;
  /** The proofs, in the order of the sharing's parties. Each is A and z of Π^dlog, 65 bytes. */
  readonly proofs: Uint8Array[];
};

/** The public data of a sharing, the same at every party: its record (docs/security/protocol.md §9). */
interface SharingFields {
  readonly curve: Curve;
  readonly policy: Policy;
  /** The parties that hold a share: the leaves of the policy, in its order. */
  readonly parties: readonly PartyName[];
  /** First 16 bytes of H("key id"; curve, X). A refresh does not change it. */
  readonly keyId: Uint8Array;
  /**
   * The epoch is 0 after key generation. Each later sharing has a higher epoch than all sharings that its
   * creators knew of.
   */
  readonly epoch: number;
  /**
   * Identifier of this sharing, 32 bytes: a hash of the record. Unlike the epoch it is unique: parties that
   * do not know of one another's sharings can make two of the same epoch.
   */
  readonly shid: Uint8Array;
  /** The public key X. */
  readonly publicKey: Point;
  /** X_j = x_j·G for every party. */
  readonly publicShares: ReadonlyMap<PartyName, Point>;
}

/** A sharing whose `shid` is the hash of its other fields. So a proof about the `shid` covers all of them. */
export interface ProvenSharing extends SharingFields {
  readonly history: SharingHistory;
}

/**
 * A sharing of version 0.1.0, which recorded no history. Its `shid` cannot be recomputed, so a forger can
 * combine a real `shid` and its confirmation with any epoch, policy and public shares.
 */
export interface UnprovenSharing extends SharingFields {
  /** Optional, so that the compiler refuses this type where a {@link Sharing} is needed. */
  readonly history?: undefined;
}

/**
 * A sharing as a message or a file describes it. There are three ways to get a {@link Sharing} from it:
 * {@link isProven}, an equal sharing that this party has stored, or {@link acceptUnproven}.
 */
export type ClaimedSharing = ProvenSharing | UnprovenSharing;

/** A sharing that this party acts on. It is proven, or has passed {@link acceptUnproven}. */
export interface Sharing extends SharingFields {
  readonly history: SharingHistory | undefined;
}

export const isProven = (sharing: ClaimedSharing): sharing is ProvenSharing => sharing.history !== undefined;

/** Accepts a sharing even if it is unproven. Each caller must say why a forged one cannot do harm there. */
export const acceptUnproven = (sharing: ClaimedSharing): Sharing => sharing as Sharing;

/** This party's share x_i of a {@link Sharing}. Wiped when disposed. */
export interface KeyShare extends Disposable {
  readonly sharing: Sharing;
  readonly self: PartyName;
  /** x_i, 32 bytes big-endian. */
  readonly x: Secret;
  /** The proof that all parties have stored their shares, where this is known. */
  readonly confirmation?: Confirmation | undefined;
}

export function makeSharing(
  parts: Omit<SharingFields, 'parties' | 'keyId' | 'shid'>,
  history: SharingHistory,
): ProvenSharing {
  const { curve, policy, epoch, publicShares } = parts;
  // Normalize the public key once. Every signature encodes it, which would otherwise take a division each
  // time.
  const [publicKey] = curve.normalized([parts.publicKey]) as [Point];
  const parties = leaves(policy);
  const shid = hash('sharing/2', [
    curve.name,
    publicKey.toBytes(),
    policyBytes(policy),
    parties.map((party) => publicShares.get(party)!.toBytes()),
    BigInt(epoch),
    history.chainCode,
    Uint8Array.of(history.onceWhole ? 1 : 0),
    history.sid,
    ...(history.network === undefined ? [] : [history.network]),
  ]);
  const keyId = keyIdOf(curve, publicKey);
  return { curve, policy, parties, keyId, epoch, shid, publicKey, publicShares, history };
}

/** Combines a share with its sharing, and takes ownership of `x`. Throws `BUG` unless x·G = X_self. */
export function makeKeyShare(sharing: Sharing, self: PartyName, x: Secret): KeyShare {
  const expected = sharing.publicShares.get(self);
  invariant(expected !== undefined && isShareOf(expected, x), 'share and public share differ');
  return { sharing, self, x, [Symbol.dispose]: () => x.dispose() };
}

export const printId = (id: Uint8Array): string => toHex(id);
