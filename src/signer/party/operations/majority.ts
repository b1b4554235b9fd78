/**
 * Helpers for the operations that any majority of the cluster's parties can perform: changing the approval
 * policy, and lifting a freeze.
 *
 * Each participant first passes its gate, which is the last check before it commits to the request (see
 * gate.ts). It then signs the request id. This signature is called its gate record. The gate records of all
 * participants prove to any other party that the request was performed.
 */

import { z } from 'zod';
import { invariant, MpcError, type PartyName } from '../../../core/errors.js';
import { directRound, toEach } from '../../../mpc/protocol/session/run.js';
import { gateRecordsSchema } from '../../approvals/gate-records.js';
import { partiesOf } from '../../config/cluster.js';
import { partySignatureSchema } from '../../network/party-signature.js';
import type { KeyContext, KeyHolder, PartyChoice, PolicyInputs } from '../operation.js';
import { refused } from '../request-fields.js';
import { openSession, type SessionPlan } from '../session.js';

const isMajority = (parties: readonly PartyName[], all: readonly PartyName[]): boolean =>
  2 * parties.length > all.length;

/** Returns this party and all connected peers. Throws `UNREACHABLE` unless they are a majority. */
export function reachableMajority(
  { cluster, store }: KeyHolder,
  isUp: (peer: PartyName) => boolean,
): PartyName[] {
  const all = partiesOf(cluster);
  const parties = all.filter((name) => name === store.party || isUp(name));
  if (isMajority(parties, all)) return parties;
  throw new MpcError('UNREACHABLE', `only ${parties.join(', ')} can be reached, which is not a majority`, {
    hint: 'see why: ecdsa-mpc status',
  });
}

/** Throws `DISAGREEMENT` unless `parties` are in the cluster, and are more than half of it. */
export function checkMajority(parties: readonly PartyName[], { cluster }: KeyHolder): void {
  const all = partiesOf(cluster);
  const unknownParties = parties.filter((name) => !all.includes(name));
  if (unknownParties.length > 0) throw refused(`${unknownParties.join(', ')} is not a party here`);
  if (!isMajority(parties, all)) throw refused(`${parties.join(', ')} are not a majority of the parties`);
}

/** Returns the {@link PartyChoice} for a request whose field `parties` may be any majority. */
export const anyMajority = <Request extends { readonly parties: PartyName[] }>(): PartyChoice<Request> => ({
  holders: (_participants, { cluster }) => partiesOf(cluster),
  choose: (_request, party, { isUp }) => reachableMajority(party, isUp),
  with: (request, parties) => ({ ...request, parties: [...parties] }),
});

const step = 'commit';
const recordRound = directRound({ step, name: 'record', direct: partySignatureSchema, maxBytes: 24 * 1024 });
const recordsRound = directRound({ step, name: 'records', direct: gateRecordsSchema, maxBytes: 640 * 1024 });
const appliedRound = directRound({ step, name: 'applied', direct: z.literal(true), maxBytes: 16 });

export const BEFORE_GATE_RECORD = 'before this party signs its gate record';

/**
 * Collects the gate records of all participants, and applies the request.
 *
 * The initiator passes its gate last, so that a rejection or a cancellation can stop the request until that
 * moment. No party can apply the request without the initiator's gate record.
 */
export async function commitByMajority(
  { session, name, gate, majority }: KeyContext & PolicyInputs,
  plan: Pick<SessionPlan, 'operation' | 'parties' | 'terms'>,
): Promise<void> {
  invariant(majority !== undefined, 'only daemons sign gate records');
  const { initiator, isRecordOf, commit } = majority();
  const rounds = [recordRound, recordsRound, appliedRound];
  const nothing = new Map<PartyName, never>();
  let isApplied = false;
  try {
    await openSession(session, { ...plan, id: name, rounds }, async (run) => {
      if (run.self === initiator) {
        const received = await run.exchange(recordRound, nothing);
        await run.check('gate record', (peer) => isRecordOf(peer, received.get(peer)));
        const { record, apply } = await commit(gate);
        const all = run.parties.map((party) => received.get(party) ?? record);
        apply(all);
        isApplied = true;
        await run.exchange(recordsRound, toEach(run.peers, all), []);
        // Wait until the peers have applied the request, because the caller's next command may go to one of
        // them.
        await run.exchange(appliedRound, nothing);
      } else {
        const { record, apply } = await commit(gate);
        await run.exchange(recordRound, toEach([initiator], record), []);
        const all = (await run.exchange(recordsRound, nothing, [initiator])).get(initiator)!;
        const isComplete =
          all.length === run.parties.length && run.parties.every((party, i) => isRecordOf(party, all[i]));
        await run.check('gate records', (peer) => peer !== initiator || isComplete);
        apply(all);
        isApplied = true;
        await run.exchange(appliedRound, toEach([initiator], true as const), []);
      }
    });
  } catch (error) {
    // Once this party has applied the request, a failure of the session does not matter. A party that was
    // disconnected gets the gate records later, from any party that has them.
    if (!isApplied) throw error;
  }
}
