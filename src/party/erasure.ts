/**
 * The only code that erases shares (docs/security/protocol.md §9). Before each erasure, an audit record is
 * synced to the disk that says what is erased, why, and on whose authority. A party's last share of a key is
 * erased only
 *
 * - after a resharing that the party has approved and noted,
 * - after a deletion that it has approved, once its peers agree that the waiting period is over, or
 * - on a command of its operator.
 */
import { invariant, type PartyName } from '../core/errors.js';
import type { Confirmation } from '../protocol/key-share.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import type { ConfirmedSharing, Keystore, SharingInfo } from '../storage/keystore/keystore.js';
import { recoveryStateOf } from './backups/losses.js';
import type { KeyLog } from './key-log.js';

/** The reason for an erasure, and on whose authority it happens. */
type ErasureCause = Pick<AuditEventOf<'share-erased'>, 'why' | 'successor' | 'parties' | 'by'>;

export class ShareEraser {
  readonly #store: Keystore;
  readonly #log: KeyLog;

  constructor(store: Keystore, log: KeyLog) {
    this.#store = store;
    this.#log = log;
  }

  /**
   * Erases the shares that `sharing` replaces, after all of its parties have proved that they hold their
   * shares. This party must hold a share of `sharing`, or have noted it.
   */
  replaced(sharing: Sharing, confirmation: Confirmation | undefined): void {
    const why = sharing.parties.includes(this.#store.party) ? 'replaced' : 'left';
    this.#confirm(sharing, confirmation, { why, by: 'parties' });
  }

  /**
   * Erases the shares that `sharing` replaces, without a confirmation. Used if the operators of a recovered
   * quorum trust each other, and this later sharing is the only one that they can all use.
   */
  overruled(sharing: Sharing): void {
    this.#confirm(sharing, undefined, { why: 'replaced', by: 'operator' });
  }

  /**
   * Erases this party's shares on its operator's command, given the proof that the key has moved to other
   * holders.
   */
  forgotten({ sharing, confirmation }: ConfirmedSharing): void {
    this.#store.addSuccessor(sharing);
    this.#confirm(sharing, confirmation, { why: 'left', by: 'operator' });
  }

  /**
   * Erases a deleted key after its waiting period. `by` lists the peers that agree that the period is over,
   * or is `operator`. The operator may also erase a key that is still being recovered.
   */
  deleted(keyId: Uint8Array, by: readonly PartyName[] | 'operator'): void {
    const key = this.#store.key(keyId);
    invariant(
      key !== undefined &&
        (key.terms.state === 'pending-deletion' ||
          (by === 'operator' && recoveryStateOf(this.#store).isRecovering(printId(keyId)))),
      'a key is erased that nobody has deleted',
    );
    const authority: Omit<ErasureCause, 'why'> =
      by === 'operator' ? { by } : { by: 'parties', parties: [...by] };
    this.#record(key.sharings, true, { why: 'deleted', ...authority });
    this.#store.eraseKey(keyId);
  }

  #confirm(
    { keyId, shid, parties }: Sharing,
    confirmation: Confirmation | undefined,
    { why, by }: Pick<ErasureCause, 'why' | 'by'>,
  ): void {
    const cause = { why, by, successor: printId(shid), parties: [...parties] };
    this.#store.confirmSharing(keyId, shid, confirmation, (replaced, isAll) =>
      this.#record(replaced, isAll, cause),
    );
  }

  /**
   * Writes and syncs one audit record for each share. `isAll` means that the party keeps no share of the key.
   */
  #record(erased: readonly SharingInfo[], isAll: boolean, cause: ErasureCause): void {
    for (const [at, { sharing }] of erased.entries())
      this.#log.record({
        event: isAll && at === erased.length - 1 ? 'erased' : 'share-erased',
        key: printId(sharing.keyId),
        epoch: sharing.epoch,
        sharing: printId(sharing.shid),
        ...cause,
      });
    this.#log.sync();
  }
}
