/** Observes which sharings the parties confirm, and which backups their folders have by then. */
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { toHex } from '#src/core/bytes.js';
import { formatPolicy } from '#src/mpc/crypto/access/policy.js';
import type { Sharing } from '#src/mpc/protocol/key-share.js';
import type { Descriptor } from '#src/mpc/protocol/session/session.js';
import { readBackup } from '#src/signer/party/recovery/files.js';
import type { Keystore } from '#src/signer/storage/keystore/keystore.js';
import type { Cluster } from './cluster.js';

/** Returns the paths of the backups in a folder and its subfolders, relative to the folder. */
export const backupsIn = (folder: string): string[] =>
  existsSync(folder)
    ? readdirSync(folder, { recursive: true, encoding: 'utf8' })
        .filter((name) => name.endsWith('.backup'))
        .toSorted()
    : [];

export class BackupWatch {
  readonly #cluster: Cluster;
  /** The sessions of this run, by their ids. Those of a resharing map to the parties that are lost. */
  readonly #sessions = new Map<string, readonly string[] | undefined>();
  readonly #seenFiles = new Set<string>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  opened(sid: Uint8Array, { operation, lost }: Descriptor): void {
    if (!['keygen', 'import', 'refresh', 'reshare'].includes(String(operation))) return;
    this.#sessions.set(toHex(sid), operation === 'reshare' ? String(lost).split(',') : undefined);
  }

  /** Watches the key store of a daemon that has just started. */
  started(store: Keystore): void {
    const cluster = this.#cluster;
    const { party, addSuccessor, confirmSharing } = store;
    const factsOf = ({ keyId, epoch, policy }: Sharing) => ({
      party,
      key: cluster.nameOf(toHex(keyId)),
      epoch,
      policy: formatPolicy(policy),
    });
    store.addSuccessor = (sharing) => {
      addSuccessor.call(store, sharing);
      cluster.note({ type: 'noted', ...factsOf(sharing) });
    };
    // The party has the confirmation even if it then fails to store it.
    store.confirmSharing = (keyId, shid, ...rest) => {
      const sharing = store
        .key(keyId)
        ?.sharings.find((info) => toHex(info.sharing.shid) === toHex(shid))?.sharing;
      const sid = toHex(sharing?.history?.sid ?? new Uint8Array());
      if (
        sharing &&
        this.#sessions.has(sid) &&
        !cluster.trace.last('confirmed', { party, sharing: toHex(shid) })
      ) {
        this.look();
        cluster.note({
          type: 'confirmed',
          ...factsOf(sharing),
          sharing: toHex(shid),
          lost: this.#sessions.get(sid),
        });
      }
      confirmSharing.call(store, keyId, shid, ...rest);
    };
  }

  /** Notes the new backups in all folders. Call this before any of them is deleted. */
  look(): void {
    for (const { name: party, backupDisk } of this.#cluster.allSites)
      for (const name of backupsIn(backupDisk)) {
        if (this.#seenFiles.has(`${party} ${name}`)) continue;
        this.#seenFiles.add(`${party} ${name}`);
        const { subject } = readBackup(join(backupDisk, name));
        const [key, sharing] = [this.#cluster.nameOf(toHex(subject.keyId)), toHex(subject.shid)];
        this.#cluster.note({
          type: 'stored-backup',
          party,
          owner: subject.party,
          key,
          sharing,
          epoch: subject.epoch,
        });
      }
  }
}
