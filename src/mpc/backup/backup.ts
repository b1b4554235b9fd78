/**
 * Creates, verifies and opens backups of shares (docs/security/protocol.md §10).
 *
 * This folder implements backups by publicly verifiable encryption.
 */
import { equalBytes, type Secret, toHex } from '../../core/bytes.js';
import { invariant, MpcError, type PartyName } from '../../core/errors.js';
import { leaves, policyBytes } from '../crypto/access/policy.js';
import { isConsistent } from '../crypto/access/sharing.js';
import type { Point } from '../crypto/curve/curve.js';
import { keyIdOf } from '../crypto/curve/key-id.js';
import type { Compute } from '../protocol/session/run.js';
import { type Backup, type BackupSubject, encodeBackup, isLabel } from './backup-file.js';
import { decrypt, type Statement } from './pve.js';
import { encryptJob, statementToPlain, verifyJob } from './pve-jobs.js';
import { fingerprint, type Recipient, type RecipientPrivateKey } from './recipient.js';

export function statementOf(subject: BackupSubject, recipient: Recipient): Statement {
  const { curve, label, keyId, shid, epoch, party, publicKey, publicShares, policy, history } = subject;
  const shares = leaves(policy).map((name) => publicShares.get(name)!.toBytes());
  const facts = [keyId, shid, BigInt(epoch), party, publicKey.toBytes(), shares, policyBytes(policy)];
  return {
    curve,
    label,
    Q: publicShares.get(party)!,
    recipient,
    // The shid commits to the history. The chain code is included as well, so that nobody can leave the
    // history out.
    subject: history === undefined ? facts : [...facts, history.chainCode],
  };
}

interface JobOptions {
  readonly signal?: AbortSignal;
}

/**
 * Returns the binary form of a backup of `x`, the 32-byte share of `subject.party`. The caller keeps
 * ownership of `x`. Throws `BUG` unless x·G is that party's public share and the fields of `subject` are
 * consistent.
 */
export async function createBackup(
  compute: Compute,
  subject: BackupSubject,
  x: Secret,
  recipient: Recipient,
  options: JobOptions = {},
): Promise<Uint8Array> {
  const { curve, label, keyId, publicKey, publicShares, policy } = subject;
  invariant(publicShares.size === leaves(policy).length, 'public shares of other parties');
  invariant(equalBytes(keyId, keyIdOf(curve, publicKey)), 'key id of another key');
  invariant(isLabel(label), 'not a label');
  const statement = statementToPlain(statementOf(subject, recipient));
  const ciphertext = await compute(encryptJob, { statement, secret: x.bytes }, options);
  return encodeBackup(subject, recipient, ciphertext);
}

/** Values that the verifier knows from another source. The backup must agree with them. */
export interface Expected {
  readonly publicKey?: Point | undefined;
  /** The party that must own the share. */
  readonly shareOf?: PartyName | undefined;
  /** X_i of the party, from the cluster's own record. */
  readonly publicShare?: Point | undefined;
  readonly recipient?: Recipient | undefined;
}

/**
 * The strongest evidence that a verified backup was compared with:
 * - `itself`: the proof holds, but the creator of the file chose the key too;
 * - `public key`: x is a share in *a* sharing of that key, which the creator may have chosen;
 * - `public share`: x is *this* party's share.
 */
export type VerifiedAgainst = 'itself' | 'public key' | 'public share';

const DISTRUST_HINT = 'do not rely on this backup: get an intact copy, or have the party make a new one';

/**
 * Verifies, without any secret, that the recipient can open `backup` to the share that it claims. Throws
 * `BACKUP` and says what is wrong. Compares the claims with `expected` first, because the proof takes longer.
 */
export async function verifyBackup(
  compute: Compute,
  { subject, recipient, ciphertext }: Backup,
  expected: Expected = {},
  options: JobOptions = {},
): Promise<VerifiedAgainst> {
  checkExpected(subject, recipient, expected);
  const { curve, policy, publicKey, publicShares } = subject;
  if (!isConsistent(curve, policy, publicKey, publicShares))
    throw new MpcError('BACKUP', 'the public shares in the backup do not add up to its public key', {
      hint: DISTRUST_HINT,
    });
  const statement = statementToPlain(statementOf(subject, recipient));
  if (!(await compute(verifyJob, { statement, ciphertext }, options)))
    throw new MpcError('BACKUP', 'the proof in the backup is wrong', { hint: DISTRUST_HINT });
  if (expected.publicShare !== undefined) return 'public share';
  return expected.publicKey !== undefined ? 'public key' : 'itself';
}

function checkExpected(subject: BackupSubject, recipient: Recipient, expected: Expected): void {
  const refuse = (what: string, found: string, wanted: string): never => {
    throw new MpcError('BACKUP', `the backup is ${what} ${found}, not ${wanted}`, {
      hint: 'check that this is the right file, and that you compare it with the right key and party',
    });
  };
  const { curve, party, publicKey, publicShares } = subject;
  const checkPoint = (what: string, found: Point, wanted: Point | undefined): void => {
    if (wanted === undefined) return;
    if (wanted.curve !== curve) refuse('on the curve', curve.name, wanted.curve.name);
    if (!wanted.equals(found)) refuse(what, toHex(found.toBytes()), toHex(wanted.toBytes()));
  };
  checkPoint('of the public key', publicKey, expected.publicKey);
  checkPoint('of the share', publicShares.get(party)!, expected.publicShare);
  if (expected.shareOf !== undefined && expected.shareOf !== party)
    refuse('of the share of', party, expected.shareOf);
  if (expected.recipient !== undefined && !equalBytes(expected.recipient.encoded, recipient.encoded))
    refuse('encrypted to the key', fingerprint(recipient), fingerprint(expected.recipient));
}

/**
 * The share in `backup`, 32 bytes: x·G is the public share of `subject.party`. One intact row is enough.
 * Throws `BACKUP` when `privateKey` belongs to another recipient, or no row opens.
 */
export function recoverShare(
  { subject, recipient, ciphertext }: Backup,
  privateKey: RecipientPrivateKey,
): Secret {
  if (!equalBytes(privateKey.recipient.encoded, recipient.encoded)) {
    const wanted = fingerprint(recipient);
    const given = fingerprint(privateKey.recipient);
    throw new MpcError(
      'BACKUP',
      `wrong recovery key: the backup is encrypted to ${wanted}, the key is ${given}`,
      { hint: 'use the private key whose public key has the first fingerprint' },
    );
  }
  const x = decrypt(statementOf(subject, recipient), ciphertext, privateKey);
  if (x !== undefined) return x;
  throw new MpcError(
    'BACKUP',
    'the backup does not open to the share that it claims: it is damaged or forged',
    {
      hint: 'use another copy or an older backup; `ecdsa-mpc backup verify` finds a valid one without the key',
    },
  );
}
