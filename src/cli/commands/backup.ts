/** Flags and help of `ecdsa-mpc backup`. */

import { Command, InvalidArgumentError, Option } from 'commander';
import { addExamples } from '../help.js';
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
  const command = new Command('keygen')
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
  return addExamples(
    command,
    `  $ ecdsa-mpc backup keygen --type p256 --out safe/recovery
  made safe/recovery.pub.pem
  made safe/recovery.key.pem: whoever holds this key can open the backups; without it the backups are lost
  recovery key SHA-256 5be1…07, as \`init\` and \`backup setup\` show it
  $ ecdsa-mpc backup setup safe/recovery.pub.pem --self alice`,
  );
}

function setupCommand(context: CommandContext): Command {
  const command = new Command('setup')
    .summary('turn on automatic backups, and back up every share')
    .description(
      'Configure this party to back up every share to a public recovery key, or to trustees, and create the ' +
        'backups that are missing. The daemon may be running or stopped. The public key is copied beside the ' +
        'settings. Repeating the command is safe; with another key or folder, every share is backed up again, and ' +
        'earlier backups stay. The exit status is 5 if a key is left without a backup. Run the command at every party.',
    )
    .argument('<file>', 'PEM public recovery key, or JSON list of trustees')
    .option(
      '--folder <folder>',
      'where to write the backups, created if its parent exists; by default the configured folder, or backups/PARTY beside the cluster file',
    )
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/backup-setup.js')).setup(file, self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup setup recovery-alice.pub.pem --folder /mnt/backups/alice
  created the folder /mnt/backups/alice
  …
  50 of 50 keys have a verified backup
  Every new share of alice will be backed up in /mnt/backups/alice`,
  );
}

function createCommand(context: CommandContext): Command {
  const command = new Command('create')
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
  return addExamples(
    command,
    `  $ ecdsa-mpc backup create --self alice --to recovery-alice.pub.pem --out alice.backup
  [alice] ✓ Backup created and verified
  [alice]   Backup written to alice.backup
  $ ecdsa-mpc backup create --all
  …
  50 of 50 keys have a verified backup in backups; 50 made now`,
  );
}

function inspectCommand(): Command {
  const command = new Command('inspect')
    .summary("print a backup's metadata; needs no key")
    .description(
      'Print the metadata of a backup without verifying it. To verify a backup, use `backup verify`.',
    )
    .argument('<file>', 'backup file')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/backup-inspect.js')).inspect(file, self.optsWithGlobals()),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup inspect backup-alice.hex
  Label:         backup-alice-1763798400
  Party:         alice
  …`,
  );
}

function verifyCommand(): Command {
  const command = new Command('verify')
    .summary('verify that backups are recoverable; needs no secret')
    .description(
      'Verify, without any secret, that the recovery key can decrypt a backup to the share that it claims to ' +
        'contain. Use the options to check it against values that you trust: the public key, the party, and the ' +
        "party's public share, which `backup inspect` shows in any other party's backup of the same epoch. With " +
        'several files, also report whether they are enough to rebuild the private key. With the backup folders ' +
        'of a quorum, run a restore drill, which fails if any key could not be rebuilt from them, and says ' +
        'whether each folder has its configuration. The command never actually rebuilds a key.',
    )
    .argument('<files...>', 'backup files, or backup folders')
    .option('--public-key <key>', 'expected public key: a PEM file, or hex as `keys` prints it')
    .option('--share-of <name>', 'the party whose share the backup must contain')
    .option('--public-share <hex>', 'expected public share of that party')
    .action(async (files: string[], _options, self: Command) =>
      (await import('../actions/backup-verify.js')).verify(files, self.optsWithGlobals()),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup verify backups/alice backups/bob
  ✓ treasury (1f6c7d0a): the backups of alice, bob rebuild it (epoch 1)
  These folders rebuild 1 of 1 key
  $ ecdsa-mpc backup verify backup-alice.hex --public-key 04abc123… --share-of alice
  ✓ The backup opens to alice's share of the key 04abc123… (epoch 1)
    checked against: public key
  $ ecdsa-mpc backup verify alice.backup bob.backup charlie.backup --public-key 04abc123…
  ✓ Together the backups rebuild the key 04abc123… (epoch 1): alice + bob + charlie
    checked against: public key`,
  );
}

function pruneCommand(context: CommandContext): Command {
  const command = new Command('prune')
    .summary('delete superseded backups, if the copies pass the drill')
    .description(
      "Run the restore drill on copies of the backup folders, and then delete this party's superseded backups. " +
        'If the drill fails, nothing is deleted. A key keeps its old backups if the copies do not have its ' +
        'current shares, or if the folder has no valid backup of its current share. In all these cases the exit ' +
        'status is 5. The command needs no secret, and the daemon may be running.',
    )
    .requiredOption('--copies <folders...>', 'off-site copies of the backup folders of at least a quorum')
    .option('--folder <folder>', 'folder to prune (default: the setting backup.folder)')
    .option('--dry-run', 'check everything, but delete nothing')
    .action(async (_options, self: Command) =>
      (await import('../actions/backup-prune.js')).prune(self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup prune --copies /mnt/copies/alice /mnt/copies/bob /mnt/copies/charlie
  ✓ treasury: deleted 30 superseded backups; epoch 30 is current
  Deleted 30 superseded backups of alice in backups/alice`,
  );
}

function recoverCommand(context: CommandContext): Command {
  const command = new Command('recover')
    .summary('restore shares from a backup file or folder')
    .description(
      "Decrypt a backup with the private recovery key, verify the share, and store it in this party's state " +
        'folder, which is created if needed. The share is never displayed. --check writes nothing. --out writes ' +
        'the share as 64 hex digits to a new file (mode 0600) instead of storing it. For a backup with trustees, ' +
        'the command prints their instructions and prompts for their answers. Given a folder, it recovers all ' +
        'keys of this party with their freezes and suspensions, lists the files that it could not use, and ' +
        'creates a TLS key and a CSR if the machine has no TLS key. It also restores the cluster file, the ' +
        'settings and the approval policy if they are missing, after you have confirmed them.',
    )
    .argument('<file>', 'backup file, or a folder of backups')
    .option('--recovery-key <file>', 'PEM private recovery key, without passphrase; not for trustees')
    .addOption(decryptWithOption())
    .option(
      '--trust <parties>',
      'rely on these peers alone for key attributes, freezes and spend totals',
      namesOption,
    )
    .option(
      '--epoch <keys>',
      'recover an earlier epoch of these keys, as ID=EPOCH,…; `backup verify` says when that is needed',
      epochsOption,
    )
    .option('--yes', 'restore the configuration without asking')
    .option('--check', 'only check that the backup can be decrypted')
    .option('--out <file>', 'write the share to this file instead')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/backup-recover.js')).recover(file, self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup recover alice.backup --recovery-key recovery-alice.key.pem --self alice
  new passphrase for the stored keys:
  …
  ✓ The backup opens to alice's share of the key 04abc123… (epoch 1)
    stored in state/alice; next, refresh the key: ecdsa-mpc refresh --key 1f6c7d0a
  $ ecdsa-mpc backup recover alice.backup --recovery-key recovery-alice.key.pem --check
  $ ecdsa-mpc backup recover backups --recovery-key recovery-alice.key.pem --self alice
  …
  Recovered 50 of 50 keys of alice into state/alice`,
  );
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
  const command = new Command('open')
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
  return addExamples(
    command,
    `  $ ecdsa-mpc backup open alice.backup --recovery-key ann.key.pem --request 0004ab…
  Party:       alice
  …
  Type "yes" to decrypt your part: yes
  ann 04c1…`,
  );
}

function exportCommand({ signal }: CommandContext): Command {
  const command = new Command('export')
    .summary('export the full private key from backups (last resort)')
    .description(
      'Rebuild the private key offline from the backups of a quorum, and write it to a new file (mode 0600) as ' +
        'unencrypted PKCS #8 PEM, or in another --format. Given folders, it uses the newest epoch that a quorum ' +
        'has. An Ed25519 key has no seed, so it is written as a hex scalar instead. Anyone ' +
        'who has the file can sign alone, permanently: a refresh does not revoke it. To confirm the export, type ' +
        'the first eight digits of the key id.',
    )
    .argument('<files...>', 'backup files, one per party, or backup folders')
    .addOption(keyOption())
    .option('--recovery-key <files...>', 'PEM private recovery keys of these backups, in any order', [])
    .requiredOption('--out <file>', 'new file for the private key')
    .addOption(
      new Option(
        '--format <format>',
        'PEM, 64 hex digits as for Ethereum wallets, WIF for Bitcoin, or as --xprv',
      )
        .choices(['pem', 'hex', 'wif', 'xprv'])
        .conflicts('xprv'),
    )
    .option(
      '--xprv',
      'write an extended private key, which also covers derived keys; for secp256k1 and BIP-340',
    )
    .action(async (files: string[], _options, self: Command) =>
      (await import('../actions/backup-export.js')).exportKey(files, self.optsWithGlobals(), signal),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup export alice.backup bob.backup --out whole.pem --recovery-key alice.key.pem bob.key.pem
  This command puts the whole key 480f84ca050608d7a17899736cf248c0 into whole.pem.
  Whoever has this file can sign alone, for ever. No refresh and no resharing changes that.
  To go on, type the first eight digits of the key id: 480f84ca
  ✓ The key 480f84ca050608d7a17899736cf248c0 is in whole.pem
  $ ecdsa-mpc backup export copies/alice copies/bob --key treasury --format hex --out key.txt --recovery-key alice.key.pem bob.key.pem`,
  );
}

const decryptWithOption = (): Option =>
  new Option(
    '--decrypt-with <program>',
    'external command that decrypts with the private key, for example in an HSM; --recovery-key is then the public key',
  );
