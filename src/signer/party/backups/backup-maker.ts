/** Creates, verifies and decrypts backups of one party's shares, encrypted to one recovery key. */
import { equalBytes, Secret } from '../../../core/bytes.js';
import { MpcError } from '../../../core/errors.js';
import { createBackup, recoverShare, verifyBackup } from '../../../mpc/backup/backup.js';
import { backupToText, parseBackup } from '../../../mpc/backup/backup-file.js';
import { privateKeyFromPem, type Recipient, recipientFromPem } from '../../../mpc/backup/recipient.js';
import { rsaRecoveryKey } from '../../../mpc/backup/recovery-key-job.js';
import type { KeyShare, Sharing } from '../../../mpc/protocol/key-share.js';
import type { Compute } from '../../../mpc/protocol/session/run.js';

export interface CreatedBackup {
  readonly label: string;
  readonly scheme: string;
  /** The binary form of the backup file. */
  readonly bytes: Uint8Array;
  /** Whether this process generated the recovery key itself. False if the user supplied the recovery key. */
  readonly ownKey: boolean;
}

/**
 * The recovery key to which backups are encrypted. `recipient` is the public key. The private key
 * `privatePem` is set only if this process generated the recovery key itself.
 */
export interface RecoveryKey {
  readonly recipient: Recipient;
  readonly privatePem?: Secret;
}

/**
 * Generates an RSA recovery key. Rejects if `signal` is aborted first. The caller must dispose of the private
 * key.
 */
export async function makeRecoveryKey(compute: Compute, signal: AbortSignal): Promise<RecoveryKey> {
  const { publicPem, secret } = await compute(rsaRecoveryKey, undefined, { signal });
  return { recipient: recipientFromPem(publicPem), privatePem: Secret.own(secret.privatePem) };
}

export interface BackupMakerOptions {
  /**
   * The recovery key, as a promise because its generation may still be running. If the generation fails, the
   * error is thrown when the key is first needed.
   */
  readonly key: Promise<RecoveryKey>;
  readonly compute: Compute;
  /** Returns the label of the next backup. The label is a name that is stored inside the backup. */
  readonly label: () => string;
  /** Aborts the creation and verification of backups. */
  readonly signal: AbortSignal;
}

export class BackupMaker {
  readonly #key: Promise<RecoveryKey>;
  readonly #compute: Compute;
  readonly #label: () => string;
  readonly #signal: AbortSignal;

  constructor({ key, compute, label, signal }: BackupMakerOptions) {
    this.#key = key;
    this.#compute = compute;
    this.#label = label;
    this.#signal = signal;
  }

  async create({ sharing, self, x }: KeyShare): Promise<CreatedBackup> {
    const label = this.#label();
    const { recipient, privatePem } = await this.#key;
    const subject = { ...sharing, label, party: self };
    const bytes = await createBackup(this.#compute, subject, x, recipient, { signal: this.#signal });
    return { label, scheme: recipient.scheme, bytes, ownKey: privatePem !== undefined };
  }

  /** Throws `BACKUP` unless the backup holds the share of `self` in `sharing`. This check needs no secret. */
  async verify({ bytes }: CreatedBackup, self: string, sharing: Sharing): Promise<void> {
    const expected = {
      publicKey: sharing.publicKey,
      shareOf: self,
      publicShare: sharing.publicShares.get(self)!,
      recipient: (await this.#key).recipient,
    };
    await verifyBackup(this.#compute, parseBackup(bytes), expected, { signal: this.#signal });
  }

  /**
   * Decrypts the backup with the private recovery key, and throws `BACKUP` unless the result equals the
   * original share. Returns false if this party does not have the private key.
   */
  async recoverAndCompare({ bytes }: CreatedBackup, { x }: KeyShare): Promise<boolean> {
    const { privatePem } = await this.#key;
    if (privatePem === undefined) return false;
    using recovered = recoverShare(parseBackup(bytes), privateKeyFromPem(privatePem.bytes));
    if (!equalBytes(recovered.bytes, x.bytes)) {
      throw new MpcError('BACKUP', 'the share recovered from the backup is not the one it was made of');
    }
    return true;
  }
}

export const backupText = ({ bytes }: CreatedBackup): string => backupToText(bytes);
