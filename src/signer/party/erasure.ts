/**
 * The only code that erases shares (docs/security/protocol.md §9). Before each erasure, an audit record is
 * synced to the disk. The record says what is erased, why, and on whose authority.
 *
 * A party erases its last share of a key in only three cases:
 *
 * - A resharing has moved the key to other holders. The party has approved that resharing, and has stored the
 *   public data of the new sharing.
 * - The party has approved the deletion of the key, and its peers agree that the waiting period is over.
 * - The party's operator runs a command that erases the share.
 */
import { invariant, type PartyName } from '../../core/errors.js';
import type { Confirmation } from '../../mpc/protocol/key-share.js';
import { printId, type Sharing } from '../../mpc/protocol/key-share.js';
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
   * Erases the shares that `sharing` replaces. Call it after all holders of `sharing` have proved that they
   * have their shares. `confirmation` contains these proofs. This party must hold a share of `sharing`, or
   * must have stored the sharing's public data with `Keystore.addSuccessor`.
   */
  replaced(sharing: Sharing, confirmation: Confirmation | undefined): void {
    const why = sharing.parties.includes(this.#store.party) ? 'replaced' : 'left';
    this.#confirm(sharing, confirmation, { why, by: 'parties' });
  }

  /**
   * Like {@link replaced}, but without proofs from the holders. This is for a recovery from backups, in which
   * the proofs were lost. This party and the peers that its operator trusts must hold enough shares of
   * `sharing` to sign.
   */
  overruled(sharing: Sharing): void {
    this.#confirm(sharing, undefined, { why: 'replaced', by: 'operator' });
  }

  /**
   * Erases this party's shares on its operator's command (`keys forget`). The argument proves that the key
   * has moved to other holders.
   */
  forgotten({ sharing, confirmation }: ConfirmedSharing): void {
    this.#store.addSuccessor(sharing);
    this.#confirm(sharing, confirmation, { why: 'left', by: 'operator' });
  }

  /**
   * Erases a deleted key after its waiting period. `by` is either `operator`, or the peers that agree that
   * the period is over.
   *
   * The operator may also erase a key whose recovery from a backup is unfinished, even if nobody has deleted
   * it.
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
   * Writes one audit record for each share, and syncs the log. `isAll` means that the party will have no
   * share of the key left.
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
