/**
 * Tracks which parties have a verified backup of their current share of each key. Each daemon reports to its
 * peers which of its shares it has backed up. A peer's report is only a claim, because this party cannot
 * check that the peer's backup files still exist.
 */
import { equalBytes } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_BACKED_UP } from '../control-messages.js';
import { PeerStates } from '../peer-states.js';

type BackedUpShare = ControlBody<'backed-up'>['shares'][number];
export type BackupFolderState = ControlBody<'backed-up'>['folder'];
type CoverageContext = Pick<DaemonContext, 'self' | 'store' | 'isUp' | 'post'>;

/** A key, and the parties that are not known to have a backup of their current share. */
export interface MissingBackups {
  readonly key: ListedKey;
  readonly parties: readonly PartyName[];
}

export class BackupCoverage {
  readonly #context: CoverageContext;
  /** What the peers have last reported as backed up: peer → key id (hex) → id of the sharing (`shid`). */
  readonly #peers: PeerStates<'backed-up', Map<string, Uint8Array>>;
  readonly #folders = new Map<PartyName, BackupFolderState>();
  /** The peers to which this party has sent the state of its backup folder (`#folder`). */
  readonly #informed = new Set<PartyName>();
  #folder: BackupFolderState = 'none';

  constructor(context: CoverageContext) {
    this.#context = context;
    this.#peers = new PeerStates(context, 'backed-up');
  }

  /** Returns those of `keys` that have at least one holder with no known backup of its current share. */
  missing(keys: readonly ListedKey[]): readonly MissingBackups[] {
    return keys.flatMap((key) => {
      const id = printId(key.keyId);
      const { parties, shid } = inForce(key).sharing;
      const hasBackup = (party: PartyName): boolean => {
        if (party === this.#context.self) return this.#ownOf(key) !== undefined;
        const reported = this.#peers.latest.get(party)?.get(id);
        return reported !== undefined && equalBytes(reported, shid);
      };
      const missing = parties.filter((party) => !hasBackup(party));
      return missing.length > 0 ? [{ key, parties: missing }] : [];
    });
  }

  /**
   * Returns the reason why the key should not be refreshed at the moment, or undefined if there is none. A
   * refresh makes all earlier backups of the key obsolete. So it should wait in these cases:
   *
   * - A holder has not reported the state of its backup folder.
   * - A holder cannot use its backup folder. The refresh would fail.
   * - A holder has a valid backup, but has not set up automatic backups. After the refresh, that holder would
   *   have no valid backup.
   */
  whyNotRenewed(key: ListedKey): string | undefined {
    const lacking = this.missing([key])[0]?.parties ?? [];
    for (const party of inForce(key).sharing.parties) {
      const folder = this.folderOf(party);
      if (folder === undefined) return `${party} has not reported its backups`;
      if (folder === 'failing') return `the backup folder of ${party} cannot be used`;
      if (folder === 'none' && !lacking.includes(party))
        return `no new backup would replace the valid one of ${party} (run \`ecdsa-mpc backup setup\` there)`;
    }
    return undefined;
  }

  folderOf(party: PartyName): BackupFolderState | undefined {
    return party === this.#context.self ? this.#folder : this.#folders.get(party);
  }

  folderChanged(folder: BackupFolderState): void {
    if (folder === this.#folder) return;
    this.#folder = folder;
    this.#peers.broadcast(this.#informed, { anew: false, folder, shares: [] });
  }

  /**
   * Called when `peer` has connected. The peer may have lost earlier reports, so send it a full list: this
   * party's backups of all keys that both parties hold. `anew` tells the peer to discard the earlier reports.
   */
  linkUp(peer: PartyName): void {
    const shares = this.#context.store
      .list()
      .filter((key) => inForce(key).sharing.parties.includes(peer))
      .flatMap((key) => this.#ownOf(key) ?? []);
    this.#informed.add(peer);
    const folder = this.#folder;
    if (shares.length === 0) this.#context.post(peer, 'backed-up', { folder, anew: true, shares });
    this.#peers.sendList(peer, shares, MAX_BACKED_UP, (shares, anew) => ({ folder, anew, shares }));
  }

  /**
   * Called when this party has a new current share of the key, or a new backup. If the current share is
   * backed up, notifies the other holders.
   */
  changed(keyId: Uint8Array): void {
    const [key] = this.#context.store.list([keyId]);
    const own = key && this.#ownOf(key);
    if (own === undefined) return;
    const { parties } = inForce(key!).sharing;
    this.#peers.broadcast(parties, { folder: this.#folder, anew: false, shares: [own] });
  }

  /**
   * Handles a peer's report of its backups. An entry is stored only if this party has the reported sharing
   * too, and the peer is a holder in that sharing. Otherwise a peer could fill this party's memory with
   * invented entries.
   */
  received(peer: PartyName, { anew, folder, shares }: ControlBody<'backed-up'>): void {
    this.#folders.set(peer, folder);
    const known = (anew ? undefined : this.#peers.latest.get(peer)) ?? new Map<string, Uint8Array>();
    this.#peers.latest.set(peer, known);
    for (const { key: keyId, shid } of shares) {
      const [key] = this.#context.store.list([keyId]);
      const isShared = key?.sharings.some(
        ({ sharing }) => equalBytes(sharing.shid, shid) && sharing.parties.includes(peer),
      );
      if (isShared) known.set(printId(keyId), shid);
    }
  }

  /** Returns the report entry for this party's current share, or undefined if that share has no backup. */
  #ownOf(key: ListedKey): BackedUpShare | undefined {
    const { shid } = inForce(key).sharing;
    const isBackedUp = key.backups.some((backup) => equalBytes(backup.shid, shid));
    return isBackedUp ? { key: key.keyId, shid } : undefined;
  }
}
