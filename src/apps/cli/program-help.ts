/** The top-level help, the `help` command with its topics, and the layout of all help. */
import { Argument, Command, Help, type HelpConfiguration, type Option } from 'commander';
import { ERROR_CODES, MpcError, UNDECIDED_PAYMENT } from '../../core/errors.js';
import { didYouMean } from '../../core/similar.js';
import { pathOf, unknownCommand } from './command-tree.js';
import { commandHelp, listedOptions } from './help.js';
import { ceremonyOptions, SELF_VARIABLE } from './options.js';

/** The global options in one line each. `help options` has their full descriptions. */
const ENDING = `Global options:
  --self <name>             this party, if several are here; or ${SELF_VARIABLE}
  --config <file>           cluster file (default: "cluster.json")
  --state <folder>          this party's state folder, which holds its keys
  --settings <file>         settings of this party's daemon
  --passphrase-file <file>  read the state folder's passphrase from this file
  --json                    print JSON on standard output, one object per line
  --verbose                 print all details: full ids, epochs, and every step
  --log-level <level>       silent, error, warn (default), info, debug or trace
  --timeout <time>          time limit for the operation, such as 90s or 10m
  --connect-timeout <time>  time limit for all parties to connect
  --multiplication <name>   ECDSA with paillier or ot (oblivious transfer)
  --arithmetic <name>       typescript, or openssl (partly constant-time)
  -V, --version             print the version
  -h, --help                show the help of any command
More: ecdsa-mpc help COMMAND | options | examples | environment | exit-status
`;

function programHelp(program: Command, help: Help): string {
  help.visibleOptions = () => [];
  // Each summary fits on its line, and trying to wrap them would slow down `--help`.
  help.minWidthToWrap = Number.POSITIVE_INFINITY;
  return `${Help.prototype.formatHelp.call(help, program, help)}\n${ENDING}`;
}

const MIN_WIDTH = 50;
const MAX_WIDTH = 100;

export const HELP_CONFIGURATION: HelpConfiguration = {
  // By default, Commander does not wrap at all where fewer than 40 columns are left for a description.
  minWidthToWrap: 1,
  prepareContext({ helpWidth }) {
    // A pipe has no width, and some terminals report 0.
    this.helpWidth = Math.min(Math.max(helpWidth || 80, MIN_WIDTH), MAX_WIDTH);
  },
  subcommandTerm: (command) => command.name(),
  visibleOptions: listedOptions,
  optionDescription: (option) =>
    `${new Help().optionDescription(option)}${option.mandatory ? ' (required)' : ''}`,
  formatHelp: (command, help) => (command.parent ? commandHelp(command, help) : programHelp(command, help)),
};

function exitStatusTopic(): string {
  const help = new Help();
  const rows = [{ exit: 0, meaning: 'done' }, ...Object.values(ERROR_CODES), UNDECIDED_PAYMENT]
    .sort((a, b) => a.exit - b.exit)
    .map(({ exit, meaning }, at, all) =>
      help.formatItem(exit === all[at - 1]?.exit ? '' : String(exit), 3, meaning, help),
    );
  return `Exit status:\n${rows.join('\n')}`;
}

function optionsTopic(program: Command): string {
  const help = new Help();
  help.prepareContext({ helpWidth: 80 });
  const shared = help.visibleOptions(program);
  const ofCeremony = ceremonyOptions();
  const width = Math.max(...[...shared, ...ofCeremony].map(({ flags }) => flags.length));
  const rows = (options: readonly Option[]): string =>
    options
      .map((option) => help.formatItem(option.flags, width, help.optionDescription(option), help))
      .join('\n');
  return `Every command accepts these options, and ignores those that do not apply to it.

Options:\n${rows(shared)}\n\nOptions of run and demo:\n${rows(ofCeremony)}`;
}

const EXAMPLES = `Start a throw-away cluster:
  $ ecdsa-mpc dev

Run the ceremony with all parties on this machine, or as one party:
  $ ecdsa-mpc demo
  $ ecdsa-mpc --self=bob --message="Sign this message"

Set up each party:
  $ ecdsa-mpc init --self alice --parties alice=HOST:8001,bob=HOST:8001
  $ ecdsa-mpc backup setup recovery-alice.pub.pem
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
  ['exit-status', exitStatusTopic],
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
