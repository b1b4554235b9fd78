/** Backups among four parties: time to make, verify and open one, and its size, by curve and kind of recovery key. */
import { CURVE_NAMES } from '#src/crypto/curve/parameters.js';
import { recoverShare, statementOf } from '#src/protocol/backup/backup.js';
import { backupToText, parseBackup } from '#src/protocol/backup/backup-file.js';
import { verify } from '#src/protocol/backup/pve.js';
import { SCHEMES } from '#src/protocol/backup/recipient.js';
import { backupOf, newRecoveryKey, sharedKey } from '#test/support/protocol/backups.js';
import { cpuMillis, millis, printTable } from './measure.js';

const TIMES = 15;

export async function benchPve(): Promise<void> {
  const rows: string[][] = [];
  for (const scheme of SCHEMES) {
    const { recipient, privateKey } = await newRecoveryKey(scheme);
    for (const curve of CURVE_NAMES) {
      const shared = sharedKey(curve);
      const file = backupOf(shared, recipient);
      const times = [
        () => backupOf(shared, recipient),
        () => parseBackup(file),
        () => {
          const { subject, recipient, ciphertext } = parseBackup(file);
          verify(statementOf(subject, recipient), ciphertext);
        },
        () => recoverShare(parseBackup(file), privateKey).dispose(),
      ].map((act) => millis(cpuMillis(act, TIMES)));
      rows.push([`${scheme}, ${curve}`, ...times, `${file.length}`, `${backupToText(file).length}`]);
    }
  }
  printTable('Backups of a share at four parties', [
    ['recipient, curve', 'create', 'read', 'read and verify', 'recover', 'bytes', 'bytes as hex'],
    ...rows,
  ]);
}
