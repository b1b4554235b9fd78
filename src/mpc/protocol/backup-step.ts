/**
 * The backups of a new sharing (docs/security/protocol.md §9, backups first). Key generation, import, refresh
 * and resharing all take this step, in two halves:
 *
 * 1. Before anything is dealt, the holders announce their recovery keys.
 * 2. Before anything is stored, each holder backs up its new share. One that the others cannot do without
 *    sends them that backup, and they verify it.
 *
 * A holder stores these backups before it proves its share. So the confirmation of a sharing also says that
 * the loss of one machine does not end the key. The format of a backup is the caller's.
 */
import { z } from 'zod';
import { equalBytes, sortedUnique, toHex } from '../../core/bytes.js';
import { byteString, bytesField } from '../../core/codec.js';
import type { MpcError, PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { indispensable, isSatisfied, leaves, MAX_PARTIES, type Policy } from '../crypto/access/policy.js';
import type { KeyShare, Sharing } from './key-share.js';
import { DisclosedError } from './session/blame.js';
import { type AnyRound, broadcastRound, directRound, ofPeer, peerMap, type Run } from './session/run.js';

/** The maximum size of a backup. It is enough for 64 parties and 16 trustees with RSA keys. */
export const MAX_BACKUP_BYTES = 160 * 1024;

/** The most bytes that identify a recipient: a compressed point, or a hash. */
const MAX_RECIPIENT_BYTES = 33;

export const announcementField = z.strictObject({
  /** Identifies the recovery key, or the trustees, to which the holder encrypts its backups. */
  recipient: byteString.refine((bytes) => bytes.length <= MAX_RECIPIENT_BYTES),
  /** The fingerprints of the recovery keys that open such a backup alone. Trustees may have none. */
  openers: z.array(bytesField(32)).max(MAX_PARTIES),
});
export type Announcement = z.output<typeof announcementField>;

/** What each holder has announced. A holder that wants no backup is left out. */
export type Announcements = ReadonlyMap<PartyName, Announcement>;

/**
 * One party's way to create and verify backups. Unless a backup `isRequired`, a party that cannot create it
 * goes on without one.
 */
export interface BackupScheme {
  /** Returns null if this party wants no backup. Throws if it cannot create a required one. */
  announce(isRequired: boolean): Announcement | null;
  /** Called before anything is dealt if this party must store a peer's backup. Throws if it cannot. */
  checkStorage?(): void;
  create(share: KeyShare, isRequired: boolean): Promise<Uint8Array | undefined>;
  /**
   * Called before this party's backup goes to its peers. A recovery from their copies can bring the sharing
   * into force, even if this party fails before it has stored its share.
   */
  beforeSending?(): Promise<void>;
  /** Whether `backup` holds the share of `holder` in `sharing`, for the recipient that it has announced. */
  verify(backup: Uint8Array, sharing: Sharing, holder: PartyName, announced: Announcement): Promise<boolean>;
}

/** The backups that a holder must store before it proves its share. */
export interface SharingBackups {
  readonly announced: Announcements;
  readonly own: Uint8Array | undefined;
  /** The verified backups of the peers that the others cannot do without. */
  readonly ofPeers: ReadonlyMap<PartyName, Uint8Array>;
  /** The peers that owed a backup, and have sent none or a wrong one. Empty if backups are required. */
  readonly failed: readonly PartyName[];
  /** If false, the holder proves its share even if it cannot store these backups. */
  readonly isRequired: boolean;
}

/** Stores `made` and its backups. Resolves only when they are on disk, and have been read back. */
export type StoreShare<T> = (made: T, backups: SharingBackups) => Promise<void>;

/**
 * Why the parties deal shares. A `revocation` removes or replaces a holder, so no backup may stand in its
 * way: a dead disk would protect a thief.
 */
export type Purpose = 'new key' | 'renewal' | 'revocation';

export interface BackupParams {
  readonly policy: Policy;
  /** Undefined where nothing is stored, as in the ceremony. The step then has no rounds. */
  readonly backups?: BackupScheme | undefined;
}

const step = 'back up';

const announceRound = broadcastRound({
  step,
  name: 'announce',
  broadcast: announcementField.nullable(),
  maxBytes: 128 + 34 * MAX_PARTIES,
  echo: 'rides',
});

const backupRound = directRound({
  step,
  name: 'backup',
  direct: byteString.refine((bytes) => bytes.length <= MAX_BACKUP_BYTES).nullable(),
  maxBytes: MAX_BACKUP_BYTES + 8,
});

const indispensableOf = memoized(indispensable);

/** The round of {@link announceBackups}. Everybody must send to everybody in the round that follows. */
export const announceRounds = ({ backups }: BackupParams): readonly AnyRound[] =>
  backups === undefined ? [] : [announceRound];

/** The round of {@link BackupStep}, if a backup may have to travel. */
export const backupRounds = ({ backups, policy }: BackupParams): readonly AnyRound[] =>
  backups === undefined || indispensableOf(policy).length === 0 ? [] : [backupRound];

/**
 * The second half of the step. A participant that gets no share passes only the sharing. Throws `PROTOCOL`,
 * naming the holders whose required backup is missing, wrong or of another sharing.
 */
export type BackupStep = (made: KeyShare | { readonly sharing: Sharing }) => Promise<SharingBackups>;

const NONE: SharingBackups = {
  announced: new Map(),
  own: undefined,
  ofPeers: new Map(),
  failed: [],
  isRequired: false,
};

/**
 * The first half of the step, which returns the second. Throws `CONFIG` if one recovery key would open a new
 * key.
 */
export async function announceBackups(run: Run, params: BackupParams, purpose: Purpose): Promise<BackupStep> {
  const { policy, backups: scheme } = params;
  if (scheme === undefined) return async () => NONE;
  const isRequired = purpose !== 'revocation';
  const holders = leaves(policy);
  const own = holders.includes(run.self) ? scheme.announce(isRequired) : null;
  const told = await run.broadcast(announceRound, own);
  const announced = new Map(
    holders.flatMap((holder) => {
      const announcement = holder === run.self ? own : ofPeer(told, holder);
      return announcement === null ? [] : [[holder, announcement] as const];
    }),
  );
  const shared = purpose === 'new key' ? sharedRecoveryKey(policy, announced) : undefined;
  if (shared !== undefined) throw sharedKeyError(shared);

  const senders = indispensableOf(policy).filter((holder) => announced.has(holder));
  const owing = holders.includes(run.self) ? senders.filter((holder) => holder !== run.self) : [];
  if (isRequired && owing.length > 0) scheme.checkStorage?.();
  return async (made) => {
    const backup = own !== null && 'x' in made ? await scheme.create(made, isRequired) : undefined;
    const result = { ...NONE, announced, own: backup, isRequired };
    if (backupRounds(params).length === 0) return result;

    const sent = senders.includes(run.self) ? (backup ?? null) : null;
    if (sent !== null) await scheme.beforeSending?.();
    const received = await run.exchange(
      backupRound,
      peerMap(run.peers, (peer) => (holders.includes(peer) ? sent : null)),
    );
    const verified = await Promise.all(
      owing.map(async (peer) => {
        const bytes = ofPeer(received, peer);
        const isValid =
          bytes !== null && (await scheme.verify(bytes, made.sharing, peer, announced.get(peer)!));
        return isValid ? [[peer, bytes] as const] : [];
      }),
    );
    const ofPeers = new Map(verified.flat());
    const failed = owing.filter((peer) => !ofPeers.has(peer));
    if (isRequired) await run.check('backup of the new share', (peer) => !failed.includes(peer));
    return { ...result, ofPeers, failed };
  };
}

/** A recovery key whose owner can rebuild a key alone. */
export interface SharedRecoveryKey {
  /** Its SHA-256, in hex. */
  readonly fingerprint: string;
  /** The holders whose backups it opens. */
  readonly holders: readonly PartyName[];
}

/** Finds a recovery key that opens the backups of a quorum. */
export function sharedRecoveryKey(policy: Policy, announced: Announcements): SharedRecoveryKey | undefined {
  return sortedUnique([...announced.values()].flatMap(({ openers }) => openers))
    .map((key) => ({
      fingerprint: toHex(key),
      holders: leaves(policy).filter((holder) =>
        announced.get(holder)?.openers.some((each) => equalBytes(each, key)),
      ),
    }))
    .find(({ holders }) => isSatisfied(policy, new Set(holders)));
}

export const sharedKeyError = ({ fingerprint, holders }: SharedRecoveryKey): MpcError =>
  new DisclosedError(
    'CONFIG',
    `one recovery key (SHA-256 ${fingerprint}) would open the backups of ${holders.join(', ')}, and so the whole key`,
    { hint: 'give each holder its own recovery key; no key was created' },
  );
