/**
 * Opens a backup that is encrypted to trustees (docs/security/protocol.md §10, "Trustees"). The machine that
 * recovers the share creates a one-time P-256 key. Each trustee decrypts a part of one row, and returns it
 * encrypted to that key.
 */
import { concatBytes, type Random, Secret, toHex } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { savedHex, unwrapped } from '../../core/saved-text.js';
import { hash } from '../../core/transcript.js';
import { isSatisfied, reduceQuorum } from '../crypto/access/policy.js';
import { coefficients } from '../crypto/access/sharing.js';
import { statementOf } from './backup.js';
import type { Backup } from './backup-file.js';
import { COINS_BYTES, pointOf } from './hpke-recipient.js';
import { infoHash, unmask } from './pve.js';
import {
  CIPHERTEXT_BYTES,
  generateRecipientKey,
  privateKeyFromPem,
  type RecipientPrivateKey,
  type RecoveryKeyRecipient,
  recipientFromPoint,
} from './recipient.js';
import { isTrustees, partOf, type Trustees } from './trustees.js';

export type TrusteeBackup = Backup & { readonly recipient: Trustees };

export const isTrusteeBackup = (backup: Backup): backup is TrusteeBackup => isTrustees(backup.recipient);

/**
 * The request to the trustees: the key to which they encrypt their answers, and the row to open, counted from
 * 0.
 */
export interface OpeningRequest {
  readonly to: RecoveryKeyRecipient;
  readonly row: number;
}

/** 132 hex digits: the row, and the uncompressed point of the one-time key. */
export const requestToText = ({ to, row }: OpeningRequest): string =>
  toHex(concatBytes(Uint8Array.of(row), pointOf(to.encoded)));

/** Throws `USAGE` unless `text` is a request about a row of `backup`. */
export function requestFromText({ ciphertext }: Backup, text: string): OpeningRequest {
  const bytes = savedHex(text);
  const to = bytes && recipientFromPoint(bytes.subarray(1));
  if (bytes !== undefined && to !== undefined && bytes[0]! < ciphertext.rows.length)
    return { to, row: bytes[0]! };
  throw new MpcError('USAGE', 'the text is not a request to open this backup', {
    hint: 'copy the whole text after --request, as the machine that recovers the share shows it',
  });
}

/** Binds an answer to the backup, the row and the trustee. */
const answerInfo = (
  { subject, recipient, ciphertext }: Backup,
  row: number,
  trustee: PartyName,
): Uint8Array =>
  hash('pve answer', [infoHash(statementOf(subject, recipient), ciphertext.salt), BigInt(row), trustee]);

/** Returns the trustee who owns `key`. Throws `BACKUP` if no trustee of the backup has this key. */
export function trusteeOf({ recipient }: TrusteeBackup, key: RecoveryKeyRecipient): PartyName {
  const own = toHex(key.encoded);
  for (const [name, { encoded }] of recipient.keys) if (toHex(encoded) === own) return name;
  throw new MpcError('BACKUP', 'the recovery key is not that of a trustee of this backup', {
    hint: '`ecdsa-mpc backup inspect` shows the fingerprint of each trustee',
  });
}

/**
 * The answer of the trustee who has `key`, as text: one decryption with that key. Throws `BACKUP` when the
 * part of this row does not open.
 */
export function answerRequest(
  backup: TrusteeBackup,
  { to, row }: OpeningRequest,
  key: RecipientPrivateKey,
  random: Random,
): string {
  const { subject, recipient, ciphertext } = backup;
  const trustee = trusteeOf(backup, key.recipient);
  const info = infoHash(statementOf(subject, recipient), ciphertext.salt);
  using part = key.decrypt(info, partOf(recipient, ciphertext.rows[row]!.c, trustee));
  if (part === undefined)
    throw new MpcError('BACKUP', `the part of ${trustee} in row ${row + 1} does not open`, {
      hint: 'have the machine that recovers the share ask about the next row',
    });
  using coins = Secret.own(random(COINS_BYTES));
  const input = { plaintext: part.bytes, coins: coins.bytes };
  const [answer] = to.encryptAll(answerInfo(backup, row, trustee), [input]);
  return `${trustee} ${toHex(answer!)}`;
}

function partsOf(answer: string): { trustee: string; hex: string } {
  const [trustee = '', ...rest] = answer.trim().split(/\s+/);
  return { trustee, hex: unwrapped(rest.join('')) };
}

/** Collects the answers of trustees to one backup, and opens it. Holds the private one-time key. */
export class Opening implements Disposable {
  readonly #backup: TrusteeBackup;
  readonly #key: RecipientPrivateKey;
  readonly #parts = new Map<PartyName, Secret>();
  #row = 0;

  private constructor(backup: TrusteeBackup, key: RecipientPrivateKey) {
    this.#backup = backup;
    this.#key = key;
  }

  static async start(backup: TrusteeBackup): Promise<Opening> {
    return (await Opening.startAll([backup]))[0]!;
  }

  /**
   * Starts an opening for each backup. They share one request, but each answer is bound to its own backup.
   */
  static async startAll(backups: readonly TrusteeBackup[]): Promise<Opening[]> {
    const { privatePem } = await generateRecipientKey('p256');
    using pem = privatePem;
    const key = privateKeyFromPem(pem.bytes);
    return backups.map((backup) => new Opening(backup, key));
  }

  get request(): OpeningRequest {
    return { to: this.#key.recipient, row: this.#row };
  }

  /** The trustees who have answered about this row. */
  get answered(): ReadonlySet<PartyName> {
    return new Set(this.#parts.keys());
  }

  /**
   * Accepts an answer, and returns the trustee who gave it. Returns undefined if the text is not an answer to
   * this request.
   */
  take(answer: string): PartyName | undefined {
    const { trustee, hex } = partsOf(answer);
    const sealed = savedHex(hex);
    if (sealed === undefined || !this.#backup.recipient.keys.has(trustee)) return undefined;
    const part = this.#key.decrypt(answerInfo(this.#backup, this.#row, trustee), sealed);
    if (part === undefined) return undefined;
    this.#parts.get(trustee)?.dispose();
    this.#parts.set(trustee, part);
    return trustee;
  }

  /** Whether `text` is the start of an answer whose line was wrapped. */
  isBegun(text: string): boolean {
    const { trustee, hex } = partsOf(text);
    const digits = hex.replace(/^0x/i, '');
    const isShort = digits.length < 2 * CIPHERTEXT_BYTES['hpke-p256'];
    return this.#backup.recipient.keys.has(trustee) && isShort && /^[0-9a-f]*$/i.test(digits);
  }

  /** Moves to the next row, and discards the answers. Returns false if there is no further row. */
  nextRow(): boolean {
    this.#forget();
    this.#row += 1;
    return this.#row < this.#backup.ciphertext.rows.length;
  }

  /**
   * Returns the share, 32 bytes, from any quorum of the answers. Returns undefined if no quorum gives the
   * share. Then an answer or the row is wrong. It is impossible to know which, so nobody is named as the
   * culprit.
   */
  open(): Secret | undefined {
    const { subject, recipient, ciphertext } = this.#backup;
    const statement = statementOf(subject, recipient);
    const { curve } = statement;
    for (const quorum of quorumsOf(recipient, [...this.#parts.keys()])) {
      const lambda = coefficients(curve, recipient.policy, quorum);
      const r = [...lambda].reduce(
        (sum, [name, factor]) => sum + factor * this.#parts.get(name)!.toBigint(),
        0n,
      );
      const x = unmask(statement, ciphertext.rows[this.#row]!.z, r);
      if (x !== undefined) return x;
    }
    return undefined;
  }

  #forget(): void {
    for (const part of this.#parts.values()) part.dispose();
    this.#parts.clear();
  }

  [Symbol.dispose](): void {
    this.#forget();
  }
}

/** Every quorum among `present` from which nobody can be left out. There are at most 2^16 subsets. */
function* quorumsOf({ policy }: Trustees, present: readonly PartyName[]): Generator<readonly PartyName[]> {
  for (let subset = 1; subset < 2 ** present.length; subset++) {
    const names = new Set(present.filter((_, index) => ((subset >> index) & 1) === 1));
    if (reduceQuorum(policy, names)?.length === names.size) yield [...names];
  }
}

export const areEnough = ({ recipient }: TrusteeBackup, present: ReadonlySet<PartyName>): boolean =>
  isSatisfied(recipient.policy, present);
