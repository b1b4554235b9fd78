/** The help of the program, which fits a screen; the command `help` with its topics; and the options that each command's help lists. */
import { Argument, Command, Help, type HelpConfiguration, type Option } from 'commander';
import { MpcError } from '../core/errors.js';
import { didYouMean } from '../core/similar.js';
import { pathOf, sharedOptionsOf, unknownCommand } from './command-tree.js';
import { exitStatusTable } from './help.js';
import { ceremonyOptions, SELF_VARIABLE } from './options.js';

/** The commands in groups, each with a few words. A command that is missing here comes last, with its summary. */
const GROUPS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  'Signing commands': {
    sign: 'sign messages with a stored key',
    requests: 'list requests, show one, or wait for its result',
    approve: 'approve a request of a peer',
    reject: 'refuse requests of a peer',
    history: 'search the requests that have ended',
  },
  'Key commands': {
    keys: 'list keys; export, rename, freeze or delete one',
    keygen: 'make and store a key that all parties share',
    import: 'share an existing private key among the parties',
    refresh: 'renew the shares of keys',
    reshare: 'give keys other holders',
    backup: 'set up, verify and recover backups',
  },
  'Daemon commands': {
    init: 'make the files of a new party',
    certs: 'make, sign and install TLS certificates',
    serve: 'run this party as a daemon',
    status: 'show how the daemon, its links and its keys are',
    reload: 'have the daemon read its configuration again',
    passphrase: 'change or test the passphrase of the state folder',
    console: 'print a link to the web page of the daemon',
    audit: 'verify or show the audit log',
  },
  'Access commands': {
    approvals: 'say which people must approve what',
    notifications: 'post requests and incidents to Slack or Mattermost',
    clients: 'choose which programs may use the daemon',
    contracts: 'list contracts, so that their calls can be read',
  },
  'Other commands': {
    dev: 'start a throw-away cluster for development',
    run: 'run one party through the whole ceremony (default command)',
    demo: 'run all parties on this machine',
    completion: 'print a script that completes commands in bash, zsh or fish',
    help: 'show the help of a command or a topic',
  },
};

const ENDING = `Options:
  --self <name>    this party, if the folder holds several; or ${SELF_VARIABLE}
  --config <file>  cluster file (default: "cluster.json")
  --json           print JSON on standard output, one object a line
  --verbose        print all details: whole ids, epochs, and every step
  -V, --version    print the version
  -h, --help       show the help of any command
More: ecdsa-mpc help COMMAND | options | examples | environment | exit-status
`;

function programHelp(program: Command): string {
  const listed = Object.values(GROUPS).flatMap(Object.keys);
  const unlisted = program.commands.filter((command) => !listed.includes(command.name()));
  const row = (name: string, words: string): string => `  ${name.padEnd(15)}${words}`;
  const groups = Object.entries(GROUPS).map(([title, commands]) =>
    [`${title}:`, ...Object.entries(commands).map(([name, words]) => row(name, words))].join('\n'),
  );
  const rest = unlisted.map((command) => `\n${row(command.name(), command.summary())}`).join('');
  return `Usage: ecdsa-mpc ${program.usage()}\n\n${program.description()}\n\n${groups.join('\n\n')}${rest}\n\n${ENDING}`;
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

const EXAMPLES = `Examples:
  $ ecdsa-mpc certs                 make certificates for all of cluster.json
  $ ecdsa-mpc demo                  run all parties on this machine
  $ ecdsa-mpc --self alice          run one party; the others run theirs
  $ ecdsa-mpc --self=bob --message="Sign this message"
  $ ecdsa-mpc keygen                make and store a key, with the other parties
  $ ecdsa-mpc sign --message "first of March" --quorum alice,bob
  $ ecdsa-mpc backup verify backup-alice.hex`;

const ENVIRONMENT = `Environment:
  ${SELF_VARIABLE}             this party; --self comes first. Without either,
                             the one party whose state folder or private TLS
                             key is here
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
