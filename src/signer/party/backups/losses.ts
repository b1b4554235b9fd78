/**
 * Tracks the progress of a party's recovery from backups, in the encrypted file `losses` in the state folder.
 * A backup contains only a share. It lacks these data:
 *
 * - The key's attributes: name, message types and state. They may come from a manifest, which is a signed
 *   file next to the backups.
 * - The latest freezes. The folder's configuration file has only those from before the copy was made.
 * - The spend totals, which peers report (signer/daemon/limits).
 *
 * The command `backup recover` records here what is still missing. The daemon then asks its peers for the
 * missing data (signer/daemon/keys/recovery.ts).
 */
import { z } from 'zod';
import { Secret } from '../../../core/bytes.js';
import { MpcError, type PartyName } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import type { KeyAttributes } from '../../../policy/key-attributes.js';
import { displayPath, jsonIn } from '../../storage/files/files.js';
import { checkFileVersion } from '../../storage/files/folder-version.js';
import type { PublicStore } from '../../storage/keystore/keystore.js';

/**
 * The stages of a recovered key. `lacksTerms` means that the key has no trustworthy attributes, so that
 * nothing signs with it. `isHeld` means that the key is on hold: a daemon does not sign with it.
 */
const STAGES = {
  /** The key was recovered without its manifest, so its stored attributes are placeholders. */
  unknown: { lacksTerms: true, isHeld: true },
  /**
   * The attributes come from a manifest that may have been signed with an old share, and so possibly by a
   * thief. They are not trusted, even if they claim to be the newest revision.
   */
  outdated: { lacksTerms: true, isHeld: true },
  /** The attributes come from a manifest, and may have changed since it was written. */
  unverified: { lacksTerms: false, isHeld: true },
  /**
   * This party has approved new attributes since the recovery. It is still waiting for its peers to report
   * which keys are frozen and which approvers are suspended.
   */
  agreed: { lacksTerms: false, isHeld: true },
  /**
   * The recovery is over, and the key is pending deletion. This party knows of the deletion only from a
   * manifest or from its peers.
   */
  deleted: { lacksTerms: false, isHeld: false },
} as const;
export type RecoveryStage = keyof typeof STAGES;

export const lacksAttributesAt = (stage: RecoveryStage): boolean => STAGES[stage].lacksTerms;

/** Earlier releases wrote `single` and `usable` for a key that could sign without its manifest. */
const STORED_STAGES = ['unknown', 'single', 'usable', 'outdated', 'unverified', 'agreed', 'deleted'] as const;

const lossSchema = z.strictObject({
  /** The time at which the state folder was found empty or old, in milliseconds since 1970. */
  at: z.int(),
  /**
   * Whether limits count as used up until enough peers have reported their spend totals. Only version 1 of
   * the file `losses` could set this to false.
   */
  isHeld: z.boolean(),
  /** The peers whose decisions and spend totals this party has received since then. */
  heard: z.array(z.string()),
});

export const lossesSchema = z.strictObject({
  version: z.literal(3),
  /** The stage of each recovered key, by key id in hex. */
  keys: z.record(z.string(), z.enum(STORED_STAGES)),
  /**
   * The peers that the operator named with `--trust` in the last recovery. If all of them report the same,
   * this party believes it, even if they are not a quorum.
   */
  trusted: z.array(z.string()),
  /** Set if the state folder was found empty, and so may replace a lost one, or if it is an old copy. */
  folder: lossSchema.nullable(),
  /**
   * The fingerprints of the recovery keys to which the newest recovered backups are encrypted.
   * replaced-key.ts uses them to detect an outdated recovery key in the settings. The list is cleared once
   * the settings are known to be right.
   */
  recoveryKeys: z.array(z.string().regex(/^[0-9a-f]{64}$/)),
  /**
   * The folders from which shares were recovered. Such a folder may be the only off-site copy, and the
   * recovery may be a rehearsal. So nothing is written there, unless the operator chooses it for backups.
   */
  sources: z.array(z.string()).default([]),
  /** Set once the journal has data on payment ids. A journal without any is then a new one. */
  hasClaims: z.literal(true).optional(),
});
type LossesFile = Readonly<z.output<typeof lossesSchema>>;

function readFile(store: PublicStore): LossesFile {
  using content = store.readOwn('losses');
  if (content === undefined)
    return { version: 3, keys: {}, trusted: [], folder: null, recoveryKeys: [], sources: [] };
  const json = jsonIn(new TextDecoder().decode(content.bytes), 'losses');
  const file = lossesSchema.safeParse(json);
  if (file.success) return file.data;
  checkFileVersion(store.folder, 'losses', json, lossesSchema.shape.version.value);
  throw new MpcError('FILE', `the file losses in ${displayPath(store.folder)} is of a newer version`, {
    hint: 'install the newest version of ecdsa-mpc',
  });
}

/** Reads and updates the file `losses`. All methods identify a key by its id in hex. */
export class RecoveryState {
  /**
   * Whether `peer` has reported that it has no share of the key that fits this party's share. A daemon sets
   * this field. Without a daemon there are no reports, so the default returns false.
   */
  lacksShare: (peer: PartyName, key: string) => boolean = () => false;
  /** The attributes that the other holders have reported for a recovered key. A daemon sets this field, too. */
  reported: (key: string) => readonly KeyAttributes[] = () => [];
  changed: () => void = () => {};
  readonly #store: PublicStore;
  #file: LossesFile;

  /** Throws `FILE` when the file cannot be read. */
  constructor(store: PublicStore) {
    this.#store = store;
    this.#file = readFile(store);
  }

  /** The ids of the keys for which {@link isRecovering} is true. */
  get keys(): readonly string[] {
    return Object.keys(this.#file.keys).filter((key) => this.isRecovering(key));
  }

  get holdsAny(): boolean {
    return Object.keys(this.#file.keys).some((key) => this.isRecovering(key));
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

  get hasClaims(): boolean {
    return this.#file.hasClaims === true;
  }

  noteClaims(): void {
    if (!this.hasClaims) this.#change({ hasClaims: true });
  }

  stageOf(key: string): RecoveryStage | undefined {
    const stage = this.#file.keys[key];
    return stage === 'single' || stage === 'usable' ? 'unknown' : stage;
  }

  lacksAttributes(key: string): boolean {
    return STAGES[this.stageOf(key) ?? 'deleted'].lacksTerms;
  }

  /** Whether the recovery of the key is unfinished. The key is then on hold. */
  isRecovering(key: string): boolean {
    return STAGES[this.stageOf(key) ?? 'deleted'].isHeld;
  }

  /** Whether the attributes of the key are missing, or may be outdated. */
  awaitsAttributes(key: string): boolean {
    return this.lacksAttributes(key) || this.stageOf(key) === 'unverified';
  }

  /** Whether this party has a new state folder, and is still waiting for what `peer` knows. */
  awaitsAnswerFrom(peer: PartyName): boolean {
    const { folder } = this.#file;
    return folder !== null && !folder.heard.includes(peer);
  }

  /** Sets the stage of a key. Passing undefined ends the key's recovery. */
  setStage(key: string, stage: RecoveryStage | undefined): void {
    const { [key]: currentStage, ...keys } = this.#file.keys;
    if (stage !== currentStage)
      this.#change({ keys: stage === undefined ? keys : { ...keys, [key]: stage } });
  }

  /**
   * Moves the key from the stage `unverified` to `outdated`. Call this before another sharing of the key
   * becomes current. The attributes come from the manifest of the old sharing, and are then not trusted any
   * more.
   */
  outdate(key: string): void {
    if (this.stageOf(key) === 'unverified') this.setStage(key, 'outdated');
  }

  /** Records that this party has approved all attributes of the key. */
  markAttributesApproved(key: string): void {
    this.setStage(key, this.isRecovering(key) ? 'agreed' : undefined);
  }

  /**
   * Marks the state folder as new if it has no keys, not even ones that have moved to other holders. An empty
   * folder may belong to a party that has lost its old machine. Such a party must ask its peers for the lost
   * data.
   */
  noteIfEmpty(now: Date): void {
    const store = this.#store;
    if (
      this.#file.folder === null &&
      store.list().length + store.departed().length + store.faults.length === 0
    )
      this.#change({ folder: { at: now.getTime(), isHeld: true, heard: [] } });
  }

  /** Records that the state folder is an old copy. The party must then hear from its peers again. */
  noteOldCopy(at: number): void {
    this.#change({ folder: { at, isHeld: true, heard: [] }, trusted: [] });
  }

  /**
   * Corrects the time at which the state folder was found empty. The recorded time can be in the future if
   * the clock was ahead during the recovery.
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

  /** Records that the operator accepts the recovery key in the settings. Clears {@link recoveryKeys}. */
  acceptRecoveryKey(): void {
    if (this.recoveryKeys.length > 0) this.#change({ recoveryKeys: [] });
  }

  /** Whether a recovery has read the folder, so that nothing may be written there. */
  isSource(folder: string): boolean {
    return this.#file.sources.includes(folder);
  }

  /** Records that a recovery has read the folder, or, with false, that the operator wants backups there. */
  setSource(folder: string, isSource: boolean): void {
    if (isSource === this.isSource(folder)) return;
    const others = this.#file.sources.filter((each) => each !== folder);
    this.#change({ sources: isSource ? [...others, folder] : others });
  }

  /** Records that the spend totals of `peer` are stored. They stand in for those of the lost state folder. */
  noteHeard(peer: PartyName): void {
    const { folder } = this.#file;
    if (folder !== null) this.#change({ folder: { ...folder, heard: [...folder.heard, peer] } });
  }

  #change(fields: Partial<LossesFile>): void {
    const file = lossesSchema.parse({ ...this.#file, ...fields });
    using content = Secret.own(new TextEncoder().encode(JSON.stringify(file)));
    this.#store.writeOwn('losses', content);
    this.#file = file;
    this.changed();
  }
}

/** Returns the single {@link RecoveryState} instance of a key store. */
export const recoveryStateOf = memoized((store: PublicStore) => new RecoveryState(store));

/** Throws `DISAGREEMENT` if the key was recovered and lacks its attributes. `key` is the id in hex. */
export function checkHasAttributes(store: PublicStore, key: string): void {
  if (!recoveryStateOf(store).lacksAttributes(key)) return;
  throw new MpcError(
    'DISAGREEMENT',
    `${store.party} has recovered the key ${key} without its attributes, so it signs nothing`,
    {
      hint: `check and accept those of the other holders with \`ecdsa-mpc keys confirm\`; without daemons, all holders run \`ecdsa-mpc keys terms ${key.slice(0, 8)} --name NAME --kinds KINDS\``,
    },
  );
}

/** Throws `DISAGREEMENT` if the key was recovered and is still on hold. `key` is the id in hex. */
export function checkNotOnHold(store: PublicStore, key: string): void {
  if (!recoveryStateOf(store).isRecovering(key)) return;
  throw new MpcError(
    'DISAGREEMENT',
    `${store.party} has recovered the key ${key}, and waits until its other holders agree on its attributes and the approval policy`,
    { hint: `see what is missing: ecdsa-mpc status --self ${store.party}` },
  );
}
