/**
 * The command line: all commands, and errors for a faulty command line. The files in `commands` declare flags and help, and
 * import nothing heavy. Each command loads its module of `actions` when it runs.
 */
import { Command, CommanderError, Help, type Option } from 'commander';
import { MpcError } from '../core/errors.js';
import { treeOf } from './command-tree.js';
import { approvalsCommand } from './commands/approvals.js';
import { auditCommand } from './commands/audit.js';
import { backupCommand } from './commands/backup.js';
import { certsCommand } from './commands/certs.js';
import { clientsCommand } from './commands/clients.js';
import { consoleCommand } from './commands/console.js';
import { contractsCommand } from './commands/contracts.js';
import { demoCommand } from './commands/demo.js';
import { historyCommand } from './commands/history.js';
import { importCommand } from './commands/import.js';
import { initCommand } from './commands/init.js';
import { keygenCommand } from './commands/keygen.js';
import { keysCommand } from './commands/keys.js';
import { refreshCommand } from './commands/refresh.js';
import { approveCommand, rejectCommand, requestsCommand } from './commands/requests.js';
import { reshareCommand } from './commands/reshare.js';
import { runCommand } from './commands/run.js';
import { serveCommand } from './commands/serve.js';
import { signCommand } from './commands/sign.js';
import { statusCommand } from './commands/status.js';
import { addExamples } from './help.js';
import { implySelf } from './implied-self.js';
import { addSharedOptions, type CommandContext, ceremonyOptions } from './options.js';
import { programVersion } from './version.js';

const EXAMPLES = `  $ ecdsa-mpc certs                         make certificates for the parties of cluster.json
  $ ecdsa-mpc demo                          run all parties on this machine
  $ ecdsa-mpc --self alice                  run one party; the others run theirs
  $ ecdsa-mpc --self=bob --message="Sign this message"
  $ ecdsa-mpc keygen --self alice           make and store a key, with the other parties
  $ ecdsa-mpc sign --self alice --message "first of March" --quorum alice,bob
  $ ecdsa-mpc backup verify backup-alice.hex`;

/** The program with all its commands. */
export function buildProgram(context: CommandContext): Command {
  const program: Command = new Command('ecdsa-mpc')
    .description(
      'Threshold ECDSA among separate machines: key generation, signing, verifiable backup, recovery, ' +
        'refresh.\nWithout a command: run one party, --self, of the cluster.',
    )
    .usage('[options] [command]')
    .version(programVersion())
    .exitOverride()
    // main.ts prints all errors.
    .configureOutput({ outputError: () => {} })
    .configureHelp({
      showGlobalOptions: true,
      // Without a command the program is `run`: its help also shows the options of `run`.
      visibleOptions: (command): Option[] => [
        ...Help.prototype.visibleOptions.call(new Help(), command),
        ...(command === program ? ceremonyOptions() : []),
      ],
    });
  addSharedOptions(program);
  program.addCommand(inherit(program, runCommand(context)), { isDefault: true });
  for (const command of [
    demoCommand(context),
    certsCommand(),
    keygenCommand(context),
    keysCommand(context),
    signCommand(context),
    importCommand(context),
    refreshCommand(context),
    reshareCommand(context),
    initCommand(context),
    serveCommand(context),
    statusCommand(context),
    requestsCommand(program, context),
    approveCommand(context),
    rejectCommand(context),
    approvalsCommand(context),
    contractsCommand(),
    consoleCommand(context),
    clientsCommand(context),
    backupCommand(context),
    auditCommand(context),
    historyCommand(context, program),
  ])
    program.addCommand(inherit(program, command));
  for (const command of treeOf(program).slice(1)) implySelf(program, command);
  return addExamples(program, EXAMPLES);
}

/** Gives `command` and its subcommands the settings of the program. `addCommand` does not do that. */
function inherit(program: Command, command: Command): Command {
  command.copyInheritedSettings(program);
  for (const each of command.commands) inherit(program, each);
  return command;
}

/**
 * Runs the command that `args` name. Returns the exit status of success or help.
 * Throws `USAGE` for a faulty command line, and what the command throws.
 */
export async function runProgram(program: Command, args: readonly string[]): Promise<number> {
  // Node.js has put this character where bytes are not UTF-8: other bytes than were given would be signed.
  if (args.some((arg) => arg.includes('\ufffd')))
    throw new MpcError('USAGE', 'the command line is not UTF-8', {
      hint: 'use a UTF-8 terminal, or write the message into a file and name the file with --message-file',
    });
  try {
    await program.parseAsync(args, { from: 'user' });
    return 0;
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error;
    if (error.exitCode === 0) return 0;
    // A subcommand is missing: commander has printed the help already.
    if (error.code === 'commander.help') return 2;
    throw usageError(program, error);
  }
}

/** The error for a faulty command line. */
function usageError(program: Command, error: CommanderError): MpcError {
  const [first] = program.args;
  const known = program.commands.map((command) => command.name());
  // Commander would take an unknown command for a superfluous argument of the default command.
  if (first !== undefined && !first.startsWith('-') && !known.includes(first))
    return new MpcError('USAGE', `unknown command '${first}'`, {
      hint: `use one of: ${known.join(', ')}; see \`ecdsa-mpc --help\``,
    });
  const command = program.commands.find((candidate) => candidate.name() === first);
  const subcommands = command?.commands.map((each) => each.name()) ?? [];
  const [second] = command?.args ?? [];
  // Likewise for an unknown subcommand of a command that works without one.
  if (error.code === 'commander.excessArguments' && subcommands.length > 0 && !subcommands.includes(second!))
    return new MpcError('USAGE', `unknown command '${second}'`, {
      hint: `use one of: ${subcommands.join(', ')}; see \`ecdsa-mpc ${first} --help\``,
    });
  // "error: <what>. <advice>" or "error: <what>\n(Did you mean <suggestion>?)"
  const [, what = '', advice = 'see `ecdsa-mpc --help`'] =
    /^error: (.*?)(?:\.?$|\. (.*?)\.?$|\n\((.*)\)$)/s.exec(error.message)?.filter(Boolean) ?? [];
  return new MpcError('USAGE', what, { hint: advice.charAt(0).toLowerCase() + advice.slice(1) });
}
