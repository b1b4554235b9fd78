/**
 * Replaces the machine of an in-memory daemon. The shares and the manifest come straight from its key store,
 * without backup files.
 */
import { rmSync } from 'node:fs';
import type { PartyName } from '#src/core/errors.js';
import { recoveryStateOf } from '#src/signer/party/backups/losses.js';
import { restoreManifest } from '#src/signer/party/backups/restore.js';
import { storeRecovered } from '#src/signer/party/backups/stored-backup.js';
import { NO_LOG } from '#src/signer/party/key-log.js';
import { KeyRing } from '#src/signer/party/key-ring.js';
import { inForce } from '#src/signer/party/sharings.js';
import type { Daemons } from './daemons.js';

export interface Replacement {
  readonly from?: 'manifest' | 'old folder' | 'nothing';
  readonly trust?: readonly PartyName[];
}

/**
 * Kills the party's daemon, deletes its state folder, and recovers into a new one. Does not start the daemon
 * again.
 */
export async function replaceMachine(
  daemons: Daemons,
  party: PartyName,
  { from = 'manifest', trust = [] }: Replacement = {},
): Promise<void> {
  const { keystore, context } = daemons.at(party);
  const keys = from === 'nothing' ? [] : keystore.keys();
  const shares = keys.flatMap(({ keyId, sharings }) =>
    sharings.map(({ sharing }) => keystore.loadShare(keyId, sharing.shid)),
  );
  daemons.kill(party);
  await daemons.lose(party);
  rmSync(daemons.homes.folderOf(party), { recursive: true });
  using store = await daemons.homes.open(party);
  for (const { sharing, x } of shares)
    storeRecovered(store, context.cluster, { ...sharing, party, label: 'backup' }, x);
  for (const key of from === 'manifest' ? keys : []) {
    const { sharing, confirmation } = inForce(key);
    const attributes = key.terms;
    const manifest = { party, written: '', sharing, confirmation, attributes, pending: null, siblings: [] };
    restoreManifest(new KeyRing(store, NO_LOG), manifest);
  }
  recoveryStateOf(store).trust(trust);
}
