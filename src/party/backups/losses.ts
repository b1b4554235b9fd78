/**
 * Tracks the progress of a party's recovery, in the encrypted file `losses` in its state folder. `backup
 * recover` records what is missing, and the daemon asks its peers for it (daemon/keys/recovery.ts).
 */
import { z } from 'zod';
import { entrySchema } from '../../approvals/spend-entries.js';
import { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { displayPath, jsonIn } from '../../storage/files/files.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';

/**
 * The stages of a recovered key. `lacksAttributes` means that the key has no trustworthy attributes. `isHeld`
 * means that the key is on hold, so a daemon does not sign with it.
 */
const STAGES = {
  /** The key was recovered from a folder without a manifest. */
  unknown: { lacksTerms: true, isHeld: true },
  /**
   * The key was recovered from a single backup file without a manifest. It becomes `usable` if the other
   * holders allow its default attributes.
   */
  single: { lacksTerms: true, isHeld: true },
  usable: { lacksTerms: true, isHeld: false },
  /**
   * The attributes were signed with a share that is not the one in force, so their revision number is not
   * binding.
   */
  outdated: { lacksTerms: true, isHeld: true },
  /** The attributes come from a manifest, and may have changed since it was written. */
  unverified: { lacksTerms: false, isHeld: true },
  /**
   * This party has approved new attributes since the recovery, but is still waiting for its peers' freezes
   * and suspensions.
   */
  agreed: { lacksTerms: false, isHeld: true },
  /** The key is pending deletion, but only according to a manifest or to peers. */
  deleted: { lacksTerms: false, isHeld: false },
} as const;
export type RecoveryStage = keyof typeof STAGES;

export const lacksAttributesAt = (stage: RecoveryStage): boolean => STAGES[stage].lacksTerms;

/**
 * The size limit for the peers' answers: half of the maximum size of an encrypted file. A peer whose answer
 * does not fit counts as not having answered.
 */
const MAX_FOLDER_BYTES = 8 * 2 ** 20;

const folderFields = {
  /** The time at which the state folder was found empty, in milliseconds since 1970. */
  at: z.int(),
  /**
   * Whether daily limits count as used up while too few peers have answered. False only in a file of version
   * 1.
   */
  isHeld: z.boolean(),
  /** The peers that have answered, with their spend totals. */
  sums: z.record(z.string(), z.array(entrySchema)),
};

export const lossesSchema = z.strictObject({
  version: z.literal(3),
  /** The stage of each recovered key, by key id in hex. */
  keys: z.record(z.string(), z.enum(Object.keys(STAGES) as RecoveryStage[])),
  /**
   * The peers that the operator chose to trust in the last recovery. If they all report the same, that is
   * enough.
   */
  trusted: z.array(z.string()),
  /** Set for a new state folder, which may replace a lost one. */
  folder: z.strictObject(folderFields).nullable(),
  /**
   * The fingerprints of the recovery keys that the newest backups of recovered shares use. Kept until the
   * settings are known to be current.
   */
  recoveryKeys: z.array(z.string().regex(/^[0-9a-f]{64}$/)),
});
type LossesFile = Readonly<z.output<typeof lossesSchema>>;

const version2 = lossesSchema
  .omit({ recoveryKeys: true })
  .extend({ version: z.literal(2) })
  .transform((file): LossesFile => ({ ...file, version: 3, recoveryKeys: [] }));

const version1 = z
  .strictObject({
    version: z.literal(1),
    terms: z.record(z.string(), z.enum(['held', 'usable', 'erased'])),
    trusted: z.array(z.string()),
    folder: z.strictObject(folderFields).nullable(),
  })
  .transform(
    ({ terms: attributes, trusted, folder }): LossesFile => ({
      version: 3,
      keys: Object.fromEntries(
        Object.entries(attributes).map(([key, state]) => [key, state === 'usable' ? state : 'unknown']),
      ),
      trusted,
      folder,
      recoveryKeys: [],
    }),
  );

/** Reads and updates the file `losses`. All methods identify a key by its id in hex. */
export class RecoveryState {
  /**
   * Whether `peer` reports that it has no share of the key that matches this party's. Only a daemon knows
   * this, and sets the function.
   */
  lacksShare: (peer: PartyName, key: string) => boolean = () => false;
  readonly #store: PublicStore;
  #file: LossesFile;

  /** Throws `FILE` when the file cannot be read. */
  constructor(store: PublicStore) {
    this.#store = store;
    using content = store.readOwn('losses');
    const read =
      content &&
      z
        .union([lossesSchema, version2, version1])
        .safeParse(jsonIn(new TextDecoder().decode(content.bytes), 'losses'));
    if (read?.success === false)
      throw new MpcError('FILE', `the file losses in ${displayPath(store.folder)} is of a newer version`, {
        hint: 'install the newest version of ecdsa-mpc',
      });
    this.#file = read?.data ?? { version: 3, keys: {}, trusted: [], folder: null, recoveryKeys: [] };
  }

  /** The ids of the keys for which {@link isRecovering} is true. */
  get keys(): readonly string[] {
    return Object.keys(this.#file.keys).filter((key) => this.isRecovering(key));
  }

  get trusted(): readonly PartyName[] {
    return this.#file.trusted;
  }

  get folder(): LossesFile['folder'] {
    return this.#file.folder;
  }

  /** The fingerprints of the recovery keys of the newest recovered backups. See replaced-key.ts. */
  get recoveryKeys(): readonly string[] {
    return this.#file.recoveryKeys;
  }

  stageOf(key: string): RecoveryStage | undefined {
    return this.#file.keys[key];
  }

  lacksAttributes(key: string): boolean {
    return STAGES[this.stageOf(key) ?? 'deleted'].lacksTerms;
  }

  isHeld(key: string): boolean {
    return STAGES[this.stageOf(key) ?? 'deleted'].isHeld;
  }

  /** Whether the key waits for anything from its other holders. */
  isRecovering(key: string): boolean {
    return this.lacksAttributes(key) || this.isHeld(key);
  }

  /** Whether the attributes of the key are missing, or may be outdated. */
  awaitsAttributes(key: string): boolean {
    return this.lacksAttributes(key) || this.stageOf(key) === 'unverified';
  }

  /** Whether `peer` has yet to report what it knows about an earlier state folder of this party. */
  awaitsAnswerFrom(peer: PartyName): boolean {
    const { folder } = this.#file;
    return folder !== null && !Object.hasOwn(folder.sums, peer);
  }

  /** Sets the stage of a key. Passing undefined ends the key's recovery. */
  setStage(key: string, stage: RecoveryStage | undefined): void {
    const { [key]: present, ...keys } = this.#file.keys;
    if (stage !== present) this.#change({ keys: stage === undefined ? keys : { ...keys, [key]: stage } });
  }

  /**
   * Marks unverified attributes as outdated. Call it before a sharing comes into force that is not the one
   * whose share signed these attributes.
   */
  outdate(key: string): void {
    if (this.stageOf(key) === 'unverified') this.setStage(key, 'outdated');
  }

  /** Records that this party has approved all attributes of the key. */
  markAttributesApproved(key: string): void {
    this.setStage(key, this.isHeld(key) ? 'agreed' : undefined);
  }

  /**
   * Marks the state folder as new if it has no keys. Such a folder may belong to an existing party on a new
   * machine, which must ask its peers for what it has lost.
   */
  noteIfEmpty(now: Date): void {
    if (this.#file.folder === null && this.#store.list().length + this.#store.faults.length === 0)
      this.#change({ folder: { at: now.getTime(), isHeld: true, sums: {} } });
  }

  /**
   * Corrects the time at which the state folder was found empty, for the case that the clock was ahead during
   * the recovery.
   */
  correctTime(at: number): void {
    const { folder } = this.#file;
    if (folder !== null) this.#change({ folder: { ...folder, at } });
  }

  trust(peers: readonly PartyName[]): void {
    if (peers.join() !== this.trusted.join()) this.#change({ trusted: [...peers] });
  }

  noteRecoveryKey(recipient: string): void {
    if (!this.recoveryKeys.includes(recipient))
      this.#change({ recoveryKeys: [...this.recoveryKeys, recipient] });
  }

  /** Records that the settings name the recovery key that the operator wants. */
  acceptRecoveryKey(): void {
    if (this.recoveryKeys.length > 0) this.#change({ recoveryKeys: [] });
  }

  /** Stores the spend totals that `peer` has reported for the earlier state folder. */
  recordPeerSpendTotals(peer: PartyName, entries: readonly z.output<typeof entrySchema>[]): void {
    const { folder } = this.#file;
    if (folder === null) return;
    if (Buffer.byteLength(JSON.stringify([folder, entries])) > MAX_FOLDER_BYTES) return;
    const spendTotals = { ...folder.sums, [peer]: [...entries] };
    this.#change({ folder: { ...folder, sums: spendTotals } });
  }

  #change(fields: Partial<LossesFile>): void {
    const file = lossesSchema.parse({ ...this.#file, ...fields });
    using content = Secret.own(new TextEncoder().encode(JSON.stringify(file)));
    this.#store.writeOwn('losses', content);
    this.#file = file;
  }
}

/** Returns the single {@link RecoveryState} instance of a key store. */
export const recoveryStateOf = memoized((store: PublicStore) => new RecoveryState(store));

/** Throws `DISAGREEMENT` if the key was recovered and is still on hold. `key` is the id in hex. */
export function checkNotOnHold(store: PublicStore, key: string): void {
  if (!recoveryStateOf(store).isHeld(key)) return;
  throw new MpcError(
    'DISAGREEMENT',
    `${store.party} has recovered the key ${key}, and waits until its other holders agree on its attributes`,
    { hint: `see what is missing: ecdsa-mpc status --self ${store.party}` },
  );
}
