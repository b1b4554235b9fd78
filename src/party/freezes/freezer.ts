/**
 * Freezes keys and lifts freezes, and records each change in the audit log. A freeze takes effect before it
 * is recorded, but a lifting is recorded before it takes effect. A disk failure or a crash therefore leaves a
 * key frozen rather than unfrozen.
 */
import {
  type ApproverFreeze,
  type FreezeLifting,
  type FreezeName,
  freezeRecord,
  liftingRecord,
} from '../../approvals/freeze.js';
import { fromHex } from '../../core/bytes.js';
import { asMpcError, MpcError, type PartyName } from '../../core/errors.js';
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
   * Freezes the key for this party's operator. If that freeze already exists, only writes the file again.
   * `parties` is set if the freeze is restored after the state folder was lost, and lists the peers that
   * reported it.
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
   * Applies an approver's freeze that the caller has accepted. If this party could not verify the freeze,
   * `parties` lists the holders that reported it.
   */
  take(freeze: ApproverFreeze, now: Date, parties?: readonly PartyName[]): void {
    freezesOf(this.#store).add({ freeze, since: now.toISOString() });
    this.#persistFreeze(freeze.key, [freezeRecord(freeze, parties)]);
  }

  /**
   * Lifts an approver's freeze, after the caller has checked that the request to lift it was approved. If
   * this party did not take part in that request, `parties` lists the parties that reported it.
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
   * Stores the freezes of a key of which this party is about to get a share. Each active freeze comes with
   * the holders that reported it.
   */
  inherit(
    key: string,
    standing: readonly { readonly freeze: ApproverFreeze; readonly parties: readonly PartyName[] }[],
    lifted: readonly FreezeName[],
    now: Date,
  ): void {
    const freezes = freezesOf(this.#store);
    // Ignore reported liftings of freezes that are active here, because lifting those needs a proof.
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
   * Writes a freeze that is already active in memory to the disk. Records and reports it even if the write
   * fails.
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
