/**
 * Reports the result for each key of a batch operation (`refresh --all` or `reshare --all`), and computes the
 * overall result.
 */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { countOf } from '../../../policy/content/message-type.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { BackupOutcome } from '../operation.js';
import type { BatchOperationOutcome } from '../operations/batch-operation.js';
import type { BatchKeyEvent } from './batch-key.js';

export interface BatchKey {
  readonly keyId?: string | undefined;
  readonly name?: string | undefined;
}

export const batchKeyOf = ({ keyId, terms: attributes }: Pick<ListedKey, 'keyId' | 'terms'>): BatchKey => ({
  keyId: printId(keyId),
  name: attributes.name ?? undefined,
});

/**
 * The maximum number of failed keys that are listed in the final error message. Every key is also reported in
 * its own event.
 */
const MAX_NAMED = 20;

export class KeyTally {
  readonly #party: PartyName;
  readonly #emit: (event: BatchKeyEvent) => void;
  readonly #waiting = new Set<BatchKey>();
  readonly #failed: (readonly [BatchKey, MpcError])[] = [];
  #done = 0;
  #skipped = 0;
  readonly #handled = new Set<string>();

  constructor(party: PartyName, emit: (event: BatchKeyEvent) => void) {
    this.#party = party;
    this.#emit = emit;
  }

  /** The ids of the keys that are waiting, are done, or have failed. */
  get handled(): ReadonlySet<string> {
    return this.#handled;
  }

  markWaiting(key: BatchKey): void {
    this.#waiting.add(key);
    this.#report(key, { state: 'waiting' });
  }

  done(key: BatchKey, { sharing: { epoch, parties }, backup }: BackupOutcome): void {
    this.#done += 1;
    this.#report(key, { state: 'done', epoch, parties, backup: backup?.file });
  }

  skip(key: BatchKey, reason: string): void {
    this.#skipped += 1;
    this.#report(key, { state: 'skipped', reason });
  }

  markFailed(key: BatchKey, error: MpcError): void {
    this.#failed.push([key, error]);
    this.#report(key, { state: 'left', reason: error.message, code: error.code, hint: error.hint });
  }

  /** Marks all waiting keys as failed, because the whole batch operation has ended with `error`. */
  failWaitingKeys(error: MpcError): void {
    for (const key of this.#waiting) this.markFailed(key, error);
  }

  /** Returns the counts. Throws the error of {@link failure} if any key has failed. */
  outcome(): BatchOperationOutcome {
    const error = this.failure();
    if (error !== undefined) throw error;
    return { done: this.#done, skipped: this.#skipped };
  }

  /**
   * Returns an error that names the failed keys, with the code of the first failure. Returns undefined if no
   * key has failed.
   */
  failure(): MpcError | undefined {
    const [first] = this.#failed;
    if (first === undefined) return undefined;
    const { length } = this.#failed;
    const names = this.#failed
      .slice(0, MAX_NAMED)
      .map(([{ name, keyId }]) => name ?? keyId ?? 'a damaged key');
    const more = length > MAX_NAMED ? ` and ${length - MAX_NAMED} more` : '';
    const count = `${length} of ${countOf(length + this.#done, 'key')} ${length === 1 ? 'is' : 'are'} left`;
    return new MpcError(first[1].code, `${count}: ${names.join(', ')}${more}`, {
      hint: 'fix the causes, and run the command again: it processes only the remaining keys',
      culprits: [...new Set(this.#failed.flatMap(([, { culprits }]) => culprits))],
    });
  }

  #report(key: BatchKey, what: Omit<BatchKeyEvent, 'event' | 'party'>): void {
    if (what.state !== 'waiting') this.#waiting.delete(key);
    if (what.state !== 'skipped' && key.keyId !== undefined) this.#handled.add(key.keyId);
    this.#emit({ event: 'lot-key', party: this.#party, ...key, ...what });
  }
}
