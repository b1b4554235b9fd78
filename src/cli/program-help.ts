/**
 * The top-level help, which fits on one screen, and the `help` command with its topics. This file also
 * configures which shared options each command's help lists.
 */
import { Argument, Command, Help, type HelpConfiguration, type Option } from 'commander';
import { MpcError } from '../core/errors.js';
import { didYouMean } from '../core/similar.js';
import { pathOf, sharedOptionsOf, unknownCommand } from './command-tree.js';
import { exitStatusTable } from './help.js';
import { ceremonyOptions, SELF_VARIABLE } from './options.js';

/** The groups of commands in the top-level help. A command that is missing here is listed last. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Signing commands': ['pay', 'payments', 'balances', 'sign', 'requests', 'approve', 'reject', 'history'],
  'Key commands': ['keys', 'keygen', 'import', 'refresh', 'reshare', 'backup'],
  'Daemon commands': [
    'init',
    'certs',
    'serve',
    'status',
    'reload',
    'nodes',
    'passphrase',
    'console',
    'audit',
  ],
  'Access commands': ['approvals', 'notifications', 'clients', 'contracts'],
  'Other commands': ['dev', 'run', 'demo', 'completion', 'help'],
};

const ENDING = `Options:
  --self <name>    this party, if the folder holds several; or ${SELF_VARIABLE}
  --config <file>  cluster file (default: "cluster.json")
  --json           print JSON on standard output, one object per line
  --verbose        print all details: full ids, epochs, and every step
  -V, --version    print the version
  -h, --help       show the help of any command
More: ecdsa-mpc help COMMAND | options | examples | environment | exit-status
`;

function programHelp(program: Command): string {
  const summaries = new Map(program.commands.map((command) => [command.name(), command.summary()]));
  const rows = (names: readonly string[]): string =>
    names.map((name) => `\n  ${name.padEnd(15)}${summaries.get(name)}`).join('');
  const groups = Object.entries(GROUPS).map(([title, names]) => `${title}:${rows(names)}`);
  const listed = Object.values(GROUPS).flat();
  const rest = rows([...summaries.keys()].filter((name) => !listed.includes(name)));
  return `Usage: ecdsa-mpc ${program.usage()}\n\n${program.description()}\n\n${groups.join('\n')}${rest}\n\n${ENDING}`;
}

export const HELP_CONFIGURATION: HelpConfiguration = {
  showGlobalOptions: true,
  visibleGlobalOptions: sharedOptionsOf,
  formatHelp: (command, help) =>
    command.parent ? Help.prototype.formatHelp.call(help, command, help) : programHelp(command),
};

function optionsTopic(program: Command): string {
  const help = new Help();
  help.prepareContext({ helpWidth: 80 });
  const [shared, ofCeremony] = [help.visibleOptions(program), ceremonyOptions()];
  const width = Math.max(...[...shared, ...ofCeremony].map(({ flags }) => flags.length));
  const rows = (options: readonly Option[]): string =>
    options
      .map((option) => help.formatItem(option.flags, width, help.optionDescription(option), help))
      .join('\n');
  return `Every command accepts these options. Its own help lists those that have an effect.

Options:\n${rows(shared)}\n\nOptions of run and demo:\n${rows(ofCeremony)}`;
}

const EXAMPLES = `Try it:
  $ ecdsa-mpc dev                   start a throw-away cluster
  $ ecdsa-mpc demo                  run the ceremony on this machine
  $ ecdsa-mpc --self=bob --message="Sign this message"

Set up each party:
  $ ecdsa-mpc init --self alice --parties alice=HOST:8001,bob=HOST:8001
  $ ecdsa-mpc certs install alice.bundle
  $ ecdsa-mpc serve
  $ ecdsa-mpc approvals setup ann bea cleo

Use it:
  $ ecdsa-mpc keygen --name treasury --curve secp256k1 --kinds ethereum
  $ ecdsa-mpc approvals add-payee 0xADDRESS "Acme Ltd"
  $ ecdsa-mpc pay 250 USDC --to "Acme Ltd" --id invoice-2041
  $ ecdsa-mpc sign --key notes --message "first of March"
  $ ecdsa-mpc backup verify backup-alice.hex`;

const ENVIRONMENT = `Environment:
  ${SELF_VARIABLE}             this party; --self comes first. Without either,
                             the one party whose state folder or private TLS
                             key is here (not for \`approvals init\`)
  ECDSA_MPC_PASSPHRASE_FILE  the file with the passphrase of the stored keys;
                             --passphrase-file comes first
  SAVE_BACKUP                1: run and demo write their backups to files`;

const TOPICS: ReadonlyMap<string, (program: Command) => string> = new Map([
  ['options', optionsTopic],
  ['examples', () => EXAMPLES],
  ['environment', () => ENVIRONMENT],
  ['exit-status', () => `Exit status:\n${exitStatusTable()}`],
]);

export const TOPIC_NAMES: readonly string[] = [...TOPICS.keys()];

export const helpCommand = (program: Command): Command =>
  new Command('help')
    .summary('show the help of a command or a topic')
    .description(
      `Show the help of a command, such as \`keys freeze\`, or of a topic: ${TOPIC_NAMES.join(', ')}.`,
    )
    .addArgument(new Argument('[words...]', 'a command with its subcommand, or a topic'))
    .action((words: string[]) => {
      const topic = TOPICS.get(words[0] ?? '');
      if (topic !== undefined) return void process.stdout.write(`${topic(program)}\n`);
      let command = program;
      for (const word of words) {
        if (command.commands.length === 0) break;
        command = command.commands.find((each) => each.name() === word) ?? refuse(command, word);
      }
      command.outputHelp();
    });

function refuse(parent: Command, word: string): never {
  const meant = pathOf(parent) === '' ? didYouMean(word, TOPIC_NAMES) : '';
  if (meant === '') throw unknownCommand(parent, word);
  throw new MpcError('USAGE', `unknown topic '${word}'`, { hint: `${meant}see \`ecdsa-mpc --help\`` });
}
