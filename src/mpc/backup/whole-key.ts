/**
 * Checks whether a set of backups is enough to rebuild the whole private key, and rebuilds the key from the
 * backups of a quorum (docs/security/protocol.md §4).
 */
import { equalBytes, Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { formatPolicy, isSatisfied, leaves, type Policy, reduceQuorum } from '../crypto/access/policy.js';
import { policyWords } from '../crypto/access/policy-words.js';
import { coefficients } from '../crypto/access/sharing.js';
import { SCALAR_BYTES } from '../crypto/curve/curve.js';
import { type ClaimedSharing, printId } from '../protocol/key-share.js';
import { isSameSharing } from '../protocol/stored-sharing.js';
import type { Backup, BackupSubject } from './backup-file.js';

/**
 * The parties whose backups together give the key, no more than are needed. Throws `BACKUP`, and says what is
 * missing, unless the backups are of one sharing and their parties satisfy its policy. Each backup must have
 * been verified.
 */
export function quorumOf(backups: readonly Backup[]): PartyName[] {
  const subjects = backups.map(({ subject }) => subject);
  const [{ policy, epoch }] = subjects as [BackupSubject];
  checkOneSharing(subjects);
  const present = new Set(subjects.map(({ party }) => party));
  const quorum = reduceQuorum(policy, present);
  if (quorum !== undefined) return quorum;
  throw new MpcError(
    'BACKUP',
    `too few backups to rebuild the key: it needs ${policyWords(formatPolicy(policy))}, and these are only of ${[...present].join(', ')}`,
    { hint: `add the backups of ${missing(policy, present).join(' and ')}, of epoch ${epoch}, for example` },
  );
}

/** The first parties that satisfy the policy together with those `present`, none of them needless. */
function missing(policy: Policy, present: ReadonlySet<PartyName>): PartyName[] {
  const all = new Set(leaves(policy));
  for (const party of leaves(policy).reverse()) {
    if (present.has(party)) continue;
    all.delete(party);
    if (!isSatisfied(policy, all)) all.add(party);
  }
  return leaves(policy).filter((party) => all.has(party) && !present.has(party));
}

function checkOneSharing(subjects: readonly BackupSubject[]): void {
  const [first] = subjects as [BackupSubject];
  const refuse = (of: (subject: BackupSubject) => string, hint: string): never => {
    const list = subjects.map((subject) => `${subject.party}'s of ${of(subject)}`).join(', ');
    throw new MpcError('BACKUP', `the backups do not belong together: ${list}`, { hint });
  };
  if (!subjects.every(({ keyId }) => equalBytes(keyId, first.keyId)))
    refuse(({ keyId }) => `the key ${printId(keyId).slice(0, 8)}`, 'give backups of one key');
  if (!subjects.every((subject) => isSameSharing(subject, first)))
    refuse(
      ({ epoch, shid }) => `epoch ${epoch} (sharing ${printId(shid).slice(0, 12)})`,
      'give backups that were made after the same refresh: shares of different sharings do not fit together',
    );
}

/**
 * Returns the private key x, 32 bytes, with x·G = X. `shares` are the decrypted shares of the parties that
 * {@link quorumOf} has returned. Throws `BACKUP` when they do not give the key.
 */
export function rebuildKey(
  { curve, policy, publicKey }: ClaimedSharing,
  shares: ReadonlyMap<PartyName, Secret>,
): Secret {
  const lambda = coefficients(curve, policy, shares.keys());
  const x = curve.mod(
    [...lambda].reduce((sum, [party, factor]) => sum + factor * shares.get(party)!.toBigint(), 0n),
  );
  if (curve.multiplyBase(x).equals(publicKey)) return Secret.fromBigint(x, SCALAR_BYTES);
  throw new MpcError('BACKUP', 'the shares in the backups do not add up to their public key', {
    hint: 'verify the backups together: at least one is forged',
  });
}
