/** `ecdsa-mpc backup export`: the whole key, from the backups of a quorum. */
import { Command } from 'commander';
import type { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import type { RecipientPrivateKey } from '../../protocol/backup/recipient.js';
import type { Answers } from '../answers.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { printJson, printLine } from '../ui.js';
import { inFile, readBackup, readRecoveryKey } from './backup-files.js';
import { openWithTrustees } from './backup-open.js';

interface ExportOptions extends SharedOptions {
  readonly recoveryKey: readonly string[];
  readonly out: string;
}

export function exportCommand({ signal }: CommandContext): Command {
  const command = new Command('export')
    .summary('put the whole key into one file: the last resort')
    .description(
      'Rebuild the private key from the backups of parties that satisfy its policy, and write it to a new ' +
        'file that only its owner can read, as PKCS #8 in PEM without a passphrase. Works offline. Whoever ' +
        'has that file signs alone, for ever: no refresh takes it back. You confirm it with the first eight ' +
        'digits of the key id.',
    )
    .argument('<files...>', 'backup files, one of each party')
    .option('--recovery-key <files...>', 'PEM private recovery keys of these backups, in any order', [])
    .requiredOption('--out <file>', 'where to write the key; a file that does not exist yet')
    .action((files: string[], _options, self: Command) =>
      exportKey(files, self.optsWithGlobals<ExportOptions>(), signal),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup export alice.backup bob.backup --out whole.pem --recovery-key alice.key.pem bob.key.pem
  This puts the whole key 480f84ca050608d7a17899736cf248c0 into whole.pem.
  After this, whoever has this file signs alone, for ever. No refresh and no resharing takes it back.
  To go on, type the first eight digits of the key id: 480f84ca
  ✓ The key 480f84ca050608d7a17899736cf248c0 is in whole.pem`,
  );
}

async function exportKey(
  files: readonly string[],
  { recoveryKey, out, json }: ExportOptions,
  signal: AbortSignal,
): Promise<void> {
  const [{ checkNewFile, SECRET, writeNewFile }, { privateKeyPem }, { quorumOf, rebuildKey }, { printId }] =
    await Promise.all([
      import('../../storage/files/files.js'),
      import('../../crypto/curve/ecdsa.js'),
      import('../../protocol/backup/whole-key.js'),
      import('../../protocol/key-share.js'),
    ]);
  checkNewFile(out);
  const backups = await Promise.all(files.map((file) => inFile(file, () => readBackup(file))));
  const keys = await Promise.all(recoveryKey.map((key) => readRecoveryKey(key)));
  const quorum = quorumOf(backups);
  const { subject } = backups[0]!;
  const keyId = printId(subject.keyId);
  const { Answers } = await import('../answers.js');
  using answers = new Answers(signal);
  await confirm(keyId, out, answers);

  const shares = new Map<PartyName, Secret>();
  try {
    for (const party of quorum) {
      const index = backups.findIndex((backup) => backup.subject.party === party);
      shares.set(
        party,
        await inFile(files[index]!, () => openBackup(files[index]!, backups[index]!, keys, answers)),
      );
    }
    using x = rebuildKey(subject, shares);
    using pem = privateKeyPem(subject.curve, x);
    writeNewFile(out, pem.bytes, SECRET);
  } finally {
    for (const share of shares.values()) share.dispose();
  }
  if (json) return printJson({ exported: true, keyId, out });
  printLine(`✓ The key ${keyId} is in ${out}`);
}

/** The share in the backup, opened with its own one of `keys`, or by its trustees. */
async function openBackup(
  file: string,
  backup: Backup,
  keys: readonly RecipientPrivateKey[],
  answers: Answers,
): Promise<Secret> {
  const [{ isTrusteeBackup }, { recoverShare }, { fingerprint }] = await Promise.all([
    import('../../protocol/backup/opening.js'),
    import('../../protocol/backup/backup.js'),
    import('../../protocol/backup/recipient.js'),
  ]);
  if (isTrusteeBackup(backup)) return openWithTrustees(file, backup, answers);
  const wanted = fingerprint(backup.recipient);
  const key = keys.find(({ recipient }) => fingerprint(recipient) === wanted);
  if (key !== undefined) return recoverShare(backup, key);
  throw new MpcError('BACKUP', `its recovery key is missing: SHA-256 ${wanted}`, {
    hint: 'name the recovery keys of all backups with --recovery-key',
  });
}

/** Throws `USAGE` unless the user types how the key id begins. */
async function confirm(keyId: string, out: string, answers: Answers): Promise<void> {
  process.stderr.write(
    `This puts the whole key ${keyId} into ${out}.\n` +
      'After this, whoever has this file signs alone, for ever. No refresh and no resharing takes it back.\n',
  );
  const answer = await answers.ask('To go on, type the first eight digits of the key id: ');
  if (answer === keyId.slice(0, 8)) return;
  throw new MpcError('USAGE', 'not confirmed; nothing was written', {
    hint: `to export the key, type ${keyId.slice(0, 8)}`,
  });
}
