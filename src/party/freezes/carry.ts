/**
 * Carries the freezes of people along in a resharing (docs/security/protocol.md §9). A session before the resharing tells the parties that
 * bring no share which freezes stand, and which were lifted. So no new holder has a share before it has the freezes.
 */
import { z } from 'zod';
import { freezeNameSchema, personalFreezeSchema, textOfName } from '../../approvals/freeze.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isSatisfied } from '../../crypto/access/policy.js';
import { printId, type Sharing } from '../../protocol/key-share.js';
import { directRound, type PeerMap, toEach } from '../../protocol/session/run.js';
import type { KeyContext } from '../operations/operation.js';
import { openSession } from '../session.js';
import { freezesOf, MAX_TOLD, MOST } from './freezes.js';

/** The most lifted freezes of a key that are carried along: the latest. */
const MAX_LIFTED = 512;

const carried = z.strictObject({
  standing: z.array(personalFreezeSchema).max(MAX_TOLD),
  lifted: z.array(freezeNameSchema).max(MAX_LIFTED),
});
type Carried = z.output<typeof carried>;

export const round = directRound({ step: 'reshare', name: 'freezes', direct: carried, maxBytes: 256 * 1024 });

interface Handover {
  /** The sharing in force. */
  readonly sharing: Sharing;
  /** The parties that bring their shares, and those that get one and bring none. */
  readonly holders: readonly PartyName[];
  readonly newcomers: readonly PartyName[];
}

/** Runs the session, if there are newcomers. Throws what ends it. */
export async function carryFreezes(context: KeyContext, handover: Handover): Promise<void> {
  const { keys, session, name } = context;
  const { sharing, holders, newcomers } = handover;
  const parties = [...holders, ...newcomers].toSorted();
  if (newcomers.length === 0 || !parties.includes(keys.self)) return;
  const { keyId } = sharing;
  const key = printId(keyId);
  const plan = { id: `${name} freezes`, operation: 'reshare', parties, keyId, rounds: [round] };
  await openSession(session, plan, async (run) => {
    if (newcomers.includes(keys.self)) {
      const told = await run.exchange(round, new Map(), holders);
      const isOfKey = ({ standing, lifted }: Carried): boolean =>
        [...standing, ...lifted].every((each) => each.key === key);
      await run.check('freezes of the key', (peer) => !told.has(peer) || isOfKey(told.get(peer)!));
      return inherit(context, sharing, told);
    }
    const freezes = freezesOf(keys.store);
    const standing = freezes.byPeople(key).map(({ freeze }) => freeze);
    const own = { standing: standing.slice(0, MAX_TOLD), lifted: freezes.liftedOf(key).slice(-MAX_LIFTED) };
    await run.exchange(round, toEach(newcomers, own), []);
  });
}

/** A freeze stands on the word of any holder. It is lifted only on the word of holders that could sign together. */
function inherit({ keys, clock }: KeyContext, { keyId, policy }: Sharing, told: PeerMap<Carried>): void {
  const lifted = tellersOf(told, (each) => each.lifted)
    .filter(({ parties }) => isSatisfied(policy, new Set(parties)))
    .map(({ freeze }) => freeze);
  const standing = tellersOf(told, (each) => each.standing);
  if (freezesOf(keys.store).size + standing.length > MOST.inAll)
    throw new MpcError('DISAGREEMENT', `${keys.self} has no room for the freezes of the key`, {
      hint: 'lift some freezes: ecdsa-mpc keys unfreeze KEY',
    });
  keys.freezer.inherit(printId(keyId), standing, lifted, clock.now());
}

/** Each freeze in the lists of the holders once, with the holders that have it. */
function tellersOf<F extends z.output<typeof freezeNameSchema>>(
  told: PeerMap<Carried>,
  listOf: (carried: Carried) => readonly F[],
): readonly { readonly freeze: F; readonly parties: readonly PartyName[] }[] {
  const all = new Map<string, { readonly freeze: F; readonly parties: Set<PartyName> }>();
  for (const [holder, each] of told)
    for (const freeze of listOf(each)) {
      const known = all.get(textOfName(freeze)) ?? { freeze, parties: new Set() };
      all.set(textOfName(freeze), known);
      known.parties.add(holder);
    }
  return Array.from(all.values(), ({ freeze, parties }) => ({ freeze, parties: [...parties] }));
}
