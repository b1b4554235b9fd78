/** The library's side of the protocols' backup step: the backups become a part of the share that is saved. */
import { platform } from '#platform';
import { checkArgument } from '../../core/arguments.js';
import { equalBytes, type Random } from '../../core/bytes.js';
import { decodeAs, encodeAs, UndecodableError } from '../../core/codec.js';
import type { PartyName } from '../../core/errors.js';
import type { Policy } from '../crypto/access/policy.js';
import {
  type Announcement,
  type BackupScheme,
  type SharingBackups,
  sharedRecoveryKey,
} from '../protocol/backup-step.js';
import type { KeyShare, Sharing } from '../protocol/key-share.js';
import type { PeerMap, Run } from '../protocol/session/run.js';
import { isRecoverable, MAX_PROOF_BYTES, proofField, prove } from './backup-proofs.js';
import { agreedKeys, keyOfHolder, type NamedKeys, needsAll } from './named-keys.js';
import { recipientOf } from './recovery-key.js';
import type { HeldShare } from './share.js';

function announcementOf(key: Uint8Array): Announcement {
  const fingerprint = platform.sha256(recipientOf(key).encoded);
  return { recipient: fingerprint, openers: [fingerprint] };
}

/** The backups of one session. The handshake must call {@link agree} before the protocol begins. */
export class WalletBackups implements BackupScheme {
  readonly #self: PartyName;
  readonly #policy: Policy;
  readonly #random: Random;
  #keys: NamedKeys = [];

  constructor(self: PartyName, policy: Policy, random: Random) {
    this.#self = self;
    this.#policy = policy;
    this.#random = random;
  }

  /** Throws `DISAGREEMENT` if the participants name different keys, and `USAGE` if one would open the key. */
  agree(named: PeerMap<NamedKeys>): void {
    this.#keys = agreedKeys(this.#policy, named);
    const announced = this.#keys.flatMap(({ holder, key }) =>
      key ? [[holder, announcementOf(key)] as const] : [],
    );
    const shared = sharedRecoveryKey(this.#policy, new Map(announced));
    checkArgument(
      shared === undefined,
      `${shared?.holders.join(', ')} have the same recovery key, which would open the whole key`,
      "give each holder its own; a wallet's server passes null",
    );
  }

  announce(): Announcement | null {
    const key = keyOfHolder(this.#keys, this.#self);
    return key ? announcementOf(key) : null;
  }

  async create({ sharing, self, x }: KeyShare): Promise<Uint8Array> {
    const recoveryKey = keyOfHolder(this.#keys, self)!;
    // Opening such a backup would take the key that it is meant to save.
    checkArgument(
      !equalBytes(recoveryKey, sharing.publicKey.toUncompressed()),
      'recoveryPublicKey is the public key of the share itself',
      'give the bytes that the function recoveryPublicKey returns',
    );
    const claim = { sharing, holder: self, recoveryKey, recoveryKeys: this.#keys };
    return encodeAs(proofField, prove(claim, x, this.#random));
  }

  /** Goes by the recovery key on which all have agreed, whatever the holder has announced since. */
  async verify(backup: Uint8Array, sharing: Sharing, holder: PartyName): Promise<boolean> {
    const recoveryKey = keyOfHolder(this.#keys, holder);
    if (!recoveryKey) return false;
    const claim = { sharing, holder, recoveryKey, recoveryKeys: this.#keys };
    try {
      return isRecoverable(claim, decodeAs(proofField, backup, MAX_PROOF_BYTES));
    } catch (error) {
      if (error instanceof UndecodableError) return false;
      throw error;
    }
  }

  /**
   * Returns `share` with its recovery keys and backups. Throws `PROTOCOL`, naming the holders that have a
   * recovery key and have withheld their backup. No disk can stand in the way here, so that is never excused.
   */
  async attach(run: Run, share: KeyShare, { own, ofPeers }: SharingBackups): Promise<HeldShare> {
    const owes = (peer: PartyName): boolean => needsAll(this.#policy) && !!keyOfHolder(this.#keys, peer);
    await run.check('backup of the new share', (peer) => !owes(peer) || ofPeers.has(peer));
    const recovery = this.#keys.map(({ holder, key }) => ({
      holder,
      key,
      backup: (holder === this.#self ? own : ofPeers.get(holder)) ?? null,
    }));
    return { ...share, recovery };
  }
}
