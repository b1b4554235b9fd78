/** The event that reports on one key of a batch operation (`refresh --all` or `reshare --all`). */
import type { ErrorCode, PartyName } from '../../core/errors.js';

/**
 * The state of one key. `left` means that the key was not processed because of an error. A `waiting` event is
 * always followed by another event for that key.
 *
 * If the batch operation removes a party, a `skipped` key can later be reported as `left`. That happens if
 * the party may have got a share of the key while the batch operation was running.
 */
export interface BatchKeyEvent {
  readonly event: 'lot-key';
  readonly party: PartyName;
  /**
   * The key id in hex. It is missing for a damaged key. If only peers hold the key, this is just the first 16
   * digits of the id.
   */
  readonly keyId?: string | undefined;
  readonly name?: string | undefined;
  readonly state: 'waiting' | 'done' | 'skipped' | 'left';
  /**
   * The next three fields are set for a key that is done: its new epoch, its holders, and the file of this
   * party's backup.
   */
  readonly epoch?: number | undefined;
  readonly parties?: readonly PartyName[] | undefined;
  readonly backup?: string | undefined;
  /** The reason for the state `skipped` or `left`. */
  readonly reason?: string | undefined;
  readonly code?: ErrorCode | undefined;
  readonly hint?: string | undefined;
}
