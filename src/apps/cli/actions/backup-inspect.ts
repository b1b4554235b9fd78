/** `ecdsa-mpc backup inspect`: prints the metadata of a backup, without verifying it. */

import { type BackupDescription, describeBackup } from '../../../mpc/backup/backup-file.js';
import { policyWords } from '../../../mpc/crypto/access/policy-words.js';
import { readBackup } from '../../../signer/party/recovery/files.js';
import type { SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';

export async function inspect(file: string, { json }: SharedOptions): Promise<void> {
  const description = describeBackup(readBackup(file));
  if (json) return printJson(description);
  for (const line of descriptionLines(description)) printLine(line);
}

function descriptionLines(backup: BackupDescription): string[] {
  const network = backup.history?.network;
  const fields: [string, string][] = [
    ['Label', backup.label],
    ['Party', backup.party],
    ['Public key', backup.publicKey],
    ['Curve', backup.curve],
    ...(network === undefined ? [] : [['Network', network] as [string, string]]),
    ['Key ID', backup.keyId],
    ['Epoch', String(backup.epoch)],
    ['Sharing', backup.shid],
    ['Policy', policyWords(backup.policy)],
    ...Object.entries(backup.publicShares).map(([name, X]): [string, string] => [
      'Public share',
      `${X} (${name})`,
    ]),
    ['Scheme', backup.scheme],
    ...recipientFields(backup.recipient),
    ['Instances', `${backup.instances}, closed: ${backup.closed.join(' ')}`],
    ['Size', `${backup.bytes} bytes`],
    ['Format', `${backup.format}, version ${backup.version}`],
  ];
  const pem = 'pem' in backup.recipient ? backup.recipient.pem.trimEnd().split('\n') : [];
  return [...fields.map(([name, value]) => `${`${name}:`.padEnd(14)} ${value}`), ...pem];
}

const recipientFields = (recipient: BackupDescription['recipient']): [string, string][] =>
  'pem' in recipient
    ? [['Recovery key', `SHA-256 ${recipient.fingerprint}`]]
    : [
        ['Trustees', policyWords(recipient.policy)],
        ...Object.entries(recipient.keys).map(([name, key]): [string, string] => [
          'Trustee',
          `SHA-256 ${key.fingerprint} (${name})`,
        ]),
      ];
