/**
 * Freezes keys and lifts freezes, and records each change in the audit log. A new freeze takes effect first
 * and is recorded afterwards. Lifting a freeze uses the opposite order. A disk failure or a crash between the
 * two steps therefore leaves the key frozen rather than unfrozen.
 */

import { fromHex } from '../../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../../core/errors.js';
import {
  type ApproverFreeze,
  type FreezeLifting,
  type FreezeName,
  freezeRecord,
  liftingRecord,
} from '../../approvals/people/freeze.js';
import type { AuditEventOf } from '../../storage/audit/record.js';
import type { Keystore } from '../../storage/keystore/keystore.js';
import type { KeyLog } from '../key-log.js';
import { freezesOf, MAX_INHERITED_LIFTED } from './freezes.js';

export class Freezer {
  readonly #store: Keystore;
  readonly #log: KeyLog;
  readonly #changed: (keyId: Uint8Array) => void;

  /** `changed` is called with the id of a key whose freezes have changed. */
  constructor(store: Keystore, log: KeyLog, changed: (keyId: Uint8Array) => void) {
    this.#store = store;
    this.#log = log;
    this.#changed = changed;
  }

  /**
   * Freezes the key on behalf of this party's operator. If the operator has already frozen the key, the
   * freezes are just saved again, in case the earlier save failed.
   *
   * `parties` is set only when a freeze is restored after the loss of the state folder. It lists the peers
   * that reported the freeze.
   */
  freeze(key: string, now: Date, parties?: readonly PartyName[]): void {
    const freezes = freezesOf(this.#store);
    const isNew = freezes.byOperator(key) === undefined;
    if (isNew) freezes.setByOperator(key, now.toISOString());
    this.#persistFreeze(
      key,
      isNew ? [{ event: 'freeze', key, by: 'operator', parties: parties && [...parties] }] : [],
    );
  }

  /** Lifts the freeze of this party's operator. Returns false if there was none. */
  unfreeze(key: string): boolean {
    const freezes = freezesOf(this.#store);
    const since = freezes.byOperator(key);
    if (since === undefined) return false;
    this.#record([{ event: 'unfreeze', key, by: 'operator' }]);
    freezes.setByOperator(key, undefined);
    try {
      freezes.write();
    } catch (error) {
      freezes.setByOperator(key, since);
      throw error;
    }
    this.#emitEvent({ key }, false);
    this.#changed(fromHex(key)!);
    return true;
  }

  /**
   * Applies a freeze by an approver. The caller must already have checked the freeze. If this party could not
   * verify the approver's signature, it relies on the reports of other holders. `parties` then lists those
   * holders.
   */
  take(freeze: ApproverFreeze, now: Date, parties?: readonly PartyName[]): void {
    freezesOf(this.#store).add({ freeze, since: now.toISOString() });
    this.#persistFreeze(freeze.key, [freezeRecord(freeze, parties)]);
  }

  /**
   * Lifts a freeze by an approver. The caller must have checked that the request to lift the freeze was
   * approved. `parties` is set if this party learned of that request from its peers. It lists those peers.
   */
  lift(lifting: FreezeLifting, parties?: readonly PartyName[]): void {
    const freezes = freezesOf(this.#store);
    if (freezes.isLifted(lifting)) return;
    this.#record([liftingRecord(lifting, parties)]);
    freezes.lift(lifting, lifting);
    freezes.write();
    this.#emitEvent(lifting, false);
    this.#changed(fromHex(lifting.key)!);
  }

  /**
   * Stores the freezes that the holders of a key have reported, before this party gets a share of that key in
   * a resharing. `standing` lists the active freezes, each with the holders that reported it. `lifted` lists
   * the freezes that were lifted.
   */
  inherit(
    key: string,
    standing: readonly { readonly freeze: ApproverFreeze; readonly parties: readonly PartyName[] }[],
    lifted: readonly FreezeName[],
    now: Date,
  ): void {
    const freezes = freezesOf(this.#store);
    // If a freeze is active at this party, ignore a report that it was lifted. Lifting an active freeze needs
    // proof that the approvers agreed, and these reports contain no such proof.
    const unknown = lifted.filter((name) => !freezes.isActive(name) && !freezes.isLifted(name));
    if (unknown.length > 0 && freezes.liftedCount + unknown.length > MAX_INHERITED_LIFTED)
      throw new MpcError(
        'DISAGREEMENT',
        `${this.#store.party} has no room for the lifted freezes of the key`,
      );
    for (const name of unknown) freezes.lift(name);
    const added = standing.filter(({ freeze }) => !freezes.isActive(freeze) && !freezes.isLifted(freeze));
    for (const { freeze } of added) freezes.add({ freeze, since: now.toISOString() });
    if (unknown.length + added.length === 0) return;
    this.#persistFreeze(
      key,
      added.map(({ freeze, parties }) => freezeRecord(freeze, parties)),
    );
  }

  /**
   * Saves the freezes to the disk, after a new freeze has taken effect in memory. Writes the audit records
   * and emits the events even if saving fails.
   */
  #persistFreeze(key: string, records: readonly AuditEventOf<'freeze'>[]): void {
    try {
      freezesOf(this.#store).write();
    } catch (cause) {
      const { code, message } = asMpcError(cause);
      const hint = 'the freeze holds only until this process ends: repair the disk, and freeze the key again';
      throw new MpcError(code, message, { hint, cause });
    } finally {
      this.#record(records);
      for (const { person, freeze: id } of records) this.#emitEvent({ key, person, id }, true);
      this.#changed(fromHex(key)!);
    }
  }

  #record(records: readonly AuditEventOf<'freeze' | 'unfreeze'>[]): void {
    for (const record of records) this.#log.record(record);
    this.#log.sync();
  }

  #emitEvent(
    { key, person, id }: { key: string; person?: string | undefined; id?: string | undefined },
    frozen: boolean,
  ): void {
    this.#log.emit({ event: 'freeze', party: this.#store.party, keyId: key, frozen, person, id });
  }
}
