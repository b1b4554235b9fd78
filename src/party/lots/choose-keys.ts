/** Finds the keys that an order for all keys is about, and the place of their backups. */
import { join } from 'node:path';
import { partiesOf } from '../../config/cluster.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { formatPolicy } from '../../crypto/access/policy.js';
import { printId } from '../../protocol/key-share.js';
import { displayPath } from '../../storage/files/files.js';
import type { ListedKey, StoredKey } from '../../storage/keystore/keystore.js';
import { backupStem } from '../backups/auto-backup.js';
import { type BackupTarget, newTarget } from '../backups/stored-backup.js';
import { chooseKey } from '../choose-key.js';
import { checkChanges, lostBy, policyAfter } from '../operations/holder-changes.js';
import type { LotOrder } from '../operations/lot.js';
import type { BackupInputs, KeyHolder } from '../operations/operation.js';
import { knownOf, outsidersOf, possibleHolders } from '../operations/reshare.js';
import { inForce } from '../sharings.js';
import { unlessDamaged } from './entry.js';
import { lotKeyOf, type Tally } from './tally.js';
import { UnfinishedLot } from './unfinished.js';

export interface ChosenKeys {
  /** In the order of their ids. */
  readonly keys: readonly StoredKey[];
  /** The ids of the keys that the order leaves out. */
  readonly omitted: readonly string[];
  /** Set where the holders stay, and the order names no keys. */
  readonly unfinished: UnfinishedLot | undefined;
}

/**
 * Tells the tally of the keys that are left out or damaged. Throws `USAGE` or `CONFIG` for an order that fits no key. A deletion can be
 * cancelled, so a key that is to be deleted is chosen if it `needsRemoval` of a party.
 */
export function chooseKeys(
  order: LotOrder,
  party: KeyHolder,
  now: Date,
  tally: Tally,
  needsRemoval: (key: ListedKey) => boolean = () => false,
): ChosenKeys {
  const { store, cluster } = party;
  checkChanges(order, cluster);
  const all = store.list();
  if (all.length + store.faults.length === 0)
    throw new MpcError('USAGE', `${displayPath(store.folder)} holds no key`, {
      hint: 'run the command at a party that holds the keys',
    });
  const known = new Set([...partiesOf(cluster), ...all.flatMap(possibleHolders)]);
  const stranger = leaversOf(order).find((name) => !known.has(name));
  if (stranger !== undefined)
    throw new MpcError(
      'USAGE',
      `${stranger} is not a party of the cluster, and holds no key of ${store.party}`,
      {
        hint: 'correct the name',
      },
    );
  const idsOf = (names: readonly string[]) =>
    new Set(names.map((name) => printId(chooseKey(store, name).keyId)));
  const [only, except] = [order.keys && idsOf(order.keys), idsOf(order.except ?? [])];
  const keys: StoredKey[] = [];
  for (const listed of all) {
    const id = printId(listed.keyId);
    if (only?.has(id) === false) continue;
    if (except.has(id)) tally.skip(lotKeyOf(listed), 'named by --except');
    else if (listed.terms.state === 'pending-deletion' && !needsRemoval(listed))
      tally.skip(lotKeyOf(listed), 'to be deleted');
    else keys.push(...unlessDamaged(store, listed.keyId, (fault) => tally.leave(lotKeyOf(listed), fault)));
  }
  if (only === undefined) for (const fault of store.faults) tally.leave({}, fault);
  const isNoted = only === undefined && !changesHolders(order);
  return {
    keys: keys.toSorted((one, other) => Buffer.compare(one.keyId, other.keyId)),
    omitted: [...except],
    unfinished: isNoted ? new UnfinishedLot(store, now, order.again === true) : undefined,
  };
}

const leaversOf = ({ lost = [], replace = [], remove = [] }: LotOrder): readonly PartyName[] => [
  ...lost,
  ...replace.map(([old]) => old),
  ...remove,
];

export const changesHolders = (order: LotOrder): boolean =>
  order.policy !== undefined || leaversOf(order).length + (order.add?.length ?? 0) > 0;

/** The lost parties of the order that have had a share of this key. Only a peer may know that of those that are `removed`. */
export function lostOf(order: LotOrder, key: StoredKey, removed: readonly PartyName[] = []): PartyName[] {
  const { parties } = inForce(key).sharing;
  const owners = [...parties, ...outsidersOf(key, parties), ...removed];
  return lostBy(order).filter((name) => owners.includes(name));
}

/** Why the key needs no other holders. `hasShare` tells whether a party says that it has a share in force. Throws as `policyAfter`. */
export function whyUnchanged(
  order: LotOrder,
  key: StoredKey,
  { cluster }: KeyHolder,
  hasShare: (party: PartyName) => boolean,
): string | undefined {
  const { policy } = inForce(key).sharing;
  if (formatPolicy(policyAfter(policy, order, cluster)) !== formatPolicy(policy)) return undefined;
  const lost = lostOf(order, key);
  if (lost.length === 0) return 'held as wanted already';
  // After an attempt that was cut off, a party may have a share that is not in force.
  const isSettled = knownOf(key).every(({ confirmed }) => confirmed);
  return !order.again && isSettled && lost.every(hasShare)
    ? `${lost.join(', ')} already reports a share; --again includes such keys`
    : undefined;
}

/** Where the user wants the backups of the new shares. Throws `FILE` for an unfit folder. */
export function backupsOf(
  { backups }: LotOrder,
  self: PartyName,
): (Pick<BackupTarget, 'recipient'> & BackupInputs) | undefined {
  if (backups === undefined) return undefined;
  const { to, folder } = backups;
  const { recipient } = newTarget({ to, file: join(folder, `${self}-new.backup`) });
  return {
    recipient,
    backupTarget: ({ sharing }) => ({ recipient, file: join(folder, `${backupStem(self, sharing)}.backup`) }),
  };
}
