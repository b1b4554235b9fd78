/**
 * Passes the approvers' freezes of a key on to its new holders (docs/security/protocol.md §9). The current
 * holders send both the active freezes (`standing`) and the lifted ones. This happens in a separate session
 * before the resharing, so that a new holder has the freezes before it has a share.
 */
import { z } from 'zod';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { isSatisfied } from '../../../mpc/crypto/access/policy.js';
import { printId, type Sharing } from '../../../mpc/protocol/key-share.js';
import { directRound, type PeerMap, toEach } from '../../../mpc/protocol/session/run.js';
import { approverFreezeSchema, freezeNameSchema, textOfName } from '../../approvals/people/freeze.js';
import type { KeyContext } from '../operation.js';
import { openSession } from '../session.js';
import { FREEZE_LIMITS, freezesOf, MAX_REPORTED_FREEZES } from './freezes.js';

/** The maximum number of a key's lifted freezes that are passed on. The latest ones are sent. */
const MAX_LIFTED = 512;

const carried = z.strictObject({
  standing: z.array(approverFreezeSchema).max(MAX_REPORTED_FREEZES),
  lifted: z.array(freezeNameSchema).max(MAX_LIFTED),
});
type CarriedFreezes = z.output<typeof carried>;

export const round = directRound({ step: 'reshare', name: 'freezes', direct: carried, maxBytes: 256 * 1024 });

interface FreezeHandover {
  /** The current sharing, which the resharing replaces. */
  readonly sharing: Sharing;
  /**
   * `holders` lists the parties that contribute their current shares to the resharing. `newcomers` lists the
   * parties that contribute no share but get a new one.
   */
  readonly holders: readonly PartyName[];
  readonly newcomers: readonly PartyName[];
}

/** Runs the session that passes on the freezes, if there are newcomers. Throws if the session fails. */
export async function carryFreezes(context: KeyContext, handover: FreezeHandover): Promise<void> {
  const { keys, session, name } = context;
  const { sharing, holders, newcomers } = handover;
  const parties = [...holders, ...newcomers].toSorted();
  if (newcomers.length === 0 || !parties.includes(keys.self)) return;
  const { keyId } = sharing;
  const key = printId(keyId);
  const plan = { id: `${name} freezes`, operation: 'reshare', parties, keyId, rounds: [round] };
  await openSession(session, plan, async (run) => {
    if (newcomers.includes(keys.self)) {
      const reported = await run.exchange(round, new Map(), holders);
      const isOfKey = ({ standing, lifted }: CarriedFreezes): boolean =>
        [...standing, ...lifted].every((each) => each.key === key);
      await run.check('freezes of the key', (peer) => !reported.has(peer) || isOfKey(reported.get(peer)!));
      return inherit(context, sharing, reported);
    }
    const freezes = freezesOf(keys.store);
    const standing = freezes.byApprovers(key).map(({ freeze }) => freeze);
    const own = {
      standing: standing.slice(0, MAX_REPORTED_FREEZES),
      lifted: freezes.liftedOf(key).slice(-MAX_LIFTED),
    };
    await run.exchange(round, toEach(newcomers, own), []);
  });
}

/**
 * Stores the freezes that the holders sent. One holder's report is enough to make a freeze active. Lifting a
 * freeze takes reports from a quorum.
 */
function inherit(
  { keys, clock }: KeyContext,
  { keyId, policy }: Sharing,
  reported: PeerMap<CarriedFreezes>,
): void {
  const lifted = reportersOf(reported, (each) => each.lifted)
    .filter(({ parties }) => isSatisfied(policy, new Set(parties)))
    .map(({ freeze }) => freeze);
  const standing = reportersOf(reported, (each) => each.standing);
  if (freezesOf(keys.store).size + standing.length > FREEZE_LIMITS.inAll)
    throw new MpcError('DISAGREEMENT', `${keys.self} has no room for the freezes of the key`, {
      hint: 'lift some freezes: ecdsa-mpc keys unfreeze KEY',
    });
  keys.freezer.inherit(printId(keyId), standing, lifted, clock.now());
}

/** Returns each distinct freeze in the holders' lists, together with the holders that reported it. */
function reportersOf<F extends z.output<typeof freezeNameSchema>>(
  reported: PeerMap<CarriedFreezes>,
  listOf: (carried: CarriedFreezes) => readonly F[],
): readonly { readonly freeze: F; readonly parties: readonly PartyName[] }[] {
  const all = new Map<string, { readonly freeze: F; readonly parties: Set<PartyName> }>();
  for (const [holder, each] of reported)
    for (const freeze of listOf(each)) {
      const known = all.get(textOfName(freeze)) ?? { freeze, parties: new Set() };
      all.set(textOfName(freeze), known);
      known.parties.add(holder);
    }
  return Array.from(all.values(), ({ freeze, parties }) => ({ freeze, parties: [...parties] }));
}
