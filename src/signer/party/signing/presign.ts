/** Creates presignatures that a daemon keeps for later requests (docs/security/protocol.md §8). */

import { reduceQuorum } from '../../../mpc/crypto/access/policy.js';
import { isEcdsa } from '../../../mpc/crypto/curve/names.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import type { Presignature } from '../../../mpc/protocol/presign.js';
import { presign, presignRounds } from '../../../mpc/protocol/presign.js';
import type { SharingState } from '../../../mpc/protocol/refresh.js';
import { checkEnabled, checkParties } from '../choose-key.js';
import { isSetupUsableFor } from '../loaded-setups.js';
import type { KeyContext, KeyHolder, Participants, PresignatureTarget } from '../operation.js';
import { NotHolderError, refused } from '../request-fields.js';
import { listOf, openSession, type SessionContext } from '../session.js';
import { isPending, newestOf } from '../sharings.js';

/**
 * Returns the participants for signing or for creating presignatures. Throws `DISAGREEMENT` or `CONFIG` if
 * the key is not usable at this party, or if `quorum` is not a minimal quorum of the key's signing policy.
 */
export function signersOf(
  { keyId, quorum }: PresignatureTarget,
  { cluster, store }: KeyHolder,
): Participants {
  const stored = store.key(keyId);
  if (stored === undefined) throw new NotHolderError(`${store.party} has no key ${printId(keyId)}`);
  const newest = newestOf(stored);
  const { sharing, setups } = newest;
  const { policy, curve } = sharing;
  checkParties(cluster, sharing);
  if (isPending(newest)) throw refused(`the key ${printId(keyId)} is pending at ${store.party}`);
  checkEnabled(stored, store.party, 'DISAGREEMENT');
  const needed = reduceQuorum(policy, new Set(quorum)) ?? [];
  if (needed.length === 0 || needed.toSorted().join() !== quorum.join())
    throw refused(`${quorum.join(', ')} are not a quorum of the key's policy`);
  const { security } = cluster;
  const wanted = { multiplication: cluster.multiplication, security, parties: quorum };
  const hasSetup = !isEcdsa(curve.name) || setups.some((setup) => isSetupUsableFor(setup, wanted));
  return { parties: quorum, curve, policy, sharing, hasSetup };
}

/** Creates `count` presignatures (1 to 64). The caller must dispose of them. */
export async function makePresignatures(
  context: Omit<KeyContext, 'gate'>,
  { keyId, quorum }: PresignatureTarget,
  count: number,
): Promise<{ readonly presignatures: Presignature[]; readonly epoch: number }> {
  const { session, name, shared } = context;
  if (!isEcdsa(session.curve.name)) throw refused(`keys on ${session.curve.name} have no presignatures`);
  const terms = { quorum: listOf(quorum), count };
  const use = { operation: 'presign', parties: quorum, terms, shared };
  using state = await context.keys.open(context, keyId, use);
  const presignatures = await presignBatch(session, `${name} batch`, state, quorum, count);
  return { presignatures, epoch: state.share.sharing.epoch };
}

/** Creates `count` presignatures for the quorum, in the session `id`. The caller must dispose of them. */
export function presignBatch(
  session: SessionContext,
  id: string,
  state: SharingState,
  quorum: PresignatureTarget['quorum'],
  count: number,
): Promise<Presignature[]> {
  const { multiplication } = session;
  const { sharing } = state.share;
  const plan = {
    id,
    operation: 'presign',
    parties: quorum,
    keyId: sharing.keyId,
    sharings: [sharing],
    rounds: Object.values(presignRounds(multiplication, count)),
    setup: state.setup,
    terms: { quorum: listOf(quorum), count },
  };
  return openSession(session, plan, (run) => presign(run, { ...state, multiplication }, count));
}
