/** The event that tells of one key of a lot. */
import type { ErrorCode, PartyName } from '../../core/errors.js';

/** What has become of one key. A key that is `waiting` gets one more event. In a removal, a `skipped` key can still be `left`. */
export interface LotKeyEvent {
  readonly event: 'lot-key';
  readonly party: PartyName;
  /** Missing for a damaged key. Only the first 16 digits for a key that only peers hold. */
  readonly keyId?: string | undefined;
  readonly name?: string | undefined;
  readonly state: 'waiting' | 'done' | 'skipped' | 'left';
  /** Of a key that is done: its new epoch, its holders, and the file of this party's backup. */
  readonly epoch?: number | undefined;
  readonly parties?: readonly PartyName[] | undefined;
  readonly backup?: string | undefined;
  /** Why the key is skipped or left. */
  readonly reason?: string | undefined;
  readonly code?: ErrorCode | undefined;
  readonly hint?: string | undefined;
}
