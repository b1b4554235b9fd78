/** Flags and help of `ecdsa-mpc backup`. */

import { Command, Option } from 'commander';
import { addExamples } from '../help.js';
import { type CommandContext, keyOption, namesOption } from '../options.js';

export function backupCommand(context: CommandContext): Command {
  return new Command('backup')
    .summary('make recovery keys; set up, make, inspect, verify and recover backups')
    .description(
      'Make recovery keys, and set up, make, inspect, verify and recover backups of key shares. All these commands ' +
        'work offline.',
    )
    .addCommand(keygenCommand(context))
    .addCommand(setupCommand(context))
    .addCommand(createCommand(context))
    .addCommand(inspectCommand())
    .addCommand(verifyCommand())
    .addCommand(recoverCommand(context))
    .addCommand(openCommand(context))
    .addCommand(exportCommand(context));
}

function keygenCommand({ signal }: CommandContext): Command {
  const command = new Command('keygen')
    .summary('make a recovery key pair')
    .description(
      'Make a key pair that backups are encrypted to. Give PREFIX.pub.pem to the parties, for `backup setup`, --to, ' +
        '--backup-to or --backup-key. PREFIX.key.pem (mode 0600) opens their backups. Existing files are ' +
        'not replaced.',
    )
    .addOption(
      new Option('--type <type>', 'RSA-OAEP with 3072 bits, or HPKE over P-256')
        .choices(['rsa-3072', 'p256'])
        .default('rsa-3072'),
    )
    .option('--out <prefix>', 'where to write the two files', 'recovery')
    .action(async (_options, self: Command) =>
      (await import('../actions/backup-keygen.js')).keygen(self.optsWithGlobals(), signal),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup keygen --type p256 --out safe/recovery
  made safe/recovery.pub.pem
  made safe/recovery.key.pem: whoever holds this key can open the backups; without it the backups are lost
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
      'Encrypt the share of a stored key to a public recovery key, or to trustees, verify the backup, and ' +
        'write it. The next refresh makes the backup void. With --all every key gets a file in one folder, ' +
        'unless its backup is there already.',
    )
    .addOption(keyOption())
    .addOption(new Option('--all', 'back up all keys').conflicts('key'))
    .option(
      '--to <file>',
      'PEM public recovery key, or JSON list of trustees; by default backup.to of the settings',
    )
    .option(
      '--out <file>',
      'where to write the backup; a file that does not exist yet, or with --all a folder',
    )
    .addOption(
      new Option(
        '--folder <folder>',
        'where to write the backups; by default backup.folder of the settings',
      ).conflicts('out'),
    )
    .action(async (_options, self: Command) =>
      (await import('../actions/backup-create.js')).create(self.optsWithGlobals(), context),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc backup create --self alice --to recovery-alice.pub.pem --out alice.backup
  [alice] ✓ Backup made and verified
  [alice]   Backup written to alice.backup
  $ ecdsa-mpc backup create --all
  …
  50 of 50 keys have a verified backup in backups; 50 made now`,
  );
}

function inspectCommand(): Command {
  const command = new Command('inspect')
    .summary('print what a backup says, without any key')
    .description(
      'Print everything that a backup says about itself. The output proves nothing: see `backup verify`.',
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
    .summary('prove that backups can be opened to shares, without any secret')
    .description(
      'Check, without any secret, that the holder of the recovery key can open this backup to the share that ' +
        'it claims. Compare the backup with what you know from elsewhere: the public key of the cluster, the ' +
        "party, and the party's public share, which `backup inspect` shows in every other party's backup of " +
        'the same epoch. With several files, the command also says whether they suffice to rebuild the whole ' +
        'key, or what is missing. With the backup folders of a quorum it is a restore drill: it says for each key whether ' +
        'the folders rebuild it, and fails if one does not. The command never rebuilds a key.',
    )
    .argument('<files...>', 'backup files, or backup folders')
    .option('--public-key <key>', "the cluster's public key: a PEM file, or hex as the parties print it")
    .option('--share-of <name>', 'the party whose share the backup must hold')
    .option('--public-share <hex>', 'the public share of that party')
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

function recoverCommand(context: CommandContext): Command {
  const command = new Command('recover')
    .summary('open a backup, or a folder of them, and store the shares')
    .description(
      'Open a backup with the private recovery key, check the share, and store the share in the state folder ' +
        'of --self, which is made if there is none. The share is never shown. With --check nothing is written. ' +
        'With --out the share is written as 64 hex digits to a new file that only its owner can read, and not ' +
        'stored. If the backup has trustees, the command shows what they have to do, and asks for their ' +
        'answers. Of a folder, the command recovers all keys of --self, and names the files that are left. On a ' +
        'machine without a TLS key it then makes one, and the request for a certificate.',
    )
    .argument('<file>', 'backup file, or a folder of backups')
    .option('--recovery-key <file>', 'PEM private recovery key, without passphrase; not for trustees')
    .addOption(decryptWithOption())
    .option(
      '--trust <parties>',
      'rely on these peers alone for key attributes, freezes and spend totals',
      namesOption,
    )
    .option('--check', 'only say whether the backup opens')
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

function openCommand({ signal }: CommandContext): Command {
  const command = new Command('open')
    .summary('as a trustee, help to open a backup')
    .description(
      'Decrypt your part of a backup that is encrypted to trustees, for the machine that recovers the share. ' +
        'That machine runs `backup recover`, and shows the request. You see which share the backup holds, and ' +
        'confirm. Your answer is encrypted: only that machine can read it.',
    )
    .argument('<file>', 'backup file, or a folder of backups')
    .option('--share-of <name>', 'the party whose backups you open, where the folder has those of several')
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
    .summary('put the whole key into one file: the last resort')
    .description(
      'Rebuild the private key from the backups of parties that satisfy its policy, and write it to a new ' +
        'file that only its owner can read, as PKCS #8 in PEM without a passphrase. A key on Ed25519 has no seed, and so no PEM: its file has the scalar in hex. The command works offline. ' +
        'Whoever has that file can sign alone, for ever: no refresh changes that. You confirm the export with ' +
        'the first eight digits of the key id.',
    )
    .argument('<files...>', 'backup files, one of each party')
    .option('--recovery-key <files...>', 'PEM private recovery keys of these backups, in any order', [])
    .requiredOption('--out <file>', 'where to write the key; a file that does not exist yet')
    .option(
      '--xprv',
      'write an extended private key, which also leads to the derived keys; for secp256k1 and BIP-340',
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
  ✓ The key 480f84ca050608d7a17899736cf248c0 is in whole.pem`,
  );
}

const decryptWithOption = (): Option =>
  new Option(
    '--decrypt-with <program>',
    'program that decrypts with the private key, in a hardware module for example; --recovery-key then names the public key',
  );
