/**
 * `refresh --all` without daemons: all parties run the command. Each pair of parties first compares its keys. Then all go through
 * their keys in the order of the ids, so that nobody waits for a party that waits in turn.
 */
import { z } from 'zod';
import { fromHex, randomBytes, toHex } from '../../core/bytes.js';
import { systemClock as clock } from '../../core/clock.js';
import { asMpcError, MpcError, type PartyName, throwIfAborted } from '../../core/errors.js';
import { allOf } from '../../crypto/access/policy.js';
import { curveByName } from '../../crypto/curve/curve.js';
import { printId } from '../../protocol/key-share.js';
import { directRound, toEach } from '../../protocol/session/run.js';
import { CommandLog } from '../key-log.js';
import { KeyRing } from '../key-ring.js';
import { ONE_SHOT, type OneShotOptions } from '../one-shot.js';
import type { LotOrder, LotOutcome } from '../operations/lot.js';
import type { Participants } from '../operations/operation.js';
import { refresh } from '../operations/refresh.js';
import { type Party, withParty } from '../party.js';
import { listOf, openSession } from '../session.js';
import { backupsOf, chooseKeys } from './choose-keys.js';
import { type LotKey, lotKeyOf, Tally } from './tally.js';

interface Planned {
  readonly key: LotKey & { readonly keyId: string };
  readonly request: ReturnType<typeof refresh.requestOf>;
  readonly participants: Participants;
  /** Why this party does not need a refresh of the key. It takes part if another holder needs one. */
  readonly whyDone: string | undefined;
}

/** The keys that a party shares with a peer, by id, and whether it needs a refresh of each. */
type Offer = ReadonlyMap<string, boolean>;

/** An offer has 17 bytes for each key: the id, and 1 if its sender needs a refresh. */
const OFFER_BYTES = 17;
const MAX_OFFERED = 50_000;

const round = directRound({
  step: 'refresh',
  name: 'keys',
  direct: z.custom<Uint8Array>((value) => value instanceof Uint8Array && value.length % OFFER_BYTES === 0),
  maxBytes: OFFER_BYTES * MAX_OFFERED + 16,
});

export async function refreshAllOnce(order: LotOrder, options: OneShotOptions): Promise<LotOutcome> {
  const { cluster, self, store, emit, signal } = options;
  const tally = new Tally(self, emit);
  const backupTarget = backupsOf(order, self)?.backupTarget;
  const { keys, unfinished } = chooseKeys(order, options, clock.now(), tally);
  const planned = keys.flatMap((stored): Planned[] => {
    const key = { ...lotKeyOf(stored), keyId: printId(stored.keyId) };
    try {
      const request = refresh.requestOf({ key: key.keyId }, { cluster, store, clock, random: randomBytes });
      const participants = refresh.participants(request, options);
      return [{ key, request, participants, whyDone: unfinished?.whyDone(stored) }];
    } catch (cause) {
      tally.leave(key, asMpcError(cause));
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
      const offers = await compareKeys(party, self, planned);
      const agreed = planned.filter((each) => isAgreed(each, offers, tally));
      const places = placesOf(planned, offers);
      let last = -1;
      for (const { key, request, participants } of agreed) {
        // The peers may have other keys to do before this one.
        const place = places.get(key.keyId)!;
        const timeoutMillis = Math.min((place - last) * options.timeoutMillis, 2 ** 31 - 1);
        last = place;
        try {
          checkLinks(party, self, participants.parties);
          const context = { name: `${ONE_SHOT} ${key.keyId}`, emit() {}, clock, keys: ring, backupTarget };
          const outcome = await party.during(
            participants,
            (session) => refresh.run({ ...context, session: { ...session, progress() {} } }, request),
            { timeoutMillis },
          );
          tally.done(key, outcome);
        } catch (cause) {
          throwIfAborted(signal);
          tally.leave(key, asMpcError(cause));
        }
      }
    });
  } catch (cause) {
    tally.giveUp(asMpcError(cause));
    throw cause;
  }
  const outcome = tally.outcome();
  unfinished?.finish();
  return outcome;
}

/** What each peer offers, or why nothing is known of it. Throws `UNREACHABLE` when no peer comes. */
async function compareKeys(
  party: Party,
  self: PartyName,
  planned: readonly Planned[],
): Promise<ReadonlyMap<PartyName, Offer | MpcError>> {
  const holders = new Set(planned.flatMap(({ participants }) => participants.parties));
  const peers = [...holders].filter((name) => name !== self);
  await party.connect(peers).catch((cause: unknown) => {
    if (asMpcError(cause).code !== 'UNREACHABLE' || !peers.some((peer) => party.peerFacts(peer).up))
      throw cause;
  });
  const offers = peers.map(async (peer) => {
    const shared = planned.filter(({ participants }) => participants.parties.includes(peer));
    return [peer, await exchange(party, self, peer, shared).catch(asMpcError)] as const;
  });
  return new Map(await Promise.all(offers));
}

async function exchange(
  party: Party,
  self: PartyName,
  peer: PartyName,
  shared: readonly Planned[],
): Promise<Offer> {
  checkLinks(party, self, [peer]);
  const parties = [self, peer].toSorted();
  const plan = { id: `${ONE_SHOT} ${listOf(parties)}`, operation: 'refresh-all', parties, rounds: [round] };
  const own = fromHex(
    shared.map(({ key, whyDone }) => `${key.keyId}0${Number(whyDone === undefined)}`).join(''),
  )!;
  const told = await party.during({ curve: curveByName('P-256'), policy: allOf(parties) }, (session) =>
    openSession({ ...session, progress() {} }, plan, (run) =>
      run.exchange(round, toEach([peer], own), [peer]),
    ),
  );
  const entries = toHex(told.get(peer)!).match(/.{34}/g) ?? [];
  return new Map(entries.map((entry) => [entry.slice(0, 32), entry.endsWith('1')]));
}

/** Whether all holders offer the key, and one needs its refresh. Tells the tally either way. */
function isAgreed(
  { key, participants, whyDone }: Planned,
  offers: ReadonlyMap<PartyName, Offer | MpcError>,
  tally: Tally,
): boolean {
  let isNeeded = whyDone === undefined;
  for (const peer of participants.parties) {
    const offer = offers.get(peer);
    if (offer === undefined) continue;
    if (offer instanceof MpcError || !offer.has(key.keyId)) {
      if (whyDone !== undefined) tally.skip(key, whyDone);
      else tally.leave(key, offer instanceof MpcError ? offer : notOffered(peer));
      return false;
    }
    isNeeded ||= offer.get(key.keyId)!;
  }
  if (isNeeded) tally.waits(key);
  else tally.skip(key, whyDone!);
  return isNeeded;
}

/** The place of each key among all that this party knows of. */
function placesOf(
  planned: readonly Planned[],
  offers: ReadonlyMap<PartyName, Offer | MpcError>,
): ReadonlyMap<string, number> {
  const offered = [...offers.values()].flatMap((offer) =>
    offer instanceof MpcError ? [] : [...offer.keys()],
  );
  const ids = new Set([...planned.map(({ key }) => key.keyId), ...offered]);
  return new Map([...ids].toSorted().map((id, place) => [id, place]));
}

function checkLinks(party: Party, self: PartyName, parties: readonly PartyName[]): void {
  const culprits = parties.filter((name) => name !== self && !party.peerFacts(name).up);
  if (culprits.length > 0)
    throw new MpcError('UNREACHABLE', `no connection to ${culprits.join(', ')}`, {
      hint: 'run the command at all parties',
      culprits,
    });
}

const notOffered = (peer: PartyName): MpcError =>
  new MpcError('DISAGREEMENT', `${peer} has no share of the key, or leaves the key out`, {
    hint: `see the output of the command at ${peer}`,
    culprits: [peer],
  });
