/** Backups for tests: keys with their shares, recovery keys, seeded randomness. */

import { type Random, randomBytes, Secret } from '#src/core/bytes.js';
import { hash } from '#src/core/transcript.js';
import { statementOf } from '#src/mpc/backup/backup.js';
import { type BackupSubject, encodeBackup } from '#src/mpc/backup/backup-file.js';
import { encrypt } from '#src/mpc/backup/pve.js';
import {
  generateRecipientKey,
  privateKeyFromPem,
  type Recipient,
  type RecipientKeyType,
  type RecipientPrivateKey,
  type RecoveryKeyRecipient,
  recipientFromPem,
  type Scheme,
} from '#src/mpc/backup/recipient.js';
import { type Policy, parsePolicy } from '#src/mpc/crypto/access/policy.js';
import { publicShares, share } from '#src/mpc/crypto/access/sharing.js';
import { type CurveName, curveByName } from '#src/mpc/crypto/curve/curve.js';
import { makeSharing, type Sharing } from '#src/mpc/protocol/key-share.js';
import { testHistory } from './history.js';

export const PARTIES = ['alice', 'bob', 'charlie', 'dave'];
const ALL: Policy = parsePolicy({ and: PARTIES }, PARTIES);

/** Random bytes that depend only on `name`. */
export function seededRandom(name: string): Random {
  let count = 0n;
  return (length) => hash('test random', [name, count++], length);
}

export interface Shared {
  readonly subject: BackupSubject & Sharing;
  /** The share of the subject's party, 32 bytes. */
  readonly x: Uint8Array;
}

interface SharedOptions {
  readonly random?: Random;
  /** The private key. The default is a random one. */
  readonly secret?: bigint;
  readonly epoch?: number;
}

/** Splits a key according to `policy`, and returns each party's share, ready to be backed up. */
export function allShares(
  curveName: CurveName,
  policy = ALL,
  { random = randomBytes, secret, epoch = 1 }: SharedOptions = {},
): Shared[] {
  const curve = curveByName(curveName);
  const x = secret ?? curve.randomScalar(random);
  const { shares, commitments } = share(curve, policy, x, random);
  const publicKey = curve.multiplyBase(x);
  const sharing = makeSharing(
    {
      curve,
      policy,
      epoch,
      publicKey,
      publicShares: publicShares(curve, policy, commitments),
    },
    testHistory(random),
  );
  return Array.from(shares, ([party, x_i]) => ({
    subject: { ...sharing, label: `backup-${party}-1`, party },
    x: curve.scalarBytes(x_i),
  }));
}

/** Splits a new key according to `policy`, and returns alice's share. */
export const sharedKey = (curveName: CurveName, policy = ALL, random = randomBytes): Shared =>
  allShares(curveName, policy, { random }).find(({ subject }) => subject.party === 'alice')!;

/** The binary form of a backup of `shared`. */
export function backupOf({ subject, x }: Shared, recipient: Recipient, random = randomBytes): Uint8Array {
  using secret = Secret.own(Uint8Array.from(x));
  return encodeBackup(subject, recipient, encrypt(statementOf(subject, recipient), secret, random));
}

const KEY_TYPE: Readonly<Record<Scheme, RecipientKeyType>> = { 'rsa-oaep': 'rsa-3072', 'hpke-p256': 'p256' };

export interface RecoveryKey {
  readonly recipient: RecoveryKeyRecipient;
  readonly privateKey: RecipientPrivateKey;
  readonly privatePem: string;
}

export async function newRecoveryKey(scheme: Scheme): Promise<RecoveryKey> {
  const { publicPem, privatePem } = await generateRecipientKey(KEY_TYPE[scheme]);
  using pem = privatePem;
  return {
    recipient: recipientFromPem(publicPem),
    privateKey: privateKeyFromPem(pem.bytes),
    privatePem: new TextDecoder().decode(pem.bytes),
  };
}
