/** Hands out, verifies and opens backups of shares (docs/security/protocol.md §10, the library). */

import { checkArgument, checkOptions } from '../../core/arguments.js';
import { equalBytes, Secret, toHex } from '../../core/bytes.js';
import { decodeAs, encodeAs } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isPrivateKey } from '../backup/hpke.js';
import { pointOf } from '../backup/hpke-recipient.js';
import { SCALAR_BYTES } from '../crypto/curve/curve.js';
import { acceptUnproven, makeKeyShare } from '../protocol/key-share.js';
import { MAX_SHARINGS } from '../protocol/session/frames.js';
import { isSameSharing, recordOf } from '../protocol/stored-sharing.js';
import { limitAfter } from '../protocol/succession.js';
import { claimsOf, inTurns, keyFactsOf, type Recorded, refusal, verifiedClaims } from './backup-claims.js';
import { type Entry, readBackup, writeBackup, wrongProof } from './backup-format.js';
import { type Claim, MAX_PROOF_BYTES, open, proofField } from './backup-proofs.js';
import type { RecoverShareOptions, VerifyBackupOptions } from './backup-types.js';
import { UPGRADE } from './errors.js';
import { keyOfHolder, type NamedKeys, needsAll } from './named-keys.js';
import { compressed, storageOf } from './options.js';
import { readRecoveryKey, readRecoveryPublicKey } from './recovery-key.js';
import { Saving } from './saving.js';
import { type HeldShare, type HeldShares, isSamePolicy, readShare, writeShare } from './share.js';
import type { Key } from './types.js';

/** Creates the private key that opens backups: a scalar of P-256, in 32 bytes. */
export function createRecoveryKey(): Key['share'] {
  // Not by HPKE's derivation from a seed, whose hashes pass through strings that cannot be wiped.
  using key = Secret.random(SCALAR_BYTES);
  return isPrivateKey(key.bytes) ? new Uint8Array(key.bytes) : createRecoveryKey();
}

/** The public key of `recoveryKey`, in the 65 bytes of SEC 1's uncompressed encoding. */
export const recoveryPublicKey = (recoveryKey: Uint8Array): Key['publicKey'] =>
  new Uint8Array(pointOf(readRecoveryKey(recoveryKey).recipient.encoded));

/** @deprecated The calls create the backups: give them `recoveryPublicKey`, and see {@link backupOf}. */
export function createBackup(_options: never): never {
  throw new MpcError('USAGE', 'createBackup is gone: the calls create backups, and every share keeps them', {
    hint: `give recoveryPublicKey to keygen, and get a backup with backupOf(share, holder); ${UPGRADE}`,
  });
}

/**
 * Returns the backup of `holder` that `share` keeps, for every sharing that the key may still need. It has no
 * secret, but shows the key's xpub and its holders. Throws `BACKUP` if there is none.
 */
export function backupOf(share: Uint8Array, holder: string): Key['share'] {
  using held = readShare(share);
  const holders = [...new Set(held.shares.flatMap(({ sharing }) => sharing.parties))];
  checkArgument(
    holders.includes(holder),
    'holder is not a holder of the key',
    `give one of ${holders.join(', ')}`,
  );
  const backupIn = ({ recovery }: HeldShare): Uint8Array | null | undefined =>
    recovery?.find((each) => each.holder === holder)?.backup;
  const sharings = held.shares.flatMap((each) => {
    const backup = backupIn(each);
    if (!backup) return [];
    return {
      record: recordOf(each.sharing),
      recoveryKeys: recoveryKeysOf(each)!,
      ciphertext: decodeAs(proofField, backup, MAX_PROOF_BYTES),
    };
  });
  // Only the last sharing is known to be confirmed.
  const pending = held.pending || !backupIn(held.shares.at(-1)!);
  if (sharings.length > 0) return writeBackup({ self: holder, pending, sharings });
  const { recovery, sharing } = held.shares[0]!;
  throw refusal(
    `the share keeps no backup of ${holder}`,
    recovery === undefined
      ? `the share is from an earlier version: use the backup that was made then; ${UPGRADE}`
      : needsAll(sharing.policy) && keyOfHolder(recovery, holder)
        ? 'this share was recovered: refresh it, or ask another holder'
        : needsAll(sharing.policy)
          ? `name a recovery key for ${holder} in recoveryPublicKeys, at every holder of a refresh`
          : `the others can do without ${holder}, so replace it with reshare`,
  );
}

const recoveryKeysOf = ({ recovery }: HeldShare): NamedKeys | undefined =>
  recovery?.map(({ holder, key }) => ({ holder, key }));

/** Resolves if the recovery key opens `backup` to a share of `holder`. Otherwise throws `BACKUP`. */
export async function verifyBackup(options: VerifyBackupOptions): Promise<void> {
  checkOptions(options, ['backup', 'holder', 'recoveryPublicKey', 'publicKey', 'share']);
  const { holder, share, publicKey } = options;
  checkArgument(
    share !== undefined || publicKey !== undefined,
    'neither publicKey nor share is given',
    "give the wallet's root key, because anybody can back up a key of their own",
  );
  checkArgument(typeof holder === 'string', 'holder is not a name', 'name the party whose backup it must be');
  const expected = {
    holder,
    recoveryKey: readRecoveryPublicKey(options.recoveryPublicKey),
    publicKey: publicKey === undefined ? undefined : compressed(publicKey),
    held: share === undefined ? undefined : sharedSharings(share, holder),
  };
  await verifiedClaims(options.backup, expected);
}

/** Returns the bytes of the share that was backed up. Throws `BACKUP` if that fails. */
export async function recoverShare(options: RecoverShareOptions): Promise<Key['share']> {
  checkOptions(options, ['backup', 'recoveryKey', 'publicKey', 'load', 'save']);
  checkArgument(
    (options.load === undefined) === (options.save === undefined),
    'only one of load and save is given',
    'give both, so that the backup replaces no share that works',
  );
  const storage = options.save && storageOf({ load: options.load, save: options.save });
  const expected = options.publicKey === undefined ? undefined : compressed(options.publicKey);
  const key = readRecoveryKey(options.recoveryKey);
  const content = readBackup(options.backup);
  const claims = await claimsOf(content, expected);
  const opens = ({ recoveryKey }: Claim): boolean => equalBytes(recoveryKey, pointOf(key.recipient.encoded));
  if (!claims.some(opens))
    throw refusal(
      'wrong recovery key: the backup is encrypted to another one',
      `give the private key whose public key is ${toHex(claims[0]!.recoveryKey)}`,
    );
  const shares: HeldShare[] = [];
  try {
    await inTurns(claims, (claim, k) => {
      if (!opens(claim)) return;
      const entry = content.sharings[k]!;
      const x = open(claim, entry.ciphertext, key);
      if (x === undefined) throw wrongProof();
      // A backup has no confirmation, so a forger could as well invent a proven sharing.
      const share = makeKeyShare(acceptUnproven(claim.sharing), content.self, x);
      shares.push({ ...share, recovery: claim.recoveryKeys && recoveryOf(entry, content.self) });
    });
    const pending = content.pending || !opens(claims.at(-1)!);
    if (!storage) return writeShare(shares, pending);
    using saving = await Saving.open(storage, 'refresh');
    return await saveRecovered(saving, shares, pending);
  } finally {
    for (const { x } of shares) x.dispose();
  }
}

const recoveryOf = ({ recoveryKeys, ciphertext }: Entry, self: PartyName): HeldShare['recovery'] =>
  recoveryKeys.map(({ holder, key }) => ({
    holder,
    key,
    backup: holder === self ? encodeAs(proofField, ciphertext) : null,
  }));

/** Adds the recovered sharings to those that are stored. Only the peers can tell which of them still work. */
async function saveRecovered(
  saving: Saving,
  recovered: readonly HeldShare[],
  pending: boolean,
): Promise<Key['share']> {
  const { self, sharing } = recovered[0]!;
  saving.lock(
    self,
    recovered.map((each) => each.sharing),
  );
  using stored = saving.stored && readShare(saving.stored, self);
  if (stored && !equalBytes(keyFactsOf(stored.sharing), keyFactsOf(sharing)))
    throw refusal(
      'the storage holds a share of another key, which the backup would overwrite',
      'recover into an empty storage',
    );
  const kept = stored?.shares ?? [];
  const confirmed = confirmedEpochOf(stored);
  if (sharing.epoch < confirmed)
    throw refusal(
      'the backup is older than the share that is stored',
      'go on with the stored share, or get the current backup from another holder',
    );
  const added = recovered.filter(
    (each) =>
      each.sharing.epoch >= confirmed && !kept.some((other) => isSameSharing(other.sharing, each.sharing)),
  );
  // Anybody can make up a sharing of the key, and with such an epoch or policy it would block every refresh.
  const apart = 'recover into an empty storage, and keep the stored share until a refresh has resolved';
  if (stored && sharing.epoch > limitAfter(kept.at(-1)!.sharing.epoch))
    throw refusal('the backup is much newer than the share that is stored, or forged', apart);
  const hasKnownPolicy = (each: HeldShare): boolean =>
    kept.some((other) => isSamePolicy(other.sharing, each.sharing));
  if (stored && !stored.pending && !added.every(hasKnownPolicy))
    throw refusal('the backup has other holders or another threshold than the share that is stored', apart);
  const all = [...added, ...kept].toSorted((a, b) => b.sharing.epoch - a.sharing.epoch);
  checkArgument(
    all.length <= MAX_SHARINGS,
    `the backup and the stored share have more than ${MAX_SHARINGS} sharings`,
    apart,
  );
  const bytes = writeShare(all, pending && (stored?.pending ?? true), stored?.resharing);
  await saving.store(bytes.slice());
  return bytes;
}

/**
 * Sharings below this epoch are revoked. An unconfirmed one shows nothing: a thief's refresh can get a lower
 * epoch than an attempt that only this device has saved.
 */
const confirmedEpochOf = (stored: HeldShares | undefined): number =>
  stored && !stored.pending ? stored.shares.at(-1)!.sharing.epoch : 0;

/** Returns those sharings of a verifier's share that `holder` holds too. */
function sharedSharings(share: Uint8Array, holder: PartyName): Recorded[] {
  using held = readShare(share);
  const shared = held.shares.filter(({ sharing }) => sharing.parties.includes(holder));
  checkArgument(
    shared.length > 0,
    'holder is not a holder of the key',
    `give one of ${held.sharing.parties.join(', ')}`,
  );
  return shared.map((each) => ({ sharing: each.sharing, recoveryKeys: recoveryKeysOf(each) }));
}
