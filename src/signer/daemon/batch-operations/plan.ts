/**
 * Plans a batch operation (`refresh --all` or `reshare --all`) by creating one request for each key. If that
 * fails for one key, the other keys are still processed.
 *
 * This folder contains the initiator's side of batch operations. The side of the other parties is in
 * `signer/daemon/requests/peer-batch-operations.ts`.
 */
import { setImmediate } from 'node:timers/promises';
import { pause } from '../../../core/clock.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { nameOf } from '../../../policy/key-attributes.js';
import {
  changesHolders,
  chooseKeys,
  lostOf,
  whyUnchanged,
} from '../../party/batch-operations/choose-keys.js';
import { type BatchKey, batchKeyOf, type KeyTally } from '../../party/batch-operations/tally.js';
import type { UnfinishedBatchOperation } from '../../party/batch-operations/unfinished.js';
import type { RequesterContext } from '../../party/operation.js';
import {
  type BatchEntry,
  entryBytes,
  MAX_BATCH_OPERATION_BYTES,
  MAX_BATCH_OPERATION_KEYS,
} from '../../party/operations/batch-entry.js';
import type { BatchOperationName, BatchOperationParams } from '../../party/operations/batch-operation.js';
import { changesAmong, removedBy } from '../../party/operations/holder-changes.js';
import { refresh } from '../../party/operations/refresh.js';
import { reshare } from '../../party/operations/reshare.js';
import type { OperationRequest } from '../../party/operations/table.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import type { Daemon } from '../daemon.js';
import { backupRefusalOf } from '../keys/new-share-backups.js';
import { entryOf } from '../requests/expected-batch-entry.js';
import type { PartyRemoval } from './holdings.js';

export interface PlannedKey {
  readonly key: BatchKey;
  readonly content: OperationRequest;
  readonly entry: BatchEntry;
}

export interface PlanningContext {
  readonly context: DaemonContext;
  readonly daemon: Daemon;
  readonly name: BatchOperationName;
  readonly params: BatchOperationParams;
  readonly requester: RequesterContext;
  readonly tally: KeyTally;
  readonly signal: AbortSignal;
  /** How long to wait for the other parties to connect. */
  readonly connectMillis?: number | undefined;
}

export interface BatchOperationPlan {
  readonly planned: readonly PlannedKey[];
  readonly unfinished: UnfinishedBatchOperation | undefined;
  readonly removal: PartyRemoval;
  /**
   * The keys that the command excludes with `--except`. Each entry is a key id. For a key that only peers
   * hold, the entry is a prefix of the id.
   */
  readonly omitted: readonly string[];
}

/** The time within which a daemon that has just started normally connects to its peers. */
const CONNECT_MILLIS = 3_000;
const POLL_MILLIS = 100;

/**
 * Selects the keys of the batch operation, and creates their requests. Keys that are skipped or cannot be
 * processed are recorded in `tally`, which collects the outcome of each key.
 */
export async function planBatchOperation(planning: PlanningContext): Promise<BatchOperationPlan> {
  const { context, daemon, params, tally, signal } = planning;
  const removed = removedBy(params, context.cluster);
  // If the command removes parties, the peers help to select the keys: they report which keys the removed
  // parties may hold. So wait for the peers to connect first.
  if (removed.length > 0) await waitForPeers(planning, context.store.list());
  const removal = await daemon.holdings.removalOf(removed, signal);
  const foreign = new Set([...removal.foreign.values()].flat());
  const { except = [] } = params;
  const isForeign = (name: string): boolean => foreign.has(name) && context.store.find(name).length === 0;
  const own = { ...params, except: except.filter((name) => !isForeign(name)) };
  const { keys, omitted, unfinished } = chooseKeys(
    own,
    context,
    context.clock.now(),
    tally,
    removal.concerns,
  );
  if (removed.length === 0) await waitForPeers(planning, keys);
  const planned: PlannedKey[] = [];
  let remainingBytes = MAX_BATCH_OPERATION_BYTES;
  // Sort the keys by name, because approvers see them in this order.
  const { compare } = new Intl.Collator('en', { numeric: true });
  for (const stored of keys.toSorted((one, other) => compare(nameOf(one), nameOf(other)))) {
    // Yield to the event loop, so that signing continues while a large batch is planned.
    await setImmediate();
    signal.throwIfAborted();
    const key = batchKeyOf(stored);
    let refusal: MpcError | undefined;
    try {
      const reason = removal.concerns(stored)
        ? undefined
        : (unfinished?.whyDone(stored) ?? whyNeedless(planning, stored));
      if (reason !== undefined) {
        tally.skip(key, reason);
        continue;
      }
      const content = requestFor(planning, stored, removal);
      refusal = backupRefusalOf(context, daemon.coverage, content);
      if (refusal !== undefined) throw refusal;
      const entry = entryOf(await daemon.initiator.validate(content), context.store);
      checkReady(planning, entry);
      remainingBytes -= entryBytes(entry).length + 4;
      if (planned.length === MAX_BATCH_OPERATION_KEYS || remainingBytes < 0) throw batchFullError();
      planned.push({ key, content, entry });
      tally.markWaiting(key);
    } catch (cause) {
      // The other keys would fail for the same reason. But nothing may hold up the removal of a party.
      if (refusal !== undefined && removed.length === 0 && !params.lost?.length) throw refusal;
      tally.markFailed(key, asMpcError(cause));
    }
  }
  return { planned, unfinished, removal, omitted: [...omitted, ...except.filter(isForeign)] };
}

/**
 * Waits until all parties that will hold shares after the operation are connected, but not much longer than
 * `connectMillis`.
 */
async function waitForPeers(planning: PlanningContext, keys: readonly ListedKey[]): Promise<void> {
  const { context, params, signal, connectMillis = CONNECT_MILLIS } = planning;
  const { self, isUp, clock } = context;
  const { replace = [], add = [], remove = [] } = params;
  const wanted = new Set(keys.flatMap((key) => inForce(key).sharing.parties));
  for (const name of [...remove, ...replace.map(([old]) => old)]) wanted.delete(name);
  for (const name of [...add, ...replace.map(([, next]) => next)]) wanted.add(name);
  wanted.delete(self);
  if ([...wanted].every(isUp)) return;
  const end = clock.millis() + connectMillis;
  while (![...wanted].every(isUp) && clock.millis() < end) await pause(clock, POLL_MILLIS, signal);
  // Wait a little longer, because a peer reports the epochs of its shares just after it connects.
  await pause(clock, 5 * POLL_MILLIS, signal);
}

function whyNeedless({ context, daemon, params }: PlanningContext, key: StoredKey): string | undefined {
  const hasShare = (party: PartyName): boolean =>
    context.isUp(party) && !daemon.epochs.differs(party, printId(key.keyId));
  return changesHolders(params) ? whyUnchanged(params, key, context, hasShare) : undefined;
}

function requestFor(
  { name, params, requester }: PlanningContext,
  stored: StoredKey,
  removal: PartyRemoval,
): OperationRequest {
  const key = printId(stored.keyId);
  if (name === 'refresh-all') return refresh.requestOf({ key }, requester);
  const changes = changesAmong(params, inForce(stored).sharing.parties);
  const lost = lostOf(params, stored, removal.concerns(stored) ? removal.parties : []);
  return reshare.requestOf({ key, ...changes, lost }, requester);
}

/**
 * Throws `UNREACHABLE` if a party that this key needs is not connected. The key is then left out of the
 * batch. Otherwise the whole batch would wait for the approval of that party, and the other keys would be
 * blocked too.
 */
function checkReady({ context: { self, isUp } }: PlanningContext, { parties }: BatchEntry): void {
  const culprits = parties.filter((name) => name !== self && !isUp(name));
  if (culprits.length > 0)
    throw new MpcError('UNREACHABLE', `${culprits.join(', ')} cannot be reached`, {
      hint: 'see why: ecdsa-mpc status; or wait longer with --connect-timeout',
      culprits,
    });
}

const batchFullError = (): MpcError =>
  new MpcError(
    'USAGE',
    `the batch is full: it can hold ${MAX_BATCH_OPERATION_KEYS} keys, or fewer with very many holders`,
    {
      hint: 'run the command again for the next batch',
    },
  );
