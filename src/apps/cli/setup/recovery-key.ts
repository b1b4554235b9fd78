/** The step of `setup` that gives the party a recovery key, or records that it wants no backup. */
import { join } from 'node:path';
import { savedPem } from '../../../core/saved-pem.js';
import { fingerprint, recipientFromPem } from '../../../mpc/backup/recipient.js';
import { recipientFromText } from '../../../mpc/backup/trustees-file.js';
import type { Status } from '../../../signer/api/schemas.js';
import { readRecipientText } from '../../../signer/party/backups/recipient-text.js';
import { exists, PUBLIC, putInPlace, removeFile } from '../../../signer/storage/files/files.js';
import {
  planBackups,
  planNoBackups,
  warnOfSameFileSystem,
  writeBackupSettings,
} from '../actions/backup-settings.js';
import { setup as setUpBackups } from '../actions/backup-setup.js';
import { isPacked, unpack } from '../pasted-text.js';
import { printLine } from '../ui.js';
import { type Dialog, type Input, wrongAnswer } from './dialog.js';
import { done, type Finding, open } from './finding.js';
import type { Machine } from './machine.js';
import { privateKeysAt } from './restore.js';

export async function recoveryKeyFinding(machine: Machine, status: Status | undefined): Promise<Finding> {
  const { backup } = machine.settings();
  if (backup === undefined) return open('not chosen, so this party takes no share', 'backup setup FILE');
  if (backup.to === null) return done('none wanted, so shares get no backup');
  const recipient = fingerprint(await recipientFromText(readRecipientText(backup.to)));
  const { peers = [], hasOldRecoveryKey } = (status && (await machine.ask('peer-choices', {}))) ?? {};
  if (hasOldRecoveryKey)
    return open('it may have been replaced: the newest restored backups have another', 'backup setup FILE');
  const sharers = peers.flatMap(({ peer, sharesRecoveryKey }) => (sharesRecoveryKey ? peer : []));
  if (sharers.length > 0)
    return open(
      `it also opens the backups of ${sharers.join(', ')}; each party needs its own`,
      'backup setup FILE',
    );
  return done(`SHA-256 ${recipient.slice(0, 16)}…`);
}

export async function chooseRecoveryKey(machine: Machine, dialog: Dialog): Promise<void> {
  const { self } = machine;
  const hasKey = Boolean(machine.settings().backup?.to);
  dialog.explain(
    "Backups are encrypted to a recovery key, which must be this party's alone. If you have none, create it on an offline computer, " +
      `which prints the text to paste. Keep the private key there. ${hasKey ? 'A bare Enter keeps the present key.' : 'If you want no backups, press Enter.'}`,
  );
  if (privateKeysAt(machine).length > 0)
    dialog.explain(
      'The recovery key that you have just used has been on this machine, so a new one is safer.',
    );
  printLine(`  ecdsa-mpc backup keygen --type p256 --out recovery-${self}`);
  const pasted = join(machine.folder, `pasted-recovery-${self}.pub.pem`);
  await dialog.paste('the public recovery key', async (input) => {
    if (input.text === '') return hasKey ? undefined : await declineBackups(machine, dialog);
    const pem = pastedRecoveryKey(input);
    if (pem === undefined) return await useRecoveryKey(machine, dialog, input.file!);
    putInPlace(pasted, pem, PUBLIC);
    try {
      await useRecoveryKey(machine, dialog, pasted);
    } finally {
      removeFile(pasted);
    }
  });
}

async function useRecoveryKey(machine: Machine, dialog: Dialog, file: string): Promise<void> {
  const { self, options, context } = machine;
  const plan = await planBackups(file, options, machine.cluster(), self);
  await dialog.compare(
    'Recovery key',
    plan.recipient,
    'Has `backup keygen` printed the same?',
    'get the public key again from the computer that has the private one',
  );
  // Restored shares accept another recovery key only from `backup setup`, which needs the daemon or the
  // passphrase.
  if (exists(options.passphraseFile!) || (await machine.status()))
    return await setUpBackups(file, options, context);
  writeBackupSettings(plan, () => {});
  warnOfSameFileSystem(plan);
}

async function declineBackups(machine: Machine, dialog: Dialog): Promise<void> {
  const { self, options, context } = machine;
  dialog.explain('Without backups, the keys are lost for ever once too many machines are lost.');
  if (!(await dialog.confirm(`Do without backups of the shares of ${self}?`)))
    throw wrongAnswer(
      `${self} takes no share without a recovery key`,
      'paste the text that `backup keygen` prints',
    );
  if (await machine.status()) await setUpBackups(undefined, { ...options, none: true }, context);
  else writeBackupSettings(await planNoBackups(options, machine.cluster(), self), () => {});
}

/** Returns undefined for an ordinary file, which may be a list of trustees that names further files. */
function pastedRecoveryKey({ text, file }: Input): string | undefined {
  if (file !== undefined && !isPacked(text)) return undefined;
  if (text.includes('PRIVATE KEY'))
    throw wrongAnswer(
      'that is a private key, which must never be on this machine',
      'create a new recovery key, and paste the text that `backup keygen` prints',
    );
  const isPem = text.includes('BEGIN PUBLIC KEY');
  const pem = isPem ? savedPem(text) : unpack(text, 'recovery key')[0].content;
  recipientFromPem(pem);
  return pem;
}
