/**
 * The only place that erases shares (docs/security/protocol.md §9). Each erasure is in the audit log, on the disk, before it happens: what
 * is erased, why, and on whose word. A party's last share of a key goes only
 *
 * - for a resharing that the party has approved and noted,
 * - for a deletion that it has approved, when the days are over for its peers, too, or
 * - on the command of its operator.
 */
import { invariant, type PartyName } from '../core/errors.js';
import type { Confirmation } from '../protocol/key-share.js';
import { printId, type Sharing } from '../protocol/key-share.js';
import type { AuditEventOf } from '../storage/audit/record.js';
import type { ConfirmedSharing, Keystore, SharingInfo } from '../storage/keystore/keystore.js';
import { lossesOf } from './backups/losses.js';
import type { KeyLog } from './key-log.js';

/** Why shares are erased, and on whose word. */
type Cause = Pick<AuditEventOf<'share-erased'>, 'why' | 'successor' | 'parties' | 'by'>;

export class ShareEraser {
  readonly #store: Keystore;
  readonly #log: KeyLog;

  constructor(store: Keystore, log: KeyLog) {
    this.#store = store;
    this.#log = log;
  }

  /** All parties of `sharing` have proved their shares: erases what it replaces. This party has a share of it, or has noted it. */
  replaced(sharing: Sharing, confirmation: Confirmation | undefined): void {
    const why = sharing.parties.includes(this.#store.party) ? 'replaced' : 'left';
    this.#confirm(sharing, confirmation, { why, by: 'parties' });
  }

  /** The operators of a recovered quorum trust each other, and only this later sharing serves them: erases what it replaces. */
  overruled(sharing: Sharing): void {
    this.#confirm(sharing, undefined, { why: 'replaced', by: 'operator' });
  }

  /** The operator gives up a key that is proved to have other holders. */
  forgotten({ sharing, confirmation }: ConfirmedSharing): void {
    this.#store.addSuccessor(sharing);
    this.#confirm(sharing, confirmation, { why: 'left', by: 'operator' });
  }

  /** The days of a deleted key are over, as these peers say, or the operator, who may also give up a recovered key. */
  deleted(keyId: Uint8Array, by: readonly PartyName[] | 'operator'): void {
    const key = this.#store.key(keyId);
    invariant(
      key !== undefined &&
        (key.terms.state === 'pending-deletion' ||
          (by === 'operator' && lossesOf(this.#store).isRecovering(printId(keyId)))),
      'a key is erased that nobody has deleted',
    );
    const word: Omit<Cause, 'why'> = by === 'operator' ? { by } : { by: 'parties', parties: [...by] };
    this.#record(key.sharings, true, { why: 'deleted', ...word });
    this.#store.eraseKey(keyId);
  }

  #confirm(
    { keyId, shid, parties }: Sharing,
    confirmation: Confirmation | undefined,
    { why, by }: Pick<Cause, 'why' | 'by'>,
  ): void {
    const cause = { why, by, successor: printId(shid), parties: [...parties] };
    this.#store.confirmSharing(keyId, shid, confirmation, (replaced, isAll) =>
      this.#record(replaced, isAll, cause),
    );
  }

  /** `isAll`: the party keeps no share of the key. */
  #record(erased: readonly SharingInfo[], isAll: boolean, cause: Cause): void {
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
