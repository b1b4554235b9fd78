/**
 * How far the recovery of a party has come: the sealed file `losses` in its state folder. `backup recover` notes what is missing, and the
 * daemon asks its peers for it (daemon/keys/recovery.ts).
 */
import { z } from 'zod';
import { entrySchema } from '../../approvals/spend-entries.js';
import { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import { memoized } from '../../core/memoized.js';
import { displayPath, jsonIn } from '../../storage/files/files.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';

/** The stages of a recovered key. A daemon does not sign with a key that `isHeld`. */
const STAGES = {
  /** From a folder without a manifest. */
  unknown: { lacksTerms: true, isHeld: true },
  /** From a single backup without a manifest. The key becomes `usable` if the other holders allow its default attributes. */
  single: { lacksTerms: true, isHeld: true },
  usable: { lacksTerms: true, isHeld: false },
  /** The attributes were not signed with the share in force, so their number binds nobody. */
  outdated: { lacksTerms: true, isHeld: true },
  /** The attributes may have changed since their manifest was written. */
  unverified: { lacksTerms: false, isHeld: true },
  /** This party has approved the attributes since. The freezes and suspensions of its peers are still to come. */
  agreed: { lacksTerms: false, isHeld: true },
  /** The key is to be deleted, and only a manifest or peers say so. */
  deleted: { lacksTerms: false, isHeld: false },
} as const;
export type Stage = keyof typeof STAGES;

export const lacksTermsAt = (stage: Stage): boolean => STAGES[stage].lacksTerms;

/** Half of a sealed file. A peer whose answer does not fit counts as silent. */
const MAX_FOLDER_BYTES = 8 * 2 ** 20;

const folderFields = {
  /** When the state folder was found empty, milliseconds since 1970. */
  at: z.int(),
  /** Whether daily limits count as used up while too few peers have answered. False only in a file of version 1. */
  isHeld: z.boolean(),
  /** The peers that have answered, with their spend totals. */
  sums: z.record(z.string(), z.array(entrySchema)),
};

export const lossesSchema = z.strictObject({
  version: z.literal(3),
  /** By key id in hex. */
  keys: z.record(z.string(), z.enum(Object.keys(STAGES) as Stage[])),
  /** The peers whose common word is enough, as the operator has said for the last recovery. */
  trusted: z.array(z.string()),
  /** Set for a new state folder, which may replace a lost one. */
  folder: z.strictObject(folderFields).nullable(),
  /** The recovery keys of the newest backups of recovered shares, until the settings are known to be current. */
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
    ({ terms, trusted, folder }): LossesFile => ({
      version: 3,
      keys: Object.fromEntries(
        Object.entries(terms).map(([key, state]) => [key, state === 'usable' ? state : 'unknown']),
      ),
      trusted,
      folder,
      recoveryKeys: [],
    }),
  );

export class Losses {
  /** Whether `peer` reports no share of the key that fits this party's. Only a daemon knows. */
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

  /** The keys that {@link isRecovering}. All keys here are ids in hex. */
  get keys(): readonly string[] {
    return Object.keys(this.#file.keys).filter((key) => this.isRecovering(key));
  }

  get trusted(): readonly PartyName[] {
    return this.#file.trusted;
  }

  get folder(): LossesFile['folder'] {
    return this.#file.folder;
  }

  /** Fingerprints: see replaced-key.ts. */
  get recoveryKeys(): readonly string[] {
    return this.#file.recoveryKeys;
  }

  stageOf(key: string): Stage | undefined {
    return this.#file.keys[key];
  }

  lacksTerms(key: string): boolean {
    return STAGES[this.stageOf(key) ?? 'deleted'].lacksTerms;
  }

  isHeld(key: string): boolean {
    return STAGES[this.stageOf(key) ?? 'deleted'].isHeld;
  }

  /** Whether the key waits for anything from its other holders. */
  isRecovering(key: string): boolean {
    return this.lacksTerms(key) || this.isHeld(key);
  }

  /** Whether the attributes of the key are missing, or may be outdated. */
  awaitsTerms(key: string): boolean {
    return this.lacksTerms(key) || this.stageOf(key) === 'unverified';
  }

  /** Whether `peer` has still to tell what it knows of an earlier state folder of this party. */
  isUnheard(peer: PartyName): boolean {
    const { folder } = this.#file;
    return folder !== null && !Object.hasOwn(folder.sums, peer);
  }

  /** `undefined` ends the recovery of the key. */
  setStage(key: string, stage: Stage | undefined): void {
    const { [key]: present, ...keys } = this.#file.keys;
    if (stage !== present) this.#change({ keys: stage === undefined ? keys : { ...keys, [key]: stage } });
  }

  /** Another sharing is about to come into force than the one whose share has signed the attributes. */
  outdate(key: string): void {
    if (this.stageOf(key) === 'unverified') this.setStage(key, 'outdated');
  }

  /** This party has approved all attributes of the key. */
  agreed(key: string): void {
    this.setStage(key, this.isHeld(key) ? 'agreed' : undefined);
  }

  /** A state folder without keys may be that of a known party on a new machine. */
  noteIfEmpty(now: Date): void {
    if (this.#file.folder === null && this.#store.list().length + this.#store.faults.length === 0)
      this.#change({ folder: { at: now.getTime(), isHeld: true, sums: {} } });
  }

  /** The state folder was created no later than `at`. */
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

  /** The settings name the recovery key that the operator wants. */
  acceptRecoveryKey(): void {
    if (this.recoveryKeys.length > 0) this.#change({ recoveryKeys: [] });
  }

  /** `peer` has told what it knows of the earlier state folder. */
  heard(peer: PartyName, entries: readonly z.output<typeof entrySchema>[]): void {
    const { folder } = this.#file;
    if (folder === null) return;
    if (Buffer.byteLength(JSON.stringify([folder, entries])) > MAX_FOLDER_BYTES) return;
    const sums = { ...folder.sums, [peer]: [...entries] };
    this.#change({ folder: { ...folder, sums } });
  }

  #change(fields: Partial<LossesFile>): void {
    const file = lossesSchema.parse({ ...this.#file, ...fields });
    using content = Secret.own(new TextEncoder().encode(JSON.stringify(file)));
    this.#store.writeOwn('losses', content);
    this.#file = file;
  }
}

/** The losses of the party whose store this is. */
export const lossesOf = memoized((store: PublicStore) => new Losses(store));

/** Throws `DISAGREEMENT` if the key was recovered, and must not be used yet. `key` is the id in hex. */
export function checkReleased(store: PublicStore, key: string): void {
  if (!lossesOf(store).isHeld(key)) return;
  throw new MpcError(
    'DISAGREEMENT',
    `${store.party} has recovered the key ${key}, and waits until its other holders agree on its attributes`,
    { hint: `see what is missing: ecdsa-mpc status --self ${store.party}` },
  );
}
