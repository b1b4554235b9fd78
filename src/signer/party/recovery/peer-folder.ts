/**
 * Chooses among the copies of a party's backups that its peers keep (docs/security/protocol.md §10). The
 * party has no manifest there, and copies outlive failed attempts and deleted keys.
 *
 * A peer's own manifests help to choose: they prove which sharing is confirmed, and say which keys are in
 * use. Nothing else is taken from them. In particular, the key attributes in them are only that peer's word.
 */
import { basename, dirname, resolve } from 'node:path';
import type { PartyName } from '../../../core/errors.js';
import { indispensable } from '../../../mpc/crypto/access/policy.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { isSameSharing } from '../../../mpc/protocol/stored-sharing.js';
import { type BackupManifest, isConfirmed } from '../backups/manifest-file.js';
import { isDeleted, isSuperseded, trustedManifest } from '../backups/manifest-rank.js';
import type { BackupFile } from '../backups/restore.js';
import { addTo, type FileProblem, type ManifestFile, subjectOf } from './files.js';
import { partsOfName } from './listing.js';

export interface ChosenCopies {
  /** The copies that are not superseded. */
  readonly files: readonly BackupFile[];
  /** A peer's manifest that proves which sharing is confirmed. */
  readonly witness: ManifestFile | undefined;
  /** Set if the party needs no share of the key from this folder. */
  readonly unused?: FileProblem;
  /** Set if the others cannot sign without the party, and the copy of its confirmed share is not here. */
  readonly missing?: FileProblem;
}

const RECOVER_ANYWAY = 'to recover it anyway, name its backup file';
const IF_IN_USE =
  'if the key is in use, run `ecdsa-mpc backup recover` with this file, and then refresh the key';

const folderOf = (file: string): string => dirname(resolve(file));

export class PeerManifests {
  readonly #party: PartyName;
  /** The valid manifests of the other parties, by key id in hex. */
  readonly #byKey = new Map<string, ManifestFile[]>();
  /** The parties that have a manifest in a folder, by the folder's absolute path. */
  readonly #owners = new Map<string, PartyName[]>();
  /** The first eight digits of the ids of the keys that have an invalid manifest. */
  readonly #damaged = new Set<string>();

  /** `manifests` maps each manifest file to its content, or to undefined if it is invalid. */
  constructor(party: PartyName, manifests: ReadonlyMap<string, BackupManifest | undefined>) {
    this.#party = party;
    for (const [file, manifest] of manifests) {
      const named = partsOfName(file);
      const owner = manifest?.party ?? named?.party;
      if (owner !== undefined && !this.#ownersOf(folderOf(file)).includes(owner))
        addTo(this.#owners, folderOf(file), owner);
      if (manifest === undefined && named !== undefined) this.#damaged.add(named.key);
      if (manifest !== undefined && owner !== party)
        addTo(this.#byKey, printId(manifest.sharing.keyId), { ...manifest, file });
    }
  }

  /** The ids of the keys of which a peer has a manifest. */
  get keyIds(): string[] {
    return [...this.#byKey.keys()];
  }

  /** Whether the backup is in a subfolder that is named after its owner, in the folder of another party. */
  isCopy({ file, backup: { subject } }: BackupFile): boolean {
    const folder = folderOf(file);
    if (basename(folder) !== subject.party || this.#ownersOf(folder).includes(subject.party)) return false;
    // A party that wants no backups has no manifests, so only the name of its folder shows it.
    const keepers = [...this.#ownersOf(dirname(folder)), basename(dirname(folder))];
    return keepers.some((keeper) => keeper !== subject.party && subject.parties.includes(keeper));
  }

  /** Chooses among all `copies` of the party's shares of one key. There may be none. */
  choose(keyId: string, copies: readonly BackupFile[]): ChosenCopies {
    const party = this.#party;
    const manifests = this.#byKey.get(keyId) ?? [];
    const witness = trustedManifest(manifests.filter(isConfirmed), []);
    if (witness === undefined) {
      const [first] = copies;
      const why = first && this.#whyUnfinished(keyId, first);
      const chosen = { files: copies, witness };
      return why
        ? { ...chosen, unused: { file: first.file, keyId, reason: `${why}; ${IF_IN_USE}` } }
        : chosen;
    }
    const { file, sharing } = witness;
    const files = copies.filter((each) => !isSuperseded(subjectOf(each), witness));
    const problem = (reason: string): FileProblem => ({ file, keyId, reason });
    const chosen = { files, witness };
    if (!sharing.parties.includes(party))
      return files.length > 0 ? chosen : { ...chosen, unused: problem(`${party} does not hold this key`) };
    if (manifests.filter((each) => isSameSharing(each.sharing, sharing)).every(isDeleted))
      return { ...chosen, unused: problem(`it says that the key is deleted; ${RECOVER_ANYWAY}`) };
    if (files.some((each) => isSameSharing(subjectOf(each), sharing))) return chosen;
    if (!indispensable(sharing.policy).includes(party)) {
      const reshare = `run \`ecdsa-mpc reshare --all --lost ${party}\` at ${witness.party}`;
      return {
        ...chosen,
        unused: problem(`the others can sign without ${party}, and keep no copy: ${reshare}`),
      };
    }
    const older = copies.length > files.length ? ', only of superseded ones' : '';
    const reason = `the key is at epoch ${sharing.epoch}, and there is no valid copy of that share of ${party}${older}`;
    return { ...chosen, missing: problem(reason) };
  }

  #ownersOf(folder: string): readonly PartyName[] {
    return this.#owners.get(folder) ?? [];
  }

  /** Returns why a key without a confirmed manifest never came to exist, or undefined if it may exist. */
  #whyUnfinished(keyId: string, { file }: BackupFile): string | undefined {
    if (this.#damaged.has(keyId.slice(0, 8))) return undefined;
    const manifests = this.#byKey.get(keyId);
    if (manifests !== undefined)
      return manifests.every(({ pending }) => pending !== null)
        ? `the manifest of ${manifests[0]!.party} says that its ${manifests[0]!.pending} was not finished`
        : undefined;
    // A peer writes a key's manifest when it stores its share, which is after it has stored the copy.
    const [keeper] = this.#ownersOf(dirname(folderOf(file)));
    return (
      keeper &&
      `${keeper} has no manifest of this key, so it was never finished, or ${keeper} wants no backups`
    );
  }
}
