/** `ecdsa-mpc keys`: what the state folder holds. */
import { Command } from 'commander';
import type { KindName } from '../../content/content.js';
import { MpcError, type PartyName } from '../../core/errors.js';
import type { OrderOf } from '../../party/operations/table.js';
import type { CommandOrder, CommandResult, KeyDescription } from '../../service/schemas.js';
import { findDaemon, runOperation } from '../daemon.js';
import { addExamples } from '../help.js';
import { type CommandContext, daysOption, keyOption, kindsOption, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { withStore } from '../store.js';
import { printJson, printLine, tellResult } from '../ui.js';
import { eraseCommand, forgetCommand } from './keys-erase.js';

interface ExportOptions extends SharedOptions {
  readonly out?: string;
}

const EXAMPLES = `  $ ecdsa-mpc keys --self alice
  Key ID:        1f6c…
  Public key:    04abc123…
  Curve:         P-256
  Policy:        Threshold(2, Leaf(alice), Leaf(bob), Leaf(charlie))
  Epoch:         1
  Backup:        alice-epoch-1.backup (epoch 1, made 2026-11-22T10:02:03.456Z)
  $ ecdsa-mpc keys --self alice --key treasury          with its addresses`;

const EXPORT_EXAMPLES = `  $ ecdsa-mpc keys export-public 1f6c --self alice --out public.pem
  $ openssl dgst -sha256 -verify public.pem -signature sig.der message.txt
  Verified OK`;

interface ListOptions extends SharedOptions {
  readonly key?: string;
  readonly derive?: string;
  readonly all?: boolean;
}

interface TermsOptions extends SharedOptions {
  readonly name?: string;
  readonly kinds?: readonly KindName[];
}

interface DeleteOptions extends SharedOptions {
  readonly days?: number;
}

export function keysCommand(context: CommandContext): Command {
  const command = new Command('keys')
    .summary('list the stored keys, export a public key, change what a key signs, or delete it')
    .description(
      'List the stored keys of --self, public facts only. With --key or --derive, show one of them, or a key derived from ' +
        'it, with its addresses on Ethereum and Bitcoin. Works with and without a running daemon.',
    )
    .addOption(keyOption())
    .option('--derive <path>', 'show the key derived at this path, such as 0/5')
    .option('--all', 'list archived keys, too')
    .action((_options, self: Command) => {
      const options = self.optsWithGlobals<ListOptions>();
      const isOne = options.key !== undefined || options.derive !== undefined;
      return isOne ? showKey(options, context) : list(options, context);
    })
    .addCommand(exportCommand(context))
    .addCommand(termsCommand(context))
    .addCommand(forgetCommand(context));
  for (const verb of Object.keys(STATE_COMMANDS) as (keyof typeof STATE_COMMANDS)[])
    command.addCommand(stateCommand(verb, context));
  command.addCommand(deleteCommand(context)).addCommand(eraseCommand(context));
  return addExamples(command, EXAMPLES);
}

function exportCommand(context: CommandContext): Command {
  const command = new Command('export-public')
    .summary('print the public key as PEM')
    .description(
      'Print the public key of a stored key as PEM (SubjectPublicKeyInfo), the format that OpenSSL ' +
        'reads. Works with and without a running daemon.',
    )
    .argument(
      '[key]',
      'name of the key, or the first digits of its id; may be left out where there is one key',
    )
    .option('--out <file>', 'write it to a file that does not exist yet, instead of standard output')
    .action((key: string | undefined, _options, self: Command) =>
      exportPublic(key, self.optsWithGlobals<ExportOptions>(), context),
    );
  return addExamples(command, EXPORT_EXAMPLES);
}

function termsCommand(context: CommandContext): Command {
  const command = new Command('terms')
    .summary('change the name of a key, or the kinds of content that it signs')
    .description(`Change the terms of a stored key. ${ALL_AGREE}`)
    .argument('<key>', 'name of the key, or the first digits of its id')
    .option('--name <name>', 'the new name (default: as before)')
    .addOption(kindsOption('as before'))
    .action((key: string, _options, self: Command) =>
      changeTerms(key, self.optsWithGlobals<TermsOptions>(), context),
    );
  return addExamples(
    command,
    '  $ ecdsa-mpc keys terms treasury --kinds ethereum,ethereum-message --self alice',
  );
}

const STATE_COMMANDS = {
  disable: {
    state: 'disabled',
    summary: 'have a key sign nothing until it is enabled again',
    done: '✓ Disabled: the key signs nothing',
  },
  enable: {
    state: 'enabled',
    summary: 'have a disabled key sign again, or cancel its deletion',
    done: '✓ Enabled: the key signs',
  },
  archive: {
    state: 'archived',
    summary: 'disable a key, and leave it out of lists',
    done: '✓ Archived: the key signs nothing, and `keys --all` lists it',
  },
} as const;

const ALL_AGREE = 'All of its parties have to agree: without daemons, they all run this command.';

function stateCommand(verb: keyof typeof STATE_COMMANDS, context: CommandContext): Command {
  const { state, summary, done } = STATE_COMMANDS[verb];
  return new Command(verb)
    .summary(summary)
    .description(`${summary.charAt(0).toUpperCase()}${summary.slice(1)}. ${ALL_AGREE}`)
    .argument('<key>', 'name of the key, or the first digits of its id')
    .action((key: string, _options, self: Command) =>
      change('terms', { key, state }, done, self.optsWithGlobals<SharedOptions>(), context),
    );
}

function deleteCommand(context: CommandContext): Command {
  const command = new Command('delete')
    .summary('have all parties erase their shares of a key, after some days')
    .description(
      'Delete a key. It signs nothing from now on. After the days of waiting, every daemon erases its share, or `keys erase` does; ' +
        `until then \`keys enable\` cancels it. Backups still open. ${ALL_AGREE}`,
    )
    .argument('<key>', 'name of the key, or the first digits of its id')
    .option('--days <days>', 'how long it waits, 7 to 365 (default: 30)', daysOption(7, 365))
    .action((key: string, _options, self: Command) => {
      const options = self.optsWithGlobals<DeleteOptions>();
      const done = `✓ To be deleted: \`ecdsa-mpc keys\` says when, and \`ecdsa-mpc keys enable ${key}\` cancels it`;
      return change('delete', { key, days: options.days }, done, options, context);
    });
  return addExamples(command, '  $ ecdsa-mpc keys delete treasury --days 60 --self alice');
}

/** Has all parties of a key change its terms. */
async function change<N extends 'terms' | 'delete'>(
  operation: N,
  order: OrderOf<N>,
  done: string,
  options: SharedOptions,
  context: CommandContext,
): Promise<void> {
  const self = requireSelf(options);
  await asParty(self, options, async (emit) => {
    const result = await runOperation(operation, order, { self, options, context, emit });
    tellResult(result, [done], options);
  });
}

async function changeTerms(key: string, options: TermsOptions, context: CommandContext): Promise<void> {
  const { name, kinds } = options;
  if (name === undefined && kinds === undefined)
    throw new MpcError('USAGE', 'what is to change?', { hint: 'give --name or --kinds' });
  await change('terms', { key, name, kinds: kinds && [...kinds] }, '✓ Terms changed', options, context);
}

async function list(options: ListOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const socket = await findDaemon(options, self);
  if (socket !== undefined) {
    const { runCommand } = await import('../../doors/control/client.js');
    return await printAll(self, options, (after) =>
      runCommand({ socket, signal: context.signal }, 'keys', { after }),
    );
  }
  await withStore(options, { self, ...context }, async (store) => {
    const { describeKeys } = await import('../../service/describe.js');
    await printAll(self, options, async (after) => describeKeys(store, store.list(), after));
  });
}

type KeyList = Pick<CommandResult<'keys'>, 'keys' | 'moreKeys' | 'damagedKeys'>;

/** Prints all keys, of which `next` gives some after the one with that id. */
async function printAll(
  self: PartyName,
  { json, all }: ListOptions,
  next: (after: string | undefined) => Promise<KeyList>,
): Promise<void> {
  const keys: KeyDescription[] = [];
  let list: KeyList;
  do {
    list = await next(keys.at(-1)?.keyId);
    keys.push(...list.keys);
  } while (list.moreKeys !== undefined);
  const { damagedKeys = [] } = list;
  const listed = keys.filter(({ state }) => all || state !== 'archived');
  if (json) return printJson({ event: 'keys', party: self, keys: listed, damagedKeys: list.damagedKeys });
  if (keys.length + damagedKeys.length === 0) printLine('no keys yet: make one with `ecdsa-mpc keygen`');
  if (keys.length > 0 && listed.length === 0) printLine('all keys are archived: list them with --all');
  await printKeys(listed);
  for (const fault of damagedKeys) printLine(`${'Damaged:'.padEnd(14)} ${fault}`);
}

async function showKey(
  { key, derive: path, ...options }: ListOptions,
  context: CommandContext,
): Promise<void> {
  const found = await publicKeyOf({ key, path }, options, context);
  if (options.json) return printJson(found);
  const fields: (readonly [string, string | undefined])[] = [
    ['Key ID', found.keyId],
    ['Path', found.path],
    ['Curve', found.curve],
    ['Public key', found.publicKey],
    ['Ethereum', found.ethereum],
    ['Bitcoin', found.bitcoin],
    ['xpub', found.xpub],
    ['zpub', found.zpub],
  ];
  for (const [name, value] of fields) if (value !== undefined) printLine(`${`${name}:`.padEnd(14)} ${value}`);
}

async function printKeys(keys: readonly KeyDescription[]): Promise<void> {
  const { displayPath } = await import('../../storage/files/files.js');
  for (const [index, key] of keys.entries()) {
    if (index > 0) printLine('');
    const backups = key.backups.map((backup) => ({ ...backup, file: displayPath(backup.file) }));
    keyLines({ ...key, backups }).forEach(printLine);
  }
}

const SHARES: Readonly<Record<KeyDescription['share'], string | undefined>> = {
  complete: undefined,
  pending: 'pending: not all parties have confirmed it; run `keygen` or `import` again to complete it',
  recovered: 'recovered from a backup; run `ecdsa-mpc refresh` at all parties',
};

function keyLines(key: KeyDescription): string[] {
  const [state, share] = [stateText(key), SHARES[key.share]];
  const fields: [string, string][] = [
    ['Key ID', key.keyId],
    ...(key.name === undefined ? [] : [['Name', key.name] as [string, string]]),
    ...(state === undefined ? [] : [['State', state] as [string, string]]),
    ...(share === undefined ? [] : [['Share', share] as [string, string]]),
    ...(key.publicKey === undefined ? [] : [['Public key', key.publicKey] as [string, string]]),
    ['Curve', key.curve],
    ['Policy', key.policy],
    ['Signs', key.kinds.join(', ')],
    ['Epoch', epochText(key)],
    ...(key.onceWhole
      ? [['Once whole', 'yes: whoever has a copy of the private key signs alone'] as [string, string]]
      : []),
    ...backupTexts(key).map((text): [string, string] => ['Backup', text]),
  ];
  return fields.map(([name, value]) => `${`${name}:`.padEnd(14)} ${value}`);
}

function stateText({ state, deletedAt, name, keyId }: KeyDescription): string | undefined {
  if (state === 'enabled') return undefined;
  const what = deletedAt === undefined ? `${state}: it signs nothing` : `to be deleted on ${deletedAt}`;
  return `${what}; \`ecdsa-mpc keys enable ${name ?? keyId}\` ${deletedAt === undefined ? 'has it sign again' : 'cancels that'}`;
}

const epochText = ({ epoch, unfinished }: KeyDescription): string =>
  unfinished === undefined
    ? String(epoch)
    : `${epoch}; a refresh to epoch ${unfinished} was cut off, and the next command will find which is in force`;

function backupTexts({ backups }: KeyDescription): string[] {
  if (backups.length === 0) return ['none is known here'];
  return backups.map(
    ({ file, epoch, madeAt, void: isVoid }) =>
      `${file} (epoch ${epoch}, made ${madeAt}${isVoid ? '; void since a refresh' : ''})`,
  );
}

async function exportPublic(
  key: string | undefined,
  options: ExportOptions,
  context: CommandContext,
): Promise<void> {
  await tellPublicKey(await publicKeyOf({ key }, options, context), options);
}

async function publicKeyOf(
  order: CommandOrder<'public-key'>,
  options: SharedOptions,
  context: CommandContext,
): Promise<CommandResult<'public-key'>> {
  const self = requireSelf(options);
  const socket = await findDaemon(options, self);
  if (socket !== undefined) {
    const { runCommand } = await import('../../doors/control/client.js');
    return await runCommand({ socket, signal: context.signal }, 'public-key', order);
  }
  return await withStore(options, { self, ...context }, async (store) => {
    const [{ chooseKey }, { describePublicKey }] = await Promise.all([
      import('../../party/choose-key.js'),
      import('../../service/describe.js'),
    ]);
    return await describePublicKey(self, chooseKey(store, order.key), order.path);
  });
}

async function tellPublicKey(key: CommandResult<'public-key'>, { out, json }: ExportOptions): Promise<void> {
  if (out !== undefined) {
    const { PUBLIC, writeNewFile } = await import('../../storage/files/files.js');
    writeNewFile(out, key.pem, PUBLIC);
  }
  if (json) printJson({ ...key, out });
  else if (out === undefined) process.stdout.write(key.pem);
  else printLine(`made ${out}: the public key of ${key.keyId}`);
}
