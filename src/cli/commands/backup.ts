/** `ecdsa-mpc backup`: makes recovery keys and backups. The other files `backup-*` use backups offline. */
import { Command, Option } from 'commander';
import { MpcError } from '../../core/errors.js';
import type { BackupDescription } from '../../protocol/backup/backup-file.js';
import type { CommandOrder, OperationResult } from '../../service/schemas.js';
import { backupPlace, findDaemon, type OperationOptions } from '../daemon.js';
import { addExamples } from '../help.js';
import { type CommandContext, keyOption, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { printJson, printLine, tellResult } from '../ui.js';
import { exportCommand } from './backup-export.js';
import { readBackup } from './backup-files.js';
import { openCommand } from './backup-open.js';
import { recoverCommand } from './backup-recover.js';
import { verifyCommand } from './backup-verify.js';

export function backupCommand(context: CommandContext): Command {
  return new Command('backup')
    .summary('make recovery keys; make, inspect, verify and recover backups')
    .description(
      'Make recovery keys, and make, inspect, verify and recover backups of key shares. All of it works ' +
        'offline.',
    )
    .addCommand(keygenCommand(context))
    .addCommand(createCommand(context))
    .addCommand(inspectCommand())
    .addCommand(verifyCommand())
    .addCommand(recoverCommand(context))
    .addCommand(openCommand(context))
    .addCommand(exportCommand(context));
}

// keygen

interface KeygenOptions extends SharedOptions {
  readonly type: 'rsa-3072' | 'p256';
  readonly out: string;
}

function keygenCommand({ signal }: CommandContext): Command {
  const command = new Command('keygen')
    .summary('make a recovery key pair')
    .description(
      'Make a key pair that backups are encrypted to. Give PREFIX.pub.pem to the parties, for --to, ' +
        '--backup-to or --backup-key. PREFIX.key.pem (mode 0600) opens their backups. Existing files are ' +
        'not replaced.',
    )
    .addOption(
      new Option('--type <type>', 'RSA-OAEP with 3072 bits, or HPKE over P-256')
        .choices(['rsa-3072', 'p256'])
        .default('rsa-3072'),
    )
    .option('--out <prefix>', 'where to write the two files', 'recovery')
    .action((_options, self: Command) => keygen(self.optsWithGlobals<KeygenOptions>(), signal));
  return addExamples(
    command,
    `  $ ecdsa-mpc backup keygen --type p256 --out safe/recovery
  made safe/recovery.pub.pem
  made safe/recovery.key.pem: whoever holds it can open the backups; without it they are lost
  $ ecdsa-mpc backup create --self alice --to safe/recovery.pub.pem --out alice.backup`,
  );
}

async function keygen({ type, out, json }: KeygenOptions, signal: AbortSignal): Promise<void> {
  const [{ PUBLIC, SECRET, exists, writeNewFile }, { makeKeyPair }] = await Promise.all([
    import('../../storage/files/files.js'),
    import('../../party/backups/recovery-key.js'),
  ]);
  const publicKey = `${out}.pub.pem`;
  const privateKey = `${out}.key.pem`;
  // Before a key is made, and before one of the two files is written.
  for (const path of [publicKey, privateKey])
    if (exists(path))
      throw new MpcError('FILE', `${path} exists already`, { hint: 'choose other names with --out PREFIX' });
  const { publicPem, privatePem } = await makeKeyPair(type, signal);
  try {
    writeNewFile(privateKey, privatePem.bytes, SECRET);
    writeNewFile(publicKey, publicPem, PUBLIC);
  } finally {
    privatePem.dispose();
  }
  if (json) return printJson({ event: 'recovery-key', type, publicKey, privateKey });
  printLine(`made ${publicKey}`);
  printLine(`made ${privateKey}: whoever holds it can open the backups; without it they are lost`);
}

// create

interface CreateOptions extends SharedOptions {
  readonly key?: string;
  readonly to: string;
  readonly out: string;
}

function createCommand(context: CommandContext): Command {
  const command = new Command('create')
    .summary('back up the share of a stored key')
    .description(
      'Encrypt the share of a stored key to a public recovery key, or to trustees, verify the backup, and ' +
        'write it. The next refresh makes it void.',
    )
    .addOption(keyOption())
    .requiredOption('--to <file>', 'PEM public recovery key, or JSON list of trustees')
    .requiredOption('--out <file>', 'where to write the backup; a file that does not exist yet')
    .action((_options, self: Command) => create(self.optsWithGlobals<CreateOptions>(), context));
  return addExamples(
    command,
    `  $ ecdsa-mpc backup create --self alice --to recovery-alice.pub.pem --out alice.backup
  [alice] ✓ Key backed up with PVE (rsa-oaep)
  …
  [alice] ✓ PVE backup verified successfully
  [alice]   Backup of epoch 0 written to alice.backup`,
  );
}

async function create(options: CreateOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const { key, to, out } = options;
    const order = { key, backup: await backupPlace(to, out) };
    const result = await createBackup(order, { self, options, context, emit });
    tellResult(result, [`  Backup of epoch ${result.epoch} written to ${out}`], options);
  });
}

async function createBackup(
  order: CommandOrder<'backup'>,
  { self, options, context, emit }: OperationOptions,
): Promise<OperationResult> {
  const { signal } = context;
  const socket = await findDaemon(options, self);
  if (socket !== undefined) {
    const { runCommand } = await import('../../doors/control/client.js');
    return await runCommand({ socket, emit, signal }, 'backup', order);
  }
  return await withStore(options, { self, ...context }, async (store) => {
    const [{ createBackup: create }, { systemClock }, { WorkerPool }] = await Promise.all([
      import('../../service/create-backup.js'),
      import('../../core/clock.js'),
      import('../../protocol/compute/pool.js'),
    ]);
    const pool = new WorkerPool();
    try {
      return await create(order, { store, compute: pool.compute, signal, emit, clock: systemClock });
    } finally {
      await pool.close();
    }
  });
}

// inspect

function inspectCommand(): Command {
  const command = new Command('inspect')
    .summary('print what a backup says, without any key')
    .description(
      'Print everything that a backup says about itself. This proves nothing: see `backup verify`.',
    )
    .argument('<file>', 'backup file')
    .action((file: string, _options, self: Command) => inspect(file, self.optsWithGlobals<SharedOptions>()));
  return addExamples(
    command,
    `  $ ecdsa-mpc backup inspect backup-alice.hex
  Label:         backup-alice-1763798400
  Party:         alice
  …`,
  );
}

async function inspect(file: string, { json }: SharedOptions): Promise<void> {
  const { describeBackup } = await import('../../protocol/backup/backup-file.js');
  const description = describeBackup(await readBackup(file));
  if (json) return printJson(description);
  for (const line of descriptionLines(description)) printLine(line);
}

function descriptionLines(backup: BackupDescription): string[] {
  const fields: [string, string][] = [
    ['Label', backup.label],
    ['Party', backup.party],
    ['Public key', backup.publicKey],
    ['Curve', backup.curve],
    ['Key ID', backup.keyId],
    ['Epoch', String(backup.epoch)],
    ['Sharing', backup.shid],
    ['Policy', backup.policy],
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
        ['Trustees', recipient.policy],
        ...Object.entries(recipient.keys).map(([name, key]): [string, string] => [
          'Trustee',
          `SHA-256 ${key.fingerprint} (${name})`,
        ]),
      ];
