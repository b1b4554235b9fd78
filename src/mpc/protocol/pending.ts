/**
 * The first step of key generation with stored keys (docs/security/protocol.md §5). If an earlier key
 * generation was interrupted during the confirmation, and every party has stored its key, the parties
 * complete that key instead of making another.
 */
import { z } from 'zod';
import { equalBytes, sortedUnique } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { memoized } from '../../core/memoized.js';
import type { Curve } from '../crypto/curve/curve.js';
import type { Confirmation, KeyShare } from './key-share.js';
import type { AnyRound, Run } from './session/run.js';
import { broadcastRound } from './session/run.js';
import { confirmShare, shareProofRound } from './share-proof.js';

/** Maximum number of sharings that a party lists in each round. */
const MAX_PENDING = 16;
const MAX_HELD = 1024;

const step = 'pending';
const listRound = (name: string, most: number, echo: 'own' | 'rides') =>
  broadcastRound({
    step,
    name,
    broadcast: z.strictObject({ shids: z.array(bytesField(32)).max(most) }),
    maxBytes: 64 + 40 * most,
    echo,
  });

const roundsOf = memoized((curve: Curve) => ({
  pending: listRound('pending', MAX_PENDING, 'rides'),
  held: listRound('held', MAX_HELD, 'own'),
  confirm: shareProofRound(curve, step),
}));

export const pendingRounds = (curve: Curve): readonly AnyRound[] => Object.values(roundsOf(curve));

/** The sharings that this party has stored, of keys that this cluster can complete. */
export interface StoredSharings {
  /** The shids of the sharings that are pending. */
  readonly pending: readonly Uint8Array[];
  /** Whether this party has stored the sharing `shid`, confirmed or not. */
  readonly holds: (shid: Uint8Array) => boolean;
  /** Reads this party's share of a stored sharing. The caller disposes it. */
  readonly loadShare: (shid: Uint8Array) => KeyShare | Promise<KeyShare>;
}

/** A sharing that all parties have confirmed. */
export interface Completed {
  readonly shid: Uint8Array;
  readonly confirmation: Confirmation;
}

/**
 * Looks for a sharing that all parties have stored and at least one holds as pending. All parties then
 * confirm that sharing. Returns undefined if there is none. All parties of the key's signing policy take
 * part.
 */
export async function completePending(
  run: Run,
  curve: Curve,
  stored: StoredSharings,
): Promise<Completed | undefined> {
  const rounds = roundsOf(curve);
  const own = { shids: stored.pending.slice(0, MAX_PENDING) };
  const pending = await run.broadcast(rounds.pending, own);
  const named = sortedUnique([own, ...pending.values()].flatMap(({ shids }) => shids)).slice(0, MAX_HELD);
  const ownHeld = { shids: named.filter(stored.holds) };
  const held = await run.broadcast(rounds.held, ownHeld);
  const common = named.find((shid) =>
    [ownHeld, ...held.values()].every(({ shids }) => shids.some((other) => equalBytes(other, shid))),
  );
  if (common === undefined) return undefined;
  using share = await stored.loadShare(common);
  return { shid: common, confirmation: await confirmShare(run, rounds.confirm, 'holding', share) };
}
