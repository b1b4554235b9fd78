/** Flags and help of `ecdsa-mpc backup`. */

import { Command, InvalidArgumentError, Option } from 'commander';
import { type CommandContext, keyOption, namesOption } from '../options.js';

export function backupCommand(context: CommandContext): Command {
  return new Command('backup')
    .summary('set up, create, verify and recover backups')
    .description(
      'Generate recovery keys, and set up, create, inspect, verify, prune and recover backups of key shares. All ' +
        'these commands work offline.',
    )
    .addCommand(keygenCommand(context))
    .addCommand(setupCommand(context))
    .addCommand(createCommand(context))
    .addCommand(inspectCommand())
    .addCommand(verifyCommand())
    .addCommand(pruneCommand(context))
    .addCommand(recoverCommand(context))
    .addCommand(openCommand(context))
    .addCommand(exportCommand(context));
}

function keygenCommand({ signal }: CommandContext): Command {
  return new Command('keygen')
    .summary('generate a recovery key pair')
    .description(
      'Generate a key pair for encrypting backups. Use the public key, PREFIX.pub.pem, with `backup setup`, ' +
        '--to, --backup-to or --backup-key. The private key, PREFIX.key.pem (mode 0600), decrypts the backups. ' +
        'Existing files are never overwritten.',
    )
    .addOption(
      new Option('--type <type>', 'RSA-OAEP with 3072 bits, or HPKE over P-256')
        .choices(['rsa-3072', 'p256'])
        .default('rsa-3072'),
    )
    .option('--out <prefix>', 'path prefix of the two files', 'recovery')
    .action(async (_options, self: Command) =>
      (await import('../actions/backup-keygen.js')).keygen(self.optsWithGlobals(), signal),
    );
}

function setupCommand(context: CommandContext): Command {
  return new Command('setup')
    .summary('turn on automatic backups, and back up every share')
    .description(
      'Back up every share of this party, now and in future, to a public recovery key or to trustees. ' +
        'Run the command at every party, with or without a running daemon. The exit status is 5 if a ' +
        'key is left without a backup.\n\n' +
        'It is safe to repeat. With another recovery key or folder, every share is backed up again, and ' +
        'earlier backups stay. A party takes no new share until it has a recovery key, or has said --none.',
    )
    .argument('[file]', 'PEM public recovery key, or JSON list of trustees')
    .option('--none', 'do without backups of new shares; existing backups stay')
    .option(
      '--folder <folder>',
      'where to write the backups, created if its parent exists; by default the configured folder, or backups/PARTY beside the cluster file',
    )
    .action(async (file: string | undefined, _options, self: Command) =>
      (await import('../actions/backup-setup.js')).setup(file, self.optsWithGlobals(), context),
    );
}

function createCommand(context: CommandContext): Command {
  return new Command('create')
    .summary('back up the share of a stored key, or of all keys')
    .description(
      "Encrypt this party's share of a key to a public recovery key or to trustees, verify the backup, and " +
        'write it to a file. The next refresh supersedes the backup. With --all, write one file per key into a ' +
        'folder, skipping keys that are already backed up there.',
    )
    .addOption(keyOption())
    .addOption(new Option('--all', 'back up all keys').conflicts('key'))
    .option(
      '--to <file>',
      'PEM public recovery key, or JSON list of trustees (default: the setting backup.to)',
    )
    .option('--out <file>', 'new file for the backup, or a folder with --all')
    .addOption(
      new Option(
        '--folder <folder>',
        'folder for the backups (default: the setting backup.folder)',
      ).conflicts('out'),
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/backup-create.js')).create(self.optsWithGlobals(), context),
    );
}

function inspectCommand(): Command {
  return new Command('inspect')
    .summary("print a backup's metadata; needs no key")
    .description(
      'Print the metadata of a backup without verifying it. To verify a backup, use `backup verify`.',
    )
    .argument('<file>', 'backup file')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/backup-inspect.js')).inspect(file, self.optsWithGlobals()),
    );
}

function verifyCommand(): Command {
  return new Command('verify')
    .summary('verify that backups are recoverable; needs no secret')
    .description(
      'Verify, without any secret, that a backup decrypts to the right share, and name its recovery key. Use ' +
        'the options to compare it with values that you trust.\n\n' +
        'With several files, the command also says whether they are enough to rebuild the key. With the ' +
        'backup folders of a quorum, it runs a restore drill: it fails if any key could not be rebuilt, ' +
        'or if one recovery key opens a quorum. It also says whether each folder has its configuration. No key is actually rebuilt.',
    )
    .argument(
      '<files...>',
      'backup files, backup folders, or one backup of the library, whose recovery key may be hex',
    )
    .option('--public-key <key>', 'expected public key: a PEM file, or hex as `keys` prints it')
    .option(
      '--recovery-key <files...>',
      'expected recovery keys: PEM public keys, or JSON lists of trustees; a backup to any other key does not count',
    )
    .option('--share-of <name>', 'the party whose share the backup must contain')
    .option(
      '--public-share <hex>',
      "expected public share of that party, as `backup inspect` shows it in another party's backup of " +
        'the same epoch',
    )
    .action(async (files: string[], _options, self: Command) =>
      (await import('../actions/backup-verify.js')).verify(files, self.optsWithGlobals()),
    );
}

function pruneCommand(context: CommandContext): Command {
  return new Command('prune')
    .summary('delete old backups, after checking the off-site copies')
    .description(
      "Delete this party's superseded backups, and those that it keeps for its peers, but only if the copies of the backup folders pass " +
        '`backup verify`. The command needs no secret, and the daemon may be running.\n\n' +
        'A key keeps its old backups unless both the copies and this folder have valid backups of its ' +
        'current shares. The exit status is 5 if any check fails.',
    )
    .requiredOption('--copies <folders...>', 'off-site copies of the backup folders of at least a quorum')
    .option('--folder <folder>', 'folder to prune (default: the setting backup.folder)')
    .option('--dry-run', 'check everything, but delete nothing')
    .action(async (_options, self: Command) =>
      (await import('../actions/backup-prune.js')).prune(self.optsWithGlobals(), context),
    );
}

function recoverCommand(context: CommandContext): Command {
  return new Command('recover')
    .summary('restore shares from a backup file or folder')
    .description(
      "Decrypt a backup, verify the share, and store it in this party's state folder, which is " +
        'created if needed. The share is never displayed. For a backup with trustees, the command ' +
        'prints their instructions and asks for their answers.\n\n' +
        'From a folder, it recovers all keys of this party, with freezes and suspensions. It also ' +
        'offers to restore a missing cluster file, settings and approval policy, and creates a TLS key ' +
        'and a CSR if there is no TLS key.\n\n' +
        "If the others cannot sign without this party, a peer's backup folder has its shares too. They sign " +
        'nothing until you have confirmed their attributes.',
    )
    .argument('<file>', 'backup file, or a folder of backups')
    .option('--recovery-key <file>', 'PEM private recovery key, without passphrase; not for trustees')
    .addOption(decryptWithOption())
    .option(
      '--trust <parties>',
      'rely on these peers alone for freezes, spend totals and changes of key attributes',
      namesOption,
    )
    .option(
      '--epoch <keys>',
      'recover an earlier epoch of these keys, as ID=EPOCH,…; `backup verify` says when that is needed',
      epochsOption,
    )
    .option('--yes', 'restore the configuration without asking')
    .option('--check', 'check that the backup can be decrypted, and write nothing')
    .option(
      '--out <file>',
      'write the unencrypted share as 64 hex digits to this new file (mode 0600) instead of storing ' + 'it',
    )
    .action(async (file: string, _options, self: Command) => {
      await (await import('../actions/backup-recover.js')).recover(file, self.optsWithGlobals(), context);
    });
}

function epochsOption(text: string): Map<string, number> {
  return new Map(
    text.split(',').map((pair) => {
      const [, digits, epoch] = /^([0-9a-f]{8,32})=(\d{1,9})$/.exec(pair.trim().toLowerCase()) ?? [];
      if (digits !== undefined) return [digits, Number(epoch)];
      throw new InvalidArgumentError('write at least 8 digits of a key id and an epoch, such as 1f6c7d0a=3');
    }),
  );
}

function openCommand({ signal }: CommandContext): Command {
  return new Command('open')
    .summary('decrypt your part of a backup, as a trustee')
    .description(
      'Decrypt your part of a backup that is encrypted to trustees. The recovering machine runs `backup ' +
        'recover`, which prints the value for --request. This command shows which share the backup contains and ' +
        'asks you to confirm. Your answer is encrypted so that only the recovering machine can read it.',
    )
    .argument('<file>', 'backup file, or a folder of backups')
    .option('--share-of <name>', 'whose backups to decrypt, if the folder has backups of several parties')
    .requiredOption('--recovery-key <file>', 'your PEM private recovery key, without passphrase')
    .addOption(decryptWithOption())
    .requiredOption('--request <hex>', 'the request that the recovering machine shows')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/backup-open.js')).answer(file, self.optsWithGlobals(), signal),
    );
}

function exportCommand({ signal }: CommandContext): Command {
  return new Command('export')
    .summary('export the full private key from backups (last resort)')
    .description(
      'Rebuild the private key offline from the backups of a quorum, and write it unencrypted to a ' +
        'new file (mode 0600). Anyone who has the file can sign alone, permanently: a refresh does not ' +
        'revoke it. You are asked to confirm.\n\n' +
        'The default format is PKCS #8 PEM. For secp256k1 and BIP-340, a last line has the extended private ' +
        'key, which covers the derived keys. An Ed25519 key has no seed, and is written as a hex scalar. From folders, the command uses the newest epoch that a quorum has.',
    )
    .argument('<files...>', 'backup files, one per party, or backup folders')
    .addOption(keyOption())
    .addOption(
      new Option(
        '--recovery-key <files...>',
        'PEM private recovery keys of these backups, in any order',
      ).default([], 'none'),
    )
    .requiredOption('--out <file>', 'new file for the private key')
    .addOption(
      new Option(
        '--format <format>',
        'only the key itself, without derived keys: PEM, 64 hex digits as for Ethereum wallets, or WIF; or as --xprv',
      )
        .choices(['pem', 'hex', 'wif', 'xprv'])
        .conflicts('xprv'),
    )
    .option(
      '--xprv',
      'write only the extended private key, which also covers derived keys; for secp256k1 and BIP-340',
    )
    .action(async (files: string[], _options, self: Command) =>
      (await import('../actions/backup-export.js')).exportKey(files, self.optsWithGlobals(), signal),
    );
}

const decryptWithOption = (): Option =>
  new Option(
    '--decrypt-with <program>',
    'external command that decrypts with the private key, for example in an HSM; --recovery-key is then the public key',
  );
