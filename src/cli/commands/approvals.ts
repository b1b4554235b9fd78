/** Flags and help of `ecdsa-mpc approvals`. */

import { Command } from 'commander';
import { withAskingOptions } from '../asking.js';
import { addExamples } from '../help.js';
import { type CommandContext, digitsOption, namesOption } from '../options.js';
import { editCommands, setupCommand } from './approvals-edits.js';

const actions = () => import('../actions/approvals.js');
const changeActions = () => import('../actions/approvals-change.js');

const EXAMPLES = `  $ ecdsa-mpc approvals setup ann bea cleo
  $ ecdsa-mpc approvals add-payee 0x70997970C51812dc3A010C7d01b50e0d17dc79C8 "Acme Ltd"
  $ ecdsa-mpc approvals init approvals.json --self alice
  $ ecdsa-mpc approvals check approvals.json
  hash 5f1c…, 4 tests hold
  payments to known payees
    sign, key treasury, chain 1, asset USDC, to @payees, amount up to 250000, fee up to 0.05
    needs 2 of @treasury, at 2 consoles: ann, bea, cleo
  …
  $ ecdsa-mpc approvals explain ID --self bob`;

export function approvalsCommand(context: CommandContext): Command {
  const init = new Command('init')
    .summary('write a draft of the approval policy')
    .description(
      'Write a draft of the approval policy. The first draft has the consoles of all parties, and rules ' +
        'to begin with. A later draft is the file in force, with everybody who has enrolled since. Change the draft ' +
        'as needed.',
    )
    .argument('<file>', 'the file to write')
    .action(async (file: string, _options, self: Command) =>
      (await changeActions()).write(file, self.optsWithGlobals(), context),
    );

  const check = new Command('check')
    .summary('check an approval policy, and say who can do what')
    .description(
      'Read an approval policy, run its tests, and print its hash, what each rule allows, what each person can approve, and ' +
        'what its authors may not have meant.',
    )
    .argument('<file>', 'the approval policy')
    .action(async (file: string, _options, self: Command) =>
      (await import('../actions/approvals-check.js')).checkFile(file, self.optsWithGlobals()),
    );

  const show = new Command('show')
    .summary('print the approval policy in force')
    .description(
      'Print the approval policy in force at the daemon of --self on standard output. The hash of the ' +
        'policy, and which other parties have the same file, go to standard error.',
    )
    .action(async (_options, self: Command) => (await actions()).showFile(self.optsWithGlobals(), context));

  const explain = new Command('explain')
    .summary('say what each rule says of a request')
    .description('Say for each rule whether it allows an open request, what it waits for, or why it refuses.')
    .argument('<id>', 'the id of the request, or its first digits', digitsOption)
    .action(async (id: string, _options, self: Command) =>
      (await actions()).explainRequest(id, self.optsWithGlobals(), context),
    );

  const install = new Command('install')
    .summary('put an approval policy in force that nobody has approved')
    .description(
      'Put an approval policy in force at the daemon of --self, without approvals: the first policy, or a ' +
        'later policy when too few people are left to approve a change. The operator of every party installs ' +
        'the same file, and compares its hash with the others. The daemon records the new policy in its audit ' +
        'log, and tells its peers.',
    )
    .argument('<file>', 'the approval policy')
    .action(async (file: string, _options, self: Command) =>
      (await changeActions()).installFile(file, self.optsWithGlobals(), context),
    );

  const propose = withAskingOptions(new Command('propose'))
    .summary('ask for another approval policy')
    .description(
      'Ask all parties for another approval policy. The rules in force say who must approve the change. ' +
        '`previous` in the new file is the hash of the file in force, as `approvals init` writes it.',
    )
    .argument('<file>', 'the new approval policy')
    .action(async (file: string, _options, self: Command) =>
      (await changeActions()).proposeFile(file, self.optsWithGlobals(), context),
    );

  const suspend = new Command('suspend')
    .summary('stop counting the approvals of a person')
    .description(
      'Stop counting the approvals of a person at every party: after the loss of a phone, or when somebody ' +
        'leaves. The suspension lasts until an approval policy without the person is in force, or until it is ' +
        'lifted. --off lifts the suspension by this party everywhere, and those by other parties here.',
    )
    .argument('<person>', "the person's name in the approval policy")
    .option('--off', 'lift the suspension by this party at all parties, and those by other parties here')
    .option(
      '--ignore <parties>',
      'with --off: parties whose later suspensions of the person do not count here, separated by commas',
      namesOption,
    )
    .action(async (person: string, _options, self: Command) =>
      (await actions()).suspendPerson(person, self.optsWithGlobals(), context),
    );

  const command = new Command('approvals')
    .summary('say which people must approve what')
    .description(
      'Write, check and change the approval policy: the file approvals.json, in which every party has the ' +
        'same rules. Where the settings say `"approval": "policy"`, nothing happens that the policy does not ' +
        'allow; see docs/approvals/approvers.md.',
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
    .addCommand(suspend);
  return addExamples(command, EXAMPLES);
}
