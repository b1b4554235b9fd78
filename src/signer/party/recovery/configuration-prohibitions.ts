/**
 * Copies a party's prohibitions, which are its freezes and suspensions, into the configuration file of its
 * backup folder, and back into a state folder.
 */
import { setImmediate } from 'node:timers/promises';
import { z } from 'zod';
import { fromHex } from '../../../core/bytes.js';
import { systemClock } from '../../../core/clock.js';
import { growingFolderOnDisk } from '../../storage/files/growing-folder.js';
import { Journal } from '../../storage/journal/journal.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import { recoveryStateOf } from '../backups/losses.js';
import { Freezer } from '../freezes/freezer.js';
import { freezesOf, freezesSchema } from '../freezes/freezes.js';
import {
  covers,
  entryKey,
  isProhibitionInForce,
  type ProhibitionEntry,
  prohibitionEntrySchema,
  prohibitionsIn,
} from '../freezes/prohibition-entry.js';
import type { KeyLog } from '../key-log.js';

/** Liftings are saved, too. Otherwise another party's older copy would bring back what they have ended. */
export const savedProhibitionsSchema = z.strictObject({
  /** The freezes of this party's operator, and those of approvers. */
  freezes: freezesSchema,
  /** The suspensions, and the freezes of other operators. */
  /** The signed decisions. Stored backups have this name. */
  statements: z.array(prohibitionEntrySchema),
});
export type SavedProhibitions = z.output<typeof savedProhibitionsSchema>;

export function savedProhibitions(store: Keystore, journal: Pick<Journal, 'table'>): SavedProhibitions {
  const table = prohibitionsIn(journal);
  // Leave out the signed decisions of this operator's own freezes. A daemon signs them anew from `freezes`.
  const isSaved = ({ of, author, number }: ProhibitionEntry): boolean =>
    of === 'suspension' || (author !== store.party && number > 0);
  const statements = table.keys().map((key) => table.get(key)!);
  return { freezes: freezesOf(store).content, statements: statements.filter(isSaved) };
}

/**
 * Adds saved prohibitions to a state folder. Nothing that the folder has is lifted, and nothing that it knows
 * to be lifted comes back, so it is safe to repeat this.
 */
export function restoreProhibitions(
  store: Keystore,
  journal: Pick<Journal, 'table' | 'sync'>,
  { freezes, statements }: SavedProhibitions,
  log: KeyLog,
): void {
  restoreFreezes(store, freezes, log);
  const table = prohibitionsIn(journal);
  for (const saved of statements) {
    const known = table.get(entryKey(saved));
    if (known !== undefined && (!isProhibitionInForce(saved) || covers(known, saved.number))) continue;
    const { number, prohibition } = saved;
    // The copy may be old, so the prohibition counts as heard and not as given here. A daemon would otherwise
    // issue it again at the peers that have seen it lifted.
    const entry = { ...(known ?? saved), number, prohibition, isGivenHere: false };
    table.put(entryKey(entry), entry);
    if (entry.of !== 'suspension' || !isProhibitionInForce(entry)) continue;
    const reason = 'restored from the backup folder';
    log.record({ event: 'suspension', person: entry.subject, by: entry.author, suspended: true, reason });
  }
  journal.sync();
  log.sync();
}

function restoreFreezes(store: Keystore, saved: SavedProhibitions['freezes'], log: KeyLog): void {
  const freezes = freezesOf(store);
  const freezer = new Freezer(store, log, () => {});
  // A state folder does not remember that its operator has lifted a freeze. So leave the keys alone that it
  // has never lost.
  const isLost = (key: string): boolean =>
    store.list([fromHex(key)!]).length === 0 || recoveryStateOf(store).isRecovering(key);
  for (const { key, since } of saved.operator) if (isLost(key)) freezer.freeze(key, new Date(since));
  for (const proof of saved.proofs)
    if (!freezes.isActive(proof) && !freezes.isLifted(proof)) freezes.lift(proof, proof);
  for (const name of saved.lifted) if (!freezes.isActive(name)) freezes.lift(name);
  if (saved.lifted.length > 0) freezes.write();
  // The approver may have been removed since, so the audit record names this party as the freeze's witness.
  for (const { freeze, since } of saved.standing)
    if (!freezes.isActive(freeze) && !freezes.isLifted(freeze))
      freezer.take(freeze, new Date(since), [store.party]);
}

/** Opens the journal of an open state folder for a moment. It is closed before any compaction is due. */
export const openJournal = (store: Keystore): Journal =>
  Journal.open({
    folder: growingFolderOnDisk(store.folder),
    deriveKey: (purpose) => store.deriveKey(purpose),
    clock: systemClock,
    pause: () => setImmediate(),
    warn() {},
  });
