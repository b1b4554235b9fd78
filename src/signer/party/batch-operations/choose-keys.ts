/**
 * This folder holds the parts of batch operations (`refresh --all`, `reshare --all`) that do not need a
 * daemon. This file selects the keys and the destination of their backups.
 */

import { join } from 'node:path';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { formatPolicy } from '../../../mpc/crypto/access/policy.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isDeletionDue } from '../../../policy/key-attributes.js';
import { partiesOf } from '../../config/cluster.js';
import { displayPath } from '../../storage/files/files.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { backupStem } from '../backups/backup-folder.js';
import { type BackupTarget, newTarget } from '../backups/stored-backup.js';
import { chooseKey } from '../choose-key.js';
import type { BackupInputs, KeyHolder } from '../operation.js';
import { unlessDamaged } from '../operations/batch-entry.js';
import type { BatchOperationParams } from '../operations/batch-operation.js';
import { checkChanges, lostBy, policyAfter } from '../operations/holder-changes.js';
import { knownSharingsOf, outsidersOf, possibleHolders } from '../operations/reshare.js';
import { inForce } from '../sharings.js';
import { batchKeyOf, type KeyTally } from './tally.js';
import { UnfinishedBatchOperation } from './unfinished.js';

export interface ChosenKeys {
  /** The selected keys, sorted by id. */
  readonly keys: readonly StoredKey[];
  /** The ids of the keys that the command excludes. */
  readonly omitted: readonly string[];
  /**
   * Tracks the progress, so that an interrupted run can be resumed. Undefined if the command changes the
   * holders, or if it lists the keys to process.
   */
  readonly unfinished: UnfinishedBatchOperation | undefined;
}

/**
 * Selects the keys that the command applies to, and reports skipped and damaged keys to `tally`. Throws
 * `USAGE` or `CONFIG` if the command as a whole is invalid.
 *
 * A key that is pending deletion is skipped only by a resharing that takes no share away: it neither removes
 * a party from the key (`needsRemoval`), nor declares a share lost. Otherwise the old shares would work again
 * if somebody cancelled the deletion. A refresh skips the key once the deletion is due, because some holders
 * may then have erased their shares.
 */
export function chooseKeys(
  params: BatchOperationParams,
  party: KeyHolder,
  now: Date,
  tally: KeyTally,
  needsRemoval: (key: ListedKey) => boolean = () => false,
): ChosenKeys {
  const { store, cluster } = party;
  checkChanges(params, cluster);
  const all = store.list();
  if (all.length + store.faults.length === 0)
    throw new MpcError('USAGE', `${displayPath(store.folder)} holds no key`, {
      hint: 'run the command at a party that holds the keys',
    });
  const known = new Set([...partiesOf(cluster), ...all.flatMap(possibleHolders)]);
  const unknownParty = leaversOf(params).find((name) => !known.has(name));
  if (unknownParty !== undefined)
    throw new MpcError(
      'USAGE',
      `${unknownParty} is not a party of the cluster, and holds no key of ${store.party}`,
      {
        hint: 'correct the name',
      },
    );
  const idsOf = (names: readonly string[]) =>
    new Set(names.map((name) => printId(chooseKey(store, name).keyId)));
  const only = params.keys && idsOf(params.keys);
  const except = idsOf(params.except ?? []);
  const isLeftToDeletion = (key: ListedKey): boolean =>
    changesHolders(params)
      ? !needsRemoval(key) && !possibleHolders(key).some((name) => lostBy(params).includes(name))
      : isDeletionDue(key.terms, now);
  const keys: StoredKey[] = [];
  for (const listed of all) {
    const id = printId(listed.keyId);
    if (only?.has(id) === false) continue;
    if (except.has(id)) tally.skip(batchKeyOf(listed), 'named by --except');
    else if (listed.terms.state === 'pending-deletion' && isLeftToDeletion(listed))
      tally.skip(batchKeyOf(listed), 'to be deleted');
    else
      keys.push(
        ...unlessDamaged(store, listed.keyId, (problem) => tally.markFailed(batchKeyOf(listed), problem)),
      );
  }
  if (only === undefined) for (const problem of store.faults) tally.markFailed({}, problem);
  const tracksProgress = only === undefined && !changesHolders(params);
  return {
    keys: keys.toSorted((one, other) => Buffer.compare(one.keyId, other.keyId)),
    omitted: [...except],
    unfinished: tracksProgress ? new UnfinishedBatchOperation(store, now, params.again === true) : undefined,
  };
}

const leaversOf = ({ lost = [], replace = [], remove = [] }: BatchOperationParams): readonly PartyName[] => [
  ...lost,
  ...replace.map(([old]) => old),
  ...remove,
];

export const changesHolders = (params: BatchOperationParams): boolean =>
  params.policy !== undefined || leaversOf(params).length + (params.add?.length ?? 0) > 0;

/**
 * Of the parties whose shares the command declares lost, returns those that may have had a share of this key.
 * The parties in `removed` always count as having had a share, because a peer may know of a share that this
 * party does not.
 */
export function lostOf(
  params: BatchOperationParams,
  key: StoredKey,
  removed: readonly PartyName[] = [],
): PartyName[] {
  const { parties } = inForce(key).sharing;
  const owners = [...parties, ...outsidersOf(key, parties), ...removed];
  return lostBy(params).filter((name) => owners.includes(name));
}

/**
 * Returns the reason why the key needs no resharing, or undefined if it needs one. `hasShare` says whether a
 * party reports that it has a share of the current sharing. Throws the errors of `policyAfter`.
 */
export function whyUnchanged(
  params: BatchOperationParams,
  key: StoredKey,
  { cluster }: KeyHolder,
  hasShare: (party: PartyName) => boolean,
): string | undefined {
  const { policy } = inForce(key).sharing;
  if (formatPolicy(policyAfter(policy, params, cluster)) !== formatPolicy(policy)) return undefined;
  const lost = lostOf(params, key);
  if (lost.length === 0) return 'held as wanted already';
  // Trust `hasShare` only if every known sharing of the key is `confirmed`: all its holders have proved that
  // they have their shares. Otherwise the reported share could be left over from an interrupted resharing.
  // Daemons do not compare the shares of a key that is pending deletion.
  const isSettled = key.terms.deletedAt === null && knownSharingsOf(key).every(({ confirmed }) => confirmed);
  return !params.again && isSettled && lost.every(hasShare)
    ? `${lost.join(', ')} already reports a share; --again includes such keys`
    : undefined;
}

/**
 * Returns the destination that the user gave for the backups of the new shares. Throws `FILE` if the folder
 * cannot be used.
 */
export function backupsOf(
  { backups }: BatchOperationParams,
  self: PartyName,
): (Pick<BackupTarget, 'recipient'> & BackupInputs) | undefined {
  if (backups === undefined) return undefined;
  const { to, folder } = backups;
  const { recipient } = newTarget({ to, file: join(folder, `${self}-new.backup`) });
  return {
    recipient,
    backupTarget: { recipient, fileOf: (sharing) => join(folder, `${backupStem(self, sharing)}.backup`) },
  };
}
