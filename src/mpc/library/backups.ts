/** Creates, verifies and opens backups of shares (docs/security/protocol.md §10, the library). */

import { checkArgument, checkOptions } from '../../core/arguments.js';
import { bytesToBigint, equalBytes, Secret, toHex } from '../../core/bytes.js';
import { decodeAs, encode } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isPrivateKey } from '../backup/hpke.js';
import { pointOf } from '../backup/hpke-recipient.js';
import type { Recipient } from '../backup/recipient.js';
import { policyBytes } from '../crypto/access/policy.js';
import { SCALAR_BYTES } from '../crypto/curve/curve.js';
import { isEcdsa } from '../crypto/curve/names.js';
import { acceptUnproven, type KeyShare, makeKeyShare, type Sharing } from '../protocol/key-share.js';
import { RECORD_MAX_BYTES, recordOf, recordSchema, sharingOfRecord } from '../protocol/stored-sharing.js';
import { limitAfter } from '../protocol/succession.js';
import { type Content, damaged, type Entry, orDamaged, readBackup, writeBackup } from './backup-format.js';
import { Proofs } from './backup-proofs.js';
import type { CreateBackupOptions, RecoverShareOptions, VerifyBackupOptions } from './backup-types.js';
import { compressed } from './options.js';
import { readRecoveryKey, readRecoveryPublicKey } from './recovery-key.js';
import { readShare, writeShare } from './share.js';
import type { Key } from './types.js';

/** The milliseconds of work after which the event loop gets a turn. */
const TURN_MS = 20;

/** Creates the private key that opens backups: a scalar of P-256, in 32 bytes. */
export function createRecoveryKey(): Key['share'] {
  // Not by HPKE's derivation from a seed, whose hashes pass through strings that cannot be wiped.
  using key = Secret.random(SCALAR_BYTES);
  return isPrivateKey(key.bytes) ? new Uint8Array(key.bytes) : createRecoveryKey();
}

/** The public key of `recoveryKey`, in the 65 bytes of SEC 1's uncompressed encoding. */
export const recoveryPublicKey = (recoveryKey: Uint8Array): Key['publicKey'] =>
  new Uint8Array(pointOf(readRecoveryKey(recoveryKey).recipient.encoded));

/**
 * Encrypts a share to a recovery key, with a proof that the other holders can verify. Call it inside `save`,
 * because a refresh makes earlier backups useless. A backup shows the key's xpub and its holders.
 */
export async function createBackup(options: CreateBackupOptions): Promise<Key['share']> {
  checkOptions(options, ['share', 'recoveryPublicKey']);
  using held = readShare(options.share);
  const { shares, pending } = held;
  const { self } = shares[0]!;
  const recipient = readRecoveryPublicKey(options.recoveryPublicKey, held.sharing.publicKey);
  const proofs = new Proofs({ self, pending, recipient, sharings: shares.map(({ sharing }) => sharing) });
  const sharings = await inTurns(shares, ({ sharing, x }) => proofs.prove(sharing, x));
  return writeBackup({ self, pending, recoveryPublicKey: pointOf(recipient.encoded), sharings });
}

/**
 * Resolves if the recovery key opens `backup` to a share of `holder` that signs with the verifier's `share`.
 * Otherwise throws `BACKUP`. Verify again after each refresh.
 */
export async function verifyBackup(options: VerifyBackupOptions): Promise<void> {
  checkOptions(options, ['backup', 'holder', 'share', 'recoveryPublicKey']);
  const { holder } = options;
  const held = sharingsOf(options.share);
  const own = held[0]!;
  checkArgument(
    own.parties.includes(holder),
    'holder is not a holder of the key',
    `give one of ${own.parties.join(', ')}`,
  );
  const recipient = readRecoveryPublicKey(options.recoveryPublicKey, own.publicKey);
  const content = readBackup(options.backup);
  checkClaims(content, holder, own, recipient);
  checkThirdHolders(content, held);
  const { sharings, proofs } = await signedSharings(content, recipient);
  await inTurns(content.sharings, (entry, k) => {
    if (!proofs.isRecoverable(sharings[k]!, entry)) throw wrongProof();
  });
}

/** Returns the bytes of the share that was backed up, and saves nothing. Throws `BACKUP` if that fails. */
export async function recoverShare(options: RecoverShareOptions): Promise<Key['share']> {
  checkOptions(options, ['backup', 'recoveryKey', 'publicKey']);
  const expected = options.publicKey === undefined ? undefined : compressed(options.publicKey);
  const key = readRecoveryKey(options.recoveryKey);
  const content = readBackup(options.backup);
  if (!isFor(key.recipient, content))
    throw refusal(
      'wrong recovery key: the backup is encrypted to another one',
      `give the private key whose public key is ${toHex(content.recoveryPublicKey)}`,
    );
  const { sharings, proofs } = await signedSharings(content, key.recipient);
  if (expected && !sharings.every(({ publicKey }) => equalBytes(publicKey.toBytes(), expected)))
    throw refusal(
      'the backup is of another key than publicKey',
      "load this wallet's backup, and give its root key",
    );
  const shares: KeyShare[] = [];
  try {
    await inTurns(sharings, (sharing, k) => {
      const x = proofs.open(sharing, content.sharings[k]!, key);
      if (x === undefined) throw wrongProof();
      // A backup has no confirmation, so a forger could as well invent a proven sharing.
      shares.push(makeKeyShare(acceptUnproven(sharing), content.self, x));
    });
    return writeShare(shares, content.pending);
  } finally {
    for (const { x } of shares) x.dispose();
  }
}

/** Like `map`, but lets the event loop run between the items, so that messages and timers are not held up. */
async function inTurns<T, R>(items: readonly T[], step: (item: T, index: number) => R): Promise<R[]> {
  const results: R[] = [];
  let since = Date.now();
  for (const [index, item] of items.entries()) {
    // A hidden tab may delay each timer by a second, so quick steps share a turn.
    if (Math.abs(Date.now() - since) >= TURN_MS) {
      await new Promise((resolve) => setTimeout(resolve));
      since = Date.now();
    }
    results.push(step(item, index));
  }
  return results;
}

function sharingsOf(share: Uint8Array): Sharing[] {
  using held = readShare(share);
  return held.shares.map(({ sharing }) => sharing);
}

const isFor = (recipient: Recipient, content: Content): boolean =>
  equalBytes(pointOf(recipient.encoded), content.recoveryPublicKey);

/** Reads a record without the arithmetic on its points, which takes seconds for a policy of many parties. */
function summaryOf(record: Uint8Array) {
  const fields = orDamaged(() => decodeAs(recordSchema, record, RECORD_MAX_BYTES));
  const { curve, publicKey, policy, epoch, history } = fields;
  // Of the history, only the session id differs between the sharings of a key.
  const key = encode([curve, publicKey, policyBytes(policy), history && { ...history, sid: null }]);
  return { key, epoch };
}

/**
 * Compares the claims of a backup with `own`, the verifier's newest sharing. A holder can make up further
 * sharings of its key, and the verifier cannot tell them from those of refreshes that were cut off. They must
 * not keep the recovered share from signing or refreshing.
 */
function checkClaims(content: Content, party: PartyName, own: Sharing, recipient: Recipient): void {
  const ownRecord = recordOf(own);
  const { key } = summaryOf(ownRecord);
  const records = content.sharings.map(({ record }) => record);
  const summaries = records.map(summaryOf);
  const again = `have ${party} back up the share of this key that it has saved last`;
  if (!summaries.every((summary) => equalBytes(summary.key, key)))
    throw refusal('the backup is of another key, or has another chain code or other holders', again);
  if (content.self !== party)
    throw refusal(`the backup is of another party: ${content.self}, not ${party}`, again);
  if (!isFor(recipient, content))
    throw refusal(
      'the backup is encrypted to another recovery key',
      `check that ${party} and the verifier have the same recoveryPublicKey`,
    );
  const epochs = summaries.map(({ epoch }) => epoch);
  if (epochs.some((epoch, k) => k > 0 && epoch > epochs[k - 1]!))
    throw damaged('its sharings are not in order');
  if (new Set(records.map(toHex)).size < records.length) throw damaged('it has a sharing twice');
  const isCovered = records.some((record) => equalBytes(record, ownRecord));
  if (!isCovered && epochs[0]! > own.epoch)
    throw refusal(
      "the backup is newer than the verifier's share",
      'verify with the share that was saved last; if a refresh was cut off, refresh again first',
    );
  if (!isCovered)
    throw refusal(
      "the backup is stale: it lacks the verifier's newest sharing",
      `${again}; if a refresh was cut off, refresh again first`,
    );
  if (epochs[0]! > limitAfter(own.epoch)) throw damaged('it has a sharing that no refresh can have made');
}

/**
 * A key that needs all its holders is lost unless the backup also fits the holders other than the verifier.
 * After a refresh that was cut off, those may have only one of the verifier's older sharings.
 */
function checkThirdHolders({ sharings }: Content, held: readonly Sharing[]): void {
  const { parties, policy } = held[0]!;
  if (parties.length === 2 || policy.threshold < parties.length) return;
  if (!held.map(recordOf).every((own) => sharings.some(({ record }) => equalBytes(record, own))))
    throw refusal(
      'the backup may be stale: it lacks a sharing that another holder may still need',
      'keep the earlier backup, refresh again, and verify the new one',
    );
}

/** Decodes the sharings of a backup, and checks that the share of each has signed all claims. */
async function signedSharings({ self, pending, sharings: entries }: Content, recipient: Recipient) {
  const sharings = await inTurns(entries, ({ record }: Entry) => orDamaged(() => sharingOfRecord(record)));
  if (!sharings.every(({ curve, parties }) => isEcdsa(curve.name) && parties.includes(self)))
    throw damaged(`it has a sharing that is not an ECDSA key of ${self}`);
  const isReduced = ({ ciphertext }: Entry, k: number): boolean =>
    ciphertext.rows.every(({ z }) => bytesToBigint(z) < sharings[k]!.curve.q);
  if (!entries.every(isReduced)) throw damaged('a number in a proof is out of range');
  const proofs = new Proofs({ self, pending, recipient, sharings });
  await inTurns(entries, (entry, k) => {
    if (!proofs.isSigned(sharings[k]!, entry)) throw wrongProof();
  });
  return { sharings, proofs };
}

const refusal = (message: string, hint: string): MpcError => new MpcError('BACKUP', message, { hint });

const wrongProof = (): MpcError =>
  refusal(
    'the backup has a wrong proof: it is forged, or was changed',
    'do not rely on this backup: get another copy, or have its party create a new one',
  );
