/** The last lines of `ecdsa-mpc backup recover`: what the operator must do before the keys sign again. */

import { MpcError, type PartyName } from '../../../core/errors.js';
import { countOf } from '../../../policy/content/message-type.js';
import { APPROVALS_FILE } from '../../../policy/policy.js';
import { loadSetting, type SettingsSource } from '../../../signer/config/settings.js';
import { recoveryStateOf } from '../../../signer/party/backups/losses.js';
import { folderOnDisk } from '../../../signer/storage/files/folder.js';
import type { Keystore } from '../../../signer/storage/keystore/keystore.js';
import type { SharedOptions } from '../options.js';
import { settingsSource } from '../party-files.js';

/** What a recovery leaves to its caller. */
export interface RecoverResult {
  /** The ids of the stored keys that sign nothing until the operator has set their attributes. */
  readonly withoutAttributes: readonly string[];
}

export function keysWithoutAttributes(store: Keystore): string[] {
  const recoveryState = recoveryStateOf(store);
  return recoveryState.keys.filter((key) => recoveryState.lacksAttributes(key)).toSorted();
}

interface Recovered {
  /** The path of a new CSR. */
  readonly request?: string | undefined;
  /** Whether the party's own configuration was there, and so says whether it has an approval policy. */
  readonly hasConfiguration: boolean;
}

export function nextStepLines(
  store: Keystore,
  options: SharedOptions,
  { request, hasConfiguration }: Recovered,
): string[] {
  const self: PartyName = store.party;
  const lacking = keysWithoutAttributes(store).length;
  const hasBackupSetting = hasSetting(settingsSource(options, self), 'backup');
  const hasConsole = hasSetting(settingsSource(options, self), 'console');
  const mayLackPolicy = !hasConfiguration && !folderOnDisk(store.folder).has(APPROVALS_FILE);
  const steps = [
    request && [`certs sign ${request}`, "where the CA's key is"],
    request && ['certs install NAME.bundle', 'here, and with --reload at every other party'],
    !hasBackupSetting && [
      `backup setup PUBLIC-KEY --self ${self}`,
      'once the private recovery key is off this machine',
    ],
    mayLackPolicy &&
      !hasConsole && [
        `console setup URL --self ${self}`,
        'if the others have approvers: with the address that it had',
      ],
    [
      `serve --self ${self}`,
      `the daemon${options.passphraseFile ? ', with the same --passphrase-file' : ''}`,
    ],
    mayLackPolicy && [
      `approvals setup --self ${self}`,
      'if the others have approvers: to check and take their policy',
    ],
    lacking > 0 && [
      `keys confirm --self ${self}`,
      `to check and accept the attributes of ${countOf(lacking, 'key')}; until then, no signing`,
    ],
    [`status --self ${self}`, 'until it shows no Recovery line'],
    [`refresh --all --self ${self}`, 'when all holders have shares, so that the lost ones no longer fit'],
  ].filter((step) => Array.isArray(step));
  const width = Math.max(...steps.map(([command = '']) => command.length));
  return ['next:', ...steps.map(([command = '', what]) => `  ecdsa-mpc ${command.padEnd(width)}   ${what}`)];
}

function hasSetting(source: SettingsSource, name: 'backup' | 'console'): boolean {
  try {
    return loadSetting({ ...source, replacesRecoveryKey: true }, name) !== undefined;
  } catch (error) {
    // The shares are stored by now, and the daemon reports such settings when it starts.
    if (error instanceof MpcError) return false;
    throw error;
  }
}
