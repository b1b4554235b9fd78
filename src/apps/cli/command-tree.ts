/** Helpers that inspect the tree of commands, for help texts, shell completion and error messages. */

import type { Command, Option } from 'commander';
import { MpcError } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';

/**
 * Returns the full name of a command, such as `keys freeze`. Returns an empty string for the root command.
 */
export const pathOf = (command: Command): string =>
  command.parent ? `${pathOf(command.parent)} ${command.name()}`.trimStart() : '';

/** Returns `command` and all of its subcommands, at any depth. */
export const treeOf = (command: Command): Command[] => [command, ...command.commands.flatMap(treeOf)];

export const programOf = (command: Command): Command =>
  command.parent ? programOf(command.parent) : command;

const ALWAYS = ['--json', '--log-level'];
const OF_CLUSTER = [...ALWAYS, '--config'];
const OF_CERTIFICATE = [...OF_CLUSTER, '--self'];
const OF_FOLDER = [...OF_CERTIFICATE, '--state'];
const OF_DAEMON = [...OF_FOLDER, '--settings', '--verbose'];
const OF_KEYS = [...OF_DAEMON, '--passphrase-file', '--arithmetic'];
const TIMES = ['--timeout', '--connect-timeout'];
const OF_CEREMONY = [...OF_CLUSTER, '--multiplication', '--arithmetic', '--settings', ...TIMES];
const OF_BACKUPS = [...ALWAYS, '--arithmetic'];
const ALL = [...OF_KEYS, '--multiplication', ...TIMES];

/**
 * A shared flag is declared on a parent command. Every subcommand accepts it, even a subcommand on which it
 * has no effect. For each command, this table lists the shared flags that do have an effect. A subcommand
 * without an entry uses the entry of its parent. A top-level command without an entry uses `ALL`.
 */
const SHARED_FLAGS: Readonly<Record<string, readonly string[]>> = {
  run: [...OF_CEREMONY, '--self'],
  demo: OF_CEREMONY,
  dev: ['--json'],
  certs: OF_CLUSTER,
  'certs request': OF_CERTIFICATE,
  'certs install': OF_CERTIFICATE,
  'certs check': OF_CERTIFICATE,
  'certs lock': OF_KEYS,
  setup: [...OF_FOLDER, '--settings', '--passphrase-file'],
  init: [...OF_FOLDER, '--settings', '--passphrase-file', '--multiplication'],
  serve: [...OF_KEYS, '--multiplication'],
  status: OF_DAEMON,
  reload: [...OF_DAEMON, '--connect-timeout'],
  passphrase: [...OF_FOLDER, '--passphrase-file'],
  'keys export-public': [...OF_KEYS, '--key', '--derive'],
  'keys freeze': OF_KEYS,
  'keys erase': OF_KEYS,
  'keys confirm': OF_DAEMON,
  'keys forget': OF_DAEMON,
  pay: [...OF_DAEMON, ...TIMES],
  payments: [...OF_DAEMON, ...TIMES, '--key', '--path', '--id', '--wait'],
  'payments confirm-ids': [...OF_DAEMON, '--key'],
  balances: OF_DAEMON,
  statement: [...OF_DAEMON, ...TIMES],
  requests: [...OF_DAEMON, ...TIMES],
  'requests cancel': OF_DAEMON,
  approve: OF_DAEMON,
  reject: OF_DAEMON,
  approvals: [...OF_DAEMON, ...TIMES],
  'approvals setup': [...OF_DAEMON, '--timeout'],
  'approvals init': OF_DAEMON,
  'approvals check': OF_KEYS,
  'approvals show': OF_DAEMON,
  'approvals explain': OF_DAEMON,
  'approvals install': OF_DAEMON,
  'approvals suspend': OF_DAEMON,
  'approvals ignore-totals': OF_DAEMON,
  contracts: ALWAYS,
  console: OF_DAEMON,
  notifications: OF_DAEMON,
  nodes: OF_DAEMON,
  clients: OF_DAEMON,
  backup: OF_KEYS,
  'backup keygen': ALWAYS,
  'backup inspect': ALWAYS,
  'backup verify': OF_BACKUPS,
  'backup prune': OF_DAEMON,
  'backup open': OF_BACKUPS,
  'backup export': OF_BACKUPS,
  audit: OF_FOLDER,
  history: OF_DAEMON,
  completion: [],
  help: [],
};

export const sharedFlagsOf = (command: Command): readonly string[] =>
  SHARED_FLAGS[pathOf(command)] ?? (command.parent ? sharedFlagsOf(command.parent) : ALL);

/**
 * Returns the options that `command` inherits from its parent commands, but only those that have an effect on
 * it according to `SHARED_FLAGS`.
 */
export function sharedOptionsOf(command: Command): Option[] {
  const program = programOf(command);
  const flags = sharedFlagsOf(command);
  const isOwn = (long: string, { options }: Command): boolean =>
    options.some((option) => option.long === long);
  const ofParent = command.parent?.options.filter(({ long = '' }) => !isOwn(long, program)) ?? [];
  return [...ofParent, ...program.options].filter(
    ({ long = '' }) => flags.includes(long) && !isOwn(long, command),
  );
}

/** Returns the error for a `word` that is not a subcommand of `parent`. */
export function unknownCommand(parent: Command, word: string): MpcError {
  const names = parent.commands.map((each) => each.name());
  const below = parent.commands.flatMap(({ commands }) => commands.filter((each) => each.name() === word));
  const meant =
    didYouMean(word, names) || (below.length === 0 ? '' : `did you mean ${below.map(pathOf).join(' or ')}? `);
  const listing =
    pathOf(parent) === 'keys' ? '`ecdsa-mpc keys` lists the keys, and `--key NAME` shows one; ' : '';
  const help = `${`ecdsa-mpc ${pathOf(parent)}`.trimEnd()} --help`;
  return new MpcError('USAGE', `unknown command '${word}'`, {
    hint: `${meant || `use one of: ${names.join(', ')}; ${listing}`}see \`${help}\``,
  });
}
