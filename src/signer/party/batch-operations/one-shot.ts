/**
 * Runs `refresh --all` without daemons. The operator of every party runs the command.
 *
 * First, each party sends each peer an offer: the list of the keys that it wants to refresh with that peer.
 * Then all parties process their keys in the order of the key ids. With different orders, the parties could
 * deadlock by waiting for each other.
 */
import { z } from 'zod';
import { fromHex, randomBytes } from '../../../core/bytes.js';
import { systemClock as clock } from '../../../core/clock.js';
import { asMpcError, MpcError, type PartyName, throwIfAborted } from '../../../core/errors.js';
import { allOf } from '../../../mpc/crypto/access/policy.js';
import { curveByName } from '../../../mpc/crypto/curve/curve.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { directRound, toEach } from '../../../mpc/protocol/session/run.js';
import { withCommandGate } from '../command-gate.js';
import { CommandLog } from '../key-log.js';
import { KeyRing } from '../key-ring.js';
import { ONE_SHOT, type OneShotOptions } from '../one-shot.js';
import type { Participants } from '../operation.js';
import type { BatchOperationOutcome, BatchOperationParams } from '../operations/batch-operation.js';
import { refresh } from '../operations/refresh.js';
import { type Party, withParty } from '../party.js';
import { listOf, openSession } from '../session.js';
import { backupsOf, chooseKeys } from './choose-keys.js';
import { type BatchKey, batchKeyOf, KeyTally } from './tally.js';

interface PlannedRefresh {
  readonly key: BatchKey & { readonly keyId: string };
  readonly request: ReturnType<typeof refresh.requestOf>;
  readonly participants: Participants;
  /**
   * Set if this party has already refreshed the key in an earlier, unfinished run. The text is the reason for
   * skipping the key. The party still takes part if another holder needs the refresh.
   */
  readonly whyDone: string | undefined;
}

/**
 * An offer: the keys that the sender has in common with the receiver, by key id. `isNeeded` says whether the
 * sender needs a refresh of the key. `place` is the key's index in the sender's list of all keys to process.
 */
type KeyOffer = ReadonlyMap<string, { readonly isNeeded: boolean; readonly place: number }>;

/**
 * The size of one key in an offer: the id (16 bytes), a flag that is 1 if a refresh is needed (1 byte), and
 * the index (2 bytes).
 */
const OFFER_BYTES = 19;
const MAX_OFFERED = 50_000;

/** The longest delay that a timer supports. */
const MAX_MILLIS = 2 ** 31 - 1;

export const round = directRound({
  step: 'refresh',
  name: 'keys',
  direct: z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length % OFFER_BYTES === 0),
  maxBytes: OFFER_BYTES * MAX_OFFERED + 16,
});

export async function refreshAllOnce(
  params: BatchOperationParams,
  options: OneShotOptions,
): Promise<BatchOperationOutcome> {
  const { cluster, self, store, emit, signal, backups } = options;
  const tally = new KeyTally(self, emit);
  const backupTarget = backupsOf(params, self)?.backupTarget;
  if (backupTarget === undefined) backups.checkDecided();
  const { keys, unfinished } = chooseKeys(params, options, clock.now(), tally);
  const planned = keys.flatMap((stored): PlannedRefresh[] => {
    const key = { ...batchKeyOf(stored), keyId: printId(stored.keyId) };
    try {
      const request = refresh.requestOf({ key: key.keyId }, { cluster, store, clock, random: randomBytes });
      const participants = refresh.participants(request, { cluster, store });
      return [{ key, request, participants, whyDone: unfinished?.whyDone(stored) }];
    } catch (cause) {
      tally.markFailed(key, asMpcError(cause));
      return [];
    }
  });
  if (planned.length === 0) return tally.outcome();
  unfinished?.begin();
  using log = new CommandLog(store, options.version, emit);
  const ring = new KeyRing(store, log);
  try {
    await withParty(options, async (party) => {
      party.prepareSetups(1);
      const offers = await compareKeys(party, options, planned);
      const agreed = planned.filter((each) => isAgreed(each, offers, tally));
      const lastIndexByPeer = new Map<PartyName, number>();
      for (const { key, request, participants } of agreed) {
        // A peer may first have to refresh keys that this party does not hold, so allow one timeout for each
        // of those too. Example: the last common key had index 3 in bob's list, and this key has index 7.
        // That gives 4 timeouts.
        const keysUntilThisOne = participants.parties.map((peer) => {
          const offer = offers.get(peer);
          const place = offer instanceof MpcError ? 0 : (offer?.get(key.keyId)?.place ?? 0);
          const before = lastIndexByPeer.get(peer) ?? -1;
          lastIndexByPeer.set(peer, place);
          return place - before;
        });
        const timeoutMillis = Math.min(Math.max(1, ...keysUntilThisOne) * options.timeoutMillis, MAX_MILLIS);
        try {
          checkConnected(party, self, participants.parties);
          const context = {
            name: `${ONE_SHOT} ${key.keyId}`,
            emit() {},
            clock,
            keys: ring,
            backupTarget,
            backups,
          };
          const command = { operation: 'refresh', key: key.keyId, parties: participants.parties } as const;
          const outcome = await party.runWithSessions(
            participants,
            (session) =>
              withCommandGate(log, command, (gate) =>
                refresh.run({ ...context, gate, session: { ...session, progress() {} } }, request),
              ),
            { timeoutMillis },
          );
          tally.done(key, outcome);
        } catch (cause) {
          throwIfAborted(signal);
          tally.markFailed(key, asMpcError(cause));
        }
      }
    });
  } catch (cause) {
    tally.failWaitingKeys(asMpcError(cause));
    throw cause;
  }
  const outcome = tally.outcome();
  unfinished?.finish();
  return outcome;
}

/**
 * Exchanges offers with all peers. For each peer, returns its offer or the error that prevented the exchange.
 * Throws `UNREACHABLE` if no peer connects.
 */
async function compareKeys(
  party: Party,
  options: OneShotOptions,
  planned: readonly PlannedRefresh[],
): Promise<ReadonlyMap<PartyName, KeyOffer | MpcError>> {
  const holders = new Set(planned.flatMap(({ participants }) => participants.parties));
  const peers = [...holders].filter((name) => name !== options.self);
  await party.connect(peers).catch((cause: unknown) => {
    if (asMpcError(cause).code !== 'UNREACHABLE' || !peers.some((peer) => party.peerFacts(peer).up))
      throw cause;
  });
  const offers = peers.map(
    async (peer) => [peer, await exchange(party, options, peer, planned).catch(asMpcError)] as const,
  );
  return new Map(await Promise.all(offers));
}

async function exchange(
  party: Party,
  { self, timeoutMillis, connectTimeoutMillis }: OneShotOptions,
  peer: PartyName,
  planned: readonly PlannedRefresh[],
): Promise<KeyOffer> {
  checkConnected(party, self, [peer]);
  const parties = [self, peer].toSorted();
  const plan = { id: `${ONE_SHOT} ${listOf(parties)}`, operation: 'refresh-all', parties, rounds: [round] };
  const own = planned.flatMap(({ key, participants, whyDone }, place) =>
    participants.parties.includes(peer)
      ? [
          Buffer.concat([
            fromHex(key.keyId)!,
            Uint8Array.of(Number(whyDone === undefined), place >> 8, place),
          ]),
        ]
      : [],
  );
  const sent = toEach([peer], new Uint8Array(Buffer.concat(own)));
  const received = await party.runWithSessions(
    { curve: curveByName('P-256'), policy: allOf(parties) },
    (session) => openSession({ ...session, progress() {} }, plan, (run) => run.exchange(round, sent, [peer])),
    // Add the connection timeout, because the peer may still be waiting for a third party to connect.
    { timeoutMillis: Math.min(timeoutMillis + connectTimeoutMillis, MAX_MILLIS) },
  );
  const bytes = Buffer.from(received.get(peer)!);
  return new Map(
    Array.from({ length: bytes.length / OFFER_BYTES }, (_, n) => {
      const entry = bytes.subarray(n * OFFER_BYTES);
      return [entry.toString('hex', 0, 16), { isNeeded: entry[16] === 1, place: entry.readUInt16BE(17) }];
    }),
  );
}

/**
 * Whether all holders offer the key, and at least one holder needs a refresh. Also reports the key to `tally`
 * as waiting, skipped or failed.
 */
function isAgreed(
  { key, participants, whyDone }: PlannedRefresh,
  offers: ReadonlyMap<PartyName, KeyOffer | MpcError>,
  tally: KeyTally,
): boolean {
  let isNeeded = whyDone === undefined;
  for (const peer of participants.parties) {
    const offer = offers.get(peer);
    if (offer === undefined) continue;
    if (offer instanceof MpcError || !offer.has(key.keyId)) {
      if (whyDone !== undefined) tally.skip(key, whyDone);
      else tally.markFailed(key, offer instanceof MpcError ? offer : notOfferedError(peer));
      return false;
    }
    isNeeded ||= offer.get(key.keyId)!.isNeeded;
  }
  if (isNeeded) tally.markWaiting(key);
  else tally.skip(key, whyDone!);
  return isNeeded;
}

function checkConnected(party: Party, self: PartyName, parties: readonly PartyName[]): void {
  const culprits = parties.filter((name) => name !== self && !party.peerFacts(name).up);
  if (culprits.length > 0)
    throw new MpcError('UNREACHABLE', `no connection to ${culprits.join(', ')}`, {
      hint: 'run the command at all parties',
      culprits,
    });
}

const notOfferedError = (peer: PartyName): MpcError =>
  new MpcError('DISAGREEMENT', `${peer} has no share of the key, or leaves the key out`, {
    hint: `see the output of the command at ${peer}`,
    culprits: [peer],
  });
