/**
 * Checks what a backup claims (docs/security/protocol.md §10, the library). This is apart from backups.ts,
 * whose declarations are public, and must need no internal types.
 */
import { equalBytes, toHex } from '../../core/bytes.js';
import { encode } from '../../core/codec.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { isEcdsa } from '../crypto/curve/names.js';
import { type ClaimedSharing, isProven } from '../protocol/key-share.js';
import { isSameSharing, sharingOfRecord } from '../protocol/stored-sharing.js';
import { limitAfter } from '../protocol/succession.js';
import { damaged, orDamaged, type ReadBackup, readBackup, wrongProof } from './backup-format.js';
import { type Claim, isRecoverable } from './backup-proofs.js';
import { keyOfHolder, needsAll } from './named-keys.js';
import { isSamePolicy } from './share.js';

/** The milliseconds of work after which the event loop gets a turn. */
const TURN_MS = 20;

export type Recorded = Pick<Claim, 'sharing' | 'recoveryKeys'>;

/** What a verifier knows from elsewhere. */
export interface Expected {
  readonly holder?: PartyName | undefined;
  /** That of the newest sharing. After a change that was cut off, older ones may have the earlier key. */
  readonly recoveryKey?: Uint8Array | undefined;
  /** Compressed. */
  readonly publicKey?: Uint8Array | undefined;
  /** The verifier's own sharings, newest first. */
  readonly held?: readonly Recorded[] | undefined;
}

/** Returns what a backup proves, for each of its sharings. Compares first, because the proofs take longer. */
export async function verifiedClaims(backup: Uint8Array, expected: Expected): Promise<Claim[]> {
  const content = readBackup(backup);
  if (expected.holder !== undefined && content.self !== expected.holder)
    throw refusal(
      `the backup is of another party: ${content.self}, not ${expected.holder}`,
      `get the backup of ${expected.holder}`,
    );
  const claims = await claimsOf(content, expected.publicKey);
  if (expected.held) checkCurrent(claims, expected.held);
  if (expected.recoveryKey && !equalBytes(claims[0]!.recoveryKey, expected.recoveryKey))
    throw refusal(
      'the backup is encrypted to another recovery key',
      `check that recoveryPublicKey is the one that ${content.self} has named last`,
    );
  await inTurns(claims, (claim, k) => {
    if (!isRecoverable(claim, content.sharings[k]!.ciphertext)) throw wrongProof();
  });
  return claims;
}

/** Like `map`, but lets the event loop run between the items, so that messages and timers are not held up. */
export async function inTurns<T, R>(items: readonly T[], step: (item: T, index: number) => R): Promise<R[]> {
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

/** What all sharings of a key have in common. Of the history, only the session id differs. */
export const keyFactsOf = ({ curve, publicKey, history }: ClaimedSharing): Uint8Array =>
  encode([curve.name, publicKey.toBytes(), history ? { ...history, sid: null } : null]);

/** Decodes what a backup claims, and checks that it fits together, and is of `publicKey`. */
export async function claimsOf(
  { version, self, sharings: entries }: ReadBackup,
  publicKey: Uint8Array | undefined,
): Promise<Claim[]> {
  const claims = await inTurns(entries, ({ record, recoveryKeys }) => {
    const sharing = orDamaged(() => sharingOfRecord(record));
    const recoveryKey = keyOfHolder(recoveryKeys, self);
    if (!isProven(sharing) || !isEcdsa(sharing.curve.name) || !sharing.parties.includes(self) || !recoveryKey)
      throw damaged(`it has a sharing that is not an ECDSA key of ${self}`);
    return { sharing, holder: self, recoveryKey, recoveryKeys: version === 1 ? undefined : recoveryKeys };
  });
  const sharings = claims.map(({ sharing }) => sharing);
  if (publicKey && !sharings.every((sharing) => equalBytes(sharing.publicKey.toBytes(), publicKey)))
    throw refusal(
      'the backup is of another key than publicKey',
      "load this wallet's backup, and give its root key",
    );
  if (!sharings.every((sharing) => equalBytes(keyFactsOf(sharing), keyFactsOf(sharings[0]!))))
    throw damaged('it has sharings of different keys');
  if (sharings.some(({ epoch }, k) => k > 0 && epoch > sharings[k - 1]!.epoch))
    throw damaged('its sharings are not in order');
  if (new Set(sharings.map(({ shid }) => toHex(shid))).size < sharings.length)
    throw damaged('it has a sharing twice');
  return claims;
}

/**
 * Compares the sharings of a backup with the verifier's own. A holder can make up further sharings of its
 * key, and the verifier cannot tell them from those of calls that were cut off. They must not keep the
 * recovered share from signing or refreshing.
 */
function checkCurrent(claims: readonly Claim[], recorded: readonly Recorded[]): void {
  const sharings = claims.map(({ sharing }) => sharing);
  const held = recorded.map(({ sharing }) => sharing);
  const own = held[0]!;
  const has = (wanted: ClaimedSharing): boolean => sharings.some((sharing) => isSameSharing(sharing, wanted));
  const isKnownPolicy = (sharing: ClaimedSharing): boolean =>
    held.some((each) => isSamePolicy(each, sharing));
  const again = 'get the current one with backupOf, from the share that a holder has saved last';
  if (!equalBytes(keyFactsOf(sharings[0]!), keyFactsOf(own)) || !sharings.every(isKnownPolicy))
    throw refusal('the backup is of another key, or has another chain code or other holders', again);
  if (!has(own) && sharings[0]!.epoch > own.epoch)
    throw refusal(
      "the backup is newer than the verifier's share",
      'verify with the share that was saved last; if a refresh was cut off, refresh again first',
    );
  if (!has(own)) throw refusal("the backup is stale: it lacks the verifier's newest sharing", again);
  // After a call that was cut off, a third holder may have only one of the verifier's older sharings.
  if (own.parties.length > 2 && needsAll(own.policy) && !held.every(has))
    throw refusal('the backup may be stale: it lacks a sharing that another holder may still need', again);
  // The next refresh may have to start from the oldest one.
  if (sharings[0]!.epoch > Math.max(own.epoch, limitAfter(held.at(-1)!.epoch)))
    throw damaged('it has a sharing that no refresh can have made');
  const differ = (a: Recorded, b: Recorded): boolean =>
    isSameSharing(a.sharing, b.sharing) &&
    !equalBytes(encode(a.recoveryKeys ?? null), encode(b.recoveryKeys ?? null));
  if (claims.some((claim) => recorded.some((each) => differ(claim, each))))
    throw refusal("the backup records other recovery keys than the verifier's share", again);
}

export const refusal = (message: string, hint: string): MpcError => new MpcError('BACKUP', message, { hint });
