/** `ecdsa-mpc backup recover`: opens a backup, and stores the share. */
import { Command } from 'commander';
import type { Secret } from '../../core/bytes.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import type { Backup } from '../../protocol/backup/backup-file.js';
import { addExamples } from '../help.js';
import type { CommandContext, SharedOptions } from '../options.js';
import { requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { decryptWithOption, printOutcome, readBackup, readRecoveryKey } from './backup-files.js';
import { openWithTrustees } from './backup-open.js';

interface RecoverOptions extends SharedOptions {
  readonly recoveryKey?: string;
  readonly decryptWith?: string;
  readonly check?: boolean;
  readonly out?: string;
}

export function recoverCommand(context: CommandContext): Command {
  const command = new Command('recover')
    .summary('open a backup with its recovery key, and store the share')
    .description(
      'Open a backup with the private recovery key, check the share in it, and store it in the state ' +
        'folder of --self, which is made if there is none. The share is never shown. With --check nothing ' +
        'is written. With --out the share is written as 64 hex digits to a new file that only its owner ' +
        'can read, and not stored. If the backup has trustees, this shows what they have to do, and asks ' +
        'for their answers.',
    )
    .argument('<file>', 'backup file')
    .option('--recovery-key <file>', 'PEM private recovery key, without passphrase; not for trustees')
    .addOption(decryptWithOption())
    .option('--check', 'only say whether the backup opens')
    .option('--out <file>', 'write the share there instead')
    .action((file: string, _options, self: Command) =>
      recover(file, self.optsWithGlobals<RecoverOptions>(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup recover alice.backup --recovery-key recovery-alice.key.pem --self alice
  new passphrase for the stored keys:
  …
  ✓ The backup opens to alice's share of the key 04abc123… (epoch 1)
    stored in state/alice; next, refresh the key: ecdsa-mpc refresh --key 1f6c7d0a
  $ ecdsa-mpc backup recover alice.backup --recovery-key recovery-alice.key.pem --check`,
  );
}

async function recover(file: string, options: RecoverOptions, context: CommandContext): Promise<void> {
  const { check, out } = options;
  if (check && out !== undefined)
    throw new MpcError('USAGE', '--check writes nothing, and --out does', { hint: 'leave one of them out' });
  const self = check || out !== undefined ? undefined : requireSelf(options, RECOVER_ELSEWHERE);
  const backup = await readBackup(file);
  if (self !== undefined)
    (await import('../../party/backups/stored-backup.js')).checkOwner(backup.subject, self);
  using share = await openBackup(file, backup, options, context);
  if (self !== undefined) await recoverIntoStore(self, backup, share, options, context);
  else if (out !== undefined) {
    await writeShare(out, share);
    printOutcome(backup, options, { recovered: true, out }, `written to ${out}`);
  } else printOutcome(backup, options, { recovered: true }, 'not written, because of --check');
}

async function openBackup(
  file: string,
  backup: Backup,
  { recoveryKey, decryptWith }: RecoverOptions,
  { signal }: CommandContext,
): Promise<Secret> {
  const [{ isTrusteeBackup }, { recoverShare }] = await Promise.all([
    import('../../protocol/backup/opening.js'),
    import('../../protocol/backup/backup.js'),
  ]);
  if (isTrusteeBackup(backup)) {
    if (recoveryKey !== undefined)
      throw new MpcError('USAGE', 'this backup has trustees, and --recovery-key opens none of these', {
        hint: 'leave it out: each trustee uses his own key, with `ecdsa-mpc backup open`',
      });
    const { Answers } = await import('../answers.js');
    using answers = new Answers(signal);
    return await openWithTrustees(file, backup, answers);
  }
  if (recoveryKey !== undefined) return recoverShare(backup, await readRecoveryKey(recoveryKey, decryptWith));
  throw new MpcError('USAGE', 'this backup is encrypted to a recovery key, and --recovery-key is missing', {
    hint: 'name the file of the private recovery key',
  });
}

const RECOVER_ELSEWHERE = '; or --check to write nothing, or --out FILE to write the share elsewhere';

async function recoverIntoStore(
  self: PartyName,
  backup: Backup,
  share: Secret,
  options: RecoverOptions,
  context: CommandContext,
): Promise<void> {
  const [{ storeRecovered }, { displayPath }, { printId }] = await Promise.all([
    import('../../party/backups/stored-backup.js'),
    import('../../storage/files/files.js'),
    import('../../protocol/key-share.js'),
  ]);
  await withStore(options, { self, create: true, ...context }, async (keystore, cluster) => {
    storeRecovered(keystore, cluster, backup.subject, share);
    const keyId = printId(backup.subject.keyId);
    const state = displayPath(keystore.folder);
    const next = `stored in ${state}; next, refresh the key: ecdsa-mpc refresh --key ${keyId.slice(0, 8)}`;
    printOutcome(backup, options, { recovered: true, keyId, state }, next);
  });
}

async function writeShare(file: string, share: Secret): Promise<void> {
  const { SECRET, writeNewFile } = await import('../../storage/files/files.js');
  const text = hexLine(share);
  try {
    writeNewFile(file, text, SECRET);
  } finally {
    text.fill(0);
  }
}

/** The hex of a secret and a newline, in bytes that can be wiped. */
function hexLine({ bytes }: Secret): Uint8Array {
  const digit = (value: number): number => value + (value < 10 ? 0x30 : 0x57);
  const text = new Uint8Array(2 * bytes.length + 1).fill(0x0a);
  bytes.forEach((byte, index) => {
    text[2 * index] = digit(byte >> 4);
    text[2 * index + 1] = digit(byte & 15);
  });
  return text;
}
