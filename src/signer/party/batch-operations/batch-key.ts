/** The event that reports on one key of a batch operation (`refresh --all` or `reshare --all`). */
import type { ErrorCode, PartyName } from '../../../core/errors.js';

/**
 * The state of one key in the batch operation. `left` means that the key was left unprocessed because of an
 * error. A `waiting` event is followed by another event for that key.
 *
 * A `skipped` key can later be reported as `left`. For example, a batch that removes charlie skips a key that
 * charlie does not hold. Charlie then gets a share of that key while the batch is still running.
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
