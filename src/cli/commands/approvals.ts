/** `ecdsa-mpc approvals`: the approval policy, which says who must approve what, and what it says of a request. */
import { Command } from 'commander';
import type { ApprovalPolicy } from '../../approvals/policy.js';
import { MpcError } from '../../core/errors.js';
import { folded, terminalSafe } from '../../core/untrusted.js';
import type { Policy } from '../../crypto/access/policy.js';
import type { CommandName, CommandOrder, CommandResult } from '../../service/schemas.js';
import { findDaemon, requireDaemon, runOperation } from '../daemon.js';
import { addExamples } from '../help.js';
import { type CommandContext, namesOption, type SharedOptions } from '../options.js';
import { asParty, requireSelf } from '../party-command.js';
import { printJson, printLine, tellResult } from '../ui.js';
import { requestOption } from './requests.js';

interface SuspendOptions extends SharedOptions {
  readonly off?: boolean;
  readonly ignore?: string[];
}

const EXAMPLES = `  $ ecdsa-mpc approvals init approvals.json --self alice
  $ ecdsa-mpc approvals check approvals.json
  hash 5f1c…, 4 tests hold
  payments to known payees
    sign, key treasury, chain 1, asset USDC, to @payees, amount up to 250000, fee up to 0.05
    needs 2 of @treasury, at 2 consoles: ann, bea, cleo
  …
  $ ecdsa-mpc approvals explain ID --self bob`;

/** A command to the daemon of --self. */
type Run = <N extends CommandName>(
  options: SharedOptions,
  name: N,
  order: CommandOrder<N>,
) => Promise<CommandResult<N>>;

export function approvalsCommand(context: CommandContext): Command {
  const run: Run = async (options, name, order) => {
    const socket = await requireDaemon(options, requireSelf(options));
    const { runCommand } = await import('../../doors/control/client.js');
    return await runCommand({ socket, signal: context.signal }, name, order);
  };

  const init = new Command('init')
    .summary('write a draft of the approval policy')
    .description(
      'Write a draft of the approval policy. The first one has the consoles of all parties, and examples of rules. Later ' +
        'ones are the file in force, with everybody who has enrolled since. Change the draft as you need it.',
    )
    .argument('<file>', 'the file to write')
    .action((file: string, _options, self: Command) => write(file, self.optsWithGlobals(), run));

  const check = new Command('check')
    .summary('check an approval policy, and say who can do what by it')
    .description(
      'Read an approval policy, run its tests, and print its hash, what each rule allows, what each person can approve, and ' +
        'what its authors may not have meant.',
    )
    .argument('<file>', 'the approval policy')
    .action((file: string, _options, self: Command) => checkFile(file, self.optsWithGlobals()));

  const show = new Command('show')
    .summary('print the approval policy in force')
    .description(
      'Print the approval policy in force at the daemon of --self on standard output. Its hash, and which other parties ' +
        'have the same file, are told on standard error.',
    )
    .action((_options, self: Command) => showFile(self.optsWithGlobals(), run));

  const explain = new Command('explain')
    .summary('say what each rule says of a request')
    .description('Say for each rule whether it allows an open request, what it waits for, or why it refuses.')
    .argument('<id>', 'id of the request, all of it', requestOption)
    .action((id: string, _options, self: Command) => explainRequest(id, self.optsWithGlobals(), run));

  const install = new Command('install')
    .summary('put an approval policy in force that nobody has approved')
    .description(
      'Put an approval policy in force at the daemon of --self, without approvals: the first one, or when too few people are ' +
        'left to approve a change. The operator of every party does this with the same file, and compares its hash with the ' +
        'others. The audit log and the peers learn of it.',
    )
    .argument('<file>', 'the approval policy')
    .action((file: string, _options, self: Command) => installFile(file, self.optsWithGlobals(), run));

  const propose = new Command('propose')
    .summary('ask for another approval policy')
    .description(
      'Ask all parties for another approval policy. The rules in force say who must approve it. Its `previous` is the hash ' +
        'of the file in force, as `approvals init` writes it.',
    )
    .argument('<file>', 'the new approval policy')
    .action((file: string, _options, self: Command) => proposeFile(file, self.optsWithGlobals(), context));

  const suspend = new Command('suspend')
    .summary('let no approval of a person count for now')
    .description(
      'Let no approval of a person count at any party: after the loss of a phone, or when somebody leaves. That lasts until ' +
        'an approval policy without the person is in force, or until it is lifted. --off lifts the suspension by this party ' +
        'everywhere, and those by other parties here.',
    )
    .argument('<person>', 'as the approval policy names the person')
    .option('--off', 'lift the suspension by this party at all parties, and those by other parties here')
    .option(
      '--ignore <parties>',
      'with --off: parties whose later suspensions of the person do not count here, separated by commas',
      namesOption,
    )
    .action((person: string, _options, self: Command) => suspendPerson(person, self.optsWithGlobals(), run));

  const command = new Command('approvals')
    .summary('say which people must approve what')
    .description(
      'Write, check and change the approval policy: the file approvals.json, in which every party has the same rules. ' +
        'Where the settings say `"approval": "policy"`, nothing happens that it does not allow; see docs/approvals.md.',
    )
    .addCommand(init)
    .addCommand(check)
    .addCommand(show)
    .addCommand(explain)
    .addCommand(install)
    .addCommand(propose)
    .addCommand(suspend);
  return addExamples(command, EXAMPLES);
}

/** Lines that may hold words of others, which a terminal must not break where those want. */
const printFolded = (line: string, begin = ''): void => {
  const indent = /^ */.exec(line)![0];
  folded(line.trimStart(), `${indent}${begin}`, `${indent}  > `).forEach(printLine);
};

async function write(file: string, options: SharedOptions, run: Run): Promise<void> {
  const [
    { loadCluster, partiesOf },
    { usualConsole },
    { firstDraft, nextDraft },
    { parseAcceptedPolicy },
    files,
  ] = await Promise.all([
    import('../../config/cluster.js'),
    import('../../config/settings.js'),
    import('../../approvals/draft.js'),
    import('../../approvals/policy.js'),
    import('../../storage/files/files.js'),
  ]);
  const cluster = loadCluster(options.config);
  const isUp = options.self !== undefined && (await findDaemon(options, options.self)) !== undefined;
  const known = isUp ? await run(options, 'approval-policy', {}) : undefined;
  const parties = partiesOf(cluster);
  const consoles = new Map(
    parties.map((party) => [party, known?.consoles[party] ?? usualConsole(parties, party).origin]),
  );
  const confirmed = known?.enrolments.filter(({ confirmedAt }) => confirmedAt.length > 0) ?? [];
  const text =
    known?.text === undefined
      ? firstDraft(consoles, cluster.tokens)
      : nextDraft(parseAcceptedPolicy(known.text, 'approvals.json'), confirmed);
  files.writeNewFile(file, text, files.PUBLIC);
  if (options.json) return printJson({ event: 'approvals-draft', file });
  printLine(`made ${file}`);
  for (const { person, fingerprint, offeredAt, confirmedAt } of confirmed)
    printLine(`new: ${person}, passkey ${fingerprint}, used at ${[offeredAt, ...confirmedAt].join(', ')}`);
  printLine(`change it, and then run: ecdsa-mpc approvals check ${file}`);
}

async function checkFile(file: string, options: SharedOptions): Promise<void> {
  const [{ summaryOf }, { warningsOf }] = await Promise.all([
    import('../../approvals/summary.js'),
    import('../../approvals/warnings.js'),
  ]);
  const policy = await soundFile(file);
  tellStraySpace(file, policy);
  const { hash, previous, tests } = policy;
  const warnings = [...warningsOf(policy, await signersOf(options))];
  if (options.json)
    return printJson({ event: 'approvals-check', hash, previous, tests: tests.length, warnings });
  printLine(`hash ${hash}, ${tests.length === 1 ? '1 test holds' : `${tests.length} tests hold`}`);
  for (const line of summaryOf(policy)) printFolded(line);
  for (const warning of warnings) printFolded(warning, 'warning: ');
}

/** Who signs by the cluster file. A file can be checked without one. */
async function signersOf({ config }: SharedOptions): Promise<Policy | undefined> {
  const { loadCluster } = await import('../../config/cluster.js');
  try {
    return loadCluster(config).policy;
  } catch (error) {
    if (error instanceof MpcError) return undefined;
    throw error;
  }
}

/** The approval policy in a file, if it is sound and its tests hold. */
async function soundFile(file: string): Promise<ApprovalPolicy> {
  const [{ readApprovalPolicy }, { readText }] = await Promise.all([
    import('../../approvals/rules.js'),
    import('../../storage/files/files.js'),
  ]);
  return readApprovalPolicy(readText(file), file);
}

/**
 * Names white space that a copy has probably gained or lost on its way. It cannot be taken out: it counts for the hash, and
 * the file may be in force with it at other parties.
 */
function tellStraySpace(file: string, { text }: ApprovalPolicy): void {
  const lines = text.replace(/\n$/, '').split('\n');
  const causes = [
    lines.some((line) => line.trim() === '') && 'blank lines',
    lines.some((line) => line.trim() !== '' && line !== line.trimEnd()) && 'spaces at the ends of lines',
    /^[ \t]/.test(text) && 'an indented first line',
    lines.length > 1 && !text.endsWith('\n') && 'no newline at its end',
  ].filter((cause) => cause !== false);
  if (causes.length === 0) return;
  const note = `note: ${file} has ${causes.join(', and ')}. White space counts for the hash: all parties need the same`;
  process.stderr.write(`${terminalSafe(note)}\n`);
}

async function installFile(file: string, options: SharedOptions, run: Run): Promise<void> {
  const policy = await soundFile(file);
  const installed = await run(options, 'install-approvals', { text: policy.text });
  tellStraySpace(file, policy);
  if (options.json) return printJson(installed);
  printLine(`installed at ${installed.party}; compare the hash with the other parties:`);
  printLine(installed.hash);
}

async function proposeFile(file: string, options: SharedOptions, context: CommandContext): Promise<void> {
  const self = requireSelf(options);
  const { text } = await soundFile(file);
  await asParty(self, options, async (emit) => {
    const result = await runOperation('approvals', { text }, { self, options, context, emit });
    tellResult(result, ['✓ The new approval policy is in force'], options);
  });
}

async function showFile(options: SharedOptions, run: Run): Promise<void> {
  const found = await run(options, 'approval-policy', {});
  if (options.json) return printJson(found);
  const { party, hash, text = '', peers, people } = found;
  // As it is, so that a copy has the same hash. It is ASCII without control characters.
  process.stdout.write(text);
  if (text !== '' && !text.endsWith('\n')) process.stderr.write('\n');
  const tell = (line: string) => process.stderr.write(`${terminalSafe(line)}\n`);
  tell(hash === undefined ? `${party} has no approval policy` : `hash ${hash}`);
  for (const { peer, hash: other } of peers)
    tell(`${peer}: ${other === undefined ? 'none, or not connected' : other === hash ? 'the same' : other}`);
  for (const warning of found.warnings ?? []) tell(`warning: ${warning}`);
  const suspended = people.filter((person) => person.suspended).map(({ name }) => name);
  if (suspended.length > 0) tell(`suspended: ${suspended.join(', ')}`);
  for (const { name, ignored = [] } of people)
    if (ignored.length > 0) tell(`ignored: suspensions of ${name} by ${ignored.join(', ')}`);
}

async function suspendPerson(person: string, options: SuspendOptions, run: Run): Promise<void> {
  const { off = false, ignore, json } = options;
  const before = off && !json ? (await run(options, 'approval-policy', {})).people : [];
  const told = await run(options, 'suspend', { person, on: !off, ignore });
  if (json) return printJson(told);
  const { party } = told;
  if (!off) return printLine(`approvals of ${person} count no more`);
  if (before.some(({ name, suspendedBy }) => name === person && suspendedBy?.includes(party)))
    printLine(
      `approvals of ${person} count again at all parties; a suspension by another party ends at ${party} only`,
    );
  else printLine(`approvals of ${person} count again at ${party}`);
}

async function explainRequest(id: string, options: SharedOptions, run: Run): Promise<void> {
  const found = await run(options, 'explain', { id });
  if (options.json) return printJson(found);
  printLine(found.decision);
  for (const { person, console, decision, until } of found.given)
    printLine(`${person} has ${decision} it at the console of ${console}, until ${until}`);
  for (const { rule, state, reasons } of found.verdicts) {
    printFolded(`"${rule}" ${state}`);
    for (const reason of reasons) printFolded(`  ${reason}`);
  }
  if (found.otherAt.length > 0)
    printLine(`warning: another approval policy, or none, is at ${found.otherAt.join(', ')}`);
}
