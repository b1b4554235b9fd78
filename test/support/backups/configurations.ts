/** Opens and forges the configuration file of a backup folder. */
import assert from 'node:assert/strict';
import type { PartyName } from '#src/core/errors.js';
import type { RecipientPrivateKey } from '#src/mpc/backup/recipient.js';
import type { FoundConfiguration } from '#src/signer/party/recovery/configuration.js';
import { openConfiguration } from '#src/signer/party/recovery/configuration-opening.js';
import type { BackupFolder } from '#src/signer/party/recovery/folder.js';
import { OpenedShares } from '#src/signer/party/recovery/opened-shares.js';

/** Decrypts the configuration as `backup recover` does. `whole` is the folder before `--epoch`. */
export async function openSaved(
  saved: FoundConfiguration,
  party: PartyName,
  whole: BackupFolder,
  key: RecipientPrivateKey,
): ReturnType<typeof openConfiguration> {
  if (saved.state !== 'valid') return saved;
  using shares = new OpenedShares(key, new AbortController().signal);
  return await openConfiguration(saved, { party, shares, whole, askTrustees: () => assert.fail('trustees') });
}

/** The file as the releases 0.5 to 0.7 wrote it: unencrypted. */
export const plainConfiguration = (content: object): string =>
  JSON.stringify({ format: 'ecdsa-mpc backup configuration', version: 1, ...content });
