/**
 * The TLS keys that this party's operator has locked with `certs lock`. A locked key opens no connection, and
 * its signatures count as those of a replaced key, whatever the cluster file pins.
 */
import type { PartyName } from '../../core/errors.js';

export interface TlsKeyLock {
  readonly peer: PartyName;
  /** The key's fingerprint. If the key was unknown, it is missing, and all keys of `peer` are locked. */
  readonly publicKey?: string | undefined;
}

/** A locked key is refused under every name, because the CA may have certified it for several. */
export const isLocked = (locks: readonly TlsKeyLock[], party: PartyName, publicKey: string): boolean =>
  locks.some((lock) => (lock.publicKey === undefined ? lock.peer === party : lock.publicKey === publicKey));
