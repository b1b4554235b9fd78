/**
 * The first step of every operation on a stored key (docs/security/protocol.md §9). The hellos have
 * determined the newest sharing that all participants hold. In this step, the participants complete the
 * confirmation of that sharing, if it was interrupted, and choose a pairwise setup that all of them hold.
 */
import { z } from 'zod';
import { equalBytes } from '../../core/bytes.js';
import { bytesField } from '../../core/codec.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import type { Curve } from '../crypto/curve/curve.js';
import type { Confirmation, KeyShare } from './key-share.js';
import type { AnyRound, HeldSharing, Run } from './session/run.js';
import { broadcastRound } from './session/run.js';
import { confirmShare, shareProofRound } from './share-proof.js';

export interface StoredSharing extends HeldSharing {
  /** All parties of the key under this sharing. */
  readonly parties: readonly PartyName[];
  /** Whether this party has received the confirmations of all n parties. */
  readonly confirmed: boolean;
  /** Whether the key is new, so that nobody may use it before all have confirmed it. */
  readonly pending: boolean;
  /** Identifiers of the pairwise setups that the participants can use, newest first. */
  readonly setups: readonly Uint8Array[];
  /** Reads this party's share, which the caller disposes. */
  readonly loadShare: () => KeyShare | Promise<KeyShare>;
}

export interface AgreedSharing {
  readonly shid: Uint8Array;
  /** Whether all n parties have confirmed the sharing. If so, older sharings may be erased. */
  readonly confirmed: boolean;
  /** The confirmation, if the parties have just given their proofs. */
  readonly confirmation: Confirmation | undefined;
  /** A pairwise setup that all participants hold. If it is undefined, they must create one. */
  readonly setup: Uint8Array | undefined;
  /** Whether any participant has listed a pairwise setup, even one that others lack. */
  readonly hasSomeSetup: boolean;
  /** Whether the sharing still has to be confirmed, by an operation that runs alone on the key. */
  readonly outstanding: boolean;
}

/** Maximum number of pairwise setups that a party lists. */
const MAX_SETUPS = 16;

const roundsOf = memoized((curve: Curve) => ({
  state: broadcastRound({
    step: 'agree on sharing',
    name: 'state',
    broadcast: z.strictObject({ confirmed: z.boolean(), setups: z.array(bytesField(32)).max(MAX_SETUPS) }),
    maxBytes: 64 + 40 * MAX_SETUPS,
  }),
  confirm: shareProofRound(curve, 'agree on sharing'),
}));

export const agreeOnSharingRounds = (curve: Curve): readonly AnyRound[] => Object.values(roundsOf(curve));

const pendingError = (): MpcError =>
  new MpcError(
    'DISAGREEMENT',
    'the key is pending: not all of its parties have confirmed that they have stored it',
    {
      hint: 'complete the key first, with all of its parties: run keygen, or refresh with this key, at each of them',
    },
  );

const includes = (list: readonly Uint8Array[], id: Uint8Array): boolean =>
  list.some((other) => equalBytes(other, id));

/**
 * Returns the sharing that the session has chosen from `stored`, which this party's hello has listed. If all
 * parties of the key take part and one of them has not received all confirmations, all parties confirm the
 * sharing again. If `shared` is set, other operations may be using the key at the same time, and the
 * confirmation is left to a later operation. All participants reach the same result, because it depends only
 * on broadcast data.
 */
export async function agreeOnSharing(
  run: Run,
  curve: Curve,
  stored: readonly StoredSharing[],
  shared = false,
): Promise<AgreedSharing> {
  const chosen = stored.find(({ shid }) => run.sharing && equalBytes(shid, run.sharing.shid));
  invariant(chosen, 'the session chose a sharing that this party does not hold');
  const everyone = chosen.parties.every((party) => run.parties.includes(party));
  if (chosen.pending && !everyone) throw pendingError();
  const { shid } = chosen;
  const rounds = roundsOf(curve);
  const own = { confirmed: chosen.confirmed, setups: chosen.setups.slice(0, MAX_SETUPS) };
  const states = await run.broadcast(rounds.state, own);

  const all = [own, ...states.values()];
  const repeated = everyone && all.some(({ confirmed }) => !confirmed);
  let confirmation: Confirmation | undefined;
  if (repeated && !shared) {
    using share = await chosen.loadShare();
    confirmation = await confirmShare(run, rounds.confirm, 'holding', share);
  }

  const outstanding = repeated && shared;
  const [first = ''] = run.parties;
  const listed = (states.get(first) ?? own).setups;
  return {
    shid,
    confirmed: own.confirmed || (everyone && !outstanding),
    confirmation,
    outstanding,
    setup: listed.find((id) => all.every(({ setups }) => includes(setups, id))),
    hasSomeSetup: all.some(({ setups }) => setups.length > 0),
  };
}
