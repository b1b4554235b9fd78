/** Creates, verifies and decrypts backups of one party's shares, encrypted to one recovery key. */
import { equalBytes, type Secret } from '../../core/bytes.js';
import { MpcError } from '../../core/errors.js';
import { createBackup, recoverShare, verifyBackup } from '../../protocol/backup/backup.js';
import { backupToText, parseBackup } from '../../protocol/backup/backup-file.js';
import { privateKeyFromPem, type Recipient, recipientFromPem } from '../../protocol/backup/recipient.js';
import type { KeyShare, Sharing } from '../../protocol/key-share.js';
import type { Compute } from '../../protocol/session/run.js';
import { makeKeyPair } from './recovery-key.js';

/** A backup that this party made. */
export interface CreatedBackup {
  readonly label: string;
  readonly scheme: string;
  /** The binary form of the backup file. */
  readonly bytes: Uint8Array;
  /** Whether the recovery key was generated in this run. */
  readonly ownKey: boolean;
}

/**
 * The recovery key to which backups are encrypted. `privatePem` is set if the key was generated for this run.
 */
export interface RecoveryKey {
  readonly recipient: Recipient;
  readonly privatePem?: Secret;
}

/**
 * Generates an RSA recovery key, unless `signal` is aborted first. The caller must dispose of the private
 * key.
 */
export async function makeRecoveryKey(signal: AbortSignal): Promise<RecoveryKey> {
  const { publicPem, privatePem } = await makeKeyPair('rsa-3072', signal);
  return { recipient: recipientFromPem(publicPem), privatePem };
}

export interface BackupMakerOptions {
  /**
   * The recovery key, which may still be being generated. If that fails, the error is thrown when the key is
   * first needed.
   */
  readonly key: Promise<RecoveryKey>;
  readonly compute: Compute;
  /** The label of the next backup. */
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

  /** Creates a backup of the party's share x_i. */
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

/** Returns the text that is stored in a backup file. */
export const backupText = ({ bytes }: CreatedBackup): string => backupToText(bytes);
