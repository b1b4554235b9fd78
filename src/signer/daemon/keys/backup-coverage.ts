/**
 * Tracks whether the current shares of each key could be recovered, and by whom. Each daemon reports its
 * recovery key and its backup files to its peers. A peer's report is only a claim, because this party cannot
 * see the peer's disk.
 */
import { equalBytes } from '../../../core/bytes.js';
import type { PartyName } from '../../../core/errors.js';
import { memoized } from '../../../core/memoized.js';
import { announcementOf } from '../../../mpc/backup/announcement.js';
import type { Recipient } from '../../../mpc/backup/recipient.js';
import type { Policy } from '../../../mpc/crypto/access/policy.js';
import {
  type Announcement,
  type SharedRecoveryKey,
  sharedRecoveryKey,
} from '../../../mpc/protocol/backup-step.js';
import { printId } from '../../../mpc/protocol/key-share.js';
import { inForce } from '../../party/sharings.js';
import type { ListedKey } from '../../storage/keystore/keystore.js';
import type { DaemonContext } from '../context.js';
import { type ControlBody, MAX_BACKED_UP } from '../control-messages.js';
import { PeerStates } from '../peer-states.js';
import { type BackupInventory, indispensableOf, type ShareReport } from './backup-inventory.js';

export type BackupFolderState = ControlBody<'backed-up'>['folder'];
type PartyReport = Pick<ControlBody<'backed-up'>, 'folder' | 'recoveryKey'>;
type CoverageContext = Pick<DaemonContext, 'self' | 'store' | 'backups' | 'isUp' | 'post'>;

/** A key whose backups are not known to be complete. */
export interface MissingBackups {
  readonly key: ListedKey;
  /** The holders whose backups are missing, in their own folder or at a peer that must keep a copy. */
  readonly parties: readonly PartyName[];
  /** Those of `parties` that have a backup themselves. */
  readonly withoutCopies: readonly PartyName[];
  /** Whether a peer has looked for a copy in vain. Only a refresh gives it one. */
  readonly needsRefresh: boolean;
}

export interface ExposedKey extends SharedRecoveryKey {
  readonly key: ListedKey;
}

const announced = memoized(announcementOf);

const isEmpty = ({ own, openers, copies }: ShareReport): boolean =>
  own === 'none' && openers.length === 0 && copies?.length === 0;

export class BackupCoverage {
  readonly #context: CoverageContext;
  readonly #inventory: Pick<BackupInventory, 'reportOn'>;
  /** What the peers have last reported on their shares, by peer and by key id in hex. */
  readonly #peers: PeerStates<'backed-up', Map<string, ShareReport>>;
  readonly #parties = new Map<PartyName, PartyReport>();
  /** The peers that have got this party's full list. */
  readonly #informed = new Set<PartyName>();
  /** The ids of the keys on which this party has reported anything. */
  readonly #reported = new Set<string>();
  #isFailing = false;

  constructor(context: CoverageContext, inventory: Pick<BackupInventory, 'reportOn'>) {
    this.#context = context;
    this.#inventory = inventory;
    this.#peers = new PeerStates(context, 'backed-up');
  }

  /** Returns those of `keys` whose backups are not known to be complete. */
  missing(keys: readonly ListedKey[]): readonly MissingBackups[] {
    return keys.flatMap((key) => {
      const { parties: holders, policy } = inForce(key).sharing;
      // Nobody can tell what a folder contains while it cannot be used.
      const isUsable = (party: PartyName): boolean => (this.folderOf(party) ?? 'failing') !== 'failing';
      const reports = new Map(holders.filter(isUsable).map((party) => [party, this.#reportOf(party, key)]));
      const hasOwn = (party: PartyName): boolean => reports.get(party)?.own === 'present';
      const lackingCopyOf = (owner: PartyName): PartyName[] =>
        holders.filter((peer) => peer !== owner && !this.#hasCopy(reports.get(peer), owner));
      const withoutCopies = indispensableOf(policy).filter(
        (owner) => hasOwn(owner) && lackingCopyOf(owner).length > 0,
      );
      const parties = holders.filter((party) => !hasOwn(party) || withoutCopies.includes(party));
      const needsRefresh = withoutCopies
        .filter((owner) => this.folderOf(owner) === 'ready')
        .flatMap(lackingCopyOf)
        .some((peer) => isUsable(peer) && this.#hasLooked(peer, key));
      return parties.length > 0 ? [{ key, parties, withoutCopies, needsRefresh }] : [];
    });
  }

  /** Returns those of `keys` of which one recovery key opens a quorum's backups, or will open them. */
  exposed(keys: readonly ListedKey[]): readonly ExposedKey[] {
    const sharedIn = (key: ListedKey): SharedRecoveryKey | undefined =>
      sharedRecoveryKey(inForce(key).sharing.policy, this.#announcementsOn(key));
    // Unless a former recovery key is involved, keys with the same signing policy have the same answer.
    const byPolicy = new Map<Policy, SharedRecoveryKey | undefined>();
    return keys.flatMap((key) => {
      const { policy, parties } = inForce(key).sharing;
      const hasFormer = parties.some((party) => this.#reportOf(party, key)?.openers.length);
      if (!hasFormer && !byPolicy.has(policy)) byPolicy.set(policy, sharedIn(key));
      const shared = hasFormer ? sharedIn(key) : byPolicy.get(policy);
      return shared === undefined ? [] : { ...shared, key };
    });
  }

  /** Returns a key that `recipient` would open whole, if this party backed up its share to it. */
  exposedBy(recipient: Recipient): ExposedKey | undefined {
    const { self, store } = this.#context;
    const own = announced(recipient);
    const isNew = (opener: Uint8Array): boolean => own.openers.some((each) => equalBytes(each, opener));
    for (const key of store.list()) {
      // Another recovery key that already opens a quorum is no reason to refuse this one.
      const announcements = new Map(
        Array.from(this.#announcementsOn(key), ([party, { recipient, openers }]) => [
          party,
          party === self ? own : { recipient, openers: openers.filter(isNew) },
        ]),
      );
      const shared = sharedRecoveryKey(inForce(key).sharing.policy, announcements);
      if (shared !== undefined) return { ...shared, key };
    }
    return undefined;
  }

  /**
   * Returns why a refresh of the key would fail, or would supersede a backup without replacing it. Returns
   * undefined if there is no such reason.
   */
  whyNotRenewed(key: ListedKey): string | undefined {
    const remedy = '(run `ecdsa-mpc backup setup` there)';
    for (const party of inForce(key).sharing.parties) {
      const folder = this.folderOf(party);
      if (folder === undefined) return `${party} has not reported its backups`;
      if (folder === 'failing') return `the backup folder of ${party} cannot be used`;
      if (folder === 'undecided') return `${party} has no recovery key ${remedy}`;
      // A backup that is no longer in its folder may well have been taken to a safe.
      if (folder === 'declined' && (this.#reportOf(party, key)?.own ?? 'none') !== 'none')
        return `no new backup would replace the valid one of ${party} ${remedy}`;
    }
    return undefined;
  }

  /** Returns undefined if `party` has not reported since this daemon started. */
  folderOf(party: PartyName): BackupFolderState | undefined {
    return this.#partyReportOf(party)?.folder;
  }

  recoveryKeyOf(party: PartyName): Announcement | undefined {
    return this.#partyReportOf(party)?.recoveryKey ?? undefined;
  }

  /** Called after each check of the folder, and so after each change of the settings. */
  folderChecked(isFailing: boolean): void {
    const { backups, isUp } = this.#context;
    this.#isFailing = isFailing;
    const { folder } = this.#own();
    // Other settings change which backups count, for all keys at once.
    const isNew = this.#peers.update('settings', [backups.auto?.fingerprint, backups.folder.path]);
    const isChanged = this.#peers.update('folder', folder);
    if (isNew) for (const peer of [...this.#informed].filter(isUp)) this.linkUp(peer);
    else if (isChanged) this.#peers.broadcast(this.#informed, { ...this.#own(), anew: false, shares: [] });
  }

  /**
   * Called when `peer` has connected. The peer may have lost earlier reports, so send it a full list on all
   * keys that both parties hold. `anew` tells the peer to discard the earlier reports.
   */
  linkUp(peer: PartyName): void {
    const shares = this.#context.store
      .list()
      .filter((key) => inForce(key).sharing.parties.includes(peer))
      .flatMap((key) => this.#toReport(key) ?? []);
    this.#informed.add(peer);
    const own = this.#own();
    if (shares.length === 0) this.#context.post(peer, 'backed-up', { ...own, anew: true, shares });
    // A message may have only so many values, and each copy or opener adds some.
    const longest = shares.reduce(
      (most, { copies, openers }) => Math.max(most, (copies?.length ?? 0) + openers.length),
      0,
    );
    const size = Math.floor(MAX_BACKED_UP / (1 + longest));
    this.#peers.sendList(peer, shares, size, (shares, anew) => ({ ...own, anew, shares }));
  }

  /** Called when this party has a new current share of the key, or when its backup files have changed. */
  changed(keyId: Uint8Array): void {
    const [key] = this.#context.store.list([keyId]);
    if (key === undefined) return void this.#reported.delete(printId(keyId));
    const share = this.#toReport(key);
    if (share === undefined) return;
    this.#peers.broadcast(inForce(key).sharing.parties, { ...this.#own(), anew: false, shares: [share] });
  }

  /**
   * Handles a peer's report of its backups. An entry is stored only if this party has the reported sharing
   * too, and the peer is a holder in that sharing. Otherwise a peer could fill this party's memory with
   * invented entries.
   */
  received(peer: PartyName, { anew, folder, recoveryKey, shares }: ControlBody<'backed-up'>): void {
    this.#parties.set(peer, { folder, recoveryKey });
    const known = (anew ? undefined : this.#peers.latest.get(peer)) ?? new Map<string, ShareReport>();
    this.#peers.latest.set(peer, known);
    for (const share of shares) {
      const [key] = this.#context.store.list([share.key]);
      const isShared = key?.sharings.some(
        ({ sharing }) => equalBytes(sharing.shid, share.shid) && sharing.parties.includes(peer),
      );
      if (isShared) known.set(printId(share.key), share);
    }
  }

  #own(): PartyReport {
    const { auto, isDeclined } = this.#context.backups;
    if (auto === undefined) return { folder: isDeclined ? 'declined' : 'undecided', recoveryKey: null };
    return { folder: this.#isFailing ? 'failing' : 'ready', recoveryKey: announced(auto.recipient) };
  }

  #partyReportOf(party: PartyName): PartyReport | undefined {
    return party === this.#context.self ? this.#own() : this.#parties.get(party);
  }

  /** An empty report is sent only to withdraw an earlier one. */
  #toReport(key: ListedKey): ShareReport | undefined {
    const report = this.#inventory.reportOn(key);
    if (!isEmpty(report)) this.#reported.add(printId(key.keyId));
    return this.#reported.has(printId(key.keyId)) ? report : undefined;
  }

  #reportOf(party: PartyName, key: ListedKey): ShareReport | undefined {
    if (party === this.#context.self) return this.#inventory.reportOn(key);
    const report = this.#peers.latest.get(party)?.get(printId(key.keyId));
    return report && equalBytes(report.shid, inForce(key).sharing.shid) ? report : undefined;
  }

  /** False while `party` is still reading its files, or has not yet reported on the current sharing. */
  #hasLooked(party: PartyName, key: ListedKey): boolean {
    const report = this.#reportOf(party, key);
    if (report !== undefined) return report.copies !== null;
    const reports = this.#peers.latest.get(party);
    return reports !== undefined && !reports.has(printId(key.keyId));
  }

  #hasCopy(report: ShareReport | undefined, owner: PartyName): boolean {
    const current = this.recoveryKeyOf(owner)?.recipient;
    return (report?.copies ?? []).some(
      ({ party, recipient }) => party === owner && equalBytes(recipient, current ?? recipient),
    );
  }

  /** A former recovery key counts as long as a backup of the current share to it exists. */
  #announcementsOn(key: ListedKey): Map<PartyName, Announcement> {
    return new Map(
      inForce(key).sharing.parties.map((party) => {
        const { recipient = new Uint8Array(), openers = [] } = this.recoveryKeyOf(party) ?? {};
        return [party, { recipient, openers: [...openers, ...(this.#reportOf(party, key)?.openers ?? [])] }];
      }),
    );
  }
}
