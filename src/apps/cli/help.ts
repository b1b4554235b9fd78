/** The help of one command: its own options and its examples, and then one line for the global options. */
import { type Command, Help, Option } from 'commander';
import { pathOf, programOf, sharedFlagsOf, sharedOptionsOf } from './command-tree.js';
import { EXAMPLES } from './help-examples.js';

const PASSPHRASE = {
  '--passphrase-file': 'file with the passphrase of the state folder (default: a prompt)',
};
const WAITING = { '--timeout': 'stop waiting after this time, such as 10m; this cancels nothing' };

/**
 * The inherited options that are essential to a command, with what they mean there. Its help lists them among
 * its own.
 */
export const ESSENTIAL_OPTIONS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  run: { '--self': 'the party to run, as named in the cluster file' },
  dev: { '--json': 'print one line of JSON with url, secret, socket and keys' },
  init: {
    '--self': 'the name of the new party',
    '--passphrase-file':
      'file with the new passphrase; a missing file is created with a random one (default: a prompt)',
  },
  serve: PASSPHRASE,
  reload: { '--connect-timeout': 'wait this long for a daemon that is starting' },
  pay: WAITING,
  payments: WAITING,
  'payments confirm-ids': { '--key': 'key name or id prefix (default: all keys)' },
  requests: { ...WAITING, '--connect-timeout': 'with --wait: how long the daemon may be unavailable' },
  'keys export-public': { '--key': 'alternative to the positional argument' },
  'passphrase change': PASSPHRASE,
  'passphrase check': PASSPHRASE,
  'certs request': { '--self': 'the party that the certificate is for' },
  'backup recover': { '--self': 'the party whose shares to restore' },
  'approvals init': { '--self': "begin with the active policy of this party's daemon" },
};

/** Returns the options of `command`, those that it takes from its group, and its essential global ones. */
export function listedOptions(command: Command): Option[] {
  const inherited = sharedOptionsOf(command).flatMap((option) => {
    const meaning = ESSENTIAL_OPTIONS[pathOf(command)]?.[option.long!];
    if (meaning !== undefined) return new Option(option.flags, meaning);
    return programOf(command).options.includes(option) ? [] : option;
  });
  const own = new Help().visibleOptions(command);
  // The last one is --help.
  return own.toSpliced(-1, 0, ...inherited);
}

export function commandHelp(command: Command, help: Help): string {
  const examples = EXAMPLES[pathOf(command)]?.trim();
  const common = ['--self', '--config', '--json'].filter((flag) => sharedFlagsOf(command).includes(flag));
  const some = common.length === 0 ? '' : `${common.join(', ')} and more; `;
  return [
    Help.prototype.formatHelp.call(help, command, help),
    ...(examples === undefined ? [] : [`Examples:\n  ${examples}\n`]),
    `Global options: ${some}see \`ecdsa-mpc help options\``,
    'Exit status: see `ecdsa-mpc help exit-status`\n',
  ].join('\n');
}
