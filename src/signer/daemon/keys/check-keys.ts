/**
 * Finds stored keys that cannot be used. Damage to a key's metadata is already detected when the state folder
 * is opened. Reading the shares takes longer, so this file reads them one at a time in the background. A
 * damaged share is then reported before it is needed. The check is repeated, since a file can be damaged at
 * any time.
 *
 * This folder contains the daemon's background tasks that maintain its stored keys.
 */

import { pause } from '../../../core/clock.js';
import { asMpcError, type MpcError } from '../../../core/errors.js';
import type { DaemonContext } from '../context.js';

/** The pause before each key is checked. The check itself takes up to a millisecond. */
const PAUSE_MILLIS = 20;

const REPEAT_MILLIS = 3_600_000;

/**
 * Reads all shares every hour until the daemon stops, and calls `failed` for each key that cannot be used.
 */
export async function checkKeys(
  { store, clock, signal }: Pick<DaemonContext, 'store' | 'clock' | 'signal'>,
  failed: (error: MpcError) => void,
): Promise<void> {
  for (const problem of store.faults) failed(problem);
  while (!signal.aborted) {
    for (const { keyId } of store.list()) {
      await pause(clock, PAUSE_MILLIS, signal).catch(() => {});
      if (signal.aborted) return;
      try {
        const damage = store.verify(keyId);
        if (damage !== undefined) throw damage;
        const { sharings = [] } = store.key(keyId) ?? {};
        for (const { sharing } of sharings) store.loadShare(keyId, sharing.shid)[Symbol.dispose]();
      } catch (error) {
        failed(asMpcError(error));
      }
    }
    await pause(clock, REPEAT_MILLIS, signal).catch(() => {});
  }
}
