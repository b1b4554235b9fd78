/** Flags and help of `ecdsa-mpc approvals`. */

import { Command, InvalidArgumentError } from 'commander';
import { withMessageOptions } from '../message-options.js';
import { type CommandContext, digitsOption, namesOption } from '../options.js';
import { withSubmitFlags } from '../submit-flags.js';
import { editCommands, setupCommand } from './approvals-edits.js';

const actions = () => import('../actions/approvals.js');
const changeActions = () => import('../actions/approvals-change.js');

function clientOption(text: string): string {
  if (/^[a-z][a-z0-9-]{0,39}$/.test(text)) return text;
  throw new InvalidArgumentError('write the name of a client, with lower-case letters, digits and hyphens');
}

export function approvalsCommand(context: CommandContext): Command {
  const init = new Command('init')
    .summary('write a draft of the approval policy')
    .description(
      "Write a draft of the approval policy for you to edit. It has starter rules and every party's " +
        'console. To begin with the active policy instead, give --self while the daemon runs, even if ' +
        'only one party is here.\n\n' +
        'Until the active policy has approvers, that draft also lists those whom the operators have ' +
        'invited. Later, use `approvals add-person`.',
    )
    .argument('<file>', 'the file to write')
    .action(async (file: string, _options, self: Command) =>
      (await changeActions()).write(file, self.optsWithGlobals(), context),
    );

  const check = withMessageOptions(new Command('check'))
    .summary('validate an approval policy and show who can do what')
    .description(
      'Validate an approval policy and run its tests. The command prints its hash, what each rule and ' +
        'approver can allow, and warnings about likely mistakes.\n\n' +
        'With a payment or a message, it shows which rule would apply, who must approve, and which ' +
        'budgets would be used. The exit status is 4 for a denial. Nothing is signed, and no daemon or ' +
        'node is needed.',
    )
    .argument('<file>', 'the approval policy')
    .argument('[amount]', 'amount of a payment to try, such as 250')
    .argument('[asset]', 'symbol of its coin or token, such as USDC, BTC or SOL')
    .option('--to <recipient>', "with a payment: an address, or a name in the policy's lists")
    .option(
      '--chain <chain>',
      'with a payment: name or id of the chain, if the policy has the asset on several',
    )
    .option('--sender <name>', 'with a payment: the approver or clerk who sends it at a console')
    .option('--from <party>', 'with a payment or message: the party that asks (default: --self)')
    .option(
      '--client <name>',
      'with a payment or message: the API client that asks (default: none)',
      clientOption,
    )
    .action(
      async (file: string, amount: string | undefined, asset: string | undefined, _options, self: Command) =>
        (await import('../actions/approvals-check.js')).checkFile(
          file,
          [amount, asset],
          self.optsWithGlobals(),
          context,
        ),
    );

  const show = new Command('show')
    .summary('print the active approval policy and the use of its limits and budgets')
    .description(
      "Print this party's active approval policy to standard output. Its hash, whether the other parties " +
        'have the same policy, the fingerprints of the passkeys, and how much the cluster has used of each ' +
        'limit and budget go to standard error.',
    )
    .action(async (_options, self: Command) => (await actions()).showFile(self.optsWithGlobals(), context));

  const explain = new Command('explain')
    .summary('explain how each rule applies to a request')
    .description(
      'For each rule, show whether it allows an open request, which approvals are missing, or why it does not match.',
    )
    .argument('<id>', 'request id, or a prefix of it', digitsOption)
    .action(async (id: string, _options, self: Command) =>
      (await actions()).explainRequest(id, self.optsWithGlobals(), context),
    );

  const install = new Command('install')
    .summary('install an approval policy without approvals')
    .description(
      'Install an approval policy at this party without approvals. Use this for the first policy, or when too ' +
        'few approvers remain to approve a change. Every operator installs the same file and compares its hash ' +
        'with the others. The daemon records the new policy in its audit log and notifies its peers.',
    )
    .argument('<file>', 'the approval policy')
    .action(async (file: string, _options, self: Command) =>
      (await changeActions()).installFile(file, self.optsWithGlobals(), context),
    );

  const propose = withSubmitFlags(new Command('propose'))
    .summary('propose a new approval policy')
    .description(
      'Propose a new approval policy to all parties. The current rules decide who must approve the change. ' +
        '`previous` in the new file must be the hash of the active policy; `approvals init` fills it in.',
    )
    .argument('<file>', 'the new approval policy')
    .action(async (file: string, _options, self: Command) =>
      (await changeActions()).proposeFile(file, self.optsWithGlobals(), context),
    );

  const suspend = new Command('suspend')
    .summary('suspend an approver')
    .description(
      'Suspend an approver at every party, for example after a lost phone. Their approvals do not ' +
        'count until the suspension is lifted, even if they are removed from the policy and added ' +
        'again.',
    )
    .argument('<person>', "the approver's name in the approval policy")
    .option('--off', "lift this party's suspension everywhere, and other parties' suspensions here")
    .option(
      '--ignore <parties>',
      'with --off: ignore future suspensions of this approver by these parties, separated by commas',
      namesOption,
    )
    .action(async (person: string, _options, self: Command) =>
      (await actions()).suspendApprover(person, self.optsWithGlobals(), context),
    );

  const ignoreTotals = new Command('ignore-totals')
    .summary("ignore a party's spend totals and payments")
    .description(
      'Make this party ignore the spending that another party reports or has reserved. Use this if ' +
        '`status` shows that the other party blocks a limit. The audit log records it.\n\n' +
        'This weakens every limit: what the ignored party signs counts here only if a cosigner reports ' +
        "it. This party also takes no part in that party's payments, and no longer waits for its " +
        'payment ids, so an earlier id can be paid again.',
    )
    .argument('<party>', 'the party to ignore')
    .option('--off', 'stop ignoring the party')
    .action(async (party: string, _options, self: Command) =>
      (await actions()).ignoreTotals(party, self.optsWithGlobals(), context),
    );

  const command = new Command('approvals')
    .summary('manage approvers and approval rules')
    .description(
      'Create, check and change the approval policy, approvals.json, which is the same at every party. With ' +
        '`"approval": "policy"` in its settings, a party denies every request that the policy does not allow. ' +
        'See docs/approvals/approvers.md.',
    )
    .addCommand(setupCommand(context));
  for (const each of editCommands(context)) command.addCommand(each);
  command
    .addCommand(init)
    .addCommand(check)
    .addCommand(show)
    .addCommand(explain)
    .addCommand(install)
    .addCommand(propose)
    .addCommand(suspend)
    .addCommand(ignoreTotals);
  return command;
}
