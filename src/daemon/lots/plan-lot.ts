/** Makes the request for each key of an order for all keys. A key for which there can be none does not hold up the others. */
import { setImmediate } from 'node:timers/promises';
import { pause } from '../../core/clock.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
import { changesHolders, chooseKeys, lostOf, whyUnchanged } from '../../party/lots/choose-keys.js';
import { entryBytes, type LotEntry, MAX_LOT_BYTES, MAX_LOT_KEYS } from '../../party/lots/entry.js';
import { type LotKey, lotKeyOf, type Tally } from '../../party/lots/tally.js';
import type { UnfinishedLot } from '../../party/lots/unfinished.js';
import { changesAmong, removedBy } from '../../party/operations/holder-changes.js';
import type { LotName, LotOrder } from '../../party/operations/lot.js';
import type { Requester } from '../../party/operations/operation.js';
import { refresh } from '../../party/operations/refresh.js';
import { reshare } from '../../party/operations/reshare.js';
import type { Request } from '../../party/operations/table.js';
import { inForce } from '../../party/sharings.js';
import { printId } from '../../protocol/key-share.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { nameOf } from '../../storage/keystore/terms.js';
import type { DaemonContext } from '../context.js';
import type { Daemon } from '../daemon.js';
import { entryOf } from './entry-of.js';
import type { Removal } from './holdings.js';

export interface PlannedKey {
  readonly key: LotKey;
  readonly content: Request;
  readonly entry: LotEntry;
}

export interface Planning {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  readonly name: LotName;
  readonly order: LotOrder;
  readonly requester: Requester;
  readonly tally: Tally;
  readonly signal: AbortSignal;
  /** How long parties may take to come up. */
  readonly connectMillis?: number | undefined;
}

export interface Plan {
  readonly planned: readonly PlannedKey[];
  readonly unfinished: UnfinishedLot | undefined;
  readonly removal: Removal;
  /** The keys that the order leaves out: ids, or prefixes for keys that only peers hold. */
  readonly omitted: readonly string[];
}

/** A daemon that has just started has its links within such a time. */
const CONNECT_MILLIS = 3_000;
const LOOK_MILLIS = 100;

/** The keys of the lot. The tally is told of all others. */
export async function planLot(planning: Planning): Promise<Plan> {
  const { context, daemon, order, tally, signal } = planning;
  const removed = removedBy(order, context.cluster);
  // The keys of a removal depend on what the peers report.
  if (removed.length > 0) await linked(planning, context.store.list());
  const removal = await daemon.holdings.removalOf(removed, signal);
  const foreign = new Set([...removal.foreign.values()].flat());
  const { except = [] } = order;
  const isForeign = (name: string): boolean => foreign.has(name) && context.store.find(name).length === 0;
  const own = { ...order, except: except.filter((name) => !isForeign(name)) };
  const { keys, omitted, unfinished } = chooseKeys(
    own,
    context,
    context.clock.now(),
    tally,
    removal.concerns,
  );
  if (removed.length === 0) await linked(planning, keys);
  const planned: PlannedKey[] = [];
  let room = MAX_LOT_BYTES;
  // Approvers read the keys in this order.
  const { compare } = new Intl.Collator('en', { numeric: true });
  for (const stored of keys.toSorted((one, other) => compare(nameOf(one), nameOf(other)))) {
    // Signing goes on.
    await setImmediate();
    signal.throwIfAborted();
    const key = lotKeyOf(stored);
    try {
      const reason = removal.concerns(stored)
        ? undefined
        : (unfinished?.whyDone(stored) ?? whyNeedless(planning, stored));
      if (reason !== undefined) {
        tally.skip(key, reason);
        continue;
      }
      const content = requestFor(planning, stored, removal);
      const entry = entryOf(await daemon.initiator.read(content), context.store);
      checkReady(planning, entry);
      room -= entryBytes(entry).length + 4;
      if (planned.length === MAX_LOT_KEYS || room < 0) throw full();
      planned.push({ key, content, entry });
      tally.waits(key);
    } catch (cause) {
      tally.leave(key, asMpcError(cause));
    }
  }
  return { planned, unfinished, removal, omitted: [...omitted, ...except.filter(isForeign)] };
}

/** Waits a moment for the parties that are to have shares. */
async function linked(planning: Planning, keys: readonly ListedKey[]): Promise<void> {
  const { context, order, signal, connectMillis = CONNECT_MILLIS } = planning;
  const { self, isUp, clock } = context;
  const { replace = [], add = [], remove = [] } = order;
  const wanted = new Set(keys.flatMap((key) => inForce(key).sharing.parties));
  for (const name of [...remove, ...replace.map(([old]) => old)]) wanted.delete(name);
  for (const name of [...add, ...replace.map(([, next]) => next)]) wanted.add(name);
  wanted.delete(self);
  if ([...wanted].every(isUp)) return;
  const end = clock.millis() + connectMillis;
  while (![...wanted].every(isUp) && clock.millis() < end) await pause(clock, LOOK_MILLIS, signal);
  // A peer tells of its shares just after its link has come up.
  await pause(clock, 5 * LOOK_MILLIS, signal);
}

function whyNeedless({ context, daemon, order }: Planning, key: StoredKey): string | undefined {
  const hasShare = (party: PartyName): boolean =>
    context.isUp(party) && !daemon.epochs.differs(party, printId(key.keyId));
  return changesHolders(order) ? whyUnchanged(order, key, context, hasShare) : undefined;
}

function requestFor({ name, order, requester }: Planning, stored: StoredKey, removal: Removal): Request {
  const key = printId(stored.keyId);
  if (name === 'refresh-all') return refresh.requestOf({ key }, requester);
  const changes = changesAmong(order, inForce(stored).sharing.parties);
  const lost = lostOf(order, stored, removal.concerns(stored) ? removal.parties : []);
  return reshare.requestOf({ key, ...changes, lost }, requester);
}

/** The lot needs the approval of all its parties, so it must not have one that is away. */
function checkReady({ context: { self, isUp } }: Planning, { parties }: LotEntry): void {
  const culprits = parties.filter((name) => name !== self && !isUp(name));
  if (culprits.length > 0)
    throw new MpcError('UNREACHABLE', `${culprits.join(', ')} cannot be reached`, {
      hint: 'see why: ecdsa-mpc status; or wait longer with --connect-timeout',
      culprits,
    });
}

const full = (): MpcError =>
  new MpcError(
    'USAGE',
    `the batch is full: it can hold ${MAX_LOT_KEYS} keys, or fewer with very many holders`,
    {
      hint: 'run the command again for the next batch',
    },
  );
