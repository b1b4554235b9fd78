/**
 * Tells which stored keys cannot be used. The opening of the state folder finds damaged manifests. Shares take longer, so they
 * are read here, one at a time while the daemon works: a damaged one is known before it is needed.
 */

import { pause } from '../../core/clock.js';
import { asMpcError, type MpcError } from '../../core/errors.js';
import type { DaemonContext } from '../context.js';

/** Pause before each key, which takes up to a millisecond. */
const PAUSE_MILLIS = 20;

/** Resolves when all keys have been read, or the daemon has ended. `failed` is told of each that cannot be used. */
export async function checkKeys(
  { store, clock, signal }: Pick<DaemonContext, 'store' | 'clock' | 'signal'>,
  failed: (error: MpcError) => void,
): Promise<void> {
  for (const fault of store.faults) failed(fault);
  for (const { keyId } of store.list()) {
    await pause(clock, PAUSE_MILLIS, signal).catch(() => {});
    if (signal.aborted) return;
    try {
      const { sharings = [] } = store.key(keyId) ?? {};
      for (const { sharing } of sharings) store.loadShare(keyId, sharing.shid)[Symbol.dispose]();
    } catch (error) {
      failed(asMpcError(error));
    }
  }
}
