/**
 * Keeps the shares that a recovery opens before it may store any: one of them decrypts the configuration,
 * which the operator must confirm first. Trustees and HSMs are then not asked again for the same backup.
 */
import { setImmediate } from 'node:timers/promises';
import type { Secret } from '../../../core/bytes.js';
import { MpcError, throwIfAborted } from '../../../core/errors.js';
import { recoverShare } from '../../../mpc/backup/backup.js';
import type { Backup } from '../../../mpc/backup/backup-file.js';
import { isTrusteeBackup, type TrusteeBackup } from '../../../mpc/backup/opening.js';
import type { RecipientPrivateKey } from '../../../mpc/backup/recipient.js';

/** Passes each share that the trustees open to `take`, which does not own it. */
export type AskTrustees = (
  backups: readonly TrusteeBackup[],
  take: (backup: Backup, share: Secret) => void,
) => Promise<void>;

export class OpenedShares implements Disposable {
  readonly #key: RecipientPrivateKey | undefined;
  readonly #signal: AbortSignal;
  /**
   * A failure is kept, too. If a second attempt succeeded, the share would be stored without the freezes of
   * the configuration that the first attempt could not decrypt.
   */
  readonly #results = new Map<Backup, Secret | MpcError>();
  #wereTrusteesAsked = false;

  /** `key` is the private recovery key, or undefined if trustees open the backups. */
  constructor(key: RecipientPrivateKey | undefined, signal: AbortSignal) {
    this.#key = key;
    this.#signal = signal;
  }

  get wereTrusteesAsked(): boolean {
    return this.#wereTrusteesAsked;
  }

  /** Has the trustees open `backups`, which must be all that the recovery will need. */
  async askTrustees(backups: readonly Backup[], ask: AskTrustees): Promise<void> {
    const wanted = backups.filter(isTrusteeBackup);
    if (this.#key !== undefined || wanted.length === 0) return;
    this.#wereTrusteesAsked = true;
    await ask(wanted, (backup, share) => this.#results.set(backup, share.clone()));
  }

  /** Returns the share, which this object keeps owning, or why the backup does not open. */
  async open(backup: Backup): Promise<Secret | MpcError> {
    await setImmediate();
    throwIfAborted(this.#signal);
    if (this.#key !== undefined && !this.#results.has(backup))
      this.#results.set(backup, attempt(backup, this.#key));
    return this.#results.get(backup) ?? new MpcError('BACKUP', 'too few trustees have answered');
  }

  /** Returns a copy of the share, or undefined if it has not been opened. Throws if that has failed. */
  copyOf(backup: Backup): Secret | undefined {
    const result = this.#results.get(backup);
    if (result instanceof MpcError) throw result;
    return result?.clone();
  }

  /** Gives the answers that the trustees have given already. */
  readonly replay: AskTrustees = async (backups, take) => {
    for (const backup of backups) {
      using share = this.copyOf(backup);
      if (share !== undefined) take(backup, share);
    }
  };

  [Symbol.dispose](): void {
    for (const result of this.#results.values()) if (!(result instanceof MpcError)) result.dispose();
  }
}

function attempt(backup: Backup, key: RecipientPrivateKey): Secret | MpcError {
  try {
    return recoverShare(backup, key);
  } catch (error) {
    if (error instanceof MpcError) return error;
    throw error;
  }
}
